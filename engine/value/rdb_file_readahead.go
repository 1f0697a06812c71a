package value

import "io"

// EachParsed hands over at most so many records at once, and no more after so many bytes of values: they may be large,
// and compressed in the file.
const (
	parsedMax      = 256
	parsedBytesMax = 1 << 20
)

// parsedRecords is what EachParsed has read ahead.
type parsedRecords struct {
	records []RDBRecord
	blobs   []byte // of the records: the Workspace uses its own memory again
	err     error  // what came after them
}

// EachParsed hands all records to do, some at a time, until that returns an error. Their values are in the form that a
// Workspace with this Config makes. It reads ahead in what background starts. What do gets is valid during the call
// only, except for objects and for strings of at least OwnedStringMin bytes.
func (f *RDBFile) EachParsed(config *Config, background func(func()), do func([]RDBRecord) error) (err error) {
	f.into = &Workspace{Config: config}
	read, free := make(chan *parsedRecords), make(chan *parsedRecords, 2)
	free <- new(parsedRecords)
	free <- new(parsedRecords)
	background(func() {
		defer close(read)
		for p := range free {
			f.readAhead(p)
			if read <- p; p.err != nil {
				return
			}
		}
	})
	for p := range read {
		if err != nil {
			continue // until the background has ended
		}
		if err = do(p.records); err == nil {
			err = p.err
		}
		if err == nil {
			free <- p
		} else {
			close(free)
		}
	}
	if err == io.EOF {
		err = nil
	}
	return err
}

func (f *RDBFile) readAhead(p *parsedRecords) {
	p.records, p.blobs = p.records[:0], p.blobs[:0]
	for size := 0; len(p.records) < parsedMax && size < parsedBytesMax; {
		r, err := f.Next()
		if err != nil {
			p.err = err
			return
		}
		size += len(r.Parsed.Blob)
		if blob := r.Parsed.Blob; blob != nil && r.Parsed.Type != TypeString {
			at := len(p.blobs)
			p.blobs = append(p.blobs, blob...)
			r.Parsed.Blob = p.blobs[at:]
		}
		p.records = append(p.records, r)
	}
}
