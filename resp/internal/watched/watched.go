// Package watched holds the keys that a connection has named with WATCH.
package watched

import (
	"encoding/binary"
	"slices"

	"github.com/laurocaetano/foxtail/engine"
)

// What a connection may watch: all of it travels with its EXEC.
const (
	KeysMax        = 1 << 16
	watchBytesMax  = 64 << 20
	watchesScanned = 16 // up to so many, looking through the list is the quickest
	watchRoomMin   = 64 // short keys share an allocation
	watchRoomMax   = 1 << 10
)

// Keys is a set of watched keys. The zero value is empty.
type Keys struct {
	List  []engine.Watch
	set   map[string]struct{} // of the list, once it is long
	room  []byte              // has the last keys of the list
	bytes int
}

// Add notes a key. The earlier WATCH of a key is the stricter one and stays.
func (w *Keys) Add(db int, key []byte, index uint64) (ok bool) {
	if w.has(db, key) {
		return true
	}
	if len(w.List) >= KeysMax || w.bytes+len(key) > watchBytesMax {
		return false
	}
	if len(key) > cap(w.room)-len(w.room) {
		w.room = make([]byte, 0, max(len(key), watchRoomMin, min(2*cap(w.room), watchRoomMax)))
	}
	w.room = append(w.room, key...)
	w.List = append(w.List, engine.Watch{DB: db, Key: slices.Clip(w.room[len(w.room)-len(key):]), Index: index})
	w.bytes += len(key)
	switch {
	case len(w.List) < watchesScanned:
	case w.set == nil:
		w.set = make(map[string]struct{}, 4*watchesScanned)
		for i := range w.List {
			w.set[watchID(w.List[i].DB, w.List[i].Key)] = struct{}{}
		}
	default:
		w.set[watchID(db, key)] = struct{}{}
	}
	return true
}

func (w *Keys) has(db int, key []byte) bool {
	if w.set != nil {
		_, ok := w.set[watchID(db, key)]
		return ok
	}
	for i := range w.List {
		if x := &w.List[i]; x.DB == db && string(x.Key) == string(key) {
			return true
		}
	}
	return false
}

func watchID(db int, key []byte) string {
	return string(append(binary.AppendUvarint(make([]byte, 0, 8+len(key)), uint64(db)), key...))
}

// Memory is about what the list holds: its keys, and for a long list their set.
func (w *Keys) Memory() int {
	n := w.bytes + len(w.List)*48
	if w.set != nil {
		n += w.bytes + len(w.set)*32
	}
	return n
}

// Spare keeps the memory of one short list, so that a short transaction allocates nothing.
type Spare struct{ keys Keys }

// Lend gives empty Keys the memory that Put has kept, if any, and makes room for some of the next count keys.
func (s *Spare) Lend(w *Keys, count int) {
	if w.List == nil {
		*w, s.keys = s.keys, Keys{}
	}
	w.List = slices.Grow(w.List, min(count, watchesScanned))
}

// Put takes the memory of a short list to which nothing refers.
func (s *Spare) Put(w *Keys) {
	if n := len(w.List); n > 0 && n < watchesScanned && cap(w.room) <= watchRoomMax {
		clear(w.List)
		s.keys = Keys{List: w.List[:0], room: w.room[:0]}
	}
}
