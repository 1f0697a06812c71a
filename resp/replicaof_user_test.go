package resp

import (
	"bytes"
	"slices"
	"testing"

	"github.com/laurocaetano/foxtail/engine"
)

// logInAsOperator creates the user operator through admin, and returns a connection of that user.
func logInAsOperator(admin *testConn) *testConn {
	admin.expect("+OK\r\n", "ACL", "SETUSER", "operator", "on", ">secret", "+replicaof", "+slaveof")
	c := admin.h.dial()
	c.expect("+OK\r\n", "AUTH", "operator", "secret")
	return c
}

func TestLogNamesTheUserOfACutover(t *testing.T) {
	for _, request := range [][]string{{"REPLICAOF", "NO", "ONE"}, {"SLAVEOF", "NO", "WAIT"}} {
		admin, _ := newReplica(t)
		admin.h.rep.keepLog = true
		logInAsOperator(admin).do(request...)

		var senders []string
		for _, entry := range admin.h.rep.log {
			changes, err := engine.Changes(entry.Data)
			if err != nil {
				t.Fatal(err)
			}
			for _, c := range changes {
				if string(bytes.Join(c.Args, []byte(" "))) == "REPLICAOF NO ONE" {
					senders = append(senders, c.Sender)
				}
			}
		}
		if !slices.Equal(senders, []string{"operator"}) || !admin.h.rep.eng.Following().Ending {
			t.Errorf("%s: the log has cutovers by %q, want one by operator that takes effect", request, senders)
		}
	}
}

// The cutover waits for a full synchronization, and is proposed after its user has lost the permission.
func TestWaitingCutoverOfARevokedUserHasNoEffect(t *testing.T) {
	admin, step := newReplica(t)
	c := logInAsOperator(admin)
	step((*engine.BatchWriter).BeginCopy)
	c.h.runUntilIdle()
	c.expect("", "REPLICAOF", "NO", "ONE")
	admin.expect("+OK\r\n", "ACL", "SETUSER", "operator", "-replicaof")

	step(func(b *engine.BatchWriter, began uint64) { b.EndCopy(began, 0, 0, "id") })
	c.h.runUntilIdle(c)
	c.h.runUntilIdle(c)
	if f := c.h.rep.eng.Following(); len(c.h.srv.primaryLink.awaitingCopy) > 0 || f.Began == 0 || f.Ending {
		t.Errorf("the cutover still waits, or has taken effect: %+v", f)
	}
}
