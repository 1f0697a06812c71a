package backup

import (
	"context"
	"fmt"
	"slices"
	"time"
)

// parseKeep reads for how long backups are kept: 7d, 4w or 12h.
func parseKeep(text string) (time.Duration, error) {
	d, ok := parsePeriod(text)
	if !ok {
		return 0, fmt.Errorf("%q is no time for which backups are kept: give 7d, 4w or 12h", text)
	}
	return d, nil
}

// thinOut removes the files that no moment since a time needs. What is newest always stays.
func thinOut(ctx context.Context, from Store, since time.Time) (removed int, err error) {
	stored, err := from.List(ctx)
	if err != nil {
		return 0, err
	}
	list := histories(stored)
	for i, h := range list {
		isNewest := !slices.ContainsFunc(list[i+1:], func(later *history) bool { return later.shard() == h.shard() })
		for _, f := range h.unneeded(since.UnixMilli(), isNewest) {
			if err := from.Remove(ctx, f.Name); err != nil {
				return removed, err
			}
			removed++
		}
	}
	return removed, nil
}

// unneeded returns the files that no moment since a time needs.
func (h *history) unneeded(sinceMs int64, isNewest bool) (list []file) {
	if !isNewest && h.newestMs() < sinceMs {
		return append(h.snapshots, h.logs...)
	}
	base := 0
	for i, f := range h.snapshots {
		if f.toMs <= sinceMs {
			base = i
		}
	}
	if len(h.snapshots) > 0 {
		list = h.snapshots[:base:base]
	}
	for _, f := range h.logs {
		if f.toMs < sinceMs && (len(h.snapshots) == 0 || compareEnds(f.last, h.snapshots[base].last) <= 0) {
			list = append(list, f)
		}
	}
	return list
}
