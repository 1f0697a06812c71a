package resp

import (
	"encoding/binary"
	"strings"
	"time"

	"github.com/laurocaetano/foxtail/engine"
)

// parseEviction reads a maxmemory-policy.
func parseEviction(policy string) engine.Eviction {
	of, by, _ := strings.Cut(policy, "-")
	return engine.Eviction{Volatile: of == "volatile", By: map[string]engine.EvictionOrder{
		"lru": engine.EvictLRU, "lfu": engine.EvictLFU, "lrm": engine.EvictLRM, "ttl": engine.EvictTTL, "random": engine.EvictRandom,
	}[by]}
}

// canEvict reports whether keys can go to make room. The entries that remove them need level 2.
func (s *Server) canEvict() bool {
	return s.lim.eviction.By != engine.EvictNone && s.engine().Level() >= 2 && s.engine().CanEvict(s.lim.eviction)
}

// followMemory notes whether memory is above maxmemory, and no key can go. It runs after entries were
// applied: nothing else changes that.
func (s *Server) followMemory() {
	s.isFull = s.lim.maxMemory > 0 && s.engine().Following().Began == 0 && emptyBytes+s.engine().MemoryUsed() > s.lim.maxMemory && !s.canEvict()
}

// emptyBytes counts as used by a node without keys. With maxmemory 1, as tests of applications set it, not
// even the first write is accepted.
const emptyBytes = 16

// containerSpare is what a node needs besides its data and a fifth of them: the log's end, buffers, garbage.
const containerSpare = 128 << 20

// dataWithin returns how much data a node can hold in a container of so many bytes; 0: any number.
func dataWithin(container int) int { return max((container-containerSpare)/5*4, container/4) }

// followContainers limits the data to what fits into the smallest container of all nodes, unless maxmemory
// does: each node holds all data, and the system kills the one that takes too much.
func (s *Server) followContainers() {
	smallest, of := 0, ""
	st := s.replica.Status()
	for _, m := range st.data().Members {
		if m.Memory > 0 && (smallest == 0 || int(m.Memory) < smallest) {
			smallest, of = int(m.Memory), m.addr()
		}
	}
	if smallest == s.container {
		return
	}
	s.container = smallest
	if err := s.readConfig(); err != nil {
		s.log.Error("settings can't be read", "error", err)
	}
	if s.cfg.Int("maxmemory") == 0 {
		s.log.Info("the smallest container limits the data", "node", of, "container", smallest, "data", s.lim.maxMemory)
	}
}

// EvictKeys removes keys if memory is above maxmemory. It is called at the leader in each turn, so that
// memory exceeds the limit only by what arrives while an entry is under way.
func (s *Server) EvictKeys() {
	if s.lim.maxMemory == 0 || s.evicting || s.lim.eviction.By == engine.EvictNone || s.now.Mono < s.retryAt {
		return
	}
	e := s.engine()
	over := e.MemoryUsed() - s.lim.maxMemory
	if over <= 0 || !s.canEvict() {
		return
	}
	const spare = 500 // one part in so many is freed besides
	for range e.Evict(&s.batch.enc, s.lim.eviction, over+s.lim.maxMemory/spare, 2*s.lim.samples, s.now.UnixMs) {
		s.evicting = true
		s.propose(op{evicts: true})
	}
}

// usedPause is how long a node gathers the keys that were read there, before it tells the others.
const usedPause = 100 * time.Millisecond

// tellUsed tells the other nodes which keys were read here: any of them may be the leader that chooses
// what goes.
func (s *Server) tellUsed() {
	if s.now.Mono < s.usedAt {
		return
	}
	s.usedAt = s.now.Mono + usedPause
	hashes := s.engine().TakeUsed()
	if len(hashes) == 0 {
		return
	}
	b := []byte{castVersion, castUsed}
	for _, h := range hashes {
		b = binary.LittleEndian.AppendUint32(b, h)
	}
	s.peers.cast(b)
}

func (s *Server) deliverUsed(b []byte) error {
	var hashes []uint32
	for ; len(b) >= 4; b = b[4:] {
		hashes = append(hashes, binary.LittleEndian.Uint32(b))
	}
	s.engine().Used(hashes, s.now.UnixMs)
	return nil
}
