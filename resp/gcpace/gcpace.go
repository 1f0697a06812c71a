// Package gcpace sets the pace of Go's garbage collector for a process whose
// memory is nearly all data. GOGC lets garbage grow in proportion to the live
// heap, which doubles the memory of a database for nothing. Here garbage may grow
// by a fixed amount, or by an eighth of the live heap if that is more. The cost of a
// collection follows the bytes that it scans for pointers, so garbage may also reach
// twice those bytes, up to half of the live heap.
//
// A finalizer sets the pace again after each collection. A timer would be too late:
// one large value can turn a live megabyte into a gigabyte at any moment, and the
// percentage that was right for the megabyte would allow sixty gigabytes of garbage.
// A collection that is already under way when the finalizer runs goes unnoticed, so
// the pace is checked again soon after, at growing intervals.
//
// When a process has been idle for a while, it collects its garbage and returns
// the memory to the system, if it is worth it: after a bulk load of small
// collections that is a third of the memory. An idle process reads four counters
// every few seconds.
//
// Large values produce garbage so fast that collections, and page faults for memory that was returned in between, take
// a fifth of the CPU time. Garbage may therefore grow further while they are written (NoteLarge).
//
// The pace does not depend on maxmemory. The runtime's soft memory limit alone enforces maxmemory: the runtime collects
// sooner and returns free pages at once when resident memory nears ResidentMax.
package gcpace

import (
	"math"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync"
	"sync/atomic"
	"time"
)

const (
	garbageMin    = 32 << 20 // this much garbage is always allowed
	garbageShare  = 8        // garbage may also reach 1/garbageShare of the live heap
	scannedFactor = 2        // garbage may also reach this multiple of the bytes that a collection scans,
	scannedShare  = 2        // up to 1/scannedShare of the live heap
	largeExtraMax = 96 << 20 // garbage that large values may add to garbageMin
	largeSizeMax  = 16 << 20 // a larger value causes a collection anyway
	roomSizeMin   = 8 << 20  // a smaller write never waits for a collection
	roomShare     = 16       // a write below 1/roomShare of the heap never waits for a collection
	liveMin       = 1 << 20
	percentageMax = 6400
	programSize   = 24 << 20 // resident memory that the runtime does not count: the executable
	overshoot     = 24 << 20 // margin for allocations before the runtime reacts to its soft limit

	roomWaitMax  = 100 * time.Millisecond // longest wait for a collection; well below an election timeout
	recheckAfter = 10 * time.Millisecond  // first delay before GOGC is set again; it doubles each time

	idleTime  = 2 * time.Second // time until the next idle check, after a check or a collection
	idleBytes = 1 << 20         // a process that allocates more within idleTime is not idle
	freeMin   = 8 << 20         // the smallest amount that is worth returning to the system
	freeShare = 32              // less than 1/freeShare of the live heap is not returned
)

// pacer adjusts GOGC and the soft memory limit, and returns memory to the system when the process is idle. Its methods
// run on the goroutines of finalizers and timers.
type pacer struct {
	period time.Duration // the interval between idle checks

	mu        sync.Mutex // guards what follows
	heap      []metrics.Sample
	idle      *time.Timer // triggers the next idle check
	recheck   *time.Timer // triggers the next adjustment of GOGC
	wait      time.Duration
	allocated uint64 // total bytes that the process had allocated at the last idle check
	stopped   bool

	cycle cycle

	ownLimit   int64 // the soft memory limit that setPace set last
	outerLimit int64 // the soft memory limit set from outside, by GOMEMLIMIT or for the container
}

// sentinel is garbage from the start, so that each collection runs its finalizer.
type sentinel struct{ p *pacer }

// Pace starts adjusting the garbage collector's settings to the size of the live heap. Call it once per process.
func Pace() { pace(idleTime) }

var (
	maxMemory  atomic.Int64 // 0: the data has no limit
	liveHeap   atomic.Int64 // size of the live heap at the last collection
	released   atomic.Int64 // bytes passed to Release since memory was last returned to the system
	largeBytes atomic.Int64 // bytes passed to NoteLarge since the last collection
	largeExtra atomic.Int64 // extra garbage allowed for large values until the next collection
)

// SetMaxMemory tells the collector the value of maxmemory; 0 means no limit. The soft memory limit follows it.
func SetMaxMemory(bytes uint64) { maxMemory.Store(int64(min(bytes, math.MaxInt64))) }

// ResidentMax returns the resident memory that a node may use if its data is limited to maxMemory bytes.
func ResidentMax(maxMemory int) int {
	maxMemory = min(maxMemory, math.MaxInt/4)
	return maxMemory + maxMemory/4 + 128<<20
}

// LiveMax returns the size of the live heap that fits into ResidentMax beside the program and its garbage.
func LiveMax(maxMemory int) int { return ResidentMax(maxMemory) - programSize - garbageMin }

// Live returns the size of the live heap at the last collection, or 0 if Pace was not called. While the data grows,
// the result can lag behind by a third. Near ResidentMax, the soft memory limit keeps the result recent.
func Live() int { return int(liveHeap.Load()) }

// Release records the approximate size of data that has become garbage, so that an idle process returns the memory to
// the system. The runtime counts that data as live until the next collection, which an idle process would never start.
// Values below 1 are ignored.
func Release(bytes int) {
	if bytes > 0 {
		released.Add(int64(bytes))
	}
}

// NoteLarge records the size of a large value that was written. Such writes raise the amount of garbage that is
// allowed between collections.
func NoteLarge(bytes int) {
	if bytes <= largeSizeMax {
		largeBytes.Add(int64(bytes))
	}
}

