package engine

import (
	"github.com/laurocaetano/foxtail/engine/keyspace"
	"github.com/laurocaetano/foxtail/engine/value"
)

// A Redis without its module for JSON stops at a file that has a document, and passes over the commands for one. So a
// node must know where documents are, in a copy and in the feed, to keep them from such a replica.

// Document returns the key of any document of the snapshot, and its database. It may look at all keys.
func (s *Snapshot) Document() (key []byte, db int, found bool) {
	for db := range s.dbs {
		if space := s.dbs[db].space; space != nil {
			space.Each(func(rec keyspace.Record) bool {
				if found = value.TypeOf(rec) == value.TypeJSON; found {
					key = append(key, rec.Key()...)
				}
				return !found
			})
		}
		if found {
			return key, shown(db), true
		}
	}
	return nil, 0, false
}

// HasDocumentAfter reports whether a document, or a command for one, comes after an offset.
func (l *FeedLog) HasDocumentAfter(offset int64) bool { return l.documentsUntil > offset }

// isJSONName reports whether a name is that of a command for documents, or of its event.
func isJSONName(name string) bool {
	const prefix = "json."
	return len(name) > len(prefix) && EqualFold([]byte(name[:len(prefix)]), prefix)
}

// sendDocument sends the text of a document that a JSON. command has changed. The key had no other type before, and
// keeps its deadline.
func (f *feed) sendDocument(db int, key []byte) {
	if rec, found := f.data.dbs[db].space.Get(key); found && value.TypeOf(rec) == value.TypeJSON {
		f.send(db, "JSON.SET", key, []byte("$"), value.ReadJSON(rec).AppendText(nil))
	} else {
		f.sendValue(db, key)
	}
}
