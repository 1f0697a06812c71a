package value

import (
	"encoding/binary"
	"math"
	"slices"

	"github.com/laurocaetano/foxtail/engine/internal/rdbmodule"
	"github.com/laurocaetano/foxtail/engine/vectors"
	"github.com/laurocaetano/foxtail/engine/vectors/hnsw"
)

// Redis keeps a vector set as the value of a module, of encoding 0. Words in capitals are strings, the rest numbers:
//
//	set     = dimensions count (M<<8|form) flags [dimensions-before-REDUCE MATRIX] element{count}
//	element = NAME [ATTRIBUTES] VECTOR numbers-that-follow id (version<<24|level) layer{level+1} (range<<32|length)
//	layer   = links room-for-links id{links} [its longest link, from version 1 on]
//
// The reader ignores the graph links, because the leader computes new links for the loaded vectors. The writer uses
// element version 0, which all Redis releases read.
const (
	moduleVectorSet = "vectorset"

	vectorsHaveMatrix     = 1 << 0
	vectorsHaveAttributes = 1 << 1
	vectorVersionMax      = 1
)

// vectorForms maps Redis' quantization numbers to the storage forms of vectors.
var vectorForms = []vectors.Form{vectors.Floats, vectors.Bytes, vectors.Bits}

// rdbBytesPerStep is the number of vector bytes copied or compared per step of metered work. Each vector is charged
// 128 extra bytes.
const rdbBytesPerStep = 1024

// floatsPerStep is how many numbers of a matrix are written or read in a step.
const floatsPerStep = 32

func rdbVectorSteps(s *VectorSet, vectors int) int {
	return vectors * (s.Index().Store().RawBytes() + 128) / rdbBytesPerStep
}

// RDBSteps estimates the steps of metered work that AppendRDBVectorSet needs to serialize s.
func (s *VectorSet) RDBSteps() int {
	searched := s.Index().Waiting() + s.Len()/8
	steps := s.Bytes()/lzfBytesPerStep + s.Len() + rdbVectorSteps(s, hnsw.Comparisons(searched))
	if p := s.Projection(); p != nil {
		steps += p.In() * p.Out() / floatsPerStep
	}
	return steps
}

// RDBBytes estimates the memory that AppendRDBVectorSet needs to serialize s: the payload, including the full
// projection matrix, and the HNSW graph.
func (s *VectorSet) RDBBytes() int {
	n := s.Bytes() + hnsw.Bytes(s.Len(), s.Index().Options().M)
	if p := s.Projection(); p != nil && p.Matrix() == nil {
		n += 4 * p.In() * p.Out()
	}
	return n
}

// IsVectorSetRDB reports whether a value from OpenRDB is a vector set, in any encoding.
func IsVectorSetRDB(p []byte) bool { return rdbmodule.TypeOf(p) == moduleVectorSet }

// AppendRDBVectorSet appends the DUMP payload of a vector set to dst. If links is true, it builds the HNSW graph that
// Redis needs, which is slow (see RDBSteps). Otherwise the payload suits only Foxtail: Redis would load it, but its
// searches would find nothing.
func AppendRDBVectorSet(dst []byte, s *VectorSet, links bool, work RDBWork) []byte {
	var graph *hnsw.Graph
	if links {
		graph = graphForRedis(s, work.always)
	}
	from := len(dst)
	return appendRDBFooter(appendRDBVectorSet(dst, s, graph, rdbOutput{RDBWork: work}), from, work)
}

// slots returns the slots of all elements, in the order of their names.
func (s *VectorSet) slots(work RDBWork) []uint32 {
	slots := make([]uint32, 0, s.Len())
	for slot := range s.From(0) {
		if slots = append(slots, slot); len(slots)%4096 == 0 {
			work.did(4096 / elementsPerStep)
		}
	}
	return slots
}

