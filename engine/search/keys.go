package search

import (
	"bytes"
	"hash/maphash"
	"math/bits"

	"github.com/laurocaetano/foxtail/engine/search/internal/pace"
)

// keySeed keeps clients from choosing keys that collide. Nothing is ever read in the order of hashes, so neither a
// reply nor the work that is counted depends on it.
var keySeed = maphash.MakeSeed()

// keyTable gives each key a document number. It is a linear hash table with a bucket for each key: it grows and
// shrinks by one bucket at a time, so no change takes long.
type keyTable struct {
	names   stringColumn
	heads   array[uint32] // by bucket: its first document plus 1
	links   array[link]   // by document
	floors  array[string] // for each block of documents, "=" followed by a lower bound on its keys; "" if unset
	buckets uint32
	numbers numbering

	isFilling bool // keys are in no bucket yet, and find finds none
}

type link struct {
	next uint32 // the next document of the bucket plus 1
	hash uint32
}

func hashOf(key []byte) uint32 { return uint32(maphash.Bytes(keySeed, key)) }

func (t *keyTable) bucket(hash uint32) uint32 {
	mask := uint32(1)<<bits.Len32(t.buckets-1) - 1
	if hash&mask < t.buckets {
		return hash & mask
	}
	return hash & (mask >> 1)
}

func (t *keyTable) key(doc uint32) []byte {
	key, _ := t.names.get(doc)
	return key
}

func (t *keyTable) find(key []byte) (doc uint32, ok bool) {
	if t.buckets == 0 {
		return 0, false
	}
	hash := hashOf(key)
	for at := t.heads.get(t.bucket(hash)); at != 0; {
		l := t.links.get(at - 1)
		if l.hash == hash && bytes.Equal(t.key(at-1), key) {
			return at - 1, true
		}
		at = l.next
	}
	return 0, false
}

// floor returns a lower bound on the keys in a block of document numbers. Removing keys does not raise the bound.
func (t *keyTable) floor(block uint32) string {
	if floor := t.floors.get(block); floor != "" {
		return floor[1:]
	}
	return ""
}

func (t *keyTable) lowerFloor(now epoch, block uint32, key []byte) {
	key = key[:min(len(key), 64)]
	if block > 0 && (t.floors.get(block) == "" || string(key) < t.floor(block)) { // small indexes pay nothing
		t.floors.set(now, block, "="+string(key))
	}
}

// add inserts a key, which must not be in the table, and returns its new document number.
func (t *keyTable) add(now epoch, key []byte) uint32 {
	doc := t.numbers.take()
	t.lowerFloor(now, doc/blockSize, key)
	t.names.set(now, doc, key)
	if t.isFilling {
		return doc
	}
	t.buckets++
	if t.buckets > 1 {
		last := t.buckets - 1
		t.spread(now, last&^(1<<(bits.Len32(last)-1))) // the bucket that had the keys of the new one
	}
	t.push(now, doc, hashOf(key))
	return doc
}

// endFilling ends a bulk load by building the hash buckets for all keys at once. This avoids bucket splits, and lets
// the processor overlap the cache misses for a page of keys.
func (t *keyTable) endFilling(now epoch, work *pace.Meter) {
	t.isFilling, t.buckets = false, t.numbers.end
	heads := make([]uint32, t.buckets)
	var links [pageSize]link
	for first := uint32(0); first < t.buckets; first += pageSize {
		count := min(pageSize, t.buckets-first)
		for i := range count {
			links[i].hash = hashOf(t.key(first + i))
		}
		for i := range count {
			// Each key is prepended to its bucket's chain. A link holds a document number plus 1, so that 0 ends a
			// chain.
			head := &heads[t.bucket(links[i].hash)]
			links[i].next, *head = *head, first+i+1
		}
		for i := range count {
			t.links.set(now, first+i, links[i])
		}
		work.Spend(int(count) / 4)
	}
	for bucket, head := range heads {
		t.heads.set(now, uint32(bucket), head)
		if bucket%16 == 0 {
			work.Spend(1)
		}
	}
}

func (t *keyTable) remove(now epoch, doc uint32) {
	t.unlink(now, doc)
	t.names.remove(now, doc)
	t.numbers.release(doc)
	t.numbers.trim()
	t.buckets--
	t.spread(now, t.buckets)
}

// unlink takes a document out of its bucket, and returns the hash of its key.
func (t *keyTable) unlink(now epoch, doc uint32) (hash uint32) {
	l := t.links.get(doc)
	bucket := t.bucket(l.hash)
	if at := t.heads.get(bucket); at == doc+1 {
		t.heads.set(now, bucket, l.next)
	} else {
		for t.links.get(at-1).next != doc+1 {
			at = t.links.get(at - 1).next
		}
		t.links.set(now, at-1, link{l.next, t.links.get(at - 1).hash})
	}
	t.links.set(now, doc, link{})
	return l.hash
}

// isSparse reports whether so many numbers are free that the pages of columns waste memory.
func (t *keyTable) isSparse() bool { return t.numbers.free.len() > int(t.buckets/8) }

// moveLast moves the key with the highest document number to the lowest free number, and returns both numbers.
// REQUIRES: isSparse.
func (t *keyTable) moveLast(now epoch) (from, to uint32) {
	from = t.numbers.end - 1
	to = t.numbers.take()
	t.lowerFloor(now, to/blockSize, t.key(from))
	t.push(now, to, t.unlink(now, from))
	t.names.move(now, from, to)
	t.numbers.release(from)
	t.numbers.trim()
	return from, to
}

func (t *keyTable) push(now epoch, doc, hash uint32) {
	bucket := t.bucket(hash)
	t.links.set(now, doc, link{t.heads.get(bucket), hash})
	t.heads.set(now, bucket, doc+1)
}

// spread redistributes the documents of a bucket after the number of buckets has changed.
func (t *keyTable) spread(now epoch, bucket uint32) {
	at := t.heads.get(bucket)
	t.heads.set(now, bucket, 0)
	for at != 0 {
		l := t.links.get(at - 1)
		t.push(now, at-1, l.hash)
		at = l.next
	}
}
