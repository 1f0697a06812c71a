package value

import (
	"slices"

	"github.com/laurocaetano/foxtail/engine/jsondoc"
)

// IsHashRDB reports whether a value from OpenRDB is a hash.
func IsHashRDB(p []byte) bool {
	return len(p) > 0 && slices.Contains([]byte{
		rdbHash, rdbHashZipmap, rdbHashZiplist, rdbHashListpack, rdbHashValkey, rdbHashListpackTimedEarly, rdbHashTimed,
		rdbHashListpackTimed, rdbHashNamesListpack, rdbHashTemplateListpack, rdbHashNames, rdbHashTemplate,
	}, p[0])
}

// Hash returns a hash that was just decoded, to be read.
func (s Stored) Hash() Hash {
	if s.Object != nil {
		return hashOf(s.Object, nil)
	}
	return Hash{pack: s.Blob}
}

// JSON returns a document that was just decoded.
func (s Stored) JSON() jsondoc.Value {
	if j, ok := s.Object.(*LargeJSON); ok {
		return j.Value()
	}
	return jsondoc.FromPacked(s.Blob)
}
