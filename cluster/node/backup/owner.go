package backup

import (
	"errors"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"strconv"
	"syscall"
)

// serviceUser is the system user that Foxtail's installation packages create.
const serviceUser = "foxtail"

// owner is the user to whom a data directory is assigned after root has restored it. A node should not run as root,
// and could not read root's files otherwise.
type owner struct {
	uid, gid int
	top      string // the topmost directory that the restore creates, or the target if it exists
}

// ownerFor chooses the owner of a restored directory: the owner of dir or of its nearest existing parent or, if that
// is root, the user called name. ok is false if that user is needed but does not exist.
func ownerFor(dir, name string) (o owner, ok bool, err error) {
	if o.top, err = filepath.Abs(dir); err != nil {
		return o, false, err
	}
	info, err := os.Stat(o.top)
	// The loop climbs to the nearest existing parent, and leaves in o.top the topmost directory that must be created.
	for above := o.top; errors.Is(err, fs.ErrNotExist); {
		o.top = above
		above = filepath.Dir(above)
		info, err = os.Stat(above)
	}
	if err != nil {
		return o, false, err
	}

	if st, isUnix := info.Sys().(*syscall.Stat_t); isUnix && st.Uid != 0 {
		o.uid, o.gid = int(st.Uid), int(st.Gid)
		return o, true, nil
	}

	u, err := user.Lookup(name)
	if err != nil { // there is none, or not even a list of users, as in a container
		return o, false, nil
	}
	if o.uid, err = strconv.Atoi(u.Uid); err == nil {
		o.gid, err = strconv.Atoi(u.Gid)
	}
	return o, err == nil, err
}

// give recursively changes the owner of the restored directory to o. It does not follow symbolic links out of that
// directory, because the unprivileged owner may be able to create them.
func (o owner) give() error {
	root, err := os.OpenRoot(o.top)
	if err != nil {
		return err
	}
	defer root.Close()
	return fs.WalkDir(root.FS(), ".", func(path string, _ fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if path == lostAndFound { // it belongs to the file system
			return fs.SkipDir
		}
		return root.Lchown(path, o.uid, o.gid)
	})
}

// String returns the user's name, or number.
func (o owner) String() string {
	if u, err := user.LookupId(strconv.Itoa(o.uid)); err == nil {
		return u.Username
	}
	return strconv.Itoa(o.uid)
}