// graphForRedis builds the HNSW graph that Redis expects in a serialized vector set. It reports its work to goOn, and
// returns nil if goOn cancels the build by returning false.
func graphForRedis(s *VectorSet, goOn func(steps int) bool) *hnsw.Graph {
	x := s.Index()
	return hnsw.Build(hnsw.Source{Store: x.Store(), Slots: s.slots(func(steps int) { goOn(steps) }), M: x.Options().M,
		Links:    x.Links,
		Compared: func(n int) bool { return goOn(1 + rdbVectorSteps(s, n)) }})
}

// rdbWaitSteps is the amount of graph-building work, a few seconds at most, after which an RDBWriter emits a keepalive
// field.
const rdbWaitSteps = 1 << 22

// graphFor builds the HNSW graph to write with a vector set. It returns nil if the file is only for Foxtail or a write
// fails. During the build it periodically writes an auxiliary field, which readers ignore. This keeps a replica from
// timing out, and lets the writer notice that the reader has gone.
func (f *RDBWriter) graphFor(s *VectorSet) *hnsw.Graph {
	if f.ForFoxtail {
		return nil
	}
	return graphForRedis(s, func(steps int) bool {
		f.silentSteps += steps
		if f.silentSteps >= rdbWaitSteps {
			f.silentSteps = 0
			f.Note("foxtail-wait", "")
			f.flush(0)
		}
		return f.err == nil
	})
}

func appendModuleNumbers(dst []byte, numbers ...uint64) []byte {
	for _, n := range numbers {
		dst = append(dst, moduleUnsigned)
		if n <= math.MaxInt32 {
			dst = appendRDBLen(dst, int(n))
		} else {
			dst = binary.BigEndian.AppendUint64(append(dst, rdbLen64), n)
		}
	}
	return dst
}

func (out rdbOutput) moduleString(dst, s []byte) []byte { return out.raw(append(dst, moduleString), s) }

// appendRDBVectorSet writes a vector set as a Redis module value. If graph is nil, the elements have no links, and
// only Foxtail can use the result.
func appendRDBVectorSet(dst []byte, s *VectorSet, graph *hnsw.Graph, out rdbOutput) []byte {
	x := s.Index()
	hasAttributes := s.Columns().Len() > 0
	slots, m := s.slots(out.RDBWork), x.Options().M
	dst = appendRDBVectorHead(dst, s, out)

	var raw vectors.Raw
	var numbers []uint64
	var ids []uint32
	for node, slot := range slots {
		// The numbers are the node's 1-based ID, its top level, and for each level the link count, the link capacity
		// and the linked IDs. Without a graph, there is only level 0, with no links.
		numbers = append(numbers[:0], uint64(node+1), 0, 0, uint64(2*m))
		if graph != nil {
			slot = graph.Slot(node)
			numbers = append(numbers[:1], uint64(graph.Level(node)))
			for level, room := 0, 2*m; level <= graph.Level(node); level, room = level+1, m {
				ids = graph.Links(node, level, ids[:0])
				numbers = append(numbers, uint64(len(ids)), uint64(max(room, len(ids))))
				for _, id := range ids {
					numbers = append(numbers, uint64(id)+1)
				}
			}
		}

		dst = out.moduleString(dst, s.Name(slot))
		if hasAttributes {
			dst = out.moduleString(dst, stringBytes(s.Attributes(slot)))
		}

		if graph == nil && x.Options().Form == vectors.Floats { // dividing by the length would cost a last digit
			raw = vectors.Raw{Data: x.Store().AppendEncoded(raw.Data[:0], slot), Length: 1}
		} else {
			raw = x.Store().Raw(raw.Data[:0], slot)
		}
		numbers = append(numbers, uint64(math.Float32bits(raw.Range))<<32|uint64(math.Float32bits(raw.Length)))
		dst = appendModuleNumbers(out.moduleString(dst, raw.Data), uint64(len(numbers)))
		dst = appendModuleNumbers(dst, numbers...)
		out.did(2 + (len(raw.Data)+len(s.Name(slot))+len(s.Attributes(slot)))/lzfBytesPerStep)
	}
	return append(dst, moduleEnd)
}

