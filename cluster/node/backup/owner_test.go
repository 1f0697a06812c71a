package backup

import (
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"
)

// When root restores into another user's directory, the restored files and all new directories must belong to that
// user.
func TestRootRestoresForAnotherUser(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("only root can give files away")
	}
	d, to := newTestNode(t, 1, nil), dirStore{t.TempDir()}
	copyAll(t, &copier{node: d, to: to})
	for _, below := range []string{"", "new", "new/data"} {
		top := t.TempDir()
		if err := os.Chown(top, 1234, 5678); err != nil {
			t.Fatal(err)
		}
		p, err := selection{}.plan(t.Context(), to)
		if err == nil {
			err = restoreDir(t.Context(), p, filepath.Join(top, below))
		}
		if err != nil {
			t.Fatal(err)
		}
		files := 0
		err = filepath.Walk(top, func(path string, info fs.FileInfo, err error) error {
			files++
			if err != nil {
				return err
			}
			if st := info.Sys().(*syscall.Stat_t); st.Uid != 1234 || st.Gid != 5678 {
				t.Errorf("%s belongs to %d:%d", path, st.Uid, st.Gid)
			}
			return nil
		})
		if err != nil || files < 3 {
			t.Errorf("%d files, %v", files, err)
		}
	}
	top := t.TempDir()
	if _, ok, err := ownerFor(top, "no-such-user"); ok || err != nil {
		t.Errorf("without a user for the service: %v, %v", ok, err)
	}
	if u, err := user.Lookup("daemon"); err == nil {
		o, ok, err := ownerFor(top+"/a/b", u.Username)
		if !ok || err != nil || strconv.Itoa(o.uid) != u.Uid || o.top != top+"/a" {
			t.Errorf("with one: %+v, %v, %v", o, ok, err)
		}
	}
}
