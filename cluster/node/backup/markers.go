package backup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/laurocaetano/foxtail/cluster/wal"
)

// A marker file (a "mark") is an empty file whose name records a time and a log position. It states that the backup,
// up to that position, contains every write that the shard had acknowledged by that time. Without marker files, the
// backup of an idle cluster would look stalled, and the loss of the newest log file would go unnoticed.

// newMark describes a marker file, which records that the backup ended at the entry last and was complete at the given
// time. address is the client address of the node that was copied.
func newMark(cluster string, last wal.End, at time.Time, address string) file {
	return file{cluster: cluster, last: last, toMs: at.UnixMilli(), isMark: true, address: address}
}

// addressInName returns an address without the characters that some file systems refuse.
func addressInName(address string) string {
	return strings.Map(func(r rune) rune {
		switch {
		case r == ':':
			return '_'
		case r == '.', r == '-', '0' <= r && r <= '9', 'a' <= r && r <= 'z', 'A' <= r && r <= 'Z':
			return r
		}
		return -1
	}, address[:min(len(address), addressChars)])
}

const addressChars = 150 // limits the address in a file name, which may have at most 255 bytes in all

// errOldMark means that a new marker file was written, but an older one could not be deleted.
var errOldMark = errors.New("cannot delete an old marker file")

// writeMark writes the empty marker file that records until when a backup is complete, and deletes the older marker
// files that it replaces, which must be listed oldest first.
func writeMark(ctx context.Context, to Store, mark file, older []file) error {
	if err := to.Write(ctx, mark.name(), strings.NewReader(""), 0); err != nil {
		return err
	}
	for _, f := range older {
		if f.name() == mark.name() {
			continue
		}

		err := to.Remove(ctx, f.name())
		if err == errKept { // The store protects the newer files too, and there are thousands for each day.
			return nil
		}
		if err != nil {
			return errors.Join(errOldMark, err)
		}
	}
	return nil
}

func (h *history) lastMark() (mark file, ok bool) {
	for _, f := range h.marks {
		if !ok || f.toMs > mark.toMs {
			mark, ok = f, true
		}
	}
	return mark, ok
}

// marksOf returns the marker files at or after the snapshot that starts s. A new marker file replaces only these.
// Earlier ones must stay, because they prove until when the backup was complete before a gap in its log.
func (h *history) marksOf(s span) []file {
	first, _ := slices.BinarySearchFunc(h.marks, s.base.last, func(f file, base wal.End) int {
		return compareEnds(f.last, base)
	})
	return h.marks[first:]
}

// unreachable returns the newest log or marker file that lies beyond the last restorable entry, if there is one. Such
// a file means that a log file is lost, or that a snapshot has not been copied yet.
func (h *history) unreachable() (newest file, ok bool) {
	newest.last = h.restorableEnd()
	for _, list := range [][]file{h.logs, h.marks} {
		for _, f := range list {
			if compareEnds(f.last, newest.last) > 0 {
				newest, ok = f, true
			}
		}
	}
	return newest, ok
}

func (h *history) hasUnreachable() bool {
	_, ok := h.unreachable()
	return ok
}

// whyUnreachable returns a message that explains why the entries up to the file newest cannot be restored.
func (h *history) whyUnreachable(newest file) string {
	spans := h.spans()
	if len(spans) == 0 {
		return "nothing can be restored, as no snapshot has arrived"
	}
	end := spans[len(spans)-1].end
	return fmt.Sprintf("entries %d to %d, until %s, can't be restored: a file is lost, or a snapshot has not arrived",
		end.Index+1, newest.last.Index, showTime(newest.toMs))
}
