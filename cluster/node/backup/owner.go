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

// serviceUser is the user that the packages make.
const serviceUser = "foxtail"

// owner is who gets a directory that root restores. No node should run as root, and no other user could read it.
type owner struct {
	uid, gid int
	top      string // the first directory that is made on the way to it, or itself
}

// ownerFor returns who is to have a directory: who has it now, or the one above it, or else a user of this name. ok is
// false if that is root.
func ownerFor(dir, name string) (o owner, ok bool, err error) {
	if o.top, err = filepath.Abs(dir); err != nil {
		return o, false, err
	}
	info, err := os.Stat(o.top)
	for above := o.top; errors.Is(err, fs.ErrNotExist); {
		o.top, above = above, filepath.Dir(above)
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

// give gives all that was restored to the owner. It follows no link out of there, as the owner may be able to make one.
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
