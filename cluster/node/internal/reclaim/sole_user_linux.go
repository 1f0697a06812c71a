package reclaim

import (
	"os"

	"golang.org/x/sys/unix"
)

// usersOf reports who can reach the file's contents without the given descriptor.
func usersOf(file *os.File) users {
	fd := int(file.Fd())

	var stat unix.Stat_t
	isNameless := unix.Fstat(fd, &stat) == nil && stat.Nlink == 0
	if !isNameless || !isLocal(fd) {
		return unknownUsers
	}

	// Linux grants a write lease only if nobody else has the file open. Closing the file ends the lease.
	_, err := unix.FcntlInt(file.Fd(), unix.F_SETLEASE, unix.F_WRLCK)
	switch err {
	case nil:
		return noOtherUsers
	case unix.EAGAIN:
		return otherUsers
	}
	return unknownUsers
}

// isLocal reports whether a lease covers all readers of the file. A network file system, a folder of a virtual
// machine's host or an overlay can have readers that the lease does not detect.
func isLocal(fd int) bool {
	var volume unix.Statfs_t
	if unix.Fstatfs(fd, &volume) != nil {
		return false
	}

	switch uint32(volume.Type) {
	case unix.EXT4_SUPER_MAGIC, unix.XFS_SUPER_MAGIC, unix.BTRFS_SUPER_MAGIC, unix.TMPFS_MAGIC:
		return true
	}
	return false
}
