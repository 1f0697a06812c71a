package blooms

import (
	"github.com/laurocaetano/foxtail/engine/internal/bloom"
	"github.com/laurocaetano/foxtail/engine/internal/core"
	"github.com/laurocaetano/foxtail/engine/value"
)

// BF.SCANDUMP returns the header with the iterator 1. Each further chunk is a part of one layer, and its iterator is 1
// plus the offset of the chunk's end in the concatenated layers.
const (
	headerIterator = 1
	chunkBytesMax  = 16 << 20
	// copyBytes is how many bytes are copied between two calls of Call.CountSteps.
	copyBytes = 64 << 10
)

const errBadChunk core.Error = "ERR received bad data"

var _ = readCommand("bf.scandump", 3, 0, cmdScanDump)

// cmdScanDump handles BF.SCANDUMP. The iterator 0 asks for the header. Any later iterator is headerIterator plus a byte
// offset in the concatenated layers. A reply with the iterator 0 ends the dump.
func cmdScanDump(c *core.Call) {
	f := findExisting(c)
	if f == nil {
		return
	}
	iterator, ok := value.ParseInt(c.Args[2])
	if !ok {
		c.Err("Second argument must be numeric")
		return
	}

	layer, offset, isInside := f.Locate(max(iterator, 0) - headerIterator)
	size := 0
	if isInside {
		size = min(chunkBytesMax, int(f.Layer(layer).Bytes)-offset)
	}
	if !affords(c, f.Layers()+size/core.ElementBytes) {
		return
	}

	chunk, next := make([]byte, 0, size), int64(0)
	if iterator == 0 {
		chunk, next = f.AppendHeader(chunk), headerIterator
	} else if isInside {
		next = iterator + int64(size)
	}
	for len(chunk) < size {
		n := min(copyBytes, size-len(chunk))
		chunk = f.AppendBits(chunk, layer, offset+len(chunk), n)
		c.CountSteps(core.StepsFor(n))
	}

	c.Array(2)
	c.Int(next)
	c.Bulk(chunk)
}

var _ = writeCommand("bf.loadchunk", 4, 0, cmdLoadChunk, core.KeyRW|core.KeyUpdate)

func cmdLoadChunk(c *core.Call) {
	iterator, ok := value.ParseInt(c.Args[2])
	if !ok {
		c.Err("ERR Second argument must be numeric")
		return
	}
	switch f, ok := find(c); {
	case !ok:
	case f != nil:
		loadBits(c, f, iterator, c.Args[3])
	case iterator == headerIterator:
		loadHeader(c, c.Args[3])
	default:
		c.Err(errNotFound)
	}
}

func loadHeader(c *core.Call, header []byte) {
	if f := bloom.FromHeader(header); f == nil {
		c.Err(errBadChunk)
	} else if c.Fits(f.Bytes()) {
		c.CountSteps(f.Layers())
		store(c, f)
		notify(c)
		c.OK()
	}
}

// loadBits writes a chunk of BF.LOADCHUNK into f, and replies. The iterator is headerIterator plus the offset of the
// chunk's end in the concatenated layers.
func loadBits(c *core.Call, f *bloom.Filter, iterator int64, chunk []byte) {
	if iterator <= 0 || iterator < int64(len(chunk)) {
		c.Err(errBadChunk)
		return
	}
	layer, offset, isInside := f.Locate(iterator - int64(len(chunk)) - headerIterator)
	switch {
	case !isInside:
		c.Err("ERR invalid offset - no link found")
	case len(chunk) > int(f.Layer(layer).Bytes)-offset:
		c.Err("ERR invalid chunk - Too big for current filter")
	case affords(c, f.Layers()+core.StepsFor(len(chunk))):
		f = edit(c)
		for at := 0; at < len(chunk); at += copyBytes {
			part := chunk[at:min(at+copyBytes, len(chunk))]
			f.WriteBits(layer, offset+at, part)
			c.CountSteps(core.StepsFor(len(part)))
		}
		notify(c)
		c.OK()
	}
}
