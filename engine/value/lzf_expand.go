package value

import "github.com/laurocaetano/foxtail/engine/internal/lzf"

// lzfExpand decompresses LZF data and appends the result to out. It fails if the result exceeds the capacity of out.
// It may overwrite all spare capacity, because fixed-size copies are faster than exact ones.
func lzfExpand(out, in []byte, work RDBWork) (_ []byte, ok bool) {
	op := len(out)
	out = out[:cap(out)]
	for {
		read, end, ok := lzf.Decode(out, op, op+rdbPieceBytes, in, len(in))
		if !ok {
			return nil, false
		}
		work.did((end - op) / lzfBytesPerStep)
		if in, op = in[read:], end; len(in) == 0 {
			return out[:op], true
		}
	}
}

// These are the maximum input and output sizes of one LZF instruction, which is a run of literals or a back reference.
const (
	lzfRunInputMax  = 1 + lzfLit
	lzfRunOutputMax = 2 + 7 + 255
)
