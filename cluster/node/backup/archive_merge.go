package backup

import (
	"bytes"
	"cmp"
	"context"
	"slices"
)

// An archive writes a log file in each pass, and merges the small files, because the time and the memory of a listing
// grow with the number of files. The files that wait for a merge stay in memory (Archive.parts).

const (
	mergeParts = 16               // the number of small log files of one merge level that are merged into one
	mergeBytes = logFileBytes / 2 // log files of at least this size are not merged
)

// merge is called after each log file is written. It replaces small files in the store with one combined file, once
// mergeParts files of the same merge level have accumulated, or once all waiting files together have mergeBytes.
func (a *Archive) merge(ctx context.Context, written *logFile) error {
	a.logged += int64(len(written.data))
	isLarge := len(written.data) >= mergeBytes
	if !isLarge {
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

// combinedBytes returns the size of one file with the entries of all parts.
func combinedBytes(parts []*logFile) int {
	size := logHeader
	for _, p := range parts {
		size += len(p.data) - logHeader
	}
	return size
}

// combine replaces consecutive files in the store with one file. REQUIRES: there are at least two parts, because the
// combined file would otherwise have the name of the deleted one.
func (a *Archive) combine(ctx context.Context, parts []*logFile) (*logFile, error) {
	first, last := parts[0], parts[len(parts)-1]
	all := newLogFile(first.cluster, first.before, last.toMs)
	all.fromMs = slices.MinFunc(parts, func(a, b *logFile) int { return cmp.Compare(a.fromMs, b.fromMs) }).fromMs
	all.last = last.last
	all.merged = first.merged + 1

	all.data = slices.Grow(all.data, combinedBytes(parts)-logHeader)
	for _, p := range parts {
		all.data = append(all.data, p.data[logHeader:]...)
	}
	if err := a.to.Write(ctx, all.name(), bytes.NewReader(all.data), int64(len(all.data))); err != nil {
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
