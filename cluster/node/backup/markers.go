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

// A mark is an empty file whose name says: at this time, the store had all that the shard had acknowledged, and ended
// at this entry. Without it, the backup of a cluster that nobody writes to would look as if it had stopped, and nobody
// would miss the newest log file if it were lost.

// newMark returns the mark of a node with an address for clients.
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

const addressChars = 150 // a name may have 255

// errOldMark is the error for a mark that is written, and has not replaced the older ones.
var errOldMark = errors.New("cannot delete an old marker file")

// writeMark writes a mark, and removes older ones.
func writeMark(ctx context.Context, to Store, mark file, older []file) error {
	if err := to.Write(ctx, mark.name(), strings.NewReader(""), 0); err != nil {
		return err
	}
	for _, f := range older {
		if f.name() == mark.name() {
			continue
		}
		if err := to.Remove(ctx, f.name()); err != nil && err != errKept {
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

// marksOf returns the marks from the beginning of a span on, which a new mark at its end replaces. The marks before
// the span stay, because they prove until when the spans before a gap are complete.
func (h *history) marksOf(s span) []file {
	return slices.DeleteFunc(slices.Clone(h.marks), func(f file) bool { return compareEnds(f.last, s.base.last) < 0 })
}

// unreachable returns the newest file, if the last moment that can be restored is before it: a file between them is
// lost, or the snapshot before it has not arrived.
func (h *history) unreachable() (newest file, ok bool) {
	if spans := h.spans(); len(spans) > 0 {
		newest.last = spans[len(spans)-1].end
	}
	for _, list := range [][]file{h.logs, h.marks} {
		for _, f := range list {
			if compareEnds(f.last, newest.last) > 0 {
				newest, ok = f, true
			}
		}
	}
	return newest, ok
}

// whyUnreachable explains what unreachable has found.
func (h *history) whyUnreachable(newest file) string {
	spans := h.spans()
	if len(spans) == 0 {
		return "nothing can be restored, as no snapshot has arrived"
	}
	end := spans[len(spans)-1].end
	return fmt.Sprintf("entries %d to %d, until %s, can't be restored: a file is lost, or a snapshot has not arrived",
		end.Index+1, newest.last.Index, showTime(newest.toMs))
}
