package resp

import (
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

const largeJobBytes = 1 << 20

// The worker reads nothing until the kept copy is gone and another job has been popped, so its reply outlives the copy.
func TestReplyOfALargePopSharesTheKeptCopy(t *testing.T) {
	tier.Medium(t)
	for pop, push := range map[string]string{
		"BLPOP q 0": "RPUSH q", "BRPOP q 0": "RPUSH q", "BLMPOP 0 1 q LEFT COUNT 2": "RPUSH q",
		"BZPOPMIN q 0": "ZADD q 7", "BZPOPMAX q 0": "ZADD q 7", "BZMPOP 0 1 q MIN COUNT 2": "ZADD q 7",
	} {
		for _, blocks := range []bool{false, true} {
			h := newHarness(t).withOwnOrigin()
			pushJob := func(job string) { h.applyFromNode(7, append(strings.Fields(push), job)...) }
			job := "<" + strings.Repeat("x", largeJobBytes) + ">"
			worker := h.dial()
			worker.sock.writeCapacity = 0

			// allocated excludes what the push alone needs.
			var allocated int
			if blocks {
				pushAlone := allocatedBy(func() { pushJob(job) })
				h.applyFromNode(7, "DEL", "q")
				worker.doLines(pop)
				allocated = allocatedBy(func() { pushJob(job) }) - pushAlone
			} else {
				pushJob(job)
				allocated = allocatedBy(func() { worker.doLines(pop) })
			}
			if allocated > largeJobBytes*3/2 {
				t.Errorf("%s, blocking %t: %d bytes were allocated, want one copy of the job", pop, blocks, allocated)
			}
			h.expectPopStats(1, 0)

			h.applyFromNode(7, "FLUSHALL")
			h.expectPopStats(0, 0)
			pushJob(strings.Repeat("y", len(job)))
			h.dial().doLines(pop)

			worker.sock.writeCapacity = -1
			for worker.sock.wantsWrite {
				h.turn(worker)
			}
			if !strings.Contains(worker.takeOutput(), "\r\n"+job+"\r\n") {
				t.Errorf("%s, blocking %t: the reply lacks the job", pop, blocks)
			}
		}
	}
}
