package node

import (
	"fmt"
	"os"
	"strings"

	"golang.org/x/sys/unix"
)

// fileID returns a text that differs between a file and its copies, or "". It includes the time of the file's creation
// if the file system has that, because a copy often gets the inode number of a file that was just deleted.
func fileID(path string) string {
	var stat unix.Statx_t
	err := unix.Statx(unix.AT_FDCWD, path, 0, unix.STATX_INO|unix.STATX_BTIME, &stat)
	if err != nil || stat.Mask&unix.STATX_BTIME == 0 {
		return inodeOf(path)
	}
	return fmt.Sprintf("%d %d.%09d", stat.Ino, stat.Btime.Sec, stat.Btime.Nsec)
}

// kernelBootID returns the kernel's identifier for the current boot of the machine, or "".
func kernelBootID() string {
	id, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	if err != nil {
		return ""
	}
	return strings.TrimSpace(string(id))
}
