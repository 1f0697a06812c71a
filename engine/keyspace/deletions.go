package keyspace

import (
	"encoding/binary"
	"errors"
)

// deletions records the log index at which keys were deleted, so that absent keys have a version too. To bound its
// size, it hashes keys into 65,536 slots and keeps only the latest index per slot. An absent key may therefore appear
// modified because another key was deleted.
type deletions struct {
	floor uint64 // minimum version of every absent key, raised by a flush
	pages [deletionPages]*deletionPage
	own   [deletionPages]bool // no snapshot holds the page: it may be changed
}

type deletionPage [deletionSlots / deletionPages]uint64

const (
	deletionSlots = 1 << 16
	deletionPages = 256
)

// slot returns a writable pointer to slot i. It first allocates the slot's page, or copies the page if it is shared.
func (d *deletions) slot(i int) *uint64 {
	k := i / len(deletionPage{})
	if !d.own[k] {
		page := new(deletionPage)
		if d.pages[k] != nil {
			*page = *d.pages[k]
		}
		d.pages[k], d.own[k] = page, true
	}
	return &d.pages[k][i%len(deletionPage{})]
}

func (d *deletions) last(hash uint32) uint64 {
	page := d.pages[hash>>24]
	if page == nil {
		return d.floor
	}
	return max(d.floor, page[hash>>16&0xff])
}

// share returns a copy-on-write copy of the table, which later changes of d do not affect.
func (d *deletions) share() deletions {
	clear(d.own[:])
	return *d
}

// each calls f for every slot that is not empty, in order.
func (d *deletions) each(f func(i int, version uint64)) {
	for k, page := range d.pages {
		if page == nil {
			continue
		}
		for i, v := range page {
			if v != 0 {
				f(k*len(page)+i, v)
			}
		}
	}
}

// bytes returns the memory that the table's allocated pages occupy.
func (d *deletions) bytes() (n int) {
	for _, page := range d.pages {
		if page != nil {
			n += 8 * len(page)
		}
	}
	return n
}

// append serializes the table to dst as varints: the floor, the number of non-empty slots, and for each such slot its
// distance from the previous one and its version.
func (d *deletions) append(dst []byte) []byte {
	dst = binary.AppendUvarint(dst, d.floor)
	n := 0
	d.each(func(int, uint64) { n++ })
	dst = binary.AppendUvarint(dst, uint64(n))
	last := -1
	d.each(func(i int, v uint64) {
		dst = binary.AppendUvarint(dst, uint64(i-last))
		dst = binary.AppendUvarint(dst, v)
		last = i
	})
	return dst
}

// ErrDeletions is returned by LoadDeletions for bytes that AppendDeletions can't have made.
var ErrDeletions = errors.New("keyspace: malformed table of deletions")

// load replaces the table with one that append has serialized. It leaves d unchanged if b is malformed.
func (d *deletions) load(b []byte) error {
	bad := false
	read := func() uint64 {
		v, n := binary.Uvarint(b)
		if n <= 0 {
			bad = true
			return 0
		}
		b = b[n:]
		return v
	}

	l := deletions{floor: read()}
	count := read()
	if bad || count > deletionSlots {
		return ErrDeletions
	}

	// Each non-empty slot is stored as its distance from the previous such slot, followed by its version.
	at := -1
	for range count {
		gap, v := read(), read()
		isValidGap := gap != 0 && gap <= deletionSlots && at+int(gap) < deletionSlots
		isValidVersion := v != 0 && v <= versionMax
		if bad || !isValidGap || !isValidVersion {
			return ErrDeletions
		}

		at += int(gap)
		*l.slot(at) = v
	}

	if len(b) != 0 || l.floor > versionMax {
		return ErrDeletions
	}
	*d = l
	return nil
}

// AppendDeletions serializes the table that records when keys were deleted, and appends it to dst. LoadDeletions reads
// the result.
func (s *Space) AppendDeletions(dst []byte) []byte { return s.deleted.append(dst) }

// LoadDeletions restores the table that records when keys were deleted from the output of AppendDeletions.
func (s *Space) LoadDeletions(b []byte) error { return s.deleted.load(b) }

// DeleteAll makes every absent key count as deleted at the given version, but removes no keys. FLUSHDB creates an
// empty Space and then calls DeleteAll or DeleteThoseOf on it.
func (s *Space) DeleteAll(version uint64) { s.deleted.floor = max(s.deleted.floor, version&versionMax) }

// DeleteThoseOf records that all keys of the Space old were deleted at the given version. Unlike DeleteAll, it carries
// over the versions of the keys that were already absent. s must be a new Space that replaces old and has the same
// seed.
func (s *Space) DeleteThoseOf(old *Space, version uint64) {
	s.deleted = old.deleted.share()
	note := func(r Ref) { s.noteDeletion(r.Hash(), version&versionMax) }
	for cursor := old.ScanRefs(0, 1024, note); cursor != 0; {
		cursor = old.ScanRefs(cursor, 1024, note)
	}
}
