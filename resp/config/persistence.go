package config

import (
	"math"
	"path/filepath"
	"slices"
	"strconv"
	"time"
)

// In Redis, "appendonly no" is the default, and the data is kept all the same: in an RDB file, at save points and at a
// stop. So a file with that line, and without save "", gets a log that the system syncs when it likes. That keeps at
// least as much. A flag or a variable is written for Foxtail, and means memory alone.

// defaultSave has the save points of Redis, for a file without such a line.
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
	if l.from["appendfsync"] <= fromFile { // Redis ignores it there
		l.values["appendfsync"] = "no"
	}
	l.inform("appendonly no with save points keeps the data in a log on disk; add save \"\" to run in memory only",
		"appendfsync", l.Str("appendfsync"))
}

// LogStandsIn reports whether the node has a log on disk where its file asks for RDB files alone.
func (c *Config) LogStandsIn() bool { return c.logStandsIn }

// RDBFile is the path of the file that SAVE writes.
func (c *Config) RDBFile() string { return filepath.Join(c.Str("dir"), c.Str("dbfilename")) }

// SavePoint asks for an RDB file when the last one is so old, and there are so many changes since.
type SavePoint struct {
	After   time.Duration
	Changes uint64
}

// SavePoints returns those that are in effect.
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
