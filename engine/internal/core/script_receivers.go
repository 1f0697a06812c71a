package core

import (
	"cmp"
	"encoding/binary"
	"slices"
	"sort"

	"github.com/zeebo/xxh3"

	"github.com/laurocaetano/foxtail/engine/internal/feature"
)

// PUBLISH in a script returns the number of receivers, which must be the same on all nodes, although subscriptions are
// not replicated. The node that proposes a script therefore treats each key and argument as a possible channel, and
// writes the numbers that are not 0 into a note in front of the operation (gate_batch.go). Any other channel counts 0.
//
//	receivers = 3 (hash plain shard)*: 8, 4 and 4 bytes in little-endian order, sorted by the hash of the channel
//
// The note has hashes instead of names, because a pattern such as "*" matches all the values that a script is given.
const (
	// ReceiversLevel is the first feature level that supports BatchWriter.NoteReceivers.
	ReceiversLevel = feature.ScriptReceivers

	receiversMax  = 1024 // the most channels in one note
	receiversSize = 16   // the bytes for one channel
)

// Receivers collects the numbers of receivers of channels for one operation. The zero value is empty.
type Receivers struct{ channels []channelReceivers }

type channelReceivers struct {
	hash         uint64
	plain, shard uint32
}

// Add records the results of PUBLISH and SPUBLISH for a channel. It ignores new channels once it has 1,024.
func (r *Receivers) Add(channel []byte, plain, shard int) {
	if plain == 0 && shard == 0 || len(r.channels) == receiversMax {
		return
	}
	hash := xxh3.Hash(channel)
	byHash := func(c channelReceivers, hash uint64) int { return cmp.Compare(c.hash, hash) }
	if at, isKnown := slices.BinarySearchFunc(r.channels, hash, byHash); !isKnown {
		r.channels = slices.Insert(r.channels, at, channelReceivers{hash, uint32(plain), uint32(shard)})
	}
}

// NoteReceivers sets the results of PUBLISH and SPUBLISH in the scripts of the next operation, and empties r. It adds
// nothing if r is empty. Call NoteReceivers before AsUser. REQUIRES: the log has reached ReceiversLevel.
func (b *BatchWriter) NoteReceivers(r *Receivers) {
	if len(r.channels) == 0 {
		return
	}
	b.begin(opAs)
	b.ops-- // an attribute does not count as an operation
	b.uint(uint64(2 + receiversSize*len(r.channels)))
	b.data = append(b.data, 0, noteReceivers)
	for _, c := range r.channels {
		b.data = binary.LittleEndian.AppendUint64(b.data, c.hash)
		b.data = binary.LittleEndian.AppendUint32(b.data, c.plain)
		b.data = binary.LittleEndian.AppendUint32(b.data, c.shard)
	}
	b.data = append(b.data, opAs, 0)
	r.channels = r.channels[:0]
}

// receiversOf returns the number of receivers of a message, as the note of the current operation states it.
func (en *currentEntry) receiversOf(m Message) int64 {
	note := en.receivers
	if len(note) == 0 {
		return 0
	}
	hash := xxh3.Hash(m.Channel)
	i, isFound := sort.Find(len(note)/receiversSize, func(i int) int {
		return cmp.Compare(hash, binary.LittleEndian.Uint64(note[i*receiversSize:]))
	})
	if !isFound {
		return 0
	}
	counts := note[i*receiversSize+8:]
	if m.Shard {
		counts = counts[4:]
	}
	return int64(binary.LittleEndian.Uint32(counts))
}
