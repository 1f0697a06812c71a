package resp

import (
	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/config"
	"github.com/laurocaetano/foxtail/resp/internal/memory"
)

var _ = sessionCommand("memory|help", 2, anytime, cmdHelp)
var _ = sessionCommand("memory|purge", 2, 0, cmdMemoryPurge)

// cmdMemoryPurge returns memory to the system in the background, because it
// begins with a garbage collection.
func cmdMemoryPurge(_ *Conn, _ [][]byte, r engine.Reply) {
	memory.Purge()
	r.OK()
}

var _ = sessionCommand("memory|stats", 2, 0, cmdMemoryStats)

func cmdMemoryStats(c *Conn, _ [][]byte, r engine.Reply) { c.srv.memory.report().Stats(r) }

var _ = sessionCommand("memory|malloc-stats", 2, 0, cmdMemoryMallocStats)

func cmdMemoryMallocStats(_ *Conn, _ [][]byte, r engine.Reply) { memory.AllocatorStats(r) }

var _ = sessionCommand("memory|doctor", 2, 0, cmdMemoryDoctor)

func cmdMemoryDoctor(c *Conn, _ [][]byte, r engine.Reply) { c.srv.memory.report().Doctor(r) }

// report returns the current memory statistics for INFO and MEMORY, and updates the recorded peak.
func (x *maxMemory) report() *memory.Report {
	used := x.used()
	x.peak = max(x.peak, used)
	return &memory.Report{Process: x.process.Sample(x.now.Mono), Engine: x.engine(), Used: uint64(used),
		Peak: uint64(x.peak), Limit: uint64(x.lim.maxMemory), Policy: x.cfg.Str(config.MaxmemoryPolicy),
		Clients: len(x.clients.byID), ClientBytes: x.clients.memory()}
}
