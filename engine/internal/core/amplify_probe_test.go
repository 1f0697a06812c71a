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

// escape is a way in which a request gets past the meters.
type escape string

const (
	escapesYield   escape = "does not yield"
	escapesPrice   escape = "cannot be ended"
	escapesKill    escape = "ignores its verdict"
	escapesUndo    escape = "leaves traces"
	escapesMemory  escape = "exceeds the memory limit"
	escapesAccount escape = "miscounts memory"
)

// finding is an escape with its measurement. The probe panics with it, because the request may never end.
type finding struct {
	escape
	detail string
}

// bounds are what the probe allows a request.
type bounds struct {
	gap      time.Duration // between two yields
	unpriced time.Duration // in all, while no verdict can end the request
	patience time.Duration // after which the probe kills a request that can be ended
	heap     int           // growth
}

// probe watches one request from outside. It sees only what a node sees: the calls of OnPause and OnLong, its own CPU
// time and the heap. Its own work is not on its clock.
type probe struct {
	bounds
	keeps    bool // the verdict on finished work is Keep
	collects bool // garbage is collected, so that it does not count as growth
	warms    bool // the free pages of the heap are made resident first

	engine *Engine // whose figures are read at yields, as a node may; nil on a ReadView

	clock                 time.Duration // threadCPU when the request last got control
	spent, sinceYield     time.Duration
	withoutVerdict        time.Duration
	lookedAt, killedAt    time.Duration
	undecided, killed     bool
	kept                  map[LongScript]bool
	base, last, collected int // heapBytes: at the start, at the last look, after the last collection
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
	var blocks [192][]byte // twice the least growth that the bounds allow, in megabytes
	for i := range blocks {
		blocks[i] = bytes.Repeat([]byte{1}, 1<<20)
	}
	runtime.KeepAlive(&blocks)
}

// enter adds the time since the request got control.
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

// allocationTime is what the probe allows for a large allocation since its last look at the heap. Go cannot interrupt
// the growth of one slice, whose new pages take up to a millisecond for a megabyte. The bound of the heap limits that.
func (p *probe) allocationTime() time.Duration {
	if megabytes := (heapBytes() - p.last) >> 20; megabytes >= 16 {
		return time.Duration(megabytes) * time.Millisecond
	}
	return 0
}

// yield is the function for OnPause.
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
	grown := now - p.last // one allocation counts even if it is garbage by now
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

// decide is the function for OnLong.
func (p *probe) decide(work LongScript, ended bool) Verdict {
	p.enter()
	defer func() { p.clock = threadCPU() }()
	if ended { // a node suspends the entry until it has the verdict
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

// stops is the function for ReadView.OnPause.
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

// clientReply takes a reply as a connection does: it copies the bytes, up to a limit. It keeps only the first error.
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

// BufferReply implements BufferingSink. As in a server, the work is done when the reply is written, not when it moves.
func (r *clientReply) BufferReply(uint64) (Reply, func(Reply)) { return r, func(Reply) {} }