// appendRDBVectorHead appends the part of a vector set before its elements: the dimension, the count, M<<8 |
// quantization, the flags, and any REDUCE matrix as rows of 4-byte floats.
func appendRDBVectorHead(dst []byte, s *VectorSet, out rdbOutput) []byte {
	o := s.Index().Options()
	p := s.Projection()
	flags := uint64(0)
	if p != nil {
		flags |= vectorsHaveMatrix
	}
	if s.Columns().Len() > 0 {
		flags |= vectorsHaveAttributes
	}

	dst = rdbmodule.AppendStart(dst, moduleVectorSet, 0)
	options := uint64(o.M<<8 | slices.Index(vectorForms, o.Form))
	dst = appendModuleNumbers(dst, uint64(o.Dim), uint64(s.Len()), options, flags)
	if p == nil {
		return dst
	}

	size := 4 * p.In() * p.Out()
	dst = appendRDBLen(append(appendModuleNumbers(dst, uint64(p.In())), moduleString), size)
	if out.flush == nil {
		dst = slices.Grow(dst, size)
	}

	var row []float32
	for i := range p.Out() {
		dst = out.flush.ifFull(dst)
		row = p.AppendRow(row[:0], i)
		for _, f := range row {
			dst = binary.LittleEndian.AppendUint32(dst, math.Float32bits(f))
		}
		out.did(1 + len(row)/floatsPerStep)
	}
	return dst
}

// ReadRDBVectorSet decodes a vector set from a value that OpenRDB returned, and fails for any other type. The set has
// not been assigned an ID yet.
func (w *Workspace) ReadRDBVectorSet(p []byte, stringBytesMax int64, work RDBWork) (v Stored, ok bool) {
	d := rdbReader{decoder: decoderIn(p), room: stringBytesMax, meter: RDBMeter{Work: work}}
	d.expect(rdbModule)
	v, ok = d.vectorSet(w.Config)
	return v, ok && d.done() == nil && d.finish(v)
}

func (d *rdbReader) moduleNumber() uint64 {
	d.expect(moduleUnsigned)
	return d.number()
}

// vectorSet decodes a vector set from a Redis module value. It rejects an empty set, duplicate names and non-finite
// numbers.
func (d *rdbReader) vectorSet(config *Config) (v Stored, ok bool) {
	d.expect(rdbmodule.ID(moduleVectorSet, 0))
	dim, count, options, flags := d.moduleNumber(), d.moduleNumber(), d.moduleNumber(), d.moduleNumber()
	form, m := options&0xff, options>>8 // an M of 0 stands for the default
	isValidDim := dim != 0 && dim <= vectors.MaxDim
	if d.Failed || !isValidDim || count == 0 {
		return v, false
	}

	isKnownForm := form < uint64(len(vectorForms))
	isValidM := m == 0 || m >= VectorMMin && m <= VectorMMax
	hasUnknownFlags := flags&^(vectorsHaveMatrix|vectorsHaveAttributes) != 0
	if !isKnownForm || !isValidM || hasUnknownFlags {
		return v, false
	}

	var p *vectors.Projection
	if flags&vectorsHaveMatrix != 0 {
		if p = d.projection(dim); p == nil {
			return v, false
		}
	}

	stored := vectors.StoreOptions{Dim: int(dim), Form: vectorForms[form]}
	s := NewVectorSet(0, vectors.IndexOptions{StoreOptions: stored, M: int(m), LinkFrom: config.LinksFrom}, p)
	d.size = s.Bytes

	for ; count > 0; count-- {
		d.nextItem()
		var attributes []byte
		name := d.moduleString()
		if flags&vectorsHaveAttributes != 0 {
			attributes = d.moduleString()
		}
		raw := vectors.Raw{Data: d.moduleString()}
		raw.Length, raw.Range = d.vectorNumbers()
		if d.Failed {
			return v, false
		}

		if stored.Form != vectors.Bytes {
			raw.Range = 0 // Redis leaves this field uninitialized for the other forms
		}
		slot, isNew, err := s.AddWith(name, func(to *vectors.Store, slot uint32) error { return to.SetRaw(slot, raw) })
		if err != nil || !isNew {
			return v, false
		}
		s.SetAttributes(slot, string(attributes))
		d.did(4 + rdbVectorSteps(s, 4) + len(attributes)/lzfBytesPerStep)
	}

	d.expect(moduleEnd)
	return Stored{Type: TypeVectorSet, Len: s.Len(), Object: s}, !d.Failed
}

