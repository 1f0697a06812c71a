// Package value is what keys hold: lists, hashes, sets, sorted sets, streams, documents,
// vector sets, Bloom filters and HyperLogLogs, in memory, in snapshots and in the payloads of DUMP.
// It knows no commands, no replies and no clock.
//
// A small collection is one run of bytes in Redis' own packed forms (listpack.go,
// intset.go); a big one is an object that shares its parts with its clones until
// either side changes them, so that a snapshot costs nothing but what changes
// while it is written.
//
//	h := value.ReadHash(rec, found)       // to be read only
//	v, ok := h.Get(field)
//
//	h = work.Hash(rec, found, obj)        // to be changed
//	h.Set(field, []byte("1"))
//	stored := h.Stored()                  // goes back under the key
//
// All replicas must build the same value from the same calls: replies depend on
// its form. So nothing here depends on addresses, on Go's maps or on a seed that
// is not in Config.
package value

//go:generate go run ../internal/treegen
//treegen:tree GroupTree StreamGroupItem
//treegen:tree ConsumerTree StreamConsumerItem
//treegen:tree PendingTree PendingEntry
//treegen:tree IDTree StreamID
//treegen:tree nodeTree streamNodeItem
//treegen:tree deliveryTree delivery
//treegen:tree sentTree *sentID
//treegen:tree producerTree producer
