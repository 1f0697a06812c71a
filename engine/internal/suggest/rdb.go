package suggest

import "bytes"

// A dictionary in Redis' form is a sequence of a module's numbers and strings. Each string ends with a zero byte. The
// numbers in parentheses are the first encodings that have a field.
//
//	n (text score payload(1) documents(2)){n}
const (
	// RDBEncoding is the encoding that Foxtail writes. Newer versions of Redis read that encoding too.
	RDBEncoding = rdbWithPayloads
	// RDBEncodingMax is the latest encoding that ReadRDB knows.
	RDBEncodingMax = rdbWithDocuments

	rdbWithPayloads  = 1
	rdbWithDocuments = 2
)

// AddSteps is the work of adding or deleting one suggestion, without its payload.
const AddSteps = 16

// RDBSource reads the fields of a module's value.
type RDBSource struct {
	Number func() uint64
	Double func() float64
	String func() []byte
	// NextItem allows the source to reuse the memory of the strings that it has returned.
	NextItem func()
	// Work counts steps, and returns false once reading has failed.
	Work func(steps int) bool
}

// ReadRDB adds the suggestions of a value in Redis' form, and reports whether the value is valid.
func (d *Dictionary) ReadRDB(in RDBSource, encoding uint64) bool {
	if encoding > RDBEncodingMax {
		return false
	}
	ok := true
	terminated := func() []byte {
		text, found := bytes.CutSuffix(in.String(), []byte{0})
		ok = ok && found
		return text
	}
	for n := in.Number(); n > 0 && ok; n-- {
		in.NextItem()
		text := terminated()
		score := in.Double()
		payload := ""
		if encoding >= rdbWithPayloads {
			payload = string(terminated())
		}
		if encoding >= rdbWithDocuments {
			in.Number() // Redis counts documents only in the term dictionaries of its indexes.
		}
		d.Add(text, float32(score), false, payload)
		ok = in.Work(AddSteps) && ok
	}
	return ok
}

// EachRDB calls write with the fields of each suggestion in RDBEncoding. The bytes are valid only during the call.
func (d *Dictionary) EachRDB(write func(text []byte, score float64, payload []byte)) {
	var text, payload []byte
	for s := range d.All {
		text, payload = append(append(text[:0], s.Text...), 0), append(append(payload[:0], s.Payload...), 0)
		write(text, float64(s.Score), payload)
	}
}
