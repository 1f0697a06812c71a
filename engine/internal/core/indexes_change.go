package core

import (
	"bytes"
	"slices"

	"github.com/laurocaetano/foxtail/engine/internal/jsondoc"
	"github.com/laurocaetano/foxtail/engine/search"
	"github.com/laurocaetano/foxtail/engine/value"
)

// Indexing costs what changed. The event of a key and the arguments of its command say which fields or JSON paths may
// have changed, so no handler needs to tell. An index reads only those of its paths that they touch.

// changeKind says which part of a key a keyspace event has changed.
type changeKind uint8

const (
	changedAnything changeKind = iota
	// Only the key's expiry time, a flag, or fields that no index reads have changed.
	changedNoValue
	changedFields // fields of a hash that are among the arguments
	// Only the expiry times of the hash fields named in the arguments have changed.
	changedFieldDeadlines
	changedPath // a JSON value at the path among the arguments
)

// changeKindOf returns which part of a key a keyspace event may have changed, so that the search indexes can skip the
// other parts.
func changeKindOf(class NotifyClass, event string) changeKind {
	switch {
	case class == NotifyGeneric && (event == "expire" || event == "persist" || event == "bless" || event == "unbless"):
		return changedNoValue
	case class == NotifyHash && (event == "hexpire" || event == "hpersist"):
		return changedFieldDeadlines
	case class == NotifyHash && event != "hexpired":
		return changedFields
	case class == NotifyModule:
		return changedPath
	}
	return changedAnything
}

// keyChange describes the change of one key. The zero value, and nil, stand for any change.
type keyChange struct {
	kind changeKind

	fieldNames [][]byte // the changed hash fields, at positions 0, stride, 2*stride and so on
	stride     int

	path          jsondoc.Path
	patch         *jsondoc.Value // patch is the patch argument of JSON.MERGE, or nil.
	appendedCount int            // elements that JSON.ARRAPPEND has added, if the indexes have seen all changes before

	// These buffers are reused between changes.
	parsedPatch jsondoc.Value
	parser      jsondoc.Parser
	pathChanges []search.Change
}

// describe fills ch with the fields or the JSON path that the command c changed in an event of the given kind. c may
// be nil if the command is unknown.
func (ch *keyChange) describe(c *Call, kind changeKind) {
	ch.kind = changedAnything
	ch.fieldNames = nil
	ch.patch = nil
	ch.appendedCount = 0
	switch {
	case kind == changedNoValue:
		ch.kind = kind
	case c == nil, kind == changedAnything:
		// Nothing is known about the change, so ch.kind stays changedAnything.
	case kind == changedPath:
		if c.cmd.Flags&CatJSON != 0 {
			ch.describeJSON(c, jsonPathOf(c))
		}
	case changesOnlyNamedFields(c.cmd):
		ch.kind, ch.fieldNames, ch.stride = kind, c.Args[2:], 1
		if c.cmd.Has(SetsFields) {
			ch.stride = 2
		}
	}
}

// changesOnlyNamedFields reports whether a command changes no fields of a hash but those among its arguments.
func changesOnlyNamedFields(cmd *Command) bool {
	return cmd.Flags&CatHash != 0 && !cmd.Has(UsesFieldsets)
}

// jsonPathOf returns the path at which a JSON command writes. For JSON.MSET, it is the first of them.
func jsonPathOf(c *Call) []byte {
	pathArg := 2
	switch {
	case c.cmd.Name == "json.strappend" && len(c.Args) == 3:
		// The path is omitted, so argument 2 is the string to append.
		return JsonDefaultPath
	case c.cmd.Name == "json.arrpop" && len(c.Args) > 3 && c.ArgIs(2, "format"):
		pathArg = 4
	}
	if pathArg >= len(c.Args) {
		return JsonDefaultPath
	}
	return c.Args[pathArg]
}

// describeJSON records in ch that a JSON command has written at the given path, together with the patch if the command
// is JSON.MERGE. For a path that cannot be written, ch.kind is changedAnything.
func (ch *keyChange) describeJSON(c *Call, path []byte) {
	ch.kind = changedAnything
	if ch.path.Parse(path) != nil || ch.path.Computes() {
		return // the command has failed, and changed nothing
	}
	ch.kind = changedPath
	if c.cmd.Name == "json.merge" {
		var err error
		if ch.parsedPatch, err = ch.parser.Parse(c.Args[3]); err == nil {
			ch.patch = &ch.parsedPatch
		}
	}
}

// release drops the references to the command's arguments, so that they can be garbage collected.
func (ch *keyChange) release() {
	if ch.kind == changedPath {
		ch.parser.Reset()
	}
	ch.fieldNames = nil
	ch.patch = nil
	ch.parsedPatch = jsondoc.Value{}
}

