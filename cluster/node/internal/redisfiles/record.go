package redisfiles

import (
	"context"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/google/renameio/v2"
)

// RecordName is the name of the file of a Record in the data directory.
const RecordName = "redis-files"

// saveRetryPeriod is the time between two attempts to save a Record.
const saveRetryPeriod = time.Second

// The file of a Record has a line with the version and the checksum of the rest, a line with the Unix time of the
// saving, and one line for each entry.
const (
	headerFormat = "foxtail redis-files 1 %08x"
	entryFormat  = "%s %q %q\n"
)

// Record lists the files of Redis as a start of the node has found them.
type Record struct{ entries []entry }

// entry identifies the contents of one file. It has no absolute path, so that a directory can be moved.
type entry struct {
	place place
	name  string // the path below the place
	mark  string // the size and the last bytes
}

// place is a directory in which Redis may have run.
type place string

const (
	dataPlace    place = "dir"
	workingPlace place = "cwd"
)

func (r Record) lists(e entry) bool { return slices.Contains(r.entries, e) }

func (r Record) has(at place) bool {
	return slices.ContainsFunc(r.entries, func(e entry) bool { return e.place == at })
}

// Save atomically replaces the record in the data directory.
func (r Record) Save(dir string) error {
	savedAt := time.Now().Truncate(2 * time.Second) // Every file system and archive format can store such a time.
	body := fmt.Appendf(nil, "%d\n", savedAt.Unix())
	for _, e := range r.entries {
		body = fmt.Appendf(body, entryFormat, e.place, e.name, e.mark)
	}

	path := filepath.Join(dir, RecordName)
	text := fmt.Appendf(nil, headerFormat+"\n%s", crc32.ChecksumIEEE(body), body)
	if err := renameio.WriteFile(path, text, 0o600, renameio.WithTempDir(dir)); err != nil {
		return err
	}
	return os.Chtimes(path, savedAt, savedAt)
}

// SaveWhenPossible repeats Save until it succeeds or ctx ends. A node that has started with a full disk would otherwise
// accept writes later, and leave a directory without a current record.
func (r Record) SaveWhenPossible(ctx context.Context, dir string) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(saveRetryPeriod):
		}
		if r.Save(dir) == nil { // The caller has reported the first failure.
			return
		}
	}
}

// recordState says what the file of a Record shows about the modification times in its directory.
type recordState int

const (
	recordMissing  recordState = iota // No usable record exists, as after a start of version 0.14.
	recordOriginal                    // The record has its own modification time.
	recordCopied                      // A copy has renewed that time, so the times of the other files prove nothing.
)

// readRecord returns the record in the data directory.
//
// A record that is missing, unreadable, corrupted or of another version lists nothing. That is safe, because every file
// of Redis then counts as changed.
func readRecord(dir string) (r Record, state recordState) {
	path := filepath.Join(dir, RecordName)
	text, err := os.ReadFile(path)
	header, body, _ := strings.Cut(string(text), "\n")
	if err != nil || header != fmt.Sprintf(headerFormat, crc32.ChecksumIEEE([]byte(body))) {
		return Record{}, recordMissing
	}

	lines := strings.NewReader(body)
	var savedAt int64
	if _, err := fmt.Fscanf(lines, "%d\n", &savedAt); err != nil {
		return Record{}, recordMissing
	}
	for lines.Len() > 0 {
		var e entry
		if _, err := fmt.Fscanf(lines, entryFormat, &e.place, &e.name, &e.mark); err != nil {
			return Record{}, recordMissing
		}
		r.entries = append(r.entries, e)
	}

	// Save has set the file's modification time to savedAt, so a later time reveals a copy of the directory.
	if info, err := os.Stat(path); err == nil && info.ModTime().After(time.Unix(savedAt, 0)) {
		return r, recordCopied
	}
	return r, recordOriginal
}
