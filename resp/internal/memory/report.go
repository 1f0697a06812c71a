package memory

import (
	"fmt"
	"runtime"
	"strings"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/internal/infotext"
	"github.com/laurocaetano/foxtail/resp/stats"
)

// Report has the figures for INFO memory and MEMORY. The reports use the names of Redis. Figures about Redis' allocator
// and about fragmentation describe Go's heap.
type Report struct {
	Process *stats.Memory
	Engine  *engine.Engine

	// Used is the accounted memory, which is compared with Limit. The heap would not do as used_memory, because it
	// includes garbage and differs between nodes.
	Used, Peak, Limit    uint64
	Policy               string
	Clients, ClientBytes int
}

// field is one figure of a report.
type field struct {
	name  string
	value any
}

// Dataset returns the part of Used that keys and search indexes take, and the number of keys.
func (x *Report) Dataset(data *engine.Stats) (bytes uint64, keys int) {
	for _, db := range data.DBs {
		bytes, keys = bytes+uint64(db.Bytes), keys+db.Keys
	}
	return min(bytes+uint64(data.IndexBytes), x.Used), keys
}

// Info calls add for each field of INFO memory.
func (x *Report) Info(data *engine.Stats, add func(name string, value any)) {
	m := x.Process
	scripts := x.Engine.ScriptStats()
	dataset, _ := x.Dataset(data)

	fields := []field{
		{"used_memory", infotext.Bytes(x.Used)},
		{"used_memory_rss", infotext.Bytes(m.Resident)},
		{"used_memory_peak", infotext.Bytes(x.Peak)},
		{"used_memory_peak_perc", fmt.Sprintf("%.2f%%", 100*stats.Ratio(x.Used, x.Peak))},
		{"used_memory_overhead", x.Used - dataset},
		{"used_memory_dataset", dataset},
		{"mem_not_counted_for_evict", 0},
		{"used_memory_dataset_perc", fmt.Sprintf("%.2f%%", 100*stats.Ratio(dataset, x.Used))},
		{"maxmemory", infotext.Bytes(x.Limit)},
		{"maxmemory_policy", x.Policy},
		{"total_system_memory", infotext.Bytes(m.System())},
		{"allocator_allocated", m.Heap},
		{"allocator_active", m.Held},
		{"allocator_resident", m.Resident},
		{"allocator_frag_ratio", stats.Ratio(m.Held, m.Heap)},
		{"allocator_frag_bytes", int64(m.Held) - int64(m.Heap)},
		{"allocator_rss_ratio", stats.Ratio(m.Resident, m.Held)},
		{"allocator_rss_bytes", int64(m.Resident) - int64(m.Held)},
		{"mem_fragmentation_ratio", stats.Ratio(m.Resident, m.Heap)},
		{"mem_fragmentation_bytes", int64(m.Resident) - int64(m.Heap)},
		{"number_of_cached_scripts", scripts.Cached},
		{"number_of_functions", scripts.Functions},
		{"number_of_libraries", scripts.Libraries},
		{"used_memory_scripts", infotext.Bytes(scripts.Bytes)},
		{"mem_clients_slaves", 0},
		{"mem_clients_normal", x.ClientBytes},
		{"mem_search_indexes", data.IndexBytes},
		{"mem_once_replies", x.Engine.OnceBytes()},
		{"mem_allocator", "go"},
	}

	for _, f := range fields {
		add(f.name, f.value)
	}
}

// alwaysZero are the fields of MEMORY STATS that are always 0 here.
var alwaysZero = []string{
	"startup.allocated", "replication.backlog", "clients.slaves", "cluster.links", "aof.buffer", "lua.caches",
	"functions.caches", "rss-overhead.bytes", "allocator.muzzy", "overhead.db.hashtable.lut",
	"overhead.db.hashtable.rehashing", "db.dict.rehashing.count",
}

