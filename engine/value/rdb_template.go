package value

import "fmt"

// Since 8.10, Redis keeps the names of fields once for many hashes. A file has each such template as a record, and the
// hashes name it by a number. A payload of DUMP has the names itself.
const (
	rdbTemplate             = 242
	rdbHashTemplateListpack = 30 // a hash stored as a listpack of the template ID and the values
	rdbHashTemplate         = 32 // a hash stored as the template ID, followed by the values
)

// template is a list of field names that several hashes of an RDB file share, in the encoding that rdbReader.namesHash
// reads.
type template struct {
	fields uint64
	names  []byte
}

// readTemplate reads the ID and field names of a hash template, and saves them for the hashes that refer to it.
func (f *RDBFile) readTemplate() {
	id := f.d.number()
	from := f.d.Rest
	t := template{}
	f.d.times(func() bool {
		f.text()
		t.fields++
		return true
	})
	const plain = 1
	t.names = append([]byte{plain}, from[:len(from)-len(f.d.Rest)]...)
	if f.templates == nil {
		f.templates = map[uint64]template{}
	}
	f.templates[id] = t
}

// withNames reads a hash that refers to a template of field names by ID. It returns an equivalent RDB type and
// encoding that contain the names themselves.
func (f *RDBFile) withNames(kind byte) (namedKind byte, data []byte, err error) {
	var id uint64
	from := f.d.Rest
	if kind == rdbHashTemplate {
		// The template ID is followed by one value for each field of the template.
		namedKind, id = rdbHashNames, f.d.number()
		from = f.d.Rest
		for n := f.templates[id].fields; n > 0 && !f.d.Failed; n-- {
			f.text()
		}
	} else {
		// The template ID is the first element of the listpack.
		namedKind = rdbHashNamesListpack
		f.d.meter.eachListpack(f.text(), func(e Element) bool {
			n, _ := ParseInt(e.Append(nil))
			id = uint64(n)
			return false
		})
	}

	t, known := f.templates[id]
	if !known {
		return 0, nil, fmt.Errorf("the file has no template %d for its fields", id)
	}
	// The values are the bytes consumed since from. Limiting the capacity makes append copy the shared names.
	return namedKind, append(t.names[:len(t.names):len(t.names)], from[:len(from)-len(f.d.Rest)]...), nil
}
