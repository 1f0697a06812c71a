package gcpace

import (
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"testing"
	"time"
)

func TestGCPercentDependsOnLiveHeap(t *testing.T) {
	for _, c := range []struct {
		live uint64
		want int
	}{{0, 3200}, {1 << 20, 3200}, {64 << 20, 50}, {512 << 20, 12}, {1 << 30, 12}, {100 << 30, 12}, {128 << 20, 25}} {
		if got := percentage(c.live, 0); got != c.want {
			t.Errorf("%d bytes alive: %d %%, want %d %%", c.live, got, c.want)
		}
	}
}

func TestHeapWithManyPointersIsCollectedLessOftenWhateverMaxmemoryIs(t *testing.T) {
	defer SetMaxMemory(0)
	for _, maxMemory := range []uint64{0, 1 << 30} {
		SetMaxMemory(maxMemory)
		for scanned, want := range map[uint64]int{0: 12, 32 << 20: 12, 128 << 20: 25, 256 << 20: 50, 1 << 30: 50} {
			if got := percentage(1<<30, scanned); got != want {
				t.Errorf("maxmemory %d, %d MB scanned: %d %%, want %d %%", maxMemory, scanned>>20, got, want)
			}
		}
	}
}

// start runs a pacer with the given period until the test ends, and waits until the pacer has set GOGC.
func start(t *testing.T, period time.Duration) *pacer {
	t.Helper()
	old := debug.SetGCPercent(100)
	p := pace(period)
	t.Cleanup(func() {
		p.stop()
		debug.SetGCPercent(old)
	})
	runtime.GC()
	waitForPace(t)
	return p
}

// waitForPace waits until GOGC matches the live heap of the last collection. The finalizer that sets GOGC runs on
// another goroutine, so the delay depends on the machine.
func waitForPace(t *testing.T) {
	t.Helper()
	s := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/gc/gogc:percent"}, {Name: "/gc/scan/heap:bytes"}}
	waitUntil(t, "the pace follows the live heap", func() bool {
		metrics.Read(s)
		return int(s[1].Value.Uint64()) == percentage(s[0].Value.Uint64(), s[2].Value.Uint64())
	})
}

func waitUntil(t *testing.T, what string, done func() bool) {
	t.Helper()
	for began := time.Now(); !done(); time.Sleep(time.Millisecond) {
		if time.Since(began) > time.Minute {
			t.Fatalf("waited a minute until %s", what)
		}
	}
}

// When the live heap jumps to many times the garbage allowance, the garbage must not grow in proportion. The test
// checks the heap goal, because the amount allocated during a collection depends on the machine.
func TestGarbageStaysBounded(t *testing.T) {
	start(t, time.Hour)
	heap := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/gc/heap/goal:bytes"}}
	for _, size := range []int{256 << 20, 8 << 20, 512 << 20} {
		alive := make([]byte, size)
		runtime.GC()
		waitForPace(t)
		metrics.Read(heap)
		live, goal := heap[0].Value.Uint64(), heap[1].Value.Uint64()
		// The factor 3/2 allows for goroutine stacks and globals, which also count toward the goal.
		if limit := 3 * max(garbageMin, live/garbageShare) / 2; goal > live+limit {
			t.Errorf("%d MB are alive, and the next collection begins at %d MB", live>>20, goal>>20)
		}
		runtime.KeepAlive(alive)
	}
}

// If the finalizer misses a collection, GOGC keeps a wrong value. The pacer must correct that value soon.
func TestWrongPaceIsCorrected(t *testing.T) {
	start(t, time.Hour)
	debug.SetGCPercent(percentageMax + 1)
	waitForPace(t)
}

// inUse returns the bytes of heap memory that the process has not returned to the operating system.
func inUse() uint64 {
	heap := samples()
	metrics.Read(heap)
	return heap[1].Value.Uint64() + heap[2].Value.Uint64()
}

