package value

import "github.com/laurocaetano/foxtail/engine/internal/lzf"

// lzfExpand decompresses in and appends the result to out. It fails if that exceeds the capacity of out, all of which
// it may overwrite: copying a fixed number of bytes is faster than copying just enough.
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

// The most bytes that one run of LZF, which is literals or a back reference, takes and produces.
const (
	lzfRunInputMax  = 1 + lzfLit
	lzfRunOutputMax = 2 + 7 + 255
)
