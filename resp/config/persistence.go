package config

import (
	"math"
	"path/filepath"
	"slices"
	"strconv"
	"time"
)

// In Redis, "appendonly no" is the default, and the data still persists in an RDB file, written at save points and at
// shutdown. A configuration file with that line and without save "" therefore gets a Raft log on disk with appendfsync
// no, which is at least as durable. As a flag or an environment variable, the setting was written for Foxtail, and
// means in memory only.

// defaultSave holds the default save points of Redis, which apply to a configuration file without a save line.
const defaultSave = "3600 1 300 100 60 10000"

const saveIsIgnored = "save has no effect, and all data is lost when the node stops, because appendonly no as a flag " +
	"or an environment variable means in memory only. To keep the data, use appendfsync no instead"

// choosePersistence gives appendonly, appendfsync and save the values that are in effect. CONFIG GET shows these.
func (l *loader) choosePersistence() {
	l.memoryOnly = !l.Bool("appendonly") && l.from["appendonly"] != fromFile
	if l.memoryOnly {
		if l.Str("save") != "" {
			l.warn(saveIsIgnored)
		}
		return
	}
	if l.file != "" && !l.given["save"] {
		l.values["save"] = defaultSave
	}
	if l.Str("save") == "" {
		return
	}
	l.inform("an RDB file is written at save points and at shutdown; save \"\" disables the file",
		"save", l.Str("save"), "file", l.RDBFile())
	if l.Bool("appendonly") {
		return
	}
	l.values["appendonly"], l.logStandsIn = "yes", true
	if l.from["appendfsync"] <= fromFile { // Redis ignores appendfsync with appendonly no
		l.values["appendfsync"] = "no"
	}
	l.inform("appendonly no with save points keeps the data in a log on disk; add save \"\" to run in memory only",
		"appendfsync", l.Str("appendfsync"))
}

// LogStandsIn reports whether the node keeps its Raft log on disk although its configuration file asks only for RDB
// files (appendonly no with save points).
func (c *Config) LogStandsIn() bool { return c.logStandsIn }

// RDBFile is the path of the file that SAVE writes.
func (c *Config) RDBFile() string { return filepath.Join(c.Str("dir"), c.Str("dbfilename")) }

// SavePoint triggers an RDB save when the time After has passed since the last save, and the number of changes has
// reached Changes.
type SavePoint struct {
	After   time.Duration
	Changes uint64
}

// SavePoints returns the save points of the save directive. It returns nil if a flag or variable has selected
// in-memory mode.
func (c *Config) SavePoints() (points []SavePoint) {
	if c.memoryOnly {
		return nil
	}
	for pair := range slices.Chunk(c.Words("save"), 2) {
		seconds, _ := strconv.ParseInt(pair[0], 10, 64) // checkSave has read both
		changes, _ := strconv.ParseInt(pair[1], 10, 64)
		points = append(points, SavePoint{time.Duration(min(seconds, math.MaxInt32)) * time.Second, uint64(changes)})
	}
	return points
}
