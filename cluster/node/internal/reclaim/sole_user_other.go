//go:build !linux

package reclaim

import "os"

// usersOf returns unknownUsers, because this system cannot prove that nobody else has the file open.
func usersOf(*os.File) users { return unknownUsers }

// isLocal returns false, because this system has no leases.
func isLocal(int) bool { return false }