// projection reads the REDUCE matrix of a vector set; out is the dimension after the reduction. It returns nil if the
// matrix is malformed.
func (d *rdbReader) projection(out uint64) *vectors.Projection {
	in, data := d.moduleNumber(), d.moduleString()
	if d.Failed || in > vectors.MaxDim || uint64(len(data)) != 4*in*out {
		return nil
	}

	// A nil matrix selects the generated default. The 4-byte floats of data are kept only if they differ from it.
	p, err := vectors.NewProjection(int(in), int(out), nil)
	if err == nil && !d.isMatrixOf(p, data) && d.reserve(len(data)) {
		matrix := make([]float32, 0, in*out)
		for row := range slices.Chunk(data, 4*int(in)) {
			matrix = d.appendFloats(matrix, row)
		}
		p, err = vectors.NewProjection(int(in), int(out), matrix)
	}
	if err != nil || d.Failed {
		return nil
	}
	return p
}

// isMatrixOf reports whether data equals the default matrix that projection p generates. Such a matrix does not have
// to be stored.
func (d *rdbReader) isMatrixOf(p *vectors.Projection, data []byte) bool {
	var own, given []float32
	for i := range p.Out() {
		own, given = p.AppendRow(own[:0], i), d.appendFloats(given[:0], data[4*i*p.In():][:4*p.In()])
		if !slices.Equal(own, given) {
			return false
		}
	}
	return true
}

func (d *rdbReader) appendFloats(floats []float32, data []byte) []float32 {
	d.did(1 + len(data)/4/floatsPerStep)
	for ; len(data) > 0; data = data[4:] {
		floats = append(floats, math.Float32frombits(binary.LittleEndian.Uint32(data)))
	}
	return floats
}

// vectorNumbers reads the metadata that follows a vector, and returns the vector's norm and quantization range. It
// skips the graph links, checking only that their counts are consistent.
func (d *rdbReader) vectorNumbers() (length, peak float32) {
	left := d.moduleNumber()
	next := func() uint64 {
		if left == 0 {
			d.Fail()
			return 0
		}
		left--
		return d.moduleNumber()
	}

	next() // its ID
	head := next()
	version, level := head>>24, head&0xff
	for range level + 1 {
		links, room := next(), next()
		if version > vectorVersionMax || links > room || links > left {
			d.Fail()
		}
		// Version 1 has one more number after the links of each level.
		for n := links + version; n > 0 && !d.Failed; n-- {
			next()
			if n%elementsPerStep == 0 {
				d.did(1)
			}
		}
	}

	last := next()
	if left != 0 {
		d.Fail()
	}
	return math.Float32frombits(uint32(last)), math.Float32frombits(uint32(last >> 32))
}

// isEmptyVectorSet reports whether p, a module value without its RDB type byte, is a vector set with no elements. A
// failed VADD can leave such a set in Redis.
func isEmptyVectorSet(p []byte) bool {
	d := rdbReader{decoder: decoderIn(p)}
	d.expect(rdbmodule.ID(moduleVectorSet, 0))
	d.moduleNumber()
	return d.moduleNumber() == 0 && !d.Failed
}
