package aggregate

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"math"

	"github.com/laurocaetano/foxtail/engine/binread"
	"github.com/laurocaetano/foxtail/engine/internal/expression"
)

// Row is a document or a group on its way through a pipeline. Without SORTBY, rows are ordered by Rank, then by Key.
type Row struct {
	Key    []byte // Key is the document's key. Its bytes are immutable.
	Rank   float64
	Values []expression.Value // Values holds the row's properties, indexed by slot.

	part int
	// shard tells a Cursor where the row's document is: 0 means this shard, and i+1 means Page.Remotes[i].
	shard     uint8
	isPartial bool // isPartial is true until the fields that only later stages need have been loaded.

	outcome outcome // outcome is meaningful only in the sample of a census.
}

const rowOverhead = 72

func compareRanks(a, b *Row) int {
	if order := cmp.Compare(a.Rank, b.Rank); order != 0 {
		return order
	}
	return bytes.Compare(a.Key, b.Key)
}

func (row *Row) size() int {
	size := rowOverhead + len(row.Key)
	for i := range row.Values {
		size += row.Values[i].Size()
	}
	return size
}

func (row *Row) clone() *Row {
	own := *row
	own.Values = make([]expression.Value, len(row.Values))
	for i, v := range row.Values {
		own.Values[i] = v.Clone()
	}
	return &own
}

// AppendRow appends the encoding of row to dst, so that Pipeline.ReadRow can decode the row on another shard.
func AppendRow(dst []byte, row *Row) []byte {
	dst = appendFloat(append(appendInt(dst, len(row.Key)), row.Key...), row.Rank)
	for i := range row.Values {
		dst = row.Values[i].Append(dst)
	}
	return dst
}

// ReadRow decodes a row that AppendRow has encoded. The row aliases the reader's buffer.
func (p *Pipeline) ReadRow(in *binread.Reader) Row { return readRow(in, p.stages[0].scope.width) }

type reader = binread.Reader

func readRow(in *reader, width int) Row {
	row := Row{Key: in.Bytes(), Rank: readFloat(in), Values: make([]expression.Value, width)}
	for i := range row.Values {
		row.Values[i] = expression.Read(in)
	}
	return row
}

func appendInt(dst []byte, n int) []byte { return binary.AppendUvarint(dst, uint64(n)) }
func readInt(in *reader) int             { return int(in.Uvarint() & math.MaxInt) }
func readFloat(in *reader) float64       { return math.Float64frombits(in.Uint64()) }

func appendBool(dst []byte, b bool) []byte {
	if b {
		return append(dst, 1)
	}
	return append(dst, 0)
}

func appendFloat(dst []byte, n float64) []byte {
	return binary.LittleEndian.AppendUint64(dst, math.Float64bits(n))
}
