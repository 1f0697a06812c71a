package reactor

import (
	"errors"
	"os"
	"sync/atomic"
	"unsafe"

	"golang.org/x/sys/unix"
)

// ring is an io_uring that makes several system calls in one. None of them may wait, so all are done when it returns:
// nothing is under way while Go moves on. So no memory has to be pinned and nothing cancelled, and any thread may use
// the ring.
type ring struct {
	fd            int
	memory, calls []byte // shared with the kernel
	queue         *[ringSize]ringCall
	results       *[2 * ringSize]ringResult
	tail          *uint32 // of queue: the kernel takes calls up to here
	resultHead    *uint32 // of results: the kernel puts them from resultHead to resultTail
	resultTail    *uint32

	added    int
	expected int // results: those of calls that succeed are not always asked for
	returned [ringSize]int32
}

// ringSize is how many calls can be made in one. Go's scheduler does not know of it, so a garbage collection may have
// to wait that long.
const ringSize = 128

// ringCall is the kernel's io_uring_sqe.
type ringCall struct {
	op, flags uint8
	_         uint16
	fd        int32
	_         uint64
	data      uintptr
	size      uint32
	msgFlags  uint32
	id        uint64
	_         [3]uint64
}

// ringResult is the kernel's io_uring_cqe.
type ringResult struct {
	id       uint64
	returned int32
	_        uint32
}

// ringParams is the kernel's io_uring_params.
type ringParams struct {
	callsSize, resultsSize, flags uint32
	_                             [2]uint32
	features                      uint32
	_                             [4]uint32
	calls, results                ringOffsets
}

// ringOffsets is the kernel's io_sqring_offsets, and io_cqring_offsets.
type ringOffsets struct {
	head, tail, mask, size uint32
	_                      uint32
	entries, order, _      uint32 // one of the two is of use, depending on the ring
	_                      uint64
}

// What is used of the kernel's interface.
const (
	ringSend    = 26
	ringReceive = 27

	ringSubmitAll    = 1 << 7  // a call that fails does not keep back the others
	ringCooperative  = 1 << 8  // the thread is not interrupted for results
	ringRecent       = 1 << 13 // since Linux 6.3
	ringOnlyFailures = 1 << 6  // there is no result if the call has done all
	ringGetResults   = 1 << 0

	ringCallsAt = 0x10000000
)

// errNoRing is returned where the kernel is too old.
var errNoRing = errors.New("io_uring needs Linux 6.3 or newer")

func newRing() (*ring, error) {
	p := ringParams{flags: ringSubmitAll | ringCooperative}
	fd, _, errno := unix.Syscall(unix.SYS_IO_URING_SETUP, ringSize, uintptr(unsafe.Pointer(&p)), 0)
	if errno != 0 {
		return nil, os.NewSyscallError("io_uring_setup", errno)
	}
	g := &ring{fd: int(fd)}
	if p.features&ringRecent == 0 {
		return nil, errors.Join(errNoRing, g.close())
	}
	var err error
	size := max(int(p.calls.order)+4*ringSize, int(p.results.entries)+int(unsafe.Sizeof(*g.results)))
	if g.memory, err = unix.Mmap(g.fd, 0, size, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED|unix.MAP_POPULATE); err == nil {
		g.calls, err = unix.Mmap(g.fd, ringCallsAt, int(unsafe.Sizeof(*g.queue)), unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED|unix.MAP_POPULATE)
	}
	if err != nil {
		return nil, errors.Join(os.NewSyscallError("mmap", err), g.close())
	}
	at := func(offset uint32) *uint32 { return (*uint32)(unsafe.Pointer(&g.memory[offset])) }
	g.tail, g.resultHead, g.resultTail = at(p.calls.tail), at(p.results.head), at(p.results.tail)
	g.queue = (*[ringSize]ringCall)(unsafe.Pointer(&g.calls[0]))
	g.results = (*[2 * ringSize]ringResult)(unsafe.Pointer(&g.memory[p.results.entries]))
	for i := range uint32(ringSize) {
		*at(p.calls.order + 4*i) = i
	}
	return g, nil
}

// add adds a call, of which there may be ringSize. data must stay where it is until run returns.
func (g *ring) add(op uint8, fd int, data []byte) {
	call := &g.queue[(*g.tail+uint32(g.added))%ringSize]
	*call = ringCall{op: op, fd: int32(fd), data: uintptr(unsafe.Pointer(&data[0])), size: uint32(len(data)), msgFlags: unix.MSG_DONTWAIT, id: uint64(g.added)}
	if op == ringSend {
		call.flags, call.msgFlags = ringOnlyFailures, unix.MSG_DONTWAIT|unix.MSG_WAITALL|unix.MSG_NOSIGNAL
		g.returned[g.added] = int32(len(data))
	} else {
		g.expected++
	}
	g.added++
}

// run makes the calls, and returns what each has returned: a size, or an error's number below zero. What the kernel had
// no memory for looks as if the socket had not been ready, so that it is done by a call of its own.
func (g *ring) run() []int32 {
	added, flags := g.added, uintptr(0)
	if g.expected > 0 {
		flags = ringGetResults
	}
	before := *g.tail
	atomic.StoreUint32(g.tail, before+uint32(added))
	n, _, errno := unix.RawSyscall6(unix.SYS_IO_URING_ENTER, uintptr(g.fd), uintptr(added), uintptr(g.expected), flags, 0, 0)
	taken := int(n)
	if errno != 0 {
		taken = 0
	}
	if taken < added {
		atomic.StoreUint32(g.tail, before+uint32(taken))
	}
	for i := taken; i < added; i++ {
		g.returned[i] = -int32(unix.EAGAIN)
	}
	head := *g.resultHead
	for ; head != atomic.LoadUint32(g.resultTail); head++ {
		r := &g.results[head%uint32(len(g.results))]
		g.returned[r.id] = r.returned
	}
	atomic.StoreUint32(g.resultHead, head)
	g.added, g.expected = 0, 0
	return g.returned[:added]
}

func (g *ring) close() error {
	errs := []error{unix.Close(g.fd)}
	for _, m := range [][]byte{g.memory, g.calls} {
		if m != nil {
			errs = append(errs, unix.Munmap(m))
		}
	}
	return errors.Join(errs...)
}
