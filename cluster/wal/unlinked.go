package wal

// Named is an FS that notices when its files have lost their names: someone has removed, renamed or replaced their
// directory, or has taken the volume away. The process can still write to its open files, and the next one finds
// nothing of that.
type Named interface {
	// Trouble says what has happened to the files, as of a second ago or so; "": nothing. It never waits for the disk.
	Trouble() string
}
