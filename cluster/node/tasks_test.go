package node

import (
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/resp/turn"
)

func TestIdleTasksScheduleNoWakeup(t *testing.T) {
	l := newSingleNode(t)
	l.until("all tasks are idle", time.Second, func() bool { return l.tasks.Due() == turn.Never })
}