// burst allocates 40 MB of garbage, which is too little to trigger a collection.
func burst() {
	for range 40 {
		clear(make([]byte, 1<<20))
	}
}

// A busy process keeps its garbage, and an idle process returns it to the operating system once. The test calls look
// itself instead of waiting for the pacer's timer.
func TestIdleProcessReturnsMemory(t *testing.T) {
	p := start(t, time.Hour)
	p.look()
	burst()
	p.look()
	if n := inUse(); n < 28<<20 {
		t.Errorf("busy: %d MB in use, want at least 28", n>>20)
	}
	p.look()
	if n := inUse(); n > 24<<20 {
		t.Errorf("idle: %d MB are still held", n>>20)
	}
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	p.look()
	runtime.ReadMemStats(&after)
	if after.NumGC != before.NumGC {
		t.Error("there was nothing to return, but a collection ran")
	}
}

func TestPeriodicIdleChecksReturnMemory(t *testing.T) {
	start(t, time.Millisecond)
	for range 2 {
		burst()
		waitUntil(t, "the memory is returned", func() bool { return inUse() < 24<<20 })
	}
}

// An idle process does not collect again, so a buffer that was live at the last collection still seems live. Release
// tells the pacer that the buffer is now garbage.
func TestReleasedMemoryIsReturned(t *testing.T) {
	p := start(t, time.Hour)
	buffer := make([]byte, 64<<20)
	runtime.GC()
	p.look()
	p.look()
	runtime.KeepAlive(buffer)
	Release(64 << 20)
	p.look()
	if inUse() > 24<<20 {
		t.Errorf("%d MB are still held", inUse()>>20)
	}
}

func TestMemoryLimitLeavesRoomAboveLiveHeap(t *testing.T) {
	p := start(t, time.Hour)
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(1 << 30)) // Simulate the memory limit of a container.
	defer SetMaxMemory(0)
	for _, c := range [][2]int64{{400 << 20, 580 << 20}, {4 << 30, 1 << 30}, {0, 1 << 30}} {
		SetMaxMemory(uint64(c[0]))
		p.look()
		if debug.SetMemoryLimit(-1) != c[1] {
			t.Errorf("maxmemory %d MB: the limit is %d MB", c[0]>>20, debug.SetMemoryLimit(-1)>>20)
		}
	}
	SetMaxMemory(1)
	if memoryLimit(1<<30) < 1<<30+garbageMin {
		t.Error("the limit leaves no room above the live heap")
	}
}

// A node kills a script when the live heap exceeds the memory ceiling of the data by 48 MB. Until then, the Go memory
// limit must keep the process within ResidentMax.
func TestMemoryLimitKeepsResidentMaxUntilAScriptIsKilled(t *testing.T) {
	defer SetMaxMemory(0)
	for _, data := range []int{1 << 20, 64 << 20, 256 << 20, 4 << 30} {
		SetMaxMemory(uint64(data))
		killedAt := data + data/8 + 32<<20 + 48<<20
		for live := 0; live <= killedAt; live += 1 << 20 {
			limit := int(memoryLimit(uint64(live)))
			if limit+programSize > ResidentMax(data) || limit < live+garbageMin/2 {
				t.Fatalf("maxmemory %d MB, %d MB live: the limit is %d MB", data>>20, live>>20, limit>>20)
			}
		}
	}
}

func TestLargeValuesAllowMoreGarbage(t *testing.T) {
	defer renewLargeExtra()
	for _, c := range []struct {
		values, size int
		maxMemory    uint64
		want         int
	}{{32, 1 << 20, 0, 100}, {500, 1 << 20, 0, 200}, {500, 1 << 20, 1 << 30, 200}, {1, 100 << 20, 0, 50}, {0, 0, 0, 50}} {
		SetMaxMemory(c.maxMemory)
		for range c.values {
			NoteLarge(c.size)
		}
		renewLargeExtra()
		if percentage(64<<20, 0) != c.want {
			t.Errorf("%+v: %d %%", c, percentage(64<<20, 0))
		}
	}
}
