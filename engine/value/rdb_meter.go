package value

import "github.com/laurocaetano/foxtail/engine/keyspace"

// A payload can stand for far more than its own size: a byte of LZF for 88 bytes, and two of those for an element of a
// sorted set. So a reader reports its work and its memory while it builds the value.

// RDBWork is told how long the work on a payload takes, in steps of about the time for an element. The steps follow
// from the value or the payload alone. The function may be nil, and may end the work by a panic.
type RDBWork func(steps int)

func (w RDBWork) did(steps int) {
	if w != nil {
		w(steps)
	}
}

// always is did for work that can be ended by its result.
func (w RDBWork) always(steps int) (continues bool) {
	w.did(steps)
	return true
}

// wrote counts an element, or a run of elements, that was compressed and written.
func (w RDBWork) wrote(bytes int) { w.did(1 + bytes/lzfBytesPerStep) }

const (
	lzfBytesPerStep      = 64
	checksumBytesPerStep = 256
	jsonStepsPerStep     = 4 // of a jsondoc.Budget

	// rdbPieceBytes is how many bytes are checked, decompressed or copied between two reports.
	rdbPieceBytes = 64 << 10
	// rdbStepsAtOnce is how many steps a reader adds up before it reports them.
	rdbStepsAtOnce = 256
	// rdbGrowthAtOnce is by how many bytes a value may grow between two calls of RDBMeter.Fits.
	rdbGrowthAtOnce = 256 << 10
)

// RDBSteps returns about how much work RDBMeter.Append has with a value.
func RDBSteps(rec keyspace.Record) int {
	if s, isVectorSet := rec.Object().(*VectorSet); isVectorSet {
		return s.RDBSteps()
	}
	return Len(rec) + rec.Size()/lzfBytesPerStep
}

// RDBMeter is told what reading or writing a payload takes. The zero value allows everything.
type RDBMeter struct {
	Work RDBWork
	// Fits is asked whether a value that is being read may take so many bytes, temporary ones included: while the value
	// grows, and at its end. If Fits returns false, reading fails. The bytes follow from the payload alone.
	Fits func(bytes int) bool
	// LongBackLenOnly reads and writes listpacks as the levels below 5 do (rdb_backlen.go).
	LongBackLenOnly bool
	// Before88 writes streams for a Redis before 8.8 (rdb_backlen.go).
	Before88 bool
	// PacksFloats is jsondoc.Parser.PacksFloats for a document that is read, whose text does not show its float arrays.
	PacksFloats bool
}

// did counts the steps of a reader, and reports whether reading continues.
func (d *rdbReader) did(steps int) bool {
	if d.steps += steps; d.steps >= rdbStepsAtOnce {
		d.meter.Work.did(d.steps)
		d.steps = 0
		d.reserve(0)
	}
	return !d.Failed
}

// didEach is did(1) for each of n elements.
func (d *rdbReader) didEach(n int) bool {
	for n > 0 && !d.Failed {
		steps := min(n, rdbStepsAtOnce-d.steps)
		d.did(steps)
		n -= steps
	}
	return !d.Failed
}

// work is did as an RDBWork.
func (d *rdbReader) work(steps int) { d.did(steps) }

// reserve reports whether the value so far leaves room for more bytes. If not, reading fails.
func (d *rdbReader) reserve(more int) bool {
	if d.meter.Fits == nil || d.Failed {
		return !d.Failed
	}
	if d.size != nil {
		more += d.size()
	}
	if more += d.expanded + d.aside; more >= d.nextCheck {
		if d.nextCheck = more + rdbGrowthAtOnce; !d.meter.Fits(more) {
			d.Fail()
		}
	}
	return !d.Failed
}

// finish reports the last steps, and whether the value that was read fits.
func (d *rdbReader) finish(v Stored) bool {
	d.meter.Work.did(d.steps)
	d.steps, d.size, d.nextCheck = 0, nil, 0
	if v.Object != nil {
		return d.reserve(v.Object.Bytes())
	}
	return d.reserve(len(v.Blob))
}

// counting returns f for the elements of a packed form, which also counts each of them.
func (d *rdbReader) counting(f func(Element) bool) func(Element) bool {
	return func(e Element) bool { return d.did(1+len(e.Str)/checksumBytesPerStep) && f(e) }
}

// workEach is work(1) for each of n elements: unlike didEach, it continues after a failure.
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

// tableBytes returns the memory of a hash or set that is being built. A packed form is small.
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
