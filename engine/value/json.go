package value

import (
	"errors"

	"github.com/laurocaetano/foxtail/engine/internal/jsondoc"
	"github.com/laurocaetano/foxtail/engine/keyspace"
)

// LargeJSON is the keyspace object for a JSON document that is stored as a tree. Small documents are stored as packed
// bytes in their records instead.
type LargeJSON struct{ jsondoc.Doc }

// Clone implements keyspace.Object.
func (j *LargeJSON) Clone() keyspace.Object { return &LargeJSON{j.Doc.Clone()} }

// Bytes implements keyspace.Object.
func (j *LargeJSON) Bytes() int { return j.Value().Memory() }

// Footprint estimates the heap of the document. A changed formula needs a new feature level.
func (j *LargeJSON) Footprint() int {
	const memberBytes = 4 // Only the members of the root can be counted in constant time.
	n := j.Bytes()
	if root := j.Value(); root.Packed() == nil && root.Kind() == jsondoc.Object {
		n += memberBytes * root.Len()
	}
	return n
}

// ReadJSON returns the document of a record of TypeJSON. It is valid as long as the record's bytes.
func ReadJSON(rec keyspace.Record) jsondoc.Value {
	if j, ok := rec.Object().(*LargeJSON); ok {
		return j.Value()
	}
	return jsondoc.FromPacked(rec.Value())
}

// StoredJSON converts a JSON document to the form that is stored under a key. For a small document, the result's Blob
// aliases the bytes of v.
func StoredJSON(v jsondoc.Value) Stored {
	if b := v.Packed(); b != nil {
		return Stored{Type: TypeJSON, Len: 1, Blob: b}
	}
	return Stored{Type: TypeJSON, Len: 1, Object: &LargeJSON{jsondoc.NewDoc(v)}}
}

// EncodePieces implements Piecewise. It writes the document as text, so the output does not depend on the in-memory
// tree layout.
func (j *LargeJSON) EncodePieces(dst []byte, flush func([]byte) []byte) []byte {
	return j.Value().AppendStoredPieces(dst, flush)
}

func decodeJSON(d *decoder) (keyspace.Object, error) {
	var v jsondoc.Value
	var err error
	if !d.IsStreaming() {
		v, err = jsondoc.ParseStored(d.Take(uint64(d.Left())))
	} else {
		v, err = jsondoc.ParseFrom(d)
	}
	if err != nil {
		return nil, err
	}
	if v.Packed() != nil {
		return nil, errors.New("a small document is stored as a large one")
	}
	return StoredJSON(v).Object, nil
}
