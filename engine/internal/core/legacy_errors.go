package core

import (
	"strings"

	"github.com/laurocaetano/foxtail/engine/internal/feature"
)

// A script or ONCE can store an error that Apply produces, so the text of such an error is part of the replicated
// state. The code has only the current texts. While a log of an older level is applied, Call.Err turns them back into
// the texts of that level. To reword an error, change its literal and add a row to rewordings.

// rewording is one change of an error text.
type rewording struct {
	level int // level is the first feature level that uses the new text.
	// prefix is empty if now and before are whole errors. Otherwise they are the ends of errors that start with prefix
	// and have a variable middle.
	prefix      string
	now, before string
}

// rewordings lists the error texts that changed between feature levels. The newest changes come first, so that a text
// that changed twice is reverted step by step.
var rewordings = []rewording{
	{feature.RewordedErrors, "", string(noIndexCode + errNoTarget), string(errNoTarget)},
	{feature.RewordedErrors, "", string(errNoSession),
		"NOSESSION This session of ONCE has ended, or is none of this user: " +
			"ONCE NEW begins one. The command has not run now"},
	{feature.RewordedErrors, "", string(errNoReply),
		"NOREPLY The reply to this number of the session is not kept any more. The command has not run again"},
	{feature.RewordedErrors, "", string(errLongReply),
		"NOREPLY The command has run, and its reply was too long to be kept. It has not run again"},
	{feature.RewordedErrors, "", string(errOnceOther), "ERR this number of the session was for another command"},
	{feature.RewordedErrors, "", string(errSwapCut), "ERR database 0 is cut by slots, and can't be swapped"},
	{feature.RewordedErrors, "", string(ErrShared),
		"ERR users, settings, functions and scripts are the same on all shards, " +
			"and change on the first one: not inside MULTI here"},
	{feature.RewordedErrors, "", string(errChangesCut),
		"ERR database 0 is cut by slots, and has no stream of all its changes: use another database"},
	{feature.RewordedErrors, "", string(errChangesMany), "ERR a database can have 16 streams of changes"},
	{feature.RewordedErrors, "TRIMMED ",
		"the stream has restarted since then, for example after a backup was restored. Copy the keys again",
		"it has begun anew since then, as after a backup was restored. Copy again"},
	{feature.RewordedErrors, "", "ERR Aggregations are not supported: use FT.SEARCH",
		"ERR Aggregations are not answered yet: use FT.SEARCH"},
	{feature.RewordedErrors, "", "ERR Aggregations, and so their cursors, are not supported: use FT.SEARCH",
		"ERR Aggregations, and so their cursors, are not answered yet: use FT.SEARCH"},
	{feature.RewordedErrors, "", "ERR Hybrid queries are not supported: use FT.SEARCH",
		"ERR Hybrid queries are not answered yet: use FT.SEARCH"},
	{feature.RewordedErrors, "", "ERR Profiles of queries are not supported: use FT.SEARCH",
		"ERR Profiles of queries are not answered yet: use FT.SEARCH"},
}

// errorAtLevel returns the wording that an error had at the given feature level.
func errorAtLevel(e Error, level int) Error {
	if rest, ok := strings.CutPrefix(string(e), noIndexStart); ok && level < feature.RewordedErrors {
		return Error(strings.TrimSuffix(rest, string(noIndexEnd)))
	}
	for _, r := range rewordings {
		if level >= r.level {
			break
		}
		start, ok := strings.CutSuffix(string(e), r.now)
		if ok && (start == "") == (r.prefix == "") && strings.HasPrefix(start, r.prefix) {
			e = Error(start + r.before)
		}
	}
	return e
}

// Err replies with an error, in the words of the current feature level. The receiver is a value, because programs
// written against version 0.4 may use a Call as a Reply.
func (c Call) Err(e Error) {
	if c.e != nil {
		e = errorAtLevel(e, c.e.entry.level)
	}
	c.Reply.Err(e)
}
