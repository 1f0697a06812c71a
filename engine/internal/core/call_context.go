package core

import (
	"github.com/laurocaetano/foxtail/engine/value"
)

// This file has the accessors for the context in which a call runs, which a handler may read but not change.

// Command returns the command table entry of the running command.
func (c *Call) Command() *Command { return c.cmd }

// Level returns the cluster feature level of the log. A handler whose result changes between releases must keep the
// old result below the level that brings the change, because old logs are replayed.
func (c *Call) Level() int { return c.e.entry.level }

// NowMs returns the time to which relative expiry times and timeouts are added, in Unix milliseconds.
func (c *Call) NowMs() int64 { return c.nowMs }

// ShownMs returns the time from which a reply counts a remaining time to live, in Unix milliseconds.
func (c *Call) ShownMs() int64 { return c.shownMs }

// DueMs returns the latest expiry time that has passed, in Unix milliseconds. Keys and elements that expire at or
// before this time are absent.
func (c *Call) DueMs() int64 { return c.dueMs }

// Config returns the replicated settings for values. The caller must not change them.
func (c *Call) Config() *value.Config { return &c.e.config }

// Encoding returns the encoding limits with which the engine was created. The caller must not change them.
func (c *Call) Encoding() *value.Limits { return &c.e.opt.Encoding }

// StringBytesMax returns the greatest permitted length of a string value (proto-max-bulk-len).
func (c *Call) StringBytesMax() int64 { return c.e.opt.StringBytesMax }

// IsApplying reports whether the call runs inside a log entry. Otherwise the call is a read on one node, which must
// not change the state.
func (c *Call) IsApplying() bool { return c.applying }

// InScript reports whether a Lua script or a function has called the command.
func (c *Call) InScript() bool { return c.inScript }

// IsFromPrimary reports whether the command comes from the Redis or Valkey server that the cluster replicates. Such a
// command has succeeded there, so a handler accepts what that server accepts.
func (c *Call) IsFromPrimary() bool { return c.e.source.obeys }

// HasReplicas reports whether the engine produces a replication stream for Redis replicas. If not, a handler can skip
// building the commands that replicate its changes.
func (c *Call) HasReplicas() bool { return c.e.feed.on }

// MayBlock reports whether the handler may call Block. Transactions, scripts and long commands cannot block.
func (c *Call) MayBlock() bool { return c.mayBlock }

// IsServing reports whether the call was blocked, and runs again because one of its keys has become ready.
func (c *Call) IsServing() bool { return c.serving != nil }

// ServedKey returns the key that has become ready. REQUIRES: IsServing returns true.
func (c *Call) ServedKey() []byte { return c.serving[0] }

// ReadBudget returns how many elements a read may visit on the event loop, or 0 if the call has no such limit.
func (c *Call) ReadBudget() int { return c.budget }

// DeferRead ends a read that has exceeded ReadBudget. The handler must return without a reply, and the node runs the
// command again on a ReadView.
func (c *Call) DeferRead() { c.long = true }

// SetSpent reports a number of work steps that is known only after the command has run. The steps count against a
// calling script's budget, so they must depend only on the arguments and the logical state.
func (c *Call) SetSpent(steps int) { c.spent = steps }

// SilentCopy returns a copy of c that discards replies and changes nothing, for parsing arguments ahead of the handler.
func SilentCopy(c *Call) Call {
	silent := *c
	silent.Reply = Discard
	silent.applying = false
	return silent
}

// BufferID names the reusable memory of one command family.
type BufferID int

// These IDs name the command families that keep buffers between calls.
const (
	BufferJSON BufferID = iota
	BufferVectors
	bufferCount
)

// FamilyBuffer returns a family's reusable memory, which is zero at first and after an interrupted command. The memory
// is not part of the state, so no result may depend on its content. REQUIRES: each BufferID is always used with the
// same type.
func FamilyBuffer[T any](c *Call, id BufferID) *T {
	at := &buffersOf(c).families[id]
	if *at == nil {
		*at = new(T)
	}
	return (*at).(*T)
}
