package backup

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"
)

// Archive copies the log of a node into a store while it grows, so that any moment can be restored.
//
// All nodes run one, and that of the leader works. After an election, the next one goes on where the store ends. For a
// moment, two may work: files may overlap (B2).
type Archive struct {
	// Address is that of the node for clients, by which users know the cluster in the store. It is set before Run.
	Address string
	// Completed, if it is set before Run, is called whenever the store has all that was committed at a time.
	Completed func(at time.Time)

	copier
	leads func(context.Context) bool
	log   *slog.Logger

	next      *logFile // nil: it does not know where the store ends
	newest    file     // the last snapshot
	logged    int64    // bytes since then
	copying   chan error
	lacksBase bool   // nothing that is copied can be restored before that snapshot has arrived
	baseErr   error  // why the last such snapshot has not
	marks     []file // those in the store
	markAt    time.Time
	parts     []*logFile // small files that are to be merged
	thinAt    time.Time
	trouble   atomic.Pointer[string] // nil: there is none
	reported  time.Time
	wholeMs   atomic.Int64 // when the store had all that was committed; 0: another node archives
}

const (
	archivePause = 700 * time.Millisecond // between two looks at the log; after errors, it gets longer
	pauseMax     = time.Minute
	markPause    = 10 * time.Second // the latest writes of other shards can be restored only after an idle shard's mark
	thinPause    = time.Hour
	reportPause  = time.Minute
	mergeParts   = 16                        // so many small files become one
	mergeBytes   = logFileBytes / mergeParts // a file of this size is not small
)

// NewArchive returns the archive of a node in the store dest, which works while leads says so. keep is as for `foxtail
// backup`, or empty.
func NewArchive(node Node, dest, keep string, leads func(context.Context) bool, log *slog.Logger) (a *Archive, err error) {
	a = &Archive{copier: copier{node: node}, leads: leads, log: log}
	a.wrote = a.merge
	if keep != "" {
		if a.keep, err = parseKeep(keep); err != nil {
			return nil, err
		}
	}
	a.to, err = openStore(dest)
	if s, ok := a.to.(*s3Store); ok && err == nil {
		s.log = log
	}
	return a, err
}

// Run archives until ctx ends.
func (a *Archive) Run(ctx context.Context) {
	pause := archivePause
	for ctx.Err() == nil {
		err := a.step(ctx)
		if a.report(err); err != nil {
			pause = min(2*pause, pauseMax)
		} else if a.baseErr == nil {
			pause = archivePause
		}
		select {
		case <-ctx.Done():
		case <-time.After(pause):
		}
	}
	if a.copying != nil {
		<-a.copying
	}
}

// report logs an error when it is new, and each minute.
func (a *Archive) report(err error) {
	before := a.Trouble()
	if err = cmp.Or(err, a.baseErr); err == nil {
		if a.trouble.Store(nil); before != "" && a.next != nil {
			a.log.Info("archiving has resumed", "archive", a.to)
		}
		return
	}
	text := err.Error()
	a.trouble.Store(&text)
	if text != before || time.Since(a.reported) > reportPause {
		a.reported = time.Now()
		a.log.Error("archiving has failed; retrying", "archive", a.to, "error", err)
	}
}

// Destination names the store, without credentials. It may be called on any goroutine.
func (a *Archive) Destination() string { return a.to.String() }

// Trouble returns why the archive does not get what is written now, or nothing. It may be called on any goroutine.
func (a *Archive) Trouble() string {
	if text := a.trouble.Load(); text != nil {
		return *text
	}
	return ""
}

// Lag returns for how long something that is committed could not have been restored from the store: until that has a
// snapshot, since this node began to archive. ok is false if another node archives. It may be called on any goroutine.
func (a *Archive) Lag() (lag time.Duration, ok bool) {
	ms := a.wholeMs.Load()
	return max(time.Since(time.UnixMilli(ms)), 0), ms != 0
}

// step copies what is new.
func (a *Archive) step(ctx context.Context) error {
	began := time.Now().UnixMilli()
	if !a.leads(ctx) {
		a.next, a.baseErr = nil, nil
		a.wholeMs.Store(0)
		return nil
	}
	a.wholeMs.CompareAndSwap(0, began)
	if err := a.endSnapshot(); err != nil {
		return err
	}
	if a.next == nil {
		if err := a.begin(ctx); err != nil {
			return err
		}
	}
	before := a.next.last
	next, err := a.copyLog(ctx, a.next, 0)
	if err != nil {
		a.next = nil // what was written is in the store
		if isCompacted(err) {
			a.log.Warn("the archive has a gap, because the log was compacted before its entries were archived",
				"archive", a.to, "after", before.Index)
			return nil
		}
		return err
	}
	if a.next = next; a.lacksBase {
		return nil
	}
	if err := a.mark(ctx, time.UnixMilli(began)); err != nil {
		return err
	}
	if a.wholeMs.Store(began); a.Completed != nil {
		a.Completed(time.UnixMilli(began))
	}
	return a.renew(ctx)
}

// mark notes now and then that the store had all at a time. It looks first whether the snapshot is still there: after
// somebody has emptied the store, the log alone is worth nothing.
func (a *Archive) mark(ctx context.Context, at time.Time) error {
	if at.Before(a.markAt) {
		return nil
	}
	if a.copying == nil {
		in, err := a.to.Open(ctx, a.newest.name())
		if err != nil {
			a.next, a.baseErr = nil, fmt.Errorf("its last snapshot: %w", err)
			return a.baseErr
		}
		in.Close()
	}
	mark := newMark(a.next.cluster, a.next.last, at, a.Address)
	if err := writeMark(ctx, a.to, mark, a.marks); err != nil {
		a.next = nil // a list tells which marks there are now
		return err
	}
	a.marks, a.markAt = []file{mark}, at.Add(markPause)
	return nil
}

