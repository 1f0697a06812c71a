package config

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
)

// isLostSooner reports whether dir is emptied by a restart or a new container that the deployment's directory survives.
// Files that were written for Redis often name such a directory. device identifies the file system of a path.
func isLostSooner(dir string, standard assignment, device func(path string) uint64) bool {
	isImage := standard.source == fromDefault
	isTemporary := func(path string) bool {
		isInContainer := isImage && device(path) == device("/")
		return isInContainer || isBelowTmp(path)
	}

	return isTemporary(dir) && !isTemporary(standard.value)
}

// isBelowTmp reports whether a path is in one of the directories that systemd's PrivateTmp deletes at every stop.
func isBelowTmp(path string) bool {
	path = filepath.Clean(path) + "/"
	return strings.HasPrefix(path, "/tmp/") || strings.HasPrefix(path, "/var/tmp/")
}

// deviceOf returns the device on which a directory is, or would be created. It returns 0 if no parent is accessible.
func deviceOf(dir string) uint64 {
	if info, err := os.Stat(dir); err == nil {
		return uint64(info.Sys().(*syscall.Stat_t).Dev)
	}
	if parent := filepath.Dir(dir); parent != dir {
		return deviceOf(parent)
	}
	return 0
}
