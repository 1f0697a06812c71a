package engine

import (
	"bytes"
	"io"
)

// savepoint is what a script can change, as it was.
type savepoint struct {
	keys     *Snapshot
	micros   int64
	ready    int    // len(blockedCalls.ready)
	removals uint64 // expiry.removals
	written  bool   // the script has written since
	commands int    // bytes of the feed
	count    int
	feedDB   int
	locks    locks
}

func (e *Engine) save() *savepoint {
	p := &savepoint{micros: e.entry.lastMicros, ready: len(e.blocked.ready), removals: e.expiry.removals}
	p.keys = &Snapshot{level: e.entry.level, seed: e.config.Seed, changesEndedMs: e.changes.endedMs}
	p.keys.dbs, p.locks = e.data.snapshot(), e.locks.copy()
	p.commands, p.count, p.feedDB = len(e.feed.commands), e.feed.count, e.feed.db
	if e.long.undo != nil {
		e.long.undo(false)
	}
	return p
}

// release frees the savepoint, whether it was restored or not.
func (p *savepoint) release() { p.keys.Release() }

// restore brings back what the savepoint has. It may be suspended.
func (e *Engine) restore(p *savepoint) {
	e.entry.lastMicros, e.entry.rng, e.locks = p.micros, nil, p.locks
	for _, k := range e.blocked.ready[p.ready:] {
		delete(e.blocked.readySet, k)
	}
	e.blocked.ready = e.blocked.ready[:p.ready]
	e.feed.commands, e.feed.count, e.feed.db = e.feed.commands[:p.commands], p.count, p.feedDB
	if e.long.undo != nil {
		e.long.undo(true)
	}
	if !p.written && p.removals == e.expiry.removals {
		return
	}
	b := pausingBuffer{pauses: &e.pauses}
	_, err := p.keys.WriteTo(&b)
	if err == nil {
		clear(e.data.dbs) // their memory may be needed
		p.keys.Release()
		var old *Engine
		if old, err = restoreState(e.opt, &b); err == nil {
			e.data.dbs, e.changes.endedMs = old.data.dbs, old.changes.endedMs
			e.events.setObserved()
		}
	}
	if err != nil {
		e.entry.reader.err = err // the node stops
	}
}

// pausingBuffer lets the entry be suspended while a snapshot is written and read.
type pausingBuffer struct {
	pauses *pauses
	blocks []*bytes.Buffer
}

const pausingBlock = 1 << 20

func (b *pausingBuffer) Write(p []byte) (int, error) {
	if n := len(b.blocks); n == 0 || b.blocks[n-1].Len() >= pausingBlock {
		b.blocks = append(b.blocks, &bytes.Buffer{})
	}
	b.pauses.now()
	return b.blocks[len(b.blocks)-1].Write(p)
}

func (b *pausingBuffer) Read(p []byte) (int, error) {
	for len(b.blocks) > 0 && b.blocks[0].Len() == 0 {
		b.blocks[0] = nil
		b.blocks = b.blocks[1:]
	}
	if len(b.blocks) == 0 {
		return 0, io.EOF
	}
	b.pauses.now()
	return b.blocks[0].Read(p)
}

// OnUndo sets a function that is called with false at a savepoint, and with true when all since then is
// undone: events and messages, too.
func (e *Engine) OnUndo(f func(undone bool)) { e.long.undo = f }