// begin finds out where the store ends. If the node has not all that follows, it copies a snapshot.
func (a *Archive) begin(ctx context.Context) error {
	list, err := a.list(ctx)
	if err != nil {
		return err
	}
	a.parts = nil
	for _, h := range list {
		spans := h.spans()
		if len(spans) == 0 {
			continue
		}
		last := spans[len(spans)-1]
		if _, err := a.node.Log(ctx, h.cluster, last.end); isCompacted(err) {
			continue
		} else if err != nil {
			return err
		}
		a.next = newLogFile(h.cluster, last.end, last.endMs)
		a.newest = h.snapshots[len(h.snapshots)-1]
		a.logged = h.loggedSince(a.newest)
		a.marks, a.lacksBase, a.baseErr = h.marksOf(last), false, nil
		a.log.Info("archiving", "archive", a.to, "after", last.end.Index)
		return nil
	}
	if err := a.beginHistory(ctx, list); err != nil {
		return err
	}
	a.marks, a.lacksBase = nil, true
	if i := slices.IndexFunc(list, func(h *history) bool { return h.cluster == a.newest.cluster }); i >= 0 {
		a.marks = list[i].marksOf(span{base: a.newest})
	}
	a.log.Info("archiving, starting with a snapshot", "archive", a.to, "after", a.newest.last.Index)
	return nil
}

// beginHistory copies the log that the node has, and then its base in the background. If the node has no base, the
// archive begins with a new snapshot.
func (a *Archive) beginHistory(ctx context.Context, stored []*history) error {
	if a.copying == nil {
		goal, err := a.node.Applied(ctx) // without a goal, a steady stream of writes would delay the base for ever
		if err != nil {
			return err
		}
		a.logged = 0
		f, next, err := a.copyLogOfBase(ctx, stored, goal)
		if err == nil {
			a.next = next
			a.copyInBackground(ctx, f)
		}
		if !lacksBase(err) {
			return err
		}
	}
	if err := a.beginSnapshot(ctx); err != nil {
		return err
	}
	a.next, a.parts = newLogFile(a.newest.cluster, a.newest.last, a.newest.toMs), nil
	return nil
}

// beginSnapshot copies a snapshot in the background, as the log must not wait for it.
func (a *Archive) beginSnapshot(ctx context.Context) error {
	if a.copying != nil {
		return nil // the one before is still under way
	}
	f, err := a.openSnapshot(ctx)
	if err != nil {
		return err
	}
	a.logged = 0
	a.copyInBackground(ctx, f)
	return nil
}

// copyInBackground copies an open snapshot. endSnapshot takes the result.
func (a *Archive) copyInBackground(ctx context.Context, f file) {
	done, c := make(chan error, 1), copier{node: a.node, to: a.to}
	a.newest, a.copying = f, done
	go func() { done <- c.copyOpened(ctx, &f) }()
}

// endSnapshot takes the result of the snapshot that was copied in the background, if there is one.
func (a *Archive) endSnapshot() error {
	select {
	case err := <-a.copying:
		if a.copying = nil; err == nil {
			a.lacksBase, a.baseErr = false, nil
			return nil
		}
		a.next, err = nil, fmt.Errorf("snapshot: %w", err)
		if a.lacksBase {
			a.baseErr = err
		}
		return err
	default:
		return nil
	}
}

// renew begins another snapshot if it is time, and removes what is old.
func (a *Archive) renew(ctx context.Context) error {
	if a.copying == nil && a.isSnapshotDue(&a.newest, a.logged) {
		if err := a.beginSnapshot(ctx); err != nil {
			return err
		}
	}
	if a.keep == 0 || time.Now().Before(a.thinAt) {
		return nil
	}
	a.thinAt = time.Now().Add(thinPause)
	_, err := thinOut(ctx, a.to, a.newest.cluster, time.Now().Add(-a.keep))
	return err
}

// merge makes one file of many small ones, once there are enough of about the same size.
func (a *Archive) merge(ctx context.Context, written *logFile) error {
	a.logged += int64(len(written.data))
	if len(written.data) >= mergeBytes {
		a.parts = nil
		return nil
	}
	a.parts = append(a.parts, written)
	for {
		n := len(a.parts)
		from := n
		for from > 0 && a.parts[from-1].merged == a.parts[n-1].merged {
			from--
		}
		if n-from < mergeParts {
			return nil
		}
		list := a.parts[from:]
		all := newLogFile(written.cluster, list[0].before, 0)
		all.fromMs, all.last, all.toMs, all.merged = list[0].fromMs, written.last, written.toMs, list[0].merged+1
		size := 0
		for _, p := range list {
			size += len(p.data)
		}
		all.data = slices.Grow(all.data, size)
		for _, p := range list {
			all.data = append(all.data, p.data[logHeader:]...)
		}
		if err := a.to.Write(ctx, all.name(), bytes.NewReader(all.data), int64(len(all.data))); err != nil {
			return err
		}
		for _, p := range list {
			if err := a.to.Remove(ctx, p.name()); err != nil && err != errKept {
				return err
			}
		}
		if a.parts = append(a.parts[:from], all); len(all.data) >= mergeBytes {
			a.parts = nil
		}
	}
}
