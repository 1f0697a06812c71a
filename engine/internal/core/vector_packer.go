package core

import (
	"encoding/binary"
	"math"

	"github.com/laurocaetano/foxtail/engine/value"
	"github.com/laurocaetano/foxtail/engine/vectors"
)

// packedDimMin is the number of components from which packing saves enough.
const packedDimMin = 16

// VectorPacker turns the VALUES of VADD into FP32 before the command goes into the log. The blob is a fifth of the
// text, and one node reads the numbers in place of all. The zero value is ready.
type VectorPacker struct {
	args [][]byte
	blob []byte
}

var wordFP32 = []byte("FP32")

// Pack returns arguments with the same effect and reply, which are valid until the next call. REQUIRES: their number
// fits the command.
func (p *VectorPacker) Pack(cmd *Command, args [][]byte) [][]byte {
	if cmd.Name != "vadd" {
		return args
	}
	at := 2
	if EqualFold(args[at], "reduce") {
		at += 2
	}
	if len(args) < at+packedDimMin || !EqualFold(args[at], "values") {
		return args
	}
	rest := args[at+2:]
	dim, ok := ParseIntIn(args[at+1], packedDimMin, min(len(rest)-1, vectors.MaxDim))
	if !ok {
		return args
	}
	p.blob = p.blob[:0]
	for _, text := range rest[:dim] {
		f, ok := value.ParseComponent(text)
		if !ok {
			return args
		}
		p.blob = binary.LittleEndian.AppendUint32(p.blob, math.Float32bits(f))
	}
	clear(p.args)
	p.args = append(append(append(p.args[:0], args[:at]...), wordFP32, p.blob), rest[dim:]...)
	return p.args
}
