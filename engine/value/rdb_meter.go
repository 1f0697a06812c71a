package value

import "github.com/laurocaetano/foxtail/engine/keyspace"

// A payload can expand to far more than its own size: one byte of LZF can yield 88 bytes, and every two of these bytes
// can be a sorted set element. A reader therefore reports its work and memory while it builds the value.

// RDBWork is a callback that meters the encoding or decoding of an RDB payload. One step is roughly the cost of one
// element. The steps are deterministic: they depend only on the value or the payload. The callback may be nil, and may
// abort the work by panicking.
type RDBWork func(steps int)

func (w RDBWork) did(steps int) {
	if w != nil {
		w(steps)
	}
}

// always reports the steps and returns true. It adapts an RDBWork to a progress callback whose result says whether to
// continue.
func (w RDBWork) always(steps int) (continues bool) {
	w.did(steps)
	return true
}

// wrote reports the work of compressing and writing the given number of bytes.
func (w RDBWork) wrote(bytes int) { w.did(1 + bytes/lzfBytesPerStep) }

const (
	lzfBytesPerStep      = 64
	checksumBytesPerStep = 256
	jsonStepsPerStep     = 4 // jsondoc.Budget steps that count as one RDBWork step

	// rdbPieceBytes is the number of bytes that are checksummed, decompressed or copied between two reports to the
	// work meter.
	rdbPieceBytes = 64 << 10
	// rdbStepsAtOnce is the number of work steps that an rdbReader accumulates before it reports them to the meter.
	rdbStepsAtOnce = 256
	// rdbGrowthAtOnce is by how many bytes a value may grow between two calls of RDBMeter.Fits.
	rdbGrowthAtOnce = 256 << 10
)

// RDBSteps estimates the steps of metered work that RDBMeter.Append needs to serialize the record's value.
func RDBSteps(rec keyspace.Record) int {
	if s, isVectorSet := rec.Object().(*VectorSet); isVectorSet {
		return s.RDBSteps()
	}
	return Len(rec) + rec.Size()/lzfBytesPerStep
}

// RDBMeter reads and writes DUMP payloads while reporting the work and memory used to its callbacks. The zero value
// imposes no limits.
type RDBMeter struct {
	Work RDBWork
	// Fits reports whether a value being decoded may use the given number of bytes, including temporary memory. It is
	// called as the value grows and once at the end; if it returns false, decoding fails. The byte counts depend only
	// on the payload.
	Fits func(bytes int) bool
	// LongBackLenOnly reads and writes only the long form of listpack trailing lengths, as feature levels below 5 do
	// (rdb_backlen.go).
	LongBackLenOnly bool
	// Before88 writes streams for a Redis before 8.8 (rdb_backlen.go).
	Before88 bool
	// PacksFloats makes a decoded JSON document store float arrays in packed form (jsondoc.Parser.PacksFloats). The
	// payload's text does not say which arrays were packed.
	PacksFloats bool
	// LimitsEachItem applies the limit on decompressed bytes to each item of a collection, such as a list node or a
	// hash field, instead of their sum. Fits still limits the whole value.
	LimitsEachItem bool
	// RepairsEntriesRead accepts a consumer group whose entries-read counter has overflowed, and makes it unknown.
	RepairsEntriesRead bool
}

// did records steps of decoding work, and periodically reports them and checks the memory limit. It returns false once
// decoding has failed.
func (d *rdbReader) did(steps int) bool {
	d.steps += steps
	if d.steps >= rdbStepsAtOnce {
		d.meter.Work.did(d.steps)
		d.steps = 0
		d.reserve(0)
	}
	return !d.Failed
}

// didEach records one step of work for each of n elements, exactly as n calls of did(1) would. It stops and returns
// false if decoding fails.
func (d *rdbReader) didEach(n int) bool {
	for n > 0 && !d.Failed {
		steps := min(n, rdbStepsAtOnce-d.steps)
		d.did(steps)
		n -= steps
	}
	return !d.Failed
}

// work records steps of decoding work. It wraps did so that the method can be passed as an RDBWork.
func (d *rdbReader) work(steps int) { d.did(steps) }

// reserve checks that the partly decoded value, plus the given number of additional bytes, is within the meter's
// memory limit. Otherwise it marks the reader as failed and returns false.
func (d *rdbReader) reserve(more int) bool {
	if d.meter.Fits == nil || d.Failed {
		return !d.Failed
	}
	if d.size != nil {
		more += d.size()
	}
	more += d.expanded + d.aside
	if more >= d.nextCheck {
		d.nextCheck = more + rdbGrowthAtOnce
		if !d.meter.Fits(more) {
			d.Fail()
		}
	}
	return !d.Failed
}

// finish reports the remaining work to the meter, and returns whether the decoded value is within the memory limit.
func (d *rdbReader) finish(v Stored) bool {
	d.meter.Work.did(d.steps)
	d.steps, d.size, d.nextCheck = 0, nil, 0
	if v.Object != nil {
		return d.reserve(v.Object.Bytes())
	}
	if isInlined(v.Encoding) {
		return d.reserve(inlinedHash(v.Blob).view(new(fieldTable)).Bytes())
	}
	return d.reserve(len(v.Blob))
}

// counting wraps the callback f so that each element is metered before it is passed to f.
func (d *rdbReader) counting(f func(Element) bool) func(Element) bool {
	return func(e Element) bool { return d.did(1+len(e.Str)/checksumBytesPerStep) && f(e) }
}

// workEach records one step of work for each of n elements. Unlike didEach, it keeps counting after decoding has
// failed.
func (d *rdbReader) workEach(n int) {
	for n > 0 {
		steps := min(n, rdbStepsAtOnce-d.steps)
		d.did(steps)
		n -= steps
	}
}

// listpack, ziplist and zipmap read a string, and call f for the elements in it.

func (d *rdbReader) listpack(f func(Element) bool) bool { return d.elementsOf(d.string(), f) }
func (d *rdbReader) ziplist(f func(Element) bool) bool  { return eachZiplist(d.string(), d.counting(f)) }
func (d *rdbReader) zipmap(f func(Element) bool) bool   { return eachZipmap(d.string(), d.counting(f)) }

// elementsOf calls f for the elements of a listpack that has been read.
func (d *rdbReader) elementsOf(p []byte, f func(Element) bool) bool {
	return d.meter.eachListpack(p, d.counting(f))
}

// tableBytes returns the memory of a hash or set that is being built. Listpacks and intsets are small, and are not
// counted.
func tableBytes(table *fieldTable, timed *timedValue) (n int) {
	if table != nil {
		n = table.Bytes()
	}
	if timed != nil && timed.deadlines.isBig() {
		n += timed.deadlines.bytes()
	}
	return n
}

func (s *Zset) bigBytes() int {
	if s.z == nil {
		return 0
	}
	return s.z.Bytes()
}
