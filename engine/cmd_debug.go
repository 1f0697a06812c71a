package engine

import (
	"crypto/sha1"
	"encoding/binary"
	"encoding/hex"
	"fmt"

	"github.com/laurocaetano/foxtail/engine/value"
)

// debugRows are the subcommands of DEBUG that read the data. They are in no
// table: package resp runs them as reads.
var debugRows = []*Command{
	{Name: "object", Arity: -3, Flags: ReadOnly, Do: cmdDebugObject, Keys: []KeySpec{KeyAt(2, KeyRO)}},
	{Name: "digest", Arity: 2, Flags: ReadOnly, Do: cmdDebugDigest},
	{Name: "digest-value", Arity: -2, Flags: ReadOnly, Do: cmdDebugDigestValue, Keys: []KeySpec{KeysFrom(2, KeyRO)}},
}

// DebugCommand returns the read for a subcommand of DEBUG, or nil.
func DebugCommand(sub []byte) *Command {
	for _, row := range debugRows {
		if EqualFold(sub, row.Name) {
			return row
		}
	}
	return nil
}

func cmdDebugObject(c *Call) {
	rec, found := c.find(c.Args[2])
	if !found {
		c.Err("ERR no such key")
		return
	}
	idle := max(c.shownMs-c.e.entry.indexTimes.timeOf(rec.Version(), c.e.entry.clockMs), 0) / 1000
	c.Status(fmt.Sprintf("Value at:%#x refcount:1 encoding:%s serializedlength:%d lru:%d lru_seconds_idle:%d",
		rec.Version(), value.EncodingOf(rec), len(appendState(nil, rec)),
		(c.e.entry.clockMs/1000-idle)&(1<<24-1), idle))
}

// appendState appends what a key holds, in the form of a snapshot. Of a vector set it leaves out slots and links, which
// are others at a replica of the cluster.
func appendState(dst []byte, rec record) []byte {
	dst = append(dst, byte(value.TypeOf(rec)))
	if rec.Blessed() {
		dst[len(dst)-1] |= 0x80
	}
	dst = binary.AppendUvarint(dst, uint64(deadlineOf(rec)))
	if s, ok := rec.Object().(*value.VectorSet); ok {
		return s.AppendContents(dst)
	}
	if obj := rec.Object(); obj != nil {
		codec, _ := value.CodecOf(value.TypeOf(rec))
		return codec.Encode(dst, obj)
	}
	return append(dst, rec.Value()...)
}

// cmdDebugDigest replies with a digest of all databases. Replicas that have
// applied the same entries have the same digest, and so does a node before and
// after a restart.
func cmdDebugDigest(c *Call) {
	var sum [sha1.Size]byte
	var buf []byte
	for i := range c.e.data.dbs {
		space := c.e.data.dbs[i].space
		if space == nil || !c.e.data.isHere(i) {
			continue
		}
		snap := space.Snapshot()
		snap.Each(func(rec record) bool {
			buf = binary.AppendUvarint(buf[:0], uint64(i))
			buf = binary.AppendUvarint(buf, uint64(len(rec.Key())))
			buf = append(buf, rec.Key()...)
			xor(&sum, sha1.Sum(appendState(buf, rec)))
			return true
		})
		snap.Release()
	}
	c.Status(hex.EncodeToString(sum[:]))
}

func xor(sum *[sha1.Size]byte, other [sha1.Size]byte) {
	for i := range sum {
		sum[i] ^= other[i]
	}
}

func cmdDebugDigestValue(c *Call) {
	c.Array(len(c.Args) - 2)
	for _, key := range c.Args[2:] {
		var sum [sha1.Size]byte
		if rec, found := c.find(key); found {
			sum = sha1.Sum(appendState(nil, rec))
		}
		c.Status(hex.EncodeToString(sum[:]))
	}
}
