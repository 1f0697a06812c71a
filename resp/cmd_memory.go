package resp

import (
	"fmt"
	"runtime"
	"runtime/debug"
	"strings"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/stats"
)

var _ = sessionCommand("memory|help", 2, anytime, cmdHelp)
var _ = sessionCommand("memory|purge", 2, 0, cmdMemoryPurge)

// cmdMemoryPurge returns memory to the system in the background, because it
// begins with a garbage collection.
func cmdMemoryPurge(_ *Conn, _ [][]byte, r engine.Reply) {
	go debug.FreeOSMemory()
	r.OK()
}

// memoryNever are the fields of MEMORY STATS that are always 0 here.
var memoryNever = []string{
	"startup.allocated", "replication.backlog", "clients.slaves", "cluster.links", "aof.buffer", "lua.caches",
	"functions.caches", "rss-overhead.bytes", "allocator.muzzy", "overhead.db.hashtable.lut",
	"overhead.db.hashtable.rehashing", "db.dict.rehashing.count",
}

var _ = sessionCommand("memory|stats", 2, 0, cmdMemoryStats)

// cmdMemoryStats uses the names of Redis. Figures about Redis' allocator
// describe Go's.
func cmdMemoryStats(c *Conn, _ [][]byte, r engine.Reply) {
	s := c.srv
	s.meter.memory.Read()
	m, engineStats, keys := &s.meter.memory, s.engine().Stats(), 0
	data := engineStats.MemoryBytes
	for _, db := range engineStats.DBs {
		keys += db.Keys
	}
	ints := []struct {
		name string
		n    int64
	}{
		{"peak.allocated", int64(m.Peak)}, {"total.allocated", int64(m.Heap)},
		{"clients.normal", int64(s.clients.memory())},
		{"overhead.total", m.Overhead(data)}, {"keys.count", int64(keys)}, {"keys.bytes-per-key", int64(data / max(keys, 1))},
		{"dataset.bytes", int64(data)}, {"allocator.allocated", int64(m.Heap)},
		{"allocator.active", int64(m.Held)}, {"allocator.resident", int64(m.Resident)}, {"fragmentation.bytes", int64(m.Resident) - int64(m.Heap)},
		{"allocator-fragmentation.bytes", int64(m.Held) - int64(m.Heap)}, {"allocator-rss.bytes", int64(m.Resident) - int64(m.Held)},
	}
	floats := []struct {
		name string
		f    float64
	}{
		{"dataset.percentage", 100 * stats.Ratio(data, m.Heap)}, {"peak.percentage", 100 * stats.Ratio(m.Heap, m.Peak)},
		{"fragmentation", stats.Ratio(m.Resident, m.Heap)}, {"allocator-fragmentation.ratio", stats.Ratio(m.Held, m.Heap)},
		{"allocator-rss.ratio", stats.Ratio(m.Resident, m.Held)}, {"rss-overhead.ratio", 1},
	}
	r.Map(len(memoryNever) + len(ints) + len(floats))
	for _, name := range memoryNever {
		r.BulkString(name)
		r.Int(0)
	}
	for _, x := range ints {
		r.BulkString(x.name)
		r.Int(x.n)
	}
	for _, x := range floats {
		r.BulkString(x.name)
		r.Double(x.f)
	}
}

var _ = sessionCommand("memory|malloc-stats", 2, 0, cmdMemoryMallocStats)

func cmdMemoryMallocStats(_ *Conn, _ [][]byte, r engine.Reply) {
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	r.Verbatim("txt", fmt.Appendf(nil,
		"Go allocator: heap in use %d, idle %d, released %d, objects %d; stacks %d; allocated in all %d; collections %d, pauses %d ns in all\n",
		m.HeapInuse, m.HeapIdle, m.HeapReleased, m.HeapObjects, m.StackInuse, m.TotalAlloc, m.NumGC, m.PauseTotalNs))
}

// MEMORY DOCTOR reports a problem beyond these limits.
const (
	doctorHeapMin    = 64 << 20
	doctorPeakTimes  = 2
	doctorRSSTimes   = 3
	doctorClientSize = 1 << 20
)

var _ = sessionCommand("memory|doctor", 2, 0, cmdMemoryDoctor)

func cmdMemoryDoctor(c *Conn, _ [][]byte, r engine.Reply) {
	s := c.srv
	s.meter.memory.Read()
	m, clients := &s.meter.memory, s.clients.memory()
	var b strings.Builder
	if m.Heap < doctorHeapMin {
		b.WriteString("This node holds little data: there is nothing to judge yet.\n")
	} else {
		if m.Peak > doctorPeakTimes*m.Heap {
			fmt.Fprintf(&b, "- Peak: the node used up to %d bytes, now %d. MEMORY PURGE gives the rest back to the system.\n", m.Peak, m.Heap)
		}
		if m.Resident > doctorRSSTimes*m.Heap {
			fmt.Fprintf(&b, "- Resident memory: %d bytes are resident for %d in use. MEMORY PURGE gives the rest back to the system.\n", m.Resident, m.Heap)
		}
		if n := len(s.clients.byID); n > 0 && clients/n > doctorClientSize {
			fmt.Fprintf(&b, "- Clients: their buffers take %d bytes each on average. CLIENT LIST tells which are large.\n", clients/n)
		}
		if limit := s.lim.maxMemory; limit > 0 && s.engine().MemoryUsed() > limit/10*9 {
			b.WriteString("- maxmemory is nearly reached: writes that need memory will be refused.\n")
		}
		if b.Len() == 0 {
			b.WriteString("No memory problem was found on this node.\n")
		}
	}
	r.Verbatim("txt", []byte(b.String()))
}
