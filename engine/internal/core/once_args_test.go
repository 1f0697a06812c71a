package core

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/zeebo/xxh3"

	"github.com/laurocaetano/foxtail/engine/internal/oncelog"
	"github.com/laurocaetano/foxtail/engine/keyspace"
	"github.com/laurocaetano/foxtail/engine/value"
)

// Snapshots have the hash of each call, so it must stay that of the streamed pieces, at every size.
func TestCommandHashIsStable(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	var h oncelog.Hasher
	for range 2000 {
		var want xxh3.Hasher
		for range r.IntN(4) {
			db, words := r.IntN(200), make([][]byte, 1+r.IntN(4))
			for i := range words {
				words[i] = bytes.Repeat([]byte{byte(r.Uint32())}, r.IntN(1<<r.IntN(14)))
				head := binary.AppendUvarint(binary.AppendUvarint(nil, uint64(db)), uint64(len(words)))
				head = binary.AppendUvarint(head, uint64(len(words[i])))
				if _, err := want.Write(append(head, words[i]...)); err != nil {
					t.Fatal(err)
				}
			}
			h.Add(db, words)
		}
		if got := h.Sum(); got != want.Sum64() {
			t.Fatalf("hash %x, want %x", got, want.Sum64())
		}
	}
}

func TestSessionTextIsStable(t *testing.T) {
	id := newSessionID(1_700_000_000_000_000, 0xabcdef01)
	for _, user := range []string{"", "default", strings.Repeat("u", 300)} {
		text := hex.EncodeToString(id[1:])
		text += hex.EncodeToString(binary.BigEndian.AppendUint32(nil, uint32(xxh3.HashString(text+user))))
		if got := string(appendSession(nil, id, user)); got != text {
			t.Errorf("session %q, want %q", got, text)
		}
		if got := OnceArgs(args("ONCE "+strings.ToUpper(text)+"2 1"), user, 3)[1]; string(got) != text+"3" {
			t.Errorf("the log gets %q for %q", got, text)
		}
		// In lower case, these letters take fewer bytes.
		if fault := CheckOnce(args("ONCE "+text[:sessionDigits]+"\u212a\u212a00 1"), user); fault != errNoSession {
			t.Errorf("a checksum that is not ASCII: %q", fault)
		}
	}
}

// The calls are written and counted as a keyspace with the same content is: that is their format.
func TestOnceCallsAreStoredAsAKeyspace(t *testing.T) {
	r := rand.New(rand.NewPCG(3, 4))
	e, space := New(Options{}), keyspace.New([4]uint64{1, 2, 3, 4})
	e.opt.onceWindow.calls = 2000
	for i := range 3000 {
		e.entry.index = uint64(1 + i/7)
		call := onceCall{session: newSessionID(r.Int64N(5), 1), number: r.Uint64N(2000)}
		call.reply = make([]byte, r.IntN(300))
		if i%500 == 0 {
			call.reply = make([]byte, onceReplyMax)
		}
		e.once.keep(&call)
	}
	e.once.calls.Each(func(rec oncelog.Record) {
		space.Set(rec.Key(), rec.Value(), keyspace.SetOptions{
			Type: uint8(value.TypeString), DeadlineMs: rec.Order(), Version: rec.Version(),
		})
	})
	var got, want bytes.Buffer
	writeCalls(newBlockWriter(&got), e.once.calls.Snapshot())
	newBlockWriter(&want).database(Numbers, space.Snapshot())
	if !bytes.Equal(got.Bytes(), want.Bytes()) || e.OnceBytes() != spaceUsed(space, 5) || space.Len() != 2000 {
		t.Errorf("%d calls are written as %d bytes and count %d, want %d and %d",
			space.Len(), got.Len(), e.OnceBytes(), want.Len(), spaceUsed(space, 5))
	}
}

// A snapshot has the losses of a session that were not stored yet.
func TestOnceLossesSurviveASnapshot(t *testing.T) {
	n := newNode(t)
	a, b := n.newSession(), n.newSession()
	n.e.opt.onceWindow.calls = 1
	for number := 1; number <= 4; number++ {
		n.once(b, number, "INCR b")
	}
	for _, number := range []int{1, 5, 3, 6} {
		n.once(a, number, "INCR a")
	}
	for _, n := range []*node{n, restored(t, n)} {
		n.wantOnce(a, 5, "INCR a", "-"+string(errNoReply))
		n.wantOnce(b, 4, "INCR b", "-"+string(errNoReply))
		n.wantOnce(a, 6, "INCR a", ":4")
	}
}
