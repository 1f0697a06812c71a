package value

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"strconv"
)

// RDBFile reads a file that Redis or Valkey has written: nine bytes with the version, records that begin
// with a byte for their kind, and a CRC-64 of all before.
//
//	f, err := NewRDBFile(data)
//	err = f.Each(func(r *RDBRecord) error { ... }) // f.Rest is what follows the file, as in an AOF with a preamble
type RDBFile struct {
	Version uint16
	Values  RDBValues
	// LongFrom is the size from which a payload is in RDBRecord.Long instead of Value; 0: none is.
	LongFrom int
	// Evict, if set, gets parts of the data that have been read, so that those of a mapped file can leave the resident
	// memory. The parts begin at multiples of 64 KB, and must remain readable.
	Evict   func(part []byte)
	evicted int // up to where

	data []byte
	d    rdbReader
	db   int
	keys int // of the database, by what the file says
	work Workspace
	into *Workspace // nil: values are for RESTORE

	templates map[uint64]template
	named     rdbReader // of a hash that has got another form

	indexes uint64 // of search, whose definitions were passed over

	skips bool // no value is read
	whole bool // the checksum is known to be right
}

// RDBValues says what RDBRecord.Value is.
type RDBValues uint8

const (
	RDBDumps    RDBValues = iota // as DUMP replies with it
	RDBUnsummed                  // the same, but its checksum is 0: who applies it must trust it
	RDBNoValues                  // nothing
)

// RDBRecord is a key with its value, or a function library.
type RDBRecord struct {
	DB      int
	Keys    int // about how many the database has; 0: unknown
	Key     []byte
	UntilMs int64        // when the key expires; 0: never
	Blessed bool         // the key has the flag NO-EVICT
	Value   []byte       // see RDBFile.Values
	Long    *LongPayload // instead of Value: see RDBFile.LongFrom
	Parsed  Stored       // instead of Value, by EachParsed
	Bytes   int          // of the value in the file
	Missing string       // what the value is that can't be read; then there is no Value
	Note    string       // in what the key is not as the file has it, as the rest of a sentence about it

	Function []byte // the code of a library; nil: it is a key
}

// The kinds of records that are no values, and a value of a module.
const (
	rdbModule = 7

	rdbInMemory     = 107 // of Redis Enterprise: when the next key was used
	rdbNoEvict      = 241 // the next key is one that Redis does not evict
	rdbKeyData      = 243 // what modules keep beside the next key; of Valkey: slots that are being imported
	rdbSlotInfo     = 244
	rdbModuleData   = 247
	rdbIdle         = 248
	rdbFrequency    = 249
	rdbInfo         = 250
	rdbSizes        = 251
	rdbUntilMs      = 252
	rdbUntilSeconds = 253
	rdbDB           = 254
	rdbEnd          = 255
)

// rdbNoteNoEvict stands for rdbNoEvict in a file of an older version, whose other readers pass over a note.
const rdbNoteNoEvict = "foxtail-no-evict"

const (
	rdbHeader    = 9
	rdbRecordMin = 4 // a kind, and two strings of one byte or none
)

// IsRDBFile reports whether data begins as an RDB file does.
func IsRDBFile(data []byte) bool {
	return len(data) >= rdbHeader && (string(data[:5]) == "REDIS" || string(data[:6]) == "VALKEY")
}

// NewRDBFile begins to read a file, and verifies its end.
func NewRDBFile(data []byte) (*RDBFile, error) {
	if !IsRDBFile(data) {
		return nil, errors.New("the file is not an RDB file")
	}
	digits := data[5:rdbHeader]
	if digits[0] == 'Y' {
		digits = digits[1:]
	}
	version, err := strconv.ParseUint(string(digits), 10, 16)
	if err != nil || version == 0 {
		return nil, fmt.Errorf("the RDB version %q is invalid", digits)
	}
	f := &RDBFile{Version: uint16(version), data: data, d: rdbReader{decoder: decoderIn(data[rdbHeader:])}}
	f.d.meter.Work = func(int) { f.evictRead() }
	f.work.Config = &Config{Limits: DefaultLimits()}
	return f, nil
}

