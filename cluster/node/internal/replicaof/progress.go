package replicaof

import (
	"fmt"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp"
)

// Progress returns the current step of the full synchronization or the move that this node is receiving, or nil.
func (f *Replicator) Progress() []resp.Work {
	l := f.link
	stage, received := attemptOf(l)
	isCatchingUp := stage == stageStreaming && l.from.Move != 0
	if stage != stageCopying && !isCatchingUp {
		return nil
	}

	step, done, total := l.copyMeter.Current()
	switch {
	case isCatchingUp:
		step = "receiving the latest writes to"
		// The bytes beyond the RDB file's size belong to the command stream, whose total is unknown.
		done, total = max(received-total, 0), 0
	case step == "": // A primary usually does not announce the size of its file.
		step = "receiving"
		done = received
	}

	what := step + " " + l.subject() + " from " + l.addr
	return []resp.Work{{What: what, Unit: "bytes", Done: done, Total: total}}
}

// subject names the data that the link copies.
func (l *sourceLink) subject() string {
	switch {
	case l.from.Move == 0:
		return "a full synchronization"
	case l.from.Into < engine.PartsFrom:
		return fmt.Sprint("database ", l.from.Into)
	}

	first, last := engine.SlotsOf(l.from.Into)
	return fmt.Sprintf("slots %d-%d", first, last)
}
