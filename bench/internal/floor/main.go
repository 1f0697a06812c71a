//go:build linux

// Floor does only the kernel work of a replicated, durable write, as a baseline for the CPU time of three nodes:
//
//	floor ADDRESS                        a follower
//	floor ADDRESS FOLLOWER FOLLOWER      the leader
//
// The leader sends each batch of requests to both followers, and all three processes write and sync the batch. The
// leader replies +OK when the batch is on its own disk and on one follower's. Nothing is parsed or stored.
//
// Each process has one goroutine and makes raw system calls, so that Go's scheduler adds no work.
package main

import (
	"bytes"
	"encoding/binary"
	"log"
	"net/netip"
	"os"
	"runtime"
	"unsafe"

	"golang.org/x/sys/unix"
)

func main() {
	if len(os.Args) < 2 {
		log.Fatal("usage: floor ADDRESS [FOLLOWER FOLLOWER]")
	}
	runtime.GOMAXPROCS(1)
	disk, listener := newJournal(), socket()
	check(unix.Bind(listener, address(os.Args[1])))
	check(unix.Listen(listener, 1024))
	if len(os.Args) == 2 {
		follow(listener, disk)
	} else {
		lead(listener, disk, os.Args[2:])
	}
}

// follow syncs all input, and acknowledges the number of bytes that are on disk.
func follow(listener int, disk *journal) {
	in, ack := make([]byte, 1<<20), make([]byte, 8)
	for {
		leader, total := accept(listener), 0
		for n := transfer(unix.SYS_READ, leader, in, 0); n > 0; n = transfer(unix.SYS_READ, leader, in, 0) {
			disk.sync(in[:n])
			total += n
			binary.LittleEndian.PutUint64(ack, uint64(total))
			send(leader, ack)
		}
		check(unix.Close(leader))
	}
}

// lead keeps one batch in flight, which gives the largest batches and so the fewest syncs.
func lead(listener int, disk *journal, addresses []string) {
	poll, err := unix.EpollCreate1(0)
	check(err)
	watch := func(fd int) {
		check(unix.EpollCtl(poll, unix.EPOLL_CTL_ADD, fd, &unix.EpollEvent{Events: unix.EPOLLIN, Fd: int32(fd)}))
	}
	watch(listener)

	followers := [2]int{socket(), socket()}
	for i, fd := range followers {
		check(unix.Connect(fd, address(addresses[i])))
		watch(fd)
	}

	var batch []byte
	var queued, inFlight []int // the connection of each request
	var sent, acknowledged uint64
	in, events, ok := make([]byte, 64<<10), make([]unix.EpollEvent, 1024), []byte("+OK\r\n")
	for {
		for _, event := range events[:call(unix.SYS_EPOLL_PWAIT, poll, unsafe.Pointer(&events[0]), len(events), -1)] {
			fd := int(event.Fd)
			if fd == listener {
				watch(accept(listener))
				continue
			}

			switch n := transfer(unix.SYS_READ, fd, in, 0); {
			case n == 0:
				check(unix.Close(fd))
			case fd == followers[0] || fd == followers[1]:
				// An acknowledgement is the follower's total of synced bytes, in 8 bytes, so only the last one matters.
				// The faster follower and the leader form a majority.
				acknowledged = max(acknowledged, binary.LittleEndian.Uint64(in[n-8:]))
			default:
				batch = append(batch, in[:n]...)
				for range bytes.Count(in[:n], []byte("*")) { // the benchmark's keys and values contain no asterisk
					queued = append(queued, fd)
				}
			}
		}

		if acknowledged < sent {
			continue
		}
		for _, fd := range inFlight {
			send(fd, ok)
		}

		inFlight, queued = queued, inFlight[:0]
		if len(batch) > 0 {
			send(followers[0], batch)
			send(followers[1], batch)
			disk.sync(batch)
			sent, batch = sent+uint64(len(batch)), batch[:0]
		}
	}
}

// journal is a circular file whose blocks already exist, so that a sync writes no metadata.
type journal struct{ fd, offset int }

const journalSize = 16 << 20

func newJournal() *journal {
	fd, err := unix.Open("journal", unix.O_CREAT|unix.O_EXCL|unix.O_WRONLY, 0o600)
	check(err)
	page := make([]byte, 4096) // larger writes would create large folios, which make each sync cost more
	for range journalSize / len(page) {
		send(fd, page)
	}
	check(unix.Fsync(fd))
	return &journal{fd: fd}
}

func (j *journal) sync(p []byte) {
	for len(p) > 0 {
		n := transfer(unix.SYS_PWRITE64, j.fd, p[:min(len(p), journalSize-j.offset)], j.offset)
		p, j.offset = p[n:], (j.offset+n)%journalSize
	}
	call(unix.SYS_FDATASYNC, j.fd, nil, 0, 0)
}

// socket returns a TCP socket without Nagle's algorithm. Accepted connections inherit that setting.
func socket() int {
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM, 0)
	check(err)
	check(unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_NODELAY, 1))
	check(unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_REUSEADDR, 1))
	return fd
}

func address(text string) unix.Sockaddr {
	parsed, err := netip.ParseAddrPort(text)
	check(err)
	return &unix.SockaddrInet4{Addr: parsed.Addr().As4(), Port: int(parsed.Port())}
}

func accept(listener int) int { return call(unix.SYS_ACCEPT4, listener, nil, 0, 0) }

func send(fd int, p []byte) {
	for len(p) > 0 {
		p = p[transfer(unix.SYS_WRITE, fd, p, 0):]
	}
}

func transfer(number uintptr, fd int, p []byte, offset int) int {
	return call(number, fd, unsafe.Pointer(&p[0]), len(p), offset)
}

// call makes a system call, repeats the call after a signal, and ends the program after any other error.
func call(number uintptr, fd int, p unsafe.Pointer, a, b int) int {
	for {
		n, _, errno := unix.RawSyscall6(number, uintptr(fd), uintptr(p), uintptr(a), uintptr(b), 0, 0)
		if errno == 0 {
			return int(n)
		}
		if errno != unix.EINTR {
			log.Fatalf("system call %d: %v", number, errno)
		}
	}
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