// RDBCreated returns the time at which a server began to write a file, in unix seconds; 0: unknown.
func RDBCreated(data []byte) (unix int64) { return max(rdbNote(data, "ctime"), 0) }

// RDBStreamDB returns the database that is selected where the stream of commands goes on after a file.
func RDBStreamDB(data []byte) int { return int(max(rdbNote(data, "repl-stream-db"), 0)) }

// rdbNote returns a number from the beginning of a file; 0: it has none.
func rdbNote(data []byte, name string) (n int64) {
	f, err := NewRDBFile(data)
	for err == nil && !f.d.Failed && f.d.Byte() == rdbInfo {
		if is, text := string(f.text()), f.text(); is == name {
			n, _ = ParseInt(text)
		}
	}
	return n
}

// Rest returns what follows the last record that was read.
func (f *RDBFile) Rest() []byte { return f.d.Rest }

func (f *RDBFile) at() int { return len(f.data) - len(f.d.Rest) }

// Next returns the next record. After the last one it verifies the checksum and returns io.EOF. Other errors
// name the offset, and the key.
func (f *RDBFile) Next() (r RDBRecord, err error) {
	for {
		f.evictRead()
		begins := f.at()
		kind := f.d.Byte()
		switch kind {
		case rdbUntilSeconds:
			if b := f.d.Take(4); b != nil {
				r.UntilMs = 1000 * int64(binary.LittleEndian.Uint32(b))
			}
		case rdbUntilMs:
			r.UntilMs = int64(f.d.Uint64())
		case rdbDB:
			f.db, f.keys = int(f.d.number()), 0
		case rdbSizes:
			f.keys = int(min(f.d.number(), uint64(len(f.d.Rest)/rdbRecordMin)))
			f.d.number()
		case rdbSlotInfo:
			f.d.number()
			f.d.number()
			f.d.number()
		case rdbTemplate:
			f.readTemplate()
		case rdbNoEvict:
			r.Blessed = true
		case rdbKeyData:
			r.Note = f.skipKeyData()
		case rdbIdle, rdbInMemory:
			f.d.number()
		case rdbFrequency:
			f.d.Byte()
		case rdbInfo:
			r.Blessed = string(f.text()) == rdbNoteNoEvict || r.Blessed
			f.text()
		case rdbFunction:
			r.Function = f.text()
			return r, f.fault(begins)
		case rdbEnd:
			return r, f.end(begins)
		case rdbModuleData: // Redis 8 has some in each file
			f.skipModuleData()
		default:
			if f.d.Failed {
				return r, f.fault(begins)
			}
			r.DB, r.Keys = f.db, f.keys
			if isEmpty, err := f.value(kind, &r); !isEmpty {
				return r, err
			}
			r = RDBRecord{}
		}
		if err := f.fault(begins); err != nil {
			return r, err
		}
	}
}

// Each hands all records to do, until that returns an error. The record itself is valid during the call only.
func (f *RDBFile) Each(do func(r *RDBRecord) error) error {
	var r RDBRecord
	for {
		var err error
		r, err = f.Next()
		if err == io.EOF {
			return nil
		}
		if err == nil {
			err = do(&r)
		}
		if err != nil {
			return err
		}
	}
}

// skipKeyData reads over a record of rdbKeyData, and returns the Note for the next key.
func (f *RDBFile) skipKeyData() (note string) {
	if f.Version >= rdbVersionValkey {
		f.text()
		f.d.times(func() bool { f.d.number(); f.d.number(); return true })
		return ""
	}
	f.d.times(func() bool { f.d.Take(4); f.skipModule(); return true })
	return "lacks what a module kept beside its value"
}

func (f *RDBFile) fault(begins int) error {
	if f.d.Failed {
		return fmt.Errorf("offset %d: the file is corrupted or truncated", begins)
	}
	return nil
}

