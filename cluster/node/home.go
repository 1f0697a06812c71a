package node

import (
	"os"
	"path/filepath"
	"strconv"
	"syscall"

	"github.com/laurocaetano/foxtail/cluster"
	"github.com/laurocaetano/foxtail/cluster/wal"
)

// homeOf implements cluster.Config.Home for a data directory. The lock file stands for all files, because a node never
// replaces that file. A value that the system does not reveal stays empty.
func homeOf(dir string) func() cluster.Home {
	return func() cluster.Home {
		home := cluster.Home{Files: fileID(filepath.Join(dir, wal.LockName)), Boot: kernelBootID()}
		path, pathErr := filepath.Abs(dir)
		host, hostErr := os.Hostname()
		if pathErr == nil && hostErr == nil {
			home.Place = host + ":" + path
		}
		return home
	}
}

// inodeOf returns the inode number of a file, or "" if the file cannot be examined.
func inodeOf(path string) string {
	info, err := os.Stat(path)
	if err != nil {
		return ""
	}
	return strconv.FormatUint(info.Sys().(*syscall.Stat_t).Ino, 10)
}
