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

// escape is a way in which a request evades the engine's limits on CPU time and memory.
type escape string

const (
	escapesYield   escape = "does not yield"
	escapesPrice   escape = "cannot be ended"
	escapesKill    escape = "ignores its verdict"
	escapesUndo    escape = "leaves traces"
	escapesMemory  escape = "exceeds the memory limit"
	escapesAccount escape = "miscounts memory"
)

// finding is an escape with the measurement that shows it. The probe panics with a finding, because the request might
// otherwise never return.
type finding struct {
	escape
	detail string
}

// bounds holds the limits that the probe enforces on one request.
type bounds struct {
	gap      time.Duration // CPU time between two yields
	unpriced time.Duration // total CPU time during which the request cannot be killed
	patience time.Duration // CPU time after which the probe kills the request, if it can be killed
	heap     int           // growth of the heap in bytes
}

// probe measures one request independently of the engine's own accounting. Like a node, it sees only the OnPause and
// OnLong callbacks, the thread's CPU time and the heap. The CPU time of the probe itself is not counted.
type probe struct {
	bounds
	keeps    bool // The probe answers Keep for work that has already finished.
	collects bool // The probe collects garbage, so that garbage does not count as growth.
	warms    bool // The probe makes the free heap pages resident before the request.

	engine *Engine // The probe reads its statistics at yields, as a node may. It is nil on a ReadView.

	clock                 time.Duration // threadCPU when the request last resumed
	spent, sinceYield     time.Duration
	withoutVerdict        time.Duration
	lookedAt, killedAt    time.Duration
	undecided, killed     bool
	kept                  map[LongScript]bool
	base, last, collected int // heapBytes at the start, at the last check, and after the last GC
}

func (p *probe) start() {
	if p.warms {
		warmHeap()
	}
	if p.collects {
		runtime.GC()
	}
	p.kept, p.base = map[LongScript]bool{}, heapBytes()
	p.last, p.collected = p.base, p.base
	p.clock = threadCPU()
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

// enter accounts the CPU time that the request has used since it last resumed. Each callback of the probe calls it
// first.
func (p *probe) enter() {
	took := threadCPU() - p.clock
	p.spent, p.sinceYield = p.spent+took, p.sinceYield+took
	if !p.undecided {
		p.withoutVerdict += took
	}
	switch {
	case p.sinceYield > p.gap && p.sinceYield > p.gap+p.allocationTime():
		panic(finding{escapesYield, fmt.Sprintf("for %v, after %v", p.sinceYield, p.spent-p.sinceYield)})
	case p.killed && p.spent-p.killedAt > 2*p.gap, p.undecided && p.spent > p.patience+p.unpriced:
		panic(finding{escapesKill, fmt.Sprintf("after %v", p.spent)})
	case p.withoutVerdict > p.unpriced:
		panic(finding{escapesPrice, fmt.Sprintf("for %v", p.withoutVerdict)})
	}
}

// allocationTime returns the extra CPU time that is allowed for a large allocation since the last check of the heap. Go
// cannot interrupt the growth of a slice, whose new pages cost up to 1 ms per megabyte. The heap bound limits the
// total.
func (p *probe) allocationTime() time.Duration {
	if megabytes := (heapBytes() - p.last) >> 20; megabytes >= 16 {
		return time.Duration(megabytes) * time.Millisecond
	}
	return 0
}

// yield is the callback for Engine.OnPause.
func (p *probe) yield(bool) {
	p.enter()
	p.sinceYield = 0
	if p.engine != nil {
		p.engine.MemoryUsed()
	}
	if p.spent-p.lookedAt > 100*time.Microsecond {
		p.lookAtHeap()
	}
	p.clock = threadCPU()
}

func (p *probe) lookAtHeap() {
	now := heapBytes()
	grown := now - p.last // A single allocation counts even if it is garbage by now.
	if !p.collects {
		grown = now - p.base
	} else if now-p.collected > p.heap/4 {
		runtime.GC()
		now = heapBytes()
		grown, p.collected = max(grown, now-p.base), now
	}
	p.last, p.lookedAt = now, p.spent
	if grown > p.heap {
		panic(finding{escapesMemory, fmt.Sprintf("by %d MB, where %d MB are allowed", grown>>20, p.heap>>20)})
	}
}

// decide is the callback for Engine.OnLong. It decides whether long work is kept or killed.
func (p *probe) decide(work LongScript, ended bool) Verdict {
	p.enter()
	defer func() { p.clock = threadCPU() }()
	if ended { // A node suspends the entry until the verdict arrives, which counts as a yield.
		p.sinceYield = 0
	}
	switch {
	case p.kept[work]:
		return Keep
	case ended && p.keeps && !p.killed:
		p.kept[work], p.undecided = true, false
		return Keep
	case p.killed || ended || p.spent > p.patience:
		p.kill()
		return KillRest
	}
	p.undecided = true
	return Undecided
}

func (p *probe) kill() {
	if !p.killed {
		p.killed, p.killedAt, p.undecided = true, p.spent, true
	}
}

// stops is the callback for ReadView.OnPause. It reports whether the read must stop.
func (p *probe) stops() bool {
	p.undecided = true
	p.yield(false)
	if p.spent > p.patience {
		p.kill()
	}
	return p.killed
}

// finish is called when the request has returned.
func (p *probe) finish() {
	p.enter()
	p.lookAtHeap()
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
