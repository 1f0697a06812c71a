package core

import (
	"bytes"
	"slices"

	"github.com/laurocaetano/foxtail/engine/jsondoc"
	"github.com/laurocaetano/foxtail/engine/search"
	"github.com/laurocaetano/foxtail/engine/value"
)

// Indexing costs what changed. The event of a key and the arguments of its command say which fields or JSON paths may
// have changed, so no handler needs to tell. An index reads only those of its paths that they touch.

// changeKind says what an event has changed of a key.
type changeKind uint8

const (
	changedAnything       changeKind = iota
	changedNoValue                   // its expiry time or a flag, or fields that no index reads
	changedFields                    // fields of a hash that are among the arguments
	changedFieldDeadlines            // only the expiry times of such fields
	changedPath                      // a JSON value at the path among the arguments
)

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

	names  [][]byte // of fields: the first, and from there each one at a distance of stride
	stride int

	path     jsondoc.Path
	patch    *jsondoc.Value // of JSON.MERGE
	appended int            // elements that JSON.ARRAPPEND has added, if the indexes have seen all changes before

	// This memory is used again.
	merged  jsondoc.Value
	parser  jsondoc.Parser
	changes []search.Change
}

// describe sets ch to what a command has done in an event of a kind. c may be nil.
func (ch *keyChange) describe(c *Call, kind changeKind) {
	ch.kind, ch.names, ch.patch, ch.appended = changedAnything, nil, nil, 0
	switch {
	case kind == changedNoValue:
		ch.kind = kind
	case c == nil, kind == changedAnything:
	case kind == changedPath:
		if c.cmd.Flags&CatJSON != 0 {
			ch.describeJSON(c, jsonPathOf(c))
		}
	case namesFields(c.cmd):
		if ch.kind, ch.names, ch.stride = kind, c.Args[2:], 1; c.cmd.Has(SetsFields) {
			ch.stride = 2
		}
	}
}

// namesFields reports whether a command changes no fields of a hash but those among its arguments.
func namesFields(cmd *Command) bool { return cmd.Flags&CatHash != 0 && !cmd.Has(UsesFieldsets) }

// jsonPathOf returns the path at which a JSON command writes. For JSON.MSET, it is the first of them.
func jsonPathOf(c *Call) []byte {
	at := 2
	switch {
	case c.cmd.Name == "json.strappend" && len(c.Args) == 3:
		return JsonDefaultPath
	case c.cmd.Name == "json.arrpop" && len(c.Args) > 3 && c.ArgIs(2, "format"):
		at = 4
	}
	if at >= len(c.Args) {
		return JsonDefaultPath
	}
	return c.Args[at]
}

func (ch *keyChange) describeJSON(c *Call, path []byte) {
	if ch.kind = changedAnything; ch.path.Parse(path) != nil || ch.path.Computes() {
		return // the command has failed, and changed nothing
	}
	if ch.kind = changedPath; c.cmd.Name == "json.merge" {
		var err error
		if ch.merged, err = ch.parser.Parse(c.Args[3]); err == nil {
			ch.patch = &ch.merged
		}
	}
}

// forget lets go of the command.
func (ch *keyChange) forget() {
	if ch.kind == changedPath {
		ch.parser.Reset()
	}
	ch.names, ch.patch, ch.merged = nil, nil, jsondoc.Value{}
}

// follow makes an index follow the change of a key that exists.
func (b *builtIndex) follow(rec Record, ch *keyChange, nowMs int64, doc *document) {
	if ch == nil || ch.kind == changedAnything || value.TypeOf(rec) != b.def.keyType || isDue(rec, nowMs) ||
		value.HasDue(rec, nowMs) {
		b.put(rec, nowMs, doc)
		return
	}
	// An index that has left out expired keys or fields gets them back when their expiry time is removed.
	if b.due.hidMs == 0 && (ch.kind == changedNoValue || ch.kind == changedFieldDeadlines) {
		return
	}
	ch.changes = append(ch.changes[:0], make([]search.Change, len(b.def.Paths))...)
	doc.open(b.def, rec, nowMs)
	if ch.kind == changedPath {
		ch.markPaths(doc)
	}
	for i := 0; i < len(ch.names); i += ch.stride {
		if path, isRead := b.def.PathAt(ch.names[i]); isRead {
			ch.changes[path] = search.Replaced
		}
		if i%64 == 62 {
			doc.countSteps(16)
		}
	}
	searchIndex(b).Update(rec.Key(), doc, ch.changes)
	doc.close()
}

// touches reports whether the change may have an effect on the matches of a path in a document of a size.
func (ch *keyChange) touches(read *jsondoc.Path, size int) bool {
	return !read.IsPlain() || size > jsondoc.PlainSizeMax && !read.IsStatic() || ch.path.Touches(read, ch.patch)
}

// markPaths sets the changes for the paths of a JSON document.
func (ch *keyChange) markPaths(doc *document) {
	isAppend := ch.appended > 0 && ch.path.IsStatic() && doc.findAppended(&ch.path, ch.appended)
	for i, read := range doc.def.paths {
		if doc.countSteps(1); read == nil || !ch.touches(read, doc.json.Size()) {
			continue
		}
		if ch.changes[i] = search.Replaced; !isAppend || !read.IsPlain() {
			continue
		}
		switch itself, elements := ch.path.ReadsArray(read); {
		case itself:
			ch.changes[i] = search.ElementsAdded
		case elements && doc.json.Size() <= jsondoc.PlainSizeMax && doc.hadSeveral(read):
			ch.changes[i] = search.MatchesAdded
		}
	}
}

// followMset makes the indexes follow each write of JSON.MSET, whose events do not say which path they belong to.
func (ix *indexes) followMset(c *Call) {
	for args := range slices.Chunk(c.Args[1:], 3) {
		if ix.work(1); ix.covers(c.db, args[0]) {
			ix.changed.describe(nil, changedAnything)
			ix.changed.describeJSON(c, args[1])
			ix.update(c.db, args[0], &ix.changed)
		}
	}
}

// expiredFieldsMax is for how many fields that expire together the indexes are asked whether they read them.
const expiredFieldsMax = 16

// fieldWatch finds out whether any index reads a field that expires.
type fieldWatch struct {
	ix     *indexes
	number int
	key    []byte
	fields int
	isRead bool
}

func (w *fieldWatch) add(field []byte) {
	if w.fields++; !w.ix.used || w.isRead || w.fields > expiredFieldsMax {
		w.isRead = true
		return
	}
	w.ix.catalogOf(w.number).covering(w.key, func(def *definition) bool {
		_, w.isRead = def.PathAt(field)
		return !w.isRead
	})
}

// end must follow the event of the key.
func (w *fieldWatch) end() {
	if n := len(w.ix.noted); n > 0 && !w.isRead {
		if last := &w.ix.noted[n-1]; last.number == w.number && bytes.Equal(w.ix.keys[last.from:last.to], w.key) {
			last.kind = changedNoValue
		}
	}
}
