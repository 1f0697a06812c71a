package client

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/laurocaetano/foxtail/resp/internal/blocktimeout"
)

// wait describes how long a blocking command may still block at the server.
type wait struct {
	left  time.Duration // the remaining timeout; 0 if the command does not block
	index int           // position of the timeout argument
	unit  time.Duration
}

// waitOf parses the timeout of a blocking command. It returns the zero value if the command does not block or its
// timeout is invalid.
func waitOf(name string, words []string) wait {
	timeout := blocktimeout.Parse(name, words)
	return wait{left: timeout.Length, index: timeout.Index, unit: timeout.Unit}
}

// shorten subtracts d from the remaining timeout, and returns the command's arguments with the new timeout for a
// retry.
func (w *wait) shorten(words []string, d time.Duration) []string {
	if w.left == blocktimeout.Forever {
		return words
	}
	w.left = max((w.left - d).Round(time.Millisecond), time.Millisecond)
	words = slices.Clone(words)
	words[w.index] = strconv.FormatFloat(float64(w.left)/float64(w.unit), 'f', -1, 64)
	return words
}

// sliceMax is the longest time for which Lock and Changes block in one command. A paused node cannot be told from a
// node with nothing to report until a reply is overdue.
const sliceMax = 2 * time.Second

// repeatable returns the call for a command that is safe to send again without ONCE. Options.Timeout limits the call
// even if the context has a deadline, so that a client with a single address reconnects too.
func (c *Client) repeatable(words ...string) *call {
	end := time.Now().Add(c.opt.Timeout)
	return &call{name: words[0], words: words, wait: waitOf(words[0], words), end: end, isPatient: true}
}

// isInterruption reports whether a command has had no effect because of another client's long script, or because
// replication from Redis has started. CLIENT UNBLOCK is no such interruption, because an operator wants the call to end.
func isInterruption(e ReplyError) bool {
	return e.Code() == "BUSY" || strings.HasPrefix(string(e), "UNBLOCKED force")
}

// isOutage reports whether a call has found no serving node within Options.Timeout, while its context still lasts.
func isOutage(ctx context.Context, err error) bool {
	return errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil
}

// blockArgument returns a timeout for the option BLOCK. The result is never 0, which would block without limit.
func blockArgument(d time.Duration) string { return strconv.FormatInt(max(d.Milliseconds(), 1), 10) }
