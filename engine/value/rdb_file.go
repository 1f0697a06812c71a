package value

import (
	"bytes"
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
	// LongFrom is the size in bytes from which a payload is streamed through RDBRecord.Long instead of being copied
	// into RDBRecord.Value. Zero disables streaming.
	LongFrom int
	// Evict, if set, is called with ranges of the data that have been read, so that the caller can drop the pages of a
	// memory-mapped file from resident memory. The ranges begin at multiples of 64 KB, and must remain readable.
	Evict   func(part []byte)
	evicted int // offset up to which the data has been passed to Evict

	data []byte
	d    rdbReader
	db   int
	keys int // key count that the file declares for the current database
	work Workspace
	into *Workspace // builds the values for EachParsed; nil if values are returned as RESTORE payloads

	templates map[uint64]template
	named     rdbReader // reads a hash after its conversion from a template or a pre-release encoding

	indexes uint64 // number of search index definitions that were skipped

	skips bool // values are skipped instead of decoded
	whole bool // the checksum is known to be right
}

// RDBValues selects the format in which RDBFile returns values in RDBRecord.Value.
type RDBValues uint8

const (
	RDBDumps    RDBValues = iota // a DUMP payload with its checksum
	RDBUnsummed                  // a DUMP payload with checksum 0, which must be opened as trusted
	RDBNoValues                  // no payload is produced
)

// RDBRecord is a key with its value, or a function library.
type RDBRecord struct {
	DB      int
	Keys    int // approximate number of keys in the database, or 0 if unknown
	Key     []byte
	UntilMs int64        // when the key expires; 0: never
	Blessed bool         // the key has the flag NO-EVICT
	Value   []byte       // the payload, in the format that RDBFile.Values selects
	Long    *LongPayload // replaces Value for a payload of at least RDBFile.LongFrom bytes
	Parsed  Stored       // the decoded value, which EachParsed sets instead of Value
	Bytes   int          // size of the value in the file
	Missing string       // names the unsupported type if the value cannot be read; Value is then unusable
	// Note describes how the loaded key differs from the key in the file. It is worded to follow the key's name in a
	// sentence.
	Note string

	Function []byte // source code of a function library, or nil if the record is a key
}

// These are the RDB type byte of module values, and the opcodes of the records that hold no key.
const (
	rdbModule = 7

	rdbInMemory     = 107 // Redis Enterprise only: the last access time of the next key
	rdbNoEvict      = 241 // the next key is protected from eviction
	rdbKeyData      = 243 // in Redis, module metadata of the next key; in Valkey, slots being imported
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

// rdbNoteNoEvict names the auxiliary field that protects the next key from eviction in RDB versions without the
// rdbNoEvict opcode. Other servers ignore the field.
const rdbNoteNoEvict = "foxtail-no-evict"

const (
	rdbHeader    = 9
	rdbRecordMin = 4 // smallest key record assumed, in bytes: a type byte and two very short strings
)

// IsRDBFile reports whether data begins as an RDB file does.
func IsRDBFile(data []byte) bool {
	return len(data) >= rdbHeader && (string(data[:5]) == "REDIS" || string(data[:6]) == "VALKEY")
}

// ErrCompressedRDB reports an RDB file that Valkey has compressed as a whole.
var ErrCompressedRDB = errors.New("the file is compressed as a whole (rdbcompression lz4 or zstd), which Foxtail " +
	"cannot read: load the file in Valkey, and send CONFIG SET rdbcompression yes, and then SAVE, or BGREWRITEAOF " +
	"for an append-only file")

// IsCompressedRDB reports whether data begins with the envelope in which Valkey stores a compressed RDB file, or the
// compressed preamble of an AOF.
func IsCompressedRDB(data []byte) bool { return bytes.HasPrefix(data, []byte("VCS")) }

// NewRDBFile checks the header of an RDB file and returns a reader for it. The checksum is verified later, when Next
// reaches the end.
func NewRDBFile(data []byte) (*RDBFile, error) {
	if IsCompressedRDB(data) {
		return nil, ErrCompressedRDB
	}
	if !IsRDBFile(data) {
		return nil, errors.New("the file is not an RDB file")
	}

	// The header is "REDIS" with four digits, or "VALKEY" with three.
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

// RDBUsedMemory returns the bytes of memory that the server used when it wrote an RDB file, or 0 if the file does not
// say.
func RDBUsedMemory(data []byte) int64 { return max(rdbNote(data, "used-mem"), 0) }

// RDBStreamDB returns the database that is selected at the start of the replication stream that follows an RDB file.
func RDBStreamDB(data []byte) int { return int(max(rdbNote(data, "repl-stream-db"), 0)) }

// rdbNote returns the integer in the named auxiliary field at the start of an RDB file, or 0 if the field is absent.
func rdbNote(data []byte, name string) (n int64) {
	f, err := NewRDBFile(data)
	for err == nil && !f.d.Failed && f.d.Byte() == rdbInfo {
		if is, text := string(f.text()), f.text(); is == name {
			n, _ = ParseInt(text)
		}
	}
	return n
}

// Rest returns the bytes after the last record that was read.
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
			// An empty collection is skipped, along with the expiry time and other attributes that preceded its key.
			r = RDBRecord{}
		}

		if err := f.fault(begins); err != nil {
			return r, err
		}
	}
}

