package core

import (
	"bytes"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/engine/value"
)

// restoreChunksOf returns the RESTORE commands that send a payload for the key k in chunks of size bytes.
func restoreChunksOf(payload []byte, size int) (commands [][][]byte) {
	for at := 0; at < len(payload); at += size {
		piece := string(payload[at:min(at+size, len(payload))])
		option := args(fmt.Sprintf("PIECE 7 %d %d", at, len(payload)))
		commands = append(commands, append(argsOf("RESTORE", "k", "0", piece), option...))
	}
	return commands
}

func (n *node) wantOK(commands ...[][]byte) {
	n.t.Helper()
	for _, a := range commands {
		if reply := n.do(a); reply != "+OK\r\n" {
			n.t.Fatalf("%q: %q", a[4:], reply)
		}
	}
}

// smallRestoreChunks returns the chunked RESTORE commands for a set of 3,000 members.
func smallRestoreChunks(t *testing.T) [][][]byte {
	n := newNode(t)
	for i := range 3000 {
		n.batch.Command(0, argsOf("SADD", "k", incompressibleText(i, 100)))
	}
	n.apply()
	return restoreChunksOf(payloadForReplicas(n.recordOf("k")), 100_000)
}

func TestRestoreAssemblesChunkedPayload(t *testing.T) {
	tier.Medium(t)
	for _, k := range keysOfEachType {
		t.Run(k.name, func(t *testing.T) {
			payload := payloadForReplicas(k.build(t).recordOf("k"))
			// This chunk size splits the checksum across two chunks.
			commands := restoreChunksOf(payload, (len(payload)-4)/9)
			half := commands[:len(commands)/2]
			whole, n := newNode(t), newNode(t)
			n.wantOK(half...)
			used := n.e.MemoryUsed()
			n.want("DBSIZE", ":0")
			if used < len(payload)/3 {
				t.Errorf("half of %d bytes count as %d", len(payload), used)
			}
			n.restore()
			if n.e.MemoryUsed() != used {
				t.Errorf("%d bytes count as %d after a restart", used, n.e.MemoryUsed())
			}
			before, s := snapshotBytes(t, n.e), n.e.Snapshot()
			defer s.Release()
			n.wantOK(commands...) // The chunks of the first half arrive a second time.
			var after bytes.Buffer
			if _, err := s.WriteTo(&after); err != nil || !bytes.Equal(after.Bytes(), before) {
				t.Errorf("later pieces have changed a snapshot: %v", err)
			}
			whole.wantOK(argsOf("RESTORE", "k", "0", string(payload)))
			if n.digest() != whole.digest() || n.e.MemoryUsed() != whole.e.MemoryUsed() {
				t.Errorf("one RESTORE makes another key: %d and %d bytes", n.e.MemoryUsed(), whole.e.MemoryUsed())
			}
		})
	}
}

// While the last chunk builds the value, the engine must free the payload step by step, so that it never holds both in
// full.
func TestLastRestoreChunkFreesPayload(t *testing.T) {
	tier.Medium(t)
	commands := restoreChunksOf(payloadForReplicas(keysOfEachType[1].build(t).recordOf("k")), largeKeyBytes()/16)
	n := newNode(t)
	n.wantOK(commands[:len(commands)-1]...)
	before, peak, pauses := collectedHeap(), 0, 0
	n.e.OnPause(largeKeyBytes()/500, func(bool) { peak, pauses = max(peak, collectedHeap()), pauses+1 })
	n.wantOK(commands[len(commands)-1])
	if kept := max(before, collectedHeap()); pauses < 4 || peak > kept+largeKeyBytes()/4 {
		t.Errorf("in %d pauses, the heap had %d bytes more than before or after", pauses, peak-kept)
	}
	n.want("HLEN k", fmt.Sprint(":", largeKeyBytes()/1000))
	runtime.KeepAlive(commands)
}

func TestInvalidRestoreChunksAreRejected(t *testing.T) {
	n, pieces := newNode(t), smallRestoreChunks(t)
	for line, fault := range map[string]Error{
		"RESTORE k 0 abc PIECE 1 0 2":                    errPieceRange,
		"RESTORE k 0 abc PIECE 1 -1 9":                   errPieceRange,
		"RESTORE k 0 abc PIECE 1 9223372036854775807 9":  errPieceRange,
		"RESTORE k 0 abc PIECE 1 0 9223372036854775807":  errPieceRange,
		"RESTORE k 0 abc PIECE 1 3 9":                    errPieceOrder,
		"RESTORE k 0 abc PIECE 1 0 9 REPLACE":            ErrSyntax,
		"RESTORE k 0 abc PIECE 1 0 3":                    errPayloadChecksum,
		"RESTORE k 0 abcdefghijklmnop PIECE 1 0 16":      errPayloadChecksum,
		"RESTORE k 0 \x00abc PIECE 1 0 1000000000000000": errPieceRange,
		"RESTORE k 0 \x00abc PIECE 1 0 100000000000":     "ERR Bad data format",
	} {
		n.want(line, "-"+string(fault))
	}
	for what, reply := range map[string]string{
		"a transaction": n.applyEntry(transactionOf("RESTORE k 0 abc PIECE 1 0 9")),
		"a script":      n.do(evalOf("return redis.call('RESTORE','k',0,'abc','PIECE',1,0,9)")),
	} {
		if !strings.Contains(reply, string(errPieceNested)) {
			t.Errorf("in %s: %q", what, reply)
		}
	}
	n.wantOK(pieces[0])
	if !strings.Contains(n.do(pieces[2]), string(errPieceOrder)) || n.e.MemoryUsed() > 1000 {
		t.Errorf("after a gap, %d bytes are used", n.e.MemoryUsed())
	}
	reply := n.applyWithLimit(testLimit, pipelineOf("RESTORE k 0 \x00abc PIECE 1 0 100000000"))
	if reply != "-"+string(errNoRoom) {
		t.Errorf("a string above the limit: %q", reply)
	}
	for i := range transfersMax {
		n.want(fmt.Sprintf("RESTORE k 0 abc PIECE %d 0 9", i), "+OK")
	}
	n.want("RESTORE other 0 abc PIECE 1 0 9", "-"+string(errTooManyTransfers))
	reply = newNode(t).atLevel(4, "RESTORE", "k", "0", "abc", "PIECE", "1", "0", "9")
	if !strings.Contains(reply, "syntax") {
		t.Errorf("at level 4: %q", reply)
	}
}

