package node

import (
	"errors"
	"log/slog"
	"math"
	"runtime/debug"
	"testing"
	"time"

	"github.com/KimMachineGun/automemlimit/memlimit"
)

func TestRuntimeFollowsTheContainerMemoryLimit(t *testing.T) {
	t.Setenv("GOMEMLIMIT", "")
	t.Setenv("AUTOMEMLIMIT", "0.5")
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(-1))

	m := &containerMemory{log: slog.New(slog.DiscardHandler)}
	for i, step := range []struct {
		limit               uint64
		err                 error
		wantBytes, wantSoft int64
	}{
		{64 << 30, nil, 64 << 30, 32 << 30},
		{32 << 30, nil, 32 << 30, 16 << 30},
		{0, errors.New("the file is empty"), 32 << 30, 16 << 30},
		{0, memlimit.ErrNoLimit, 0, math.MaxInt64},
		{64 << 30, nil, 64 << 30, 32 << 30},
	} {
		m.read = func() (uint64, error) { return step.limit, step.err }
		hasChanged, err := m.refresh()
		bytes, soft := m.bytes.Load(), debug.SetMemoryLimit(-1)
		if bytes != step.wantBytes || soft != step.wantSoft || hasChanged != (err == nil) {
			t.Errorf("step %d: the limit is %d, and the soft limit %d; changed: %v, %v", i, bytes, soft, hasChanged, err)
		}
	}
}

func TestDataLimitFollowsTheContainer(t *testing.T) {
	l := newSingleNode(t)
	for _, step := range []struct{ containerMB, dataMB int }{{768, 512}, {160, 40}, {768, 512}} {
		l.containerBytes = int64(step.containerMB) << 20
		l.until("the data limit follows", 5*time.Second, func() bool {
			return (l.server.MemoryLimit().Bytes+1<<19)>>20 == step.dataMB
		})
	}
}
