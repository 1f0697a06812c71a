package core

import (
	"crypto/sha256"
	"encoding/binary"
	"io"
)

// Lineage identifies a cluster's history: it is equal for all states that descend from the same first log entry. It
// survives a restore or recovery, and differs between unrelated clusters. It is zero before the first entry.
type Lineage [sha256.Size]byte

// ReadLineage reads only the header of a snapshot, and returns the identifier of the cluster history to which the
// snapshot belongs.
func ReadLineage(r io.Reader) (Lineage, error) {
	e := New(DefaultOptions())
	b := &blockReader{r: r}
	b.magic()
	b.next()
	e.restoreHeader(b)
	if b.err != nil || e.config.Seed == [4]uint64{} {
		return Lineage{}, b.err
	}
	var seed []byte // the key of the hash tables, which is not to be shown
	for _, word := range e.config.Seed {
		seed = binary.LittleEndian.AppendUint64(seed, word)
	}
	return sha256.Sum256(seed), nil
}
