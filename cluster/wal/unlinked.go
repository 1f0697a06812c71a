package wal

// Named is implemented by an FS that detects when its files are no longer reachable by their paths, because the
// directory was removed, renamed or replaced, or the volume was detached. The process can still write to its open
// files, but those writes would be missing after a restart.
type Named interface {
	// Trouble describes what has happened to the files, or returns "" if they are in place. The result may be about a
	// second old. Trouble never waits for the disk.
	Trouble() string
}
