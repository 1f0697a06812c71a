package core

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/engine/keyspace"
)

func TestVerifyReturnsTheErrorOfRestore(t *testing.T) {
	n := newNode(t)
	for _, line := range []string{"SET a 1 PX 5000", "HSET hash f v", "XADD stream 1-1 f v", "LOCK lock 5000"} {
		if got := n.do(args(line)); got[0] == '-' {
			t.Fatalf("%s: %s", line, got)
		}
	}
	good := snapshotBytes(t, n.e)
	if err := Verify(Options{}, bytes.NewReader(good)); err != nil {
		t.Fatal(err)
	}

	for i := range good {
		_, want := Restore(Options{}, bytes.NewReader(good[:i]))
		if got := Verify(Options{}, bytes.NewReader(good[:i])); fmt.Sprint(got) != fmt.Sprint(want) {
			t.Fatalf("the first %d bytes give %v, want %v", i, got, want)
		}
	}
}

func TestVerifyNamesTheKeyThatCannotBeLoaded(t *testing.T) {
	const unknownType = 15
	n := newNode(t)
	n.want("SET a 1", "+OK")
	n.e.data.dbs[0].space.Set([]byte("culprit"), []byte("1"), keyspace.SetOptions{Type: unknownType})

	err := Verify(Options{}, bytes.NewReader(snapshotBytes(t, n.e)))
	if !errors.Is(err, ErrSnapshot) || !strings.Contains(err.Error(), `key "culprit"`) {
		t.Errorf("the error is %v", err)
	}
}

func TestVerifyNamesTheUserThatCannotBeLoaded(t *testing.T) {
	n := newNode(t)
	n.e.users.put(newACLUser("culprit no-such-rule"), 1) // The stored line has the second word as a rule.
	n.e.users.revision = 1

	err := Verify(Options{}, bytes.NewReader(snapshotBytes(t, n.e)))
	if !errors.Is(err, ErrSnapshot) || !strings.Contains(err.Error(), `user "culprit"`) {
		t.Errorf("the error is %v", err)
	}
}
