//go:build linux && !race

package core

import (
	"bytes"
	"fmt"
	"runtime"
	"runtime/metrics"
	"syscall"
	"time"
	"unsafe"

	"github.com/laurocaetano/foxtail/engine/internal/replies"
)

// threadCPU returns the CPU time of the current thread, which does not grow while other processes run.
func threadCPU() time.Duration {
	const clockThreadCPUTime = 3
	var ts syscall.Timespec
	_, _, err := syscall.RawSyscall(syscall.SYS_CLOCK_GETTIME, clockThreadCPUTime, uintptr(unsafe.Pointer(&ts)), 0)
	if err != 0 {
		panic(err)
	}
	return time.Duration(ts.Nano())
}

// heapBytes returns the bytes of all objects on the heap. The collector is off during the test, so the figure includes
// all garbage since the last call of runtime.GC.
func heapBytes() int {
	sample := [1]metrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}}
	metrics.Read(sample[:])
	return int(sample[0].Value.Uint64())
}

// violation is a way in which a request evades the engine's limits on CPU time and memory.
type violation string

const (
	violatesYield       violation = "does not yield"
	violatesKillability violation = "cannot be ended"
	violatesVerdict     violation = "ignores its verdict"
	violatesRollback    violation = "leaves traces"
	violatesMemoryLimit violation = "exceeds the memory limit"
	violatesAccounting  violation = "miscounts memory"
)

// finding is a violation with the measurement that shows it. The probe panics with a finding, because the request might
// otherwise never return.
type finding struct {
	violation
	detail string
}

// bounds holds the limits that the probe enforces on one request.
type bounds struct {
	maxYieldInterval  time.Duration // CPU time between two yields
	maxUnkillableTime time.Duration // total CPU time during which the request cannot be killed
	killTimeout       time.Duration // CPU time after which the probe kills the request, if it can be killed
	maxHeapGrowth     int           // growth of the heap in bytes
}

// probe measures one request independently of the engine's own accounting. Like a node, it sees only the OnPause and
// OnLong callbacks, the thread's CPU time and the heap. The CPU time of the probe itself is not counted.
type probe struct {
	bounds
	keepsFinishedWork bool // The probe answers Keep for work that has already finished.
	collectsGarbage   bool // The probe collects garbage, so that garbage does not count as growth.
	warmsHeap         bool

	engine *Engine // The probe reads its statistics at yields, as a node may. It is nil on a ReadView.

	resumedAt                                 time.Duration // threadCPU when the request last resumed
	spent, sinceYield                         time.Duration
	withoutVerdict                            time.Duration
	heapCheckedAt, killedAt                   time.Duration
	isKillable, killed                        bool
	kept                                      map[LongScript]bool
	heapAtStart, heapAtLastCheck, heapAfterGC int // heapBytes at the start, at the last check, and after the last GC
}

func (p *probe) start() {
	if p.warmsHeap {
		warmHeap()
	}
	if p.collectsGarbage {
		runtime.GC()
	}
	p.kept, p.heapAtStart = map[LongScript]bool{}, heapBytes()
	p.heapAtLastCheck, p.heapAfterGC = p.heapAtStart, p.heapAtStart
	p.resumedAt = threadCPU()
}

// warmHeap writes to the free pages that the next allocations will get. The runtime returns free pages to the operating
// system at moments of its own, so the same allocation of 15 MB takes 3 ms in one attempt, and 12 ms in another.
func warmHeap() {
	runtime.GC()
	var blocks [192][]byte // 192 MB is twice the smallest heap bound.
	for i := range blocks {
		blocks[i] = bytes.Repeat([]byte{1}, 1<<20)
	}
	runtime.KeepAlive(&blocks)
}

// accountCPUTime accounts the CPU time that the request has used since it last resumed. Each callback of the probe
// calls it first.
func (p *probe) accountCPUTime() {
	took := threadCPU() - p.resumedAt
	p.spent, p.sinceYield = p.spent+took, p.sinceYield+took
	if !p.isKillable {
		p.withoutVerdict += took
	}
	switch {
	case p.sinceYield > p.maxYieldInterval && p.sinceYield > p.maxYieldInterval+p.allocationTime():
		panic(finding{violatesYield, fmt.Sprintf("for %v, after %v", p.sinceYield, p.spent-p.sinceYield)})
	case p.killed && p.spent-p.killedAt > 2*p.maxYieldInterval,
		p.isKillable && p.spent > p.killTimeout+p.maxUnkillableTime:
		panic(finding{violatesVerdict, fmt.Sprintf("after %v", p.spent)})
	case p.withoutVerdict > p.maxUnkillableTime:
		panic(finding{violatesKillability, fmt.Sprintf("for %v", p.withoutVerdict)})
	}
}

