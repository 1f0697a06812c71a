package config

import (
	"math"
	"path/filepath"
	"slices"
	"strconv"
	"time"
)

// In Redis, "appendonly no" is the default, and the data still persists in an RDB file, written at save points and at
// shutdown. "appendonly no" with save points therefore gets a Raft log on disk with appendfsync no, which is at least
// as durable. Without save points, the data is in memory only.

// defaultSave holds the default save points of Redis.
const defaultSave = "3600 1 300 100 60 10000"

// hasDefaultSave reports whether a configuration without the directive save has the save points of Redis. A file has
// them, and so has "appendonly no" that was written for Redis. As a flag or an environment variable of the program
// foxtail, "appendonly no" asks for memory only.
func (l *loader) hasDefaultSave() bool {
	if l.Bool(Appendonly) {
		return l.file != "" || l.input != nil
	}
	return l.from[Appendonly.name] == fromFile || l.isForRedis || HasServerName()
}

// choosePersistence gives appendonly, appendfsync and save the values that are in effect. CONFIG GET shows these.
func (l *loader) choosePersistence() {
	if !l.Given(Save) && l.hasDefaultSave() {
		l.values[Save.name] = defaultSave
	}
	if l.Str(Save) == "" {
		return
	}

	l.logInfo("an RDB file is written at save points and at shutdown; save \"\" disables the file",
		"save", l.Str(Save), "file", l.RDBFile())
	if l.Bool(Appendonly) {
		return
	}

	// With save points the user expects persistence, so the log on disk is enabled despite appendonly no.
	l.values[Appendonly.name] = "yes"
	l.logStandsIn = true
	// Redis ignores appendfsync with appendonly no, so only a value from a variable or a flag is kept.
	if isFromDefaultOrFile := l.from[Appendfsync.name] <= fromFile; isFromDefaultOrFile {
		l.values[Appendfsync.name] = "no"
	}
	l.logInfo("appendonly no with save points keeps the data in a log on disk; add save \"\" to run in memory only",
		"appendfsync", l.Str(Appendfsync))
}

// LogStandsIn reports whether the node keeps its Raft log on disk although its configuration asks only for RDB
// files (appendonly no with save points).
func (c *Config) LogStandsIn() bool { return c.logStandsIn }

// RedisIgnoresAOF reports whether the configuration may have been written for Redis, and lacks appendonly yes, so that
// Redis would load its RDB file. Mere flags of the program foxtail say nothing about Redis, unless they ask for RDB
// files in place of a log.
func (c *Config) RedisIgnoresAOF() bool {
	if c.logStandsIn {
		return true
	}
	asksForAOF := c.Given(Appendonly) && c.Bool(Appendonly)
	return !asksForAOF && (c.file != "" || c.input != nil || HasServerName() || beginsWithServerName(c.args))
}

// RDBFile is the path of the file that SAVE writes.
func (c *Config) RDBFile() string { return filepath.Join(c.Str(Dir), c.Str(Dbfilename)) }

// SavePoint triggers an RDB save when the time After has passed since the last save, and the number of changes has
// reached Changes.
type SavePoint struct {
	After   time.Duration
	Changes uint64
}

// SavePoints returns the save points of the save directive.
func (c *Config) SavePoints() (points []SavePoint) {
	for pair := range slices.Chunk(c.Words(Save), 2) {
		seconds, _ := strconv.ParseInt(pair[0], 10, 64) // checkSave has read both
		changes, _ := strconv.ParseInt(pair[1], 10, 64)
		points = append(points, SavePoint{time.Duration(min(seconds, math.MaxInt32)) * time.Second, uint64(changes)})
	}
	return points
}
