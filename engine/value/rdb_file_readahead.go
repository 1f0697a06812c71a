package value

import "io"

// EachParsed ends a batch after parsedMax records or parsedBytesMax bytes of values. The byte limit is needed because
// values may be large, even if they are small in the compressed file.
const (
	parsedMax      = 256
	parsedBytesMax = 1 << 20
)

// parsedRecords is a batch of records that EachParsed has decoded in the background.
type parsedRecords struct {
	records []RDBRecord
	blobs   []byte // copies of the records' packed values, because the Workspace reuses its buffers
	err     error  // the error or io.EOF that followed the records
}

// EachParsed decodes all records into in-memory values according to config, and passes them in batches to the function
// do. It stops at the first error. Decoding runs ahead on a goroutine that the function background must start. A batch
// is valid only during the call, except for objects and for strings of at least OwnedStringMin bytes.
func (f *RDBFile) EachParsed(config *Config, background func(func()), do func([]RDBRecord) error) (err error) {
	f.into = &Workspace{Config: config}
	// Two batches circulate, so that one is decoded while do processes the other.
	read, free := make(chan *parsedRecords), make(chan *parsedRecords, 2)
	free <- new(parsedRecords)
	free <- new(parsedRecords)

	background(func() {
		defer close(read)
		for p := range free {
			f.readAhead(p)
			read <- p
			if p.err != nil {
				return
			}
		}
	})

	for p := range read {
		if err != nil {
			continue // drain the channel until the background goroutine has ended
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

// readAhead refills the batch p with the next records. An error or io.EOF ends the batch and is stored in p.err.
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
			// A packed collection must be copied, because the Workspace reuses its buffer for the next value.
			at := len(p.blobs)
			p.blobs = append(p.blobs, blob...)
			r.Parsed.Blob = p.blobs[at:]
		}
		p.records = append(p.records, r)
	}
}
