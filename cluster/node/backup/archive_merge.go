package backup

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"hash/crc32"
	"io"
	"slices"

	"github.com/laurocaetano/foxtail/cluster/node/backup/internal/seal"
)

// An archive writes a log file in each pass, and merges the small files, because the time and the memory of a listing
// grow with the number of files. The files that wait for a merge stay in memory (Archive.parts), so a merge never reads
// the store, and takes no file of another process.

const (
	mergeParts  = 16               // the number of small log files of one merge level that are merged into one
	mergeBytes  = logFileBytes / 2 // log files of at least this plain size are not merged
	mergeLevels = 6                // a file of a higher level would have at least mergeBytes
)

// part is a stored log file that may be merged.
type part struct {
	file
	body       []byte // the entries; in an encrypted archive, as zstd frames (archive_frames.go)
	checksum   uint32 // the CRC of body, which a merge verifies so that a memory error never reaches the store
	plainBytes int    // the size of the entries without compression
	merged     int    // the merge level, which is the number of rounds of merging that produced this file
}

// store writes a log file, and sets its checksum.
func (a *Archive) store(ctx context.Context, p *part) error {
	p.checksum = crc32.Checksum(p.body, castagnoli)
	header := appendLogHeader(nil)
	if a.sealed != nil { // The header has its own frame, because a merged file needs only one header.
		return a.sealed.writeFrames(ctx, p.name(), seal.AppendFrame(nil, header), p.body)
	}
	contents := io.MultiReader(bytes.NewReader(header), bytes.NewReader(p.body))
	return a.to.Write(ctx, p.name(), contents, int64(len(header)+len(p.body)))
}

// storeAndMerge writes the log file of a pass, and then merges the small files.
func (a *Archive) storeAndMerge(ctx context.Context, log *logFile) error {
	p := &part{file: log.file, body: log.data[logHeader:], plainBytes: len(log.data) - logHeader}
	if a.sealed != nil {
		log.frame = seal.AppendFrame(log.frame[:0], p.body)
		p.body = log.frame
	}
	if err := a.store(ctx, p); err != nil {
		return err
	}
	a.logged += int64(len(log.data))
	return a.merge(ctx, p)
}

// merge replaces small files in the store with one combined file, once mergeParts files of the same merge level have
// accumulated, or once all waiting files together have mergeBytes.
func (a *Archive) merge(ctx context.Context, written *part) error {
	isLarge := logHeader+written.plainBytes >= mergeBytes
	if !isLarge {
		written.body = bytes.Clone(written.body) // The copier reuses the buffer.
		a.parts = append(a.parts, written)
	}

	// No later file can join the files before a large one, so these are merged now.
	if isLarge || combinedBytes(a.parts) >= mergeBytes {
		parts := a.parts
		a.parts = nil
		if len(parts) < 2 {
			return nil
		}
		_, err := a.combine(ctx, parts)
		return err
	}

	// The merge levels of the parts never rise, and a combined file may complete the next level.
	for {
		from := len(a.parts) - mergeParts
		if from < 0 || a.parts[from].merged != a.parts[len(a.parts)-1].merged {
			return nil
		}
		all, err := a.combine(ctx, a.parts[from:])
		if err != nil {
			return err
		}
		a.parts = slices.Replace(a.parts, from, len(a.parts), all)
	}
}

// combinedBytes returns the plain size of one file with the entries of all parts.
func combinedBytes(parts []*part) int {
	size := logHeader
	for _, p := range parts {
		size += p.plainBytes
	}
	return size
}

// combine replaces consecutive files in the store with one file. REQUIRES: there are at least two parts, because the
// combined file would otherwise have the name of the deleted one.
func (a *Archive) combine(ctx context.Context, parts []*part) (all *part, err error) {
	bodies := make([][]byte, len(parts))
	for i, p := range parts {
		if crc32.Checksum(p.body, castagnoli) != p.checksum {
			return nil, fmt.Errorf("the copy of %s in the node's memory is corrupted, so the file is not merged; "+
				"check the memory of this machine", p.name())
		}
		bodies[i] = p.body
	}

	first, last := parts[0], parts[len(parts)-1]
	all = &part{file: last.file, body: slices.Concat(bodies...), plainBytes: combinedBytes(parts) - logHeader}
	all.before = first.before
	all.fromMs = slices.MinFunc(parts, func(a, b *part) int { return cmp.Compare(a.fromMs, b.fromMs) }).fromMs
	all.merged = first.merged + 1
	if a.sealed != nil {
		if all.body, err = a.frameMergers[first.merged].merge(all.body, len(parts), all.plainBytes); err != nil {
			return nil, fmt.Errorf("merging the files of %s: %w", all.name(), err)
		}
	}
	if err := a.store(ctx, all); err != nil {
		return nil, err
	}

	// The small files are deleted only after the combined file is durable, so that a crash leaves no gap.
	for _, p := range parts {
		if err := a.to.Remove(ctx, p.name()); err != nil && err != errKept {
			return nil, err
		}
	}
	return all, nil
}

// forgetPartsBefore excludes the files with entries before the Unix time sinceMs from later merges. A merge would
// store those entries again, in a file that outlives their retention period.
func (a *Archive) forgetPartsBefore(sinceMs int64) {
	for i, p := range slices.Backward(a.parts) {
		if p.fromMs < sinceMs {
			a.parts = slices.Delete(a.parts, 0, i+1)
			return
		}
	}
}
