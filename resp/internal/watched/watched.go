// Package watched holds the keys that a connection has named with WATCH.
package watched

import (
	"encoding/binary"
	"slices"

	"github.com/laurocaetano/foxtail/engine"
)

// KeysMax and watchBytesMax limit the keys that one connection may watch, because all watched keys are written to the
// log with EXEC.
const (
	KeysMax        = 1 << 16
	watchBytesMax  = 64 << 20
	watchesScanned = 16 // From this number of keys on, a map replaces the linear search.
	watchRoomMin   = 64 // short keys share an allocation
	watchRoomMax   = 1 << 10
)

// Keys is a set of watched keys. The zero value is empty.
type Keys struct {
	List  []engine.Watch
	set   map[string]struct{} // set indexes List once the list is long.
	room  []byte              // room is the buffer that stores the most recently added keys.
	bytes int
}

// Add watches a key from the given log index on, and returns false if the limits on watched keys would be exceeded. A
// key that is already watched keeps its earlier index, which is the stricter one.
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

// Memory estimates the bytes that the watched keys and their index use.
func (w *Keys) Memory() int {
	n := w.bytes + len(w.List)*48
	if w.set != nil {
		n += w.bytes + len(w.set)*32
	}
	return n
}

// Spare keeps the memory of one short list, so that a short transaction allocates nothing.
type Spare struct{ keys Keys }

// Lend prepares w for count more keys. If w has no storage yet, it takes over the storage that Put has saved.
func (s *Spare) Lend(w *Keys, count int) {
	if w.List == nil {
		*w, s.keys = s.keys, Keys{}
	}
	w.List = slices.Grow(w.List, min(count, watchesScanned))
}

// Put saves the storage of w for reuse by Lend, if w holds only a few keys. Nothing may use w's keys afterwards.
func (s *Spare) Put(w *Keys) {
	if n := len(w.List); n > 0 && n < watchesScanned && cap(w.room) <= watchRoomMax {
		clear(w.List)
		s.keys = Keys{List: w.List[:0], room: w.room[:0]}
	}
}