// Stats replies to MEMORY STATS.
func (x *Report) Stats(r engine.Reply) {
	m := x.Process
	data := x.Engine.Stats()
	dataset, keys := x.Dataset(&data)

	ints := []struct {
		name string
		n    int64
	}{
		{"peak.allocated", int64(x.Peak)}, {"total.allocated", int64(x.Used)}, {"clients.normal", int64(x.ClientBytes)},
		{"overhead.total", int64(x.Used - dataset)}, {"keys.count", int64(keys)},
		{"keys.bytes-per-key", int64(dataset) / int64(max(keys, 1))}, {"dataset.bytes", int64(dataset)},
		{"allocator.allocated", int64(m.Heap)}, {"allocator.active", int64(m.Held)},
		{"allocator.resident", int64(m.Resident)}, {"fragmentation.bytes", int64(m.Resident) - int64(m.Heap)},
		{"allocator-fragmentation.bytes", int64(m.Held) - int64(m.Heap)},
		{"allocator-rss.bytes", int64(m.Resident) - int64(m.Held)},
	}
	floats := []struct {
		name string
		f    float64
	}{
		{"dataset.percentage", 100 * stats.Ratio(dataset, x.Used)},
		{"peak.percentage", 100 * stats.Ratio(x.Used, x.Peak)}, {"fragmentation", stats.Ratio(m.Resident, m.Heap)},
		{"allocator-fragmentation.ratio", stats.Ratio(m.Held, m.Heap)},
		{"allocator-rss.ratio", stats.Ratio(m.Resident, m.Held)}, {"rss-overhead.ratio", 1},
	}

	r.Map(len(alwaysZero) + len(ints) + len(floats))
	for _, name := range alwaysZero {
		r.BulkString(name)
		r.Int(0)
	}
	for _, field := range ints {
		r.BulkString(field.name)
		r.Int(field.n)
	}
	for _, field := range floats {
		r.BulkString(field.name)
		r.Double(field.f)
	}
}

// AllocatorStats replies to MEMORY MALLOC-STATS.
func AllocatorStats(r engine.Reply) {
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	r.Verbatim("txt", fmt.Appendf(nil,
		"Go allocator: heap in use %d, idle %d, released %d, objects %d; stacks %d; "+
			"allocated in all %d; collections %d, pauses %d ns in all\n",
		m.HeapInuse, m.HeapIdle, m.HeapReleased, m.HeapObjects, m.StackInuse, m.TotalAlloc, m.NumGC, m.PauseTotalNs))
}

// MEMORY DOCTOR reports a problem beyond these limits.
const (
	doctorHeapMin    = 64 << 20
	doctorPeakTimes  = 2
	doctorRSSTimes   = 3
	doctorClientSize = 1 << 20
)

// Doctor replies to MEMORY DOCTOR.
func (x *Report) Doctor(r engine.Reply) {
	const purge = "MEMORY PURGE gives the rest back to the system.\n"
	m := x.Process
	if m.Heap < doctorHeapMin {
		r.Verbatim("txt", []byte("This node holds little data: there is nothing to judge yet.\n"))
		return
	}
	var b strings.Builder
	if m.Peak > doctorPeakTimes*m.Heap {
		fmt.Fprintf(&b, "- Peak: the node used up to %d bytes, now %d. "+purge, m.Peak, m.Heap)
	}
	if m.Resident > doctorRSSTimes*m.Heap {
		fmt.Fprintf(&b, "- Resident memory: %d bytes are resident for %d in use. "+purge, m.Resident, m.Heap)
	}
	if each := x.ClientBytes / max(x.Clients, 1); each > doctorClientSize {
		fmt.Fprintf(&b, "- Clients: their buffers take %d bytes each on average. CLIENT LIST tells which are large.\n",
			each)
	}
	if x.Limit > 0 && x.Used > x.Limit/10*9 {
		b.WriteString("- maxmemory is nearly reached: writes that need memory will be refused.\n")
	}
	if b.Len() == 0 {
		b.WriteString("No memory problem was found on this node.\n")
	}
	r.Verbatim("txt", []byte(b.String()))
}
