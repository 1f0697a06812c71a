package node

import (
	"testing"
	"time"
)

// Group 0 wakes the partitioner, and so does the end of each step.
func TestPartitionerWakesOnMetadataAndCompletedSteps(t *testing.T) {
	l := newLone(t)
	l.node.Places().WantCut(func(err error) {
		if err != nil {
			t.Error(err)
		}
	})
	l.until("database 0 is cut", time.Second, func() bool { _, divided := l.node.Places().Cut(); return divided })
}