// MakeRoom runs a garbage collection after a large write, if another write of the given size would take the process
// near its memory limit. A concurrent collection cannot keep up with one large allocation. The caller may be the event
// loop, so MakeRoom returns after roomWaitMax even if the collection takes longer.
func MakeRoom(bytes int) {
	if bytes < roomSizeMin || maxMemory.Load() == 0 || !needsRoom(bytes) {
		return
	}
	collected := make(chan struct{})
	go func() {
		runtime.GC()
		close(collected)
	}()
	select {
	case <-collected:
	case <-time.After(roomWaitMax):
	}
}

func needsRoom(bytes int) bool {
	heap := []metrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}}
	metrics.Read(heap)
	objects := int64(heap[0].Value.Uint64())
	limit := int64(LiveMax(int(min(maxMemory.Load(), math.MaxInt))))
	return int64(bytes) >= objects/roomShare && objects+2*int64(bytes) > limit
}

// renewLargeExtra sets the extra garbage allowance to the total size of the large values written since the last call,
// up to largeExtraMax.
func renewLargeExtra() { largeExtra.Store(min(largeBytes.Swap(0), largeExtraMax)) }

func pace(period time.Duration) *pacer {
	p := &pacer{period: period, heap: samples()}
	p.mu.Lock()
	p.idle, p.recheck = time.AfterFunc(period, p.look), time.AfterFunc(period, p.follow)
	p.mu.Unlock()
	(&sentinel{p}).collected()
	return p
}

func samples() []metrics.Sample {
	return []metrics.Sample{
		{Name: "/gc/heap/live:bytes"},
		{Name: "/memory/classes/heap/objects:bytes"},
		{Name: "/memory/classes/heap/free:bytes"},
		{Name: "/gc/heap/allocs:bytes"},
		{Name: "/gc/scan/heap:bytes"},
		{Name: "/memory/classes/heap/unused:bytes"},
	}
}

// collected is the finalizer that runs after each garbage collection. It registers a new sentinel, restarts the idle
// timer and adjusts GOGC.
func (s *sentinel) collected() {
	p := s.p
	p.mu.Lock()
	if !p.stopped {
		renewLargeExtra()
		metrics.Read(p.heap)
		p.cycle.next(p.heap[3].Value.Uint64())
		runtime.SetFinalizer(&sentinel{p}, (*sentinel).collected)
		p.idle.Reset(p.period)
		p.wait = recheckAfter
	}
	p.mu.Unlock()
	p.follow()
}

// follow adjusts GOGC to the live heap of the last collection, and schedules itself again at doubling intervals.
func (p *pacer) follow() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.stopped {
		return
	}
	p.setPace()
	if p.wait < p.period {
		p.recheck.Reset(p.wait)
		p.wait *= 2
	}
}

// setPace reads the heap metrics into p.heap, and sets GOGC and the soft memory limit from them. REQUIRES: p.mu held.
func (p *pacer) setPace() {
	metrics.Read(p.heap)
	live := p.heap[0].Value.Uint64()
	scanned := p.heap[4].Value.Uint64()
	liveHeap.Store(int64(live))
	debug.SetGCPercent(percentage(live, scanned))
	if now := debug.SetMemoryLimit(-1); now != p.ownLimit {
		p.outerLimit = now
	}
	if p.ownLimit = min(p.outerLimit, memoryLimit(live)); p.ownLimit != debug.SetMemoryLimit(-1) {
		debug.SetMemoryLimit(p.ownLimit)
	}
	p.cycle.judge(p.ownLimit, int64(live), int64(p.heap[5].Value.Uint64()))
}

// memoryLimit is the runtime's soft limit. It stays above the live heap, because the collector would otherwise run
// without a pause when the data exceeds maxmemory, for example right after maxmemory was lowered. A growing live heap
// first uses up the margin for overshoot, so the limit passes ResidentMax only if half of the garbage no longer fits.
func memoryLimit(live uint64) int64 {
	data := int(min(maxMemory.Load(), math.MaxInt))
	if data == 0 {
		return math.MaxInt64
	}

	allowed := int64(ResidentMax(data) - programSize)
	garbage := live/garbageShare + garbageMin
	if needed := int64(live + garbage/2); needed <= allowed {
		return max(needed, allowed-overshoot)
	}
	return int64(live + garbage)
}

// percentage returns the GOGC value for a live heap of the given size in bytes, of which a collection scans the given
// part for pointers.
func percentage(live, scanned uint64) int {
	live = max(live, liveMin)
	garbage := max(garbageMin+uint64(largeExtra.Load()), live/garbageShare, min(scannedFactor*scanned, live/scannedShare))
	return int(min(garbage*100/live, percentageMax))
}

// look collects and returns memory to the system if the process is idle and has much to return.
func (p *pacer) look() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.stopped {
		return
	}

	p.setPace()
	live := p.heap[0].Value.Uint64()
	objects := p.heap[1].Value.Uint64()
	free := p.heap[2].Value.Uint64()
	allocated := p.heap[3].Value.Uint64()
	idle := allocated-p.allocated < idleBytes
	p.allocated = allocated

	// live dates from the last collection. The estimate of garbage is the growth of the heap since then, plus the bytes
	// that were reported to Release.
	garbage := max(objects, live) - live + min(uint64(released.Load()), live)
	if idle && garbage+free > max(freeMin, live/freeShare) {
		released.Store(0)
		debug.FreeOSMemory()
	}
	p.idle.Reset(p.period)
}

// stop ends the pacing.
func (p *pacer) stop() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.stopped = true
}
