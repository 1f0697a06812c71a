package node

import (
	"errors"

	"golang.org/x/sys/unix"
)

// disableHugePages turns off transparent huge pages for the process. The kernel otherwise merges the heap into huge
// pages, which refills the gaps that the runtime has released. The runtime's memory limit does not count those gaps.
func disableHugePages() error {
	err := unix.Prctl(unix.PR_SET_THP_DISABLE, 1, 0, 0, 0)
	if errors.Is(err, unix.EINVAL) { // An emulated kernel may have no such setting.
		return nil
	}
	return err
}
