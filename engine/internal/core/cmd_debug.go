package core

import (
	"crypto/sha1"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"hash"

	"github.com/laurocaetano/foxtail/engine/value"
)

// debugRows defines the DEBUG subcommands that read the data. They are not in the command table: package resp runs
// them as reads.
var debugRows = []*Command{
	{Name: "object", Arity: -3, Flags: ReadOnly, Do: cmdDebugObject, Keys: []KeySpec{KeyAt(2, KeyRO)}, traits: Inspects},
	{Name: "digest", Arity: 2, Flags: ReadOnly, Do: cmdDebugDigest},
	{Name: "digest-value", Arity: -2, Flags: ReadOnly, Do: cmdDebugDigestValue, Keys: []KeySpec{KeysFrom(2, KeyRO)}},
}

// DebugCommand returns the definition of a DEBUG subcommand that reads the data, or nil for any other subcommand.
func DebugCommand(sub []byte) *Command {
	for _, row := range debugRows {
		if EqualFold(sub, row.Name) {
			return row
		}
	}
	return nil
}

// cmdDebugObject implements DEBUG OBJECT. It finds serializedlength by encoding the value and discarding the bytes.
func cmdDebugObject(c *Call) {
	rec, found := c.Lookup(c.Args[2])
	if !found {
		c.Err("ERR no such key")
		return
	}

	size := 0
	count := func(p []byte) []byte {
		size += len(p)
		return p[:0]
	}
	count(encodeState(nil, rec, count))

	// The version stands in for the address, and lru imitates the 24-bit clock of Redis, in seconds.
	idle, _ := c.idleSeconds(rec)
	c.Status(fmt.Sprintf("Value at:%#x refcount:1 encoding:%s serializedlength:%d lru:%d lru_seconds_idle:%d",
		rec.Version(), value.EncodingOf(rec), size,
		(c.e.entry.clockMs/1000-idle)&(1<<24-1), idle))
}

// encodeState encodes the type, expiry time and value of rec in the snapshot format, and passes the output to flush in
// chunks (see pieceEncoder). It omits the slot numbers and graph edges of a vector set, which differ on a replica of
// the cluster.
func encodeState(dst []byte, rec Record, flush func([]byte) []byte) []byte {
	dst = append(dst, byte(value.TypeOf(rec)))
	if rec.Blessed() {
		// The top bit of the type byte marks a key that is protected from eviction.
		dst[len(dst)-1] |= 0x80
	}
	dst = binary.AppendUvarint(dst, uint64(DeadlineOf(rec)))
	switch obj := rec.Object().(type) {
	case *value.VectorSet:
		return obj.ContentsPieces(dst, flush)
	case value.Piecewise:
		return obj.EncodePieces(dst, flush)
	}
	if isInlined(rec) {
		return value.EncodeInlined(dst, rec.Value())
	}
	dst = flush(dst)
	flush(rec.Value())
	return dst
}

// stateDigest computes digests of keys in bounded memory.
type stateDigest struct {
	hash hash.Hash
	buf  []byte
}

func newStateDigest() *stateDigest { return &stateDigest{hash: sha1.New()} }

// write adds p to the hash, and returns p[:0] for reuse.
func (d *stateDigest) write(p []byte) []byte {
	d.hash.Write(p)
	return p[:0]
}

// finish hashes the value of rec, returns the digest, and resets the hash for the next key.
func (d *stateDigest) finish(rec Record) [sha1.Size]byte {
	d.buf = d.hash.Sum(d.write(encodeState(d.buf[:0], rec, d.write)))
	d.hash.Reset()
	return [sha1.Size]byte(d.buf)
}

// cmdDebugDigest replies with a digest of all databases. Replicas that have
// applied the same entries have the same digest, and so does a node before and
// after a restart.
func cmdDebugDigest(c *Call) {
	var sum [sha1.Size]byte
	d := newStateDigest()
	for i := range c.e.data.dbs {
		space := c.e.data.dbs[i].space
		if space == nil || !c.e.data.ownsDB(i) {
			continue
		}
		snap := space.Snapshot()
		snap.Each(func(rec Record) bool {
			// Each key is hashed with its database number and value. XOR makes the sum independent of the order of the
			// keys.
			d.buf = d.write(binary.AppendUvarint(binary.AppendUvarint(d.buf[:0], uint64(i)), uint64(len(rec.Key()))))
			d.write(rec.Key())
			xor(&sum, d.finish(rec))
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

// cmdDebugDigestValue implements DEBUG DIGEST-VALUE. The digest of a missing key is all zeros.
func cmdDebugDigestValue(c *Call) {
	c.Array(len(c.Args) - 2)
	for _, key := range c.Args[2:] {
		var sum [sha1.Size]byte
		if rec, found := c.Lookup(key); found {
			sum = newStateDigest().finish(rec)
		}
		c.Status(hex.EncodeToString(sum[:]))
	}
}
