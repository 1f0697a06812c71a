//go:build !linux

package reclaim

import "os"

// isSoleUser returns false, because this system cannot prove that nobody else has the file open.
func isSoleUser(*os.File) bool { return false }