// reindexChange updates the index after an existing key has changed. Where possible, it reads only the changed paths.
func (b *builtIndex) reindexChange(rec Record, ch *keyChange, nowMs int64, doc *document) {
	mayBeReplaced := ch == nil || ch.kind == changedAnything || value.TypeOf(rec) != b.def.keyType
	if mayBeReplaced || hasExpired(rec, nowMs) || value.HasDue(rec, nowMs) {
		b.indexWholeKey(rec, nowMs, doc)
		return
	}

	// A change of no indexed value needs no work, unless the index has left out expired keys or fields. Those return to
	// the index when their expiry time is removed.
	if b.expired.excludedAtMs == 0 && (ch.kind == changedNoValue || ch.kind == changedFieldDeadlines) {
		return
	}

	ch.pathChanges = append(ch.pathChanges[:0], make([]search.Change, len(b.def.Paths))...)
	doc.open(b.def, rec, nowMs)
	if ch.kind == changedPath {
		ch.markPaths(doc)
	}
	for i := 0; i < len(ch.fieldNames); i += ch.stride {
		if path, isIndexed := b.def.PathAt(ch.fieldNames[i]); isIndexed {
			ch.pathChanges[path] = search.Replaced
		}
		// Report the work once per 64 arguments. The remainder is even, because a stride of 2 visits no odd position.
		if i%64 == 62 {
			doc.countSteps(16)
		}
	}

	searchIndex(b).Update(rec.Key(), doc, ch.pathChanges)
	doc.close()
}

// touches reports whether the change may affect the values that an indexed JSON path selects in a document of the
// given size.
func (ch *keyChange) touches(indexedPath *jsondoc.Path, documentBytes int) bool {
	// A path with more than names, indexes, slices and wildcards may depend on any value.
	if !indexedPath.IsPlain() {
		return true
	}
	// In so large a document, any write may decide whether a path with several matches exceeds its step limit.
	if documentBytes > jsondoc.PlainSizeMax && !indexedPath.IsStatic() {
		return true
	}
	return ch.path.Touches(indexedPath, ch.patch)
}

// markPaths records in ch.pathChanges how the write affects each indexed path of a JSON document. An affected path is
// indexed again in full (Replaced), unless JSON.ARRAPPEND has only added values at the end of the path's array or of
// its matches.
func (ch *keyChange) markPaths(doc *document) {
	isAppend := ch.appendedCount > 0 && ch.path.IsStatic() && doc.findAppended(&ch.path, ch.appendedCount)
	for i, indexedPath := range doc.def.paths {
		doc.countSteps(1)
		if indexedPath == nil || !ch.touches(indexedPath, doc.json.Size()) {
			continue
		}
		ch.pathChanges[i] = search.Replaced
		if !isAppend || !indexedPath.IsPlain() {
			continue
		}
		switch selectsArray, selectsElements := ch.path.ReadsArray(indexedPath); {
		case selectsArray:
			ch.pathChanges[i] = search.ElementsAdded
		case selectsElements && doc.json.Size() <= jsondoc.PlainSizeMax && doc.hadSeveralMatches(indexedPath):
			ch.pathChanges[i] = search.MatchesAdded
		}
	}
}

// reindexMset reindexes each key and path in the arguments of JSON.MSET, whose events do not identify the path.
func (ix *indexes) reindexMset(c *Call) {
	for args := range slices.Chunk(c.Args[1:], 3) {
		ix.countSteps(1)
		if ix.covers(c.db, args[0]) {
			ix.keyChange.describe(nil, changedAnything)
			ix.keyChange.describeJSON(c, args[1])
			ix.reindexAndCompact(c.db, args[0], &ix.keyChange)
		}
	}
}

// expiredFieldsMax limits how many fields that expire together in one hash are looked up in the index definitions. If
// more expire, the hash is reindexed unconditionally.
const expiredFieldsMax = 16

// expiredFieldCheck finds out whether any index reads a field that expires.
type expiredFieldCheck struct {
	ix             *indexes
	keyspaceNumber int
	key            []byte
	fieldCount     int
	isIndexed      bool
}

// add records an expired hash field, and sets w.isIndexed if a search index reads that field. The check is skipped, and
// w.isIndexed is set, if no index exists or if too many fields have expired.
func (w *expiredFieldCheck) add(field []byte) {
	w.fieldCount++
	if !w.ix.anyDefined || w.isIndexed || w.fieldCount > expiredFieldsMax {
		w.isIndexed = true
		return
	}
	w.ix.catalogOf(w.keyspaceNumber).eachCovering(w.key, func(def *definition) bool {
		_, w.isIndexed = def.PathAt(field)
		return !w.isIndexed
	})
}

// skipReindexIfUnindexed marks the key's queued change as irrelevant to the indexes if no index reads an expired field.
// It must be called right after the key's event has been raised.
func (w *expiredFieldCheck) skipReindexIfUnindexed() {
	if n := len(w.ix.queuedKeys); n > 0 && !w.isIndexed {
		last := &w.ix.queuedKeys[n-1]
		if last.keyspaceNumber == w.keyspaceNumber && bytes.Equal(w.ix.queuedNames[last.from:last.to], w.key) {
			last.kind = changedNoValue
		}
	}
}