// Each calls the function do for every record, and stops at the first error. The record is valid only during the call.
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

// skipKeyData skips an rdbKeyData record. If the record held module metadata, it returns a warning for the next key's
// RDBRecord.Note.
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

// text reads an RDB string, which may be plain, integer-encoded or compressed.
func (f *RDBFile) text() []byte {
	f.d.room = int64(len(f.data)) * lzfGain
	return f.d.string()
}

// value reads a key and its value into r. isEmpty reports an empty collection, whose key the caller must skip.
func (f *RDBFile) value(kind byte, r *RDBRecord) (isEmpty bool, err error) {
	r.Key = f.text()
	if f.d.Failed {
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
		f.skipArray()
		if !f.d.Failed && !f.isWhole() { // only the checksum shows that the array has ended here
			f.d.Fail()
		}
		r.Missing = what
		return false, f.fault(from)
	} else if what != "" {
		return false, fmt.Errorf("offset %d: key %q and the rest of the file can't be read: %s are not supported. %s",
			from, r.Key, what, byKeys)
	}

	// A hash in a template or pre-release encoding is first converted to a regular form, which f.named then reads.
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

// read decodes a value from d and stores it in r in the configured format. Even a raw payload must be decoded, because
// the file does not record where a value ends.
func (f *RDBFile) read(d *rdbReader, kind byte, r *RDBRecord) (ok bool) {
	data := d.Rest
	// Wrong stream counters are repaired ("mended"). Such a stream must be encoded anew instead of being copied.
	d.mends, d.mended = true, false
	v, ok := cmp.Or(f.into, &f.work).readRDB(d, kind, f.Version, int64(len(f.data))*lzfGain)
	if !ok || d.Failed || f.d.Failed {
		return false
	}
	if d.mended {
		r.Note = noteMended
	}

	data = data[:len(data)-len(d.Rest)]
	isLongString := v.Type == TypeString && len(v.Blob) >= OwnedStringMin
	switch {
	case f.into != nil && isLongString && data[0] != rdbSpecial|rdbLZF:
		// An uncompressed string still points into the file's data, but the caller may keep a long string.
		v.Blob = f.copyRead(len(v.Blob))
		r.Parsed = v
	case f.into != nil || f.Values == RDBNoValues:
		r.Parsed = v
	case d.mended:
		r.Value = AppendRDBStream(nil, v.Object.(*Stream))
	case f.LongFrom > 0 && len(data) >= f.LongFrom && d == &f.d:
		r.Long = f.longPayload(kind, len(data))
	default:
		// A DUMP payload is the type byte, the value, the RDB version and a checksum.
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

// end verifies the file's checksum and returns io.EOF on success. It accepts a checksum of 0, which Redis writes when
// rdbchecksum is off, and files from before Redis 2.6, which have no checksum.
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
