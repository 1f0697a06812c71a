package value

import (
	"slices"

	"github.com/laurocaetano/foxtail/engine/internal/jsondoc"
)

// IsHashRDB reports whether a value from OpenRDB is a hash.
func IsHashRDB(p []byte) bool {
	return len(p) > 0 && slices.Contains([]byte{
		rdbHash, rdbHashZipmap, rdbHashZiplist, rdbHashListpack, rdbHashValkey, rdbHashListpackTimedEarly, rdbHashTimed,
		rdbHashListpackTimed, rdbHashNamesListpack, rdbHashTemplateListpack, rdbHashNames, rdbHashTemplate,
	}, p[0])
}

// Hash returns a read-only view of s, which must be a freshly decoded hash.
func (s Stored) Hash() Hash {
	if s.Object != nil {
		return hashOf(s.Object, nil)
	}
	if isInlined(s.Encoding) {
		return Hash{inlined: s.Blob}
	}
	return Hash{pack: s.Blob}
}

// JSON returns the document in s, which must be a freshly decoded JSON value.
func (s Stored) JSON() jsondoc.Value {
	if j, ok := s.Object.(*LargeJSON); ok {
		return j.Value()
	}
	return jsondoc.FromPacked(s.Blob)
}