// allocationTime returns the extra CPU time that is allowed for a large allocation since the last check of the heap. Go
// cannot interrupt the growth of a slice, whose new pages cost up to 1 ms per megabyte. The heap bound limits the
// total.
func (p *probe) allocationTime() time.Duration {
	if megabytes := (heapBytes() - p.heapAtLastCheck) >> 20; megabytes >= 16 {
		return time.Duration(megabytes) * time.Millisecond
	}
	return 0
}

// yield is the callback for Engine.OnPause.
func (p *probe) yield(bool) {
	p.accountCPUTime()
	p.sinceYield = 0
	if p.engine != nil {
		p.engine.MemoryUsed()
	}
	if p.spent-p.heapCheckedAt > 100*time.Microsecond {
		p.checkHeap()
	}
	p.resumedAt = threadCPU()
}

func (p *probe) checkHeap() {
	now := heapBytes()
	grown := now - p.heapAtLastCheck // A single allocation counts even if it is garbage by now.
	if !p.collectsGarbage {
		grown = now - p.heapAtStart
	} else if now-p.heapAfterGC > p.maxHeapGrowth/4 {
		runtime.GC()
		now = heapBytes()
		grown, p.heapAfterGC = max(grown, now-p.heapAtStart), now
	}
	p.heapAtLastCheck, p.heapCheckedAt = now, p.spent
	if grown > p.maxHeapGrowth {
		panic(finding{violatesMemoryLimit, fmt.Sprintf("by %d MB, where %d MB are allowed", grown>>20,
			p.maxHeapGrowth>>20)})
	}
}

// decide is the callback for Engine.OnLong. It decides whether long work is kept or killed.
func (p *probe) decide(work LongScript, ended bool) Verdict {
	p.accountCPUTime()
	defer func() { p.resumedAt = threadCPU() }()
	if ended { // A node suspends the entry until the verdict arrives, which counts as a yield.
		p.sinceYield = 0
	}
	switch {
	case p.kept[work]:
		return Keep
	case ended && p.keepsFinishedWork && !p.killed:
		p.kept[work], p.isKillable = true, false
		return Keep
	case p.killed || ended || p.spent > p.killTimeout:
		p.kill()
		return KillRest
	}
	p.isKillable = true
	return Undecided
}

func (p *probe) kill() {
	if !p.killed {
		p.killed, p.killedAt, p.isKillable = true, p.spent, true
	}
}

// shouldStopRead is the callback for ReadView.OnPause. It reports whether the read must stop.
func (p *probe) shouldStopRead() bool {
	p.isKillable = true
	p.yield(false)
	if p.spent > p.killTimeout {
		p.kill()
	}
	return p.killed
}

// finish is called when the request has returned.
func (p *probe) finish() {
	p.accountCPUTime()
	p.checkHeap()
}

// clientReply receives a reply like a client connection: it copies the bytes, up to a limit. It keeps the first error.
type clientReply struct {
	replies.Discarder
	buffer []byte
	copied int
	err    Error
}

// clientBytesMax stands for the limit of a connection's output buffer.
const clientBytesMax = 16 << 20

func (r *clientReply) Bulk(b []byte) {
	for ; len(b) > 0 && r.copied < clientBytesMax; b = b[min(len(b), len(r.buffer)):] {
		r.copied += copy(r.buffer, b)
	}
}

func (r *clientReply) BulkString(s string) { r.Bulk(unsafe.Slice(unsafe.StringData(s), len(s))) }

func (r *clientReply) Err(e Error) {
	if r.err == "" {
		r.err = e
	}
}

func (r *clientReply) Reply(int) Reply      { return r }
func (r *clientReply) Done()                {}
func (r *clientReply) Blocked(int, uint64)  {}
func (r *clientReply) Unblock(uint64) Reply { return r }

// BufferReply implements BufferingSink. As in a server, the cost lies in writing the reply, and handing it over is
// free.
func (r *clientReply) BufferReply(uint64) (Reply, func(Reply)) { return r, func(Reply) {} }
