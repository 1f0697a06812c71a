package stats

import (
	"iter"
	"maps"
	"slices"
	"strings"
	"time"
)

// Counters count what a node has done since its start or the last CONFIG RESETSTAT. The zero
// value is ready.
type Counters struct {
	Commands uint64
	Batches  uint64 // batches of commands proposed to the Raft log

	Connections uint64
	Rejected    uint64 // connections that were refused

	FullSyncs, PartialSyncs  uint64 // full and partial synchronizations served to replicas
	PartialRefused           uint64 // requests for a partial synchronization that got a full one
	ReplicaBytes             uint64 // sent to replicas
	SourceFull, SourceGoesOn uint64 // full and partial synchronizations from the source of REPLICAOF
	SourceBytes              uint64 // bytes received from the source of REPLICAOF
	Evicted                  uint64 // clients closed because of maxmemory-clients
	QueryLimit               uint64 // clients closed because they sent too much
	OutputLimit              uint64 // clients closed because they did not read their replies

	BytesIn, BytesOut uint64

	Errors     uint64 // error replies; CountError increments it
	errorCodes map[string]*uint64

	commands, in, out, replicaOut, sourceIn rate
	sampledAt                               time.Duration
}

// Scripts can reply with any code, so the number and the length of codes are bounded.
const (
	errorCodesMax     = 128
	errorCodeBytesMax = 256
)

// ownErrorCodes are counted even when other codes have reached errorCodesMax, because alerts depend on them.
var ownErrorCodes = strings.Fields(`UNCERTAIN MASTERDOWN CLUSTERDOWN LOADING TRYAGAIN BUSY MOVED UNBLOCKED NOQUORUM OOM
	NOSPACE READONLY DENIED NOAUTH WRONGPASS NOPERM ERR WRONGTYPE EXECABORT CROSSSLOT NOSCRIPT NOTBUSY BUSYKEY BUSYGROUP
	NOGROUP INVALIDOBJ NOPROTO NOREPLY NOSESSION NOONCE TRIMMED COMPACTED SEARCH_INDEX_NOT_FOUND`)

// CountError counts an error reply by its code, the first word.
func (c *Counters) CountError(reply string) {
	c.Errors++
	code, _, _ := strings.Cut(reply, " ")
	if n, ok := c.errorCodes[code]; ok {
		*n++
		return
	}
	if c.errorCodes == nil {
		c.errorCodes = map[string]*uint64{}
	}
	if len(c.errorCodes) < errorCodesMax && len(code) <= errorCodeBytesMax || slices.Contains(ownErrorCodes, code) {
		one := uint64(1)
		c.errorCodes[strings.Clone(code)] = &one
	}
}

// ErrorCodes yields the codes of error replies, sorted, with their number.
func (c *Counters) ErrorCodes() iter.Seq2[string, uint64] {
	return func(yield func(string, uint64) bool) {
		for _, code := range slices.Sorted(maps.Keys(c.errorCodes)) {
			if !yield(code, *c.errorCodes[code]) {
				return
			}
		}
	}
}

// Reset zeroes everything. now is the monotonic time.
func (c *Counters) Reset(now time.Duration) { *c = Counters{sampledAt: now} }

// samplePeriod is how often Sample computes rates.
const samplePeriod = 100 * time.Millisecond

// Sample computes the rates once per period. An idle server need not wake up for it: the next
// sample then covers all the time since the last one.
func (c *Counters) Sample(now time.Duration) {
	elapsed := now - c.sampledAt
	if elapsed < samplePeriod {
		return
	}
	c.sampledAt = now
	if elapsed >= rateSamples*samplePeriod {
		// The earlier samples are older than the averaging window.
		for _, r := range []*rate{&c.commands, &c.in, &c.out, &c.replicaOut, &c.sourceIn} {
			r.samples = [rateSamples]uint64{}
		}
	}
	c.commands.add(c.Commands, elapsed)
	c.in.add(c.BytesIn, elapsed)
	c.out.add(c.BytesOut, elapsed)
	c.replicaOut.add(c.ReplicaBytes, elapsed)
	c.sourceIn.add(c.SourceBytes, elapsed)
}

// CommandsPerSec, InPerSec and OutPerSec are means of the last samples: commands, bytes
// received, bytes sent. ReplicaOutPerSec and SourceInPerSec are those of ReplicaBytes and SourceBytes.

func (c *Counters) CommandsPerSec() uint64   { return c.commands.mean() }
func (c *Counters) InPerSec() uint64         { return c.in.mean() }
func (c *Counters) OutPerSec() uint64        { return c.out.mean() }
func (c *Counters) ReplicaOutPerSec() uint64 { return c.replicaOut.mean() }
func (c *Counters) SourceInPerSec() uint64   { return c.sourceIn.mean() }

const rateSamples = 16

// rate is a ring buffer with the recent per-second rates of a counter.
type rate struct {
	last    uint64 // the counter at the last sample
	samples [rateSamples]uint64
	next    int
}

func (r *rate) add(counter uint64, elapsed time.Duration) {
	r.samples[r.next] = (counter - r.last) * uint64(time.Second) / uint64(elapsed)
	r.next = (r.next + 1) % rateSamples
	r.last = counter
}

func (r *rate) mean() uint64 {
	var sum uint64
	for _, n := range r.samples {
		sum += n
	}
	return sum / rateSamples
}
