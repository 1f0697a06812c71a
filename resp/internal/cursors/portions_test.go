package cursors

import (
	"strings"
	"testing"
)

func TestRowAboveTheLinkLimitReachesAnotherNode(t *testing.T) {
	f := newFixture(t, 2, 1)
	row := strings.Repeat("1234567", 17<<20/7)
	id := f.expect(f.open("COUNT 1", "a", row), "a", true)
	f.expect(f.run("READ i %d COUNT 2", id), row, false)
	if f.store.Bytes() != 0 {
		t.Errorf("%d bytes are left", f.store.Bytes())
	}
}

func TestParkedReplyExpiresAndIsThenLost(t *testing.T) {
	f := newFixture(t, 2, 1)
	answer := f.store.answerWith(strings.Repeat("x", 2*portionBytes))
	if f.store.Bytes() != 2*portionBytes {
		t.Errorf("the reply counts %d bytes", f.store.Bytes())
	}
	f.store.turn(parkedIdleMax)
	got := "no call"
	f.store.Receive(answer, func(reply string) { got = reply })
	if got != "" || f.store.Bytes() != 0 {
		t.Errorf("got %.20q, and %d bytes are left", got, f.store.Bytes())
	}
}
