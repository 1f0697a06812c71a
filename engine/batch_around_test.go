package engine

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
)

// Nodes differ in whether a value shares its log entry. Their states and their accounted memory must not differ.
func TestSharedValuesGiveTheSameState(t *testing.T) {
	large := strings.Repeat("v", largeArgMin+1)
	commands := []string{"SET k V", "APPEND k x", "SET k V", "MSET a 1 b V", "HSET h a 1", "HEXPIRE h 99 FIELDS 1 a",
		"HSETEX h KEEPTTL FIELDS 1 a V", "HSET h b V", "HSET h b 1", "HSETNX h c V", "HSETEX h EX 9 FIELDS 1 c V"}
	for i := range 2 * 64 {
		commands = append(commands, fmt.Sprintf("HSET many %d %s", i, []string{"V", "1", "2", "3"}[i%4]))
	}
	var states [2]bytes.Buffer
	for i := range states {
		e := New(Options{HashSeed: [4]uint64{1, 2, 3, 4}})
		for n, command := range commands {
			var b BatchWriter
			b.Command(0, bytes.Fields([]byte(strings.Replace(command, " V", " "+large, 1))))
			entry := Entry{Index: uint64(n + 1), Term: 1, UnixMs: 1000, Seed: 1, Data: b.Bytes(), Immutable: i == 1}
			if err := e.Apply(entry, NoClients); err != nil {
				t.Fatal(err)
			}
		}
		fmt.Fprintln(&states[i], e.data.dbs[0].space.DataBytes())
		snapshot := e.Snapshot()
		if _, err := snapshot.WriteTo(&states[i]); err != nil {
			t.Fatal(err)
		}
		snapshot.Release()
	}
	if states[0].Len() < 30*len(large) || !bytes.Equal(states[0].Bytes(), states[1].Bytes()) {
		t.Errorf("the states differ: %d bytes when copied, %d when shared", states[0].Len(), states[1].Len())
	}
}