// text reads a string in any form.
func (f *RDBFile) text() []byte {
	f.d.room = int64(len(f.data)) * lzfGain
	return f.d.string()
}

// value reads a key and its value. isEmpty: there is no such key.
func (f *RDBFile) value(kind byte, r *RDBRecord) (isEmpty bool, err error) {
	if r.Key = f.text(); f.d.Failed {
		return false, f.fault(f.at())
	}
	from, rest := f.at(), f.d.Rest
	if f.skips {
		if _, known := f.skipValue(kind); !known {
			f.d.Fail()
		}
		return false, f.fault(from)
	}
	if kind == rdbModule {
		if r.Missing = missingModule(rest); r.Missing != "" {
			f.skipOther(kind)
			return false, f.fault(from)
		}
	}
	if what := missingRDB(kind, f.Version); kind == rdbArray && what != "" {
		if f.skipArray(); !f.d.Failed && !f.isWhole() { // only the checksum shows that the array has ended here
			f.d.Fail()
		}
		r.Missing = what
		return false, f.fault(from)
	} else if what != "" {
		return false, fmt.Errorf("offset %d: key %q and the rest of the file can't be read: %s are not supported. %s",
			from, r.Key, what, byKeys)
	}
	d, form := &f.d, kind
	switch {
	case kind == rdbHashTemplate || kind == rdbHashTemplateListpack:
		d, f.named = &f.named, rdbReader{}
		if form, d.Rest, err = f.withNames(kind); err != nil {
			return false, fmt.Errorf("offset %d: key %q can't be read: %w", from, r.Key, err)
		}
	case f.isEarlyHash(kind):
		d, f.named = &f.named, rdbReader{}
		form, d.Rest = f.withEarliest(kind)
	}
	if !f.read(d, form, r) {
		return f.odd(kind, rest, r)
	}
	r.Bytes = f.at() - from
	return false, nil
}

// read reads a value, which is how its end is found.
func (f *RDBFile) read(d *rdbReader, kind byte, r *RDBRecord) (ok bool) {
	data := d.Rest
	d.mends, d.mended = true, false
	v, ok := cmp.Or(f.into, &f.work).readRDB(d, kind, f.Version, int64(len(f.data))*lzfGain)
	if !ok || d.Failed || f.d.Failed {
		return false
	}
	if d.mended {
		r.Note = noteMended
	}
	switch data = data[:len(data)-len(d.Rest)]; {
	case f.into != nil && v.Type == TypeString && len(v.Blob) >= OwnedStringMin && data[0] != rdbSpecial|rdbLZF:
		v.Blob = f.copyRead(len(v.Blob))
		r.Parsed = v
	case f.into != nil || f.Values == RDBNoValues:
		r.Parsed = v
	case d.mended:
		r.Value = AppendRDBStream(nil, v.Object.(*Stream))
	case f.LongFrom > 0 && len(data) >= f.LongFrom && d == &f.d:
		r.Long = f.longPayload(kind, len(data))
	default:
		p := append(append(make([]byte, 0, len(data)+1+rdbFooter), kind), data...)
		p = binary.LittleEndian.AppendUint16(p, f.Version)
		sum := uint64(0)
		if f.Values == RDBDumps {
			sum = rdbChecksum(p)
		}
		r.Value = binary.LittleEndian.AppendUint64(p, sum)
	}
	return true
}

// end verifies the checksum. It is 0 if rdbchecksum was off, and files before Redis 2.6 have none.
func (f *RDBFile) end(begins int) error {
	const summedFrom = 5
	if f.Version < summedFrom && len(f.d.Rest) == 0 {
		return io.EOF
	}
	sum := f.checksum(0, 0, begins+1)
	if want := f.d.Uint64(); f.d.Failed || want != 0 && want != sum {
		return fmt.Errorf("offset %d: the checksum does not match, so the file is corrupted", begins)
	}
	return io.EOF
}