func TestAbandonedChunkedRestoreIsDiscarded(t *testing.T) {
	n, pieces := newNode(t), smallRestoreChunks(t)
	wantEnd := func(what string, atMs int64) {
		t.Helper()
		if ms, ok := n.e.Deadline(); !ok || ms != atMs || n.e.MemoryUsed() < 100_000 {
			t.Fatalf("%s: the deadline is %d, %v, with %d bytes", what, ms, ok, n.e.MemoryUsed())
		}
		n.nowMs = atMs
		n.do(args("DEL none"))
		if len(n.e.data.chunkedRestores.list) > 0 || n.e.MemoryUsed() > 1000 {
			t.Fatalf("%s: %d bytes are still used", what, n.e.MemoryUsed())
		}
	}
	n.wantOK(pieces[0])
	wantEnd("a client", n.nowMs+transferIdleMs)

	n.becomeReplica()
	n.batch.FromSource()
	n.batch.Leads(n.e.Following().Began, 1000, 1000, 0)
	n.batch.Command(0, pieces[0])
	n.apply()
	if _, ok := n.e.Deadline(); ok || n.e.MemoryUsed() < 100_000 {
		t.Fatalf("the transfer of a source has a deadline, or is missing: %+v", n.e.Following())
	}
	n.batch.BeginCopy(n.e.Following().Began)
	n.apply()
	wantEnd("a source", n.nowMs)
}

// Nodes learn at different times that the last chunk of a RESTORE was killed. All of them must discard the earlier
// chunks, and reach the same state.
func TestKilledRestoreChunkDiscardsEarlierChunks(t *testing.T) {
	pieces := restoreChunksOf(payloadForReplicas(keysOfEachType[1].build(t).recordOf("k")), largeKeyBytes()/8)
	var states [][]byte
	for _, asks := range []int{0, 3, 1 << 30} {
		n := newVerdictNode(t, asks, constantVerdict(Kill))
		n.e.OnLong(5000, n.e.longScripts.askVerdict)
		n.wantOK(pieces[:len(pieces)-1]...)
		reply := n.do(pieces[len(pieces)-1])
		if !strings.Contains(reply, string(errKilled)) || n.e.MemoryUsed() > 1000 {
			t.Fatalf("after %d asks: %q, and %d bytes are used", asks, reply, n.e.MemoryUsed())
		}
		states = append(states, snapshotBytes(t, n.e))
	}
	if len(slices.CompactFunc(states, bytes.Equal)) != 1 {
		t.Error("the states differ")
	}
}

func TestLargeRDBValuesAreRestoredInChunks(t *testing.T) {
	from := keysOfEachType[1].build(t)
	from.do(argsOf("SET", "s", incompressibleText(1, 2<<20)))
	from.do(args("BLESS SET s NO-EVICT"))
	var file bytes.Buffer
	s := from.e.Snapshot()
	defer s.Release()
	if _, err := s.WriteRDB(&file, false); err != nil {
		t.Fatal(err)
	}
	f, err := value.NewRDBFile(file.Bytes())
	if err != nil {
		t.Fatal(err)
	}
	n, evicted, commands := newNode(t), 0, 0
	f.LongFrom, f.Evict = 1<<20, func(part []byte) { evicted += len(part) }
	err = f.Each(func(r *value.RDBRecord) error {
		return EachCommandFor(r, 1, func(a [][]byte) error {
			commands++
			if len(a[3]) > PieceBytes || n.do(a)[0] == '-' {
				return fmt.Errorf("%d bytes: %q", len(a[3]), n.reply.out)
			}
			return nil
		})
	})
	if err != nil || commands < 6 || evicted < file.Len() {
		t.Errorf("%d commands, %d of %d bytes evicted: %v", commands, evicted, file.Len(), err)
	}
	// DEBUG DIGEST cannot compare the keys, because it includes the division of a large hash into segments, which
	// depends on the way in which the hash was built.
	n.want("DBSIZE", ":2")
	for _, key := range []string{"k", "s"} {
		got, want := n.recordOf(key), from.recordOf(key)
		if !bytes.Equal(value.AppendRDBValue(nil, got), value.AppendRDBValue(nil, want)) ||
			got.Blessed() != want.Blessed() || DeadlineOf(got) != DeadlineOf(want) {
			t.Errorf("the copy of the key %s has another value, blessing or deadline", key)
		}
	}
}
