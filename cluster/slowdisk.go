package cluster

import (
	"encoding/binary"
	"fmt"
	"time"

	"go.etcd.io/raft/v3"
)

// latency is how long this node's syncs take. On a fast disk a turn waits for its sync: meanwhile requests
// gather, and the next turn makes one batch of them. Syncs in the background let the node read and parse instead, but
// batches get smaller, and goroutines wait for each other. With 50 clients on two cores, 0.7 times as many SETs went
// through one by one, and 0.8 times in pipelines of 16 and of 64, for 2.3 to 1.3 times the processor time of each. On a
// slow disk, syncs run in the background, so that heartbeats, reads and applying go on, and a leader transfers
// leadership to a voter whose disk is much faster. With every ping, nodes tell each other how long theirs take, and
// whether their clients wait for entries (delay.go):
//
//	fDisk = group 4 (0) | time of a sync in microseconds 8 | 1: clients wait; else 0, or missing |
//	        wall clock 8, or missing | 1: the disk is full; else 0, or missing
type latency struct {
	mean      time.Duration    // recent syncs weigh more
	worst     [2]time.Duration // of the present span of time, and of the one before
	spanUntil time.Duration
	slow      bool
	tookAt    time.Duration // when the last one ended
	began     time.Duration // when the sync in the background began; 0: there is none
	stayUntil uint64        // tick before which leadership is not transferred again
	ahead                   // of the disk, with appendfsync everysec
}

const (
	paceSpan     = 30 * time.Second
	paceOld      = 500 * time.Millisecond // after so long without a sync, the mean says less
	paceQuicker  = 4                      // a disk must be so many times faster to be worth a transfer
	paceMoveWait = 200                    // ticks between two transfers
	paceHangs    = 700 * time.Millisecond // one sync: longer than it takes until the others have said how long theirs do
)

// tookSync notes how long a sync of the log took.
func (w *writer) tookSync(d time.Duration) {
	p := &w.latency
	if w.proc.now.Mono >= p.spanUntil {
		p.worst = [2]time.Duration{0, p.worst[0]}
		p.spanUntil = w.proc.now.Mono + paceSpan
	}
	weight := time.Duration(8)
	if d < p.mean && w.proc.now.Mono-p.tookAt > paceOld { // else, a disk with few syncs would be called slow for long
		weight = 2
	}
	p.worst[0], p.tookAt = max(p.worst[0], d), w.proc.now.Mono
	p.mean += (d - p.mean) / weight
	tick := time.Duration(w.cfg.TickMs) * time.Millisecond
	switch {
	case !p.slow && p.mean <= tick/2:
	case !p.slow:
		p.slow = true
		w.cfg.Log.Warn("the disk is slow, which delays writes; check the load on the disk of this node", "sync", p.mean,
			"worst", p.worstLately(), "others", w.peerLatencies())
	case p.mean < tick/4:
		p.slow = false
		w.cfg.Log.Info("the disk is fast again", "sync", p.mean)
	}
}

// syncedLately is how old the last sync may be by which a disk is called slow: while nobody writes, nothing is known of
// it.
const syncedLately = 5 * time.Second

// isSlow reports whether syncs are slow now. It counts those that were measured: others are of much data, or of none.
func (p *latency) isSlow(now time.Duration) bool {
	return p.slow && (p.began != 0 || p.ahead.began != 0 || now-p.tookAt < syncedLately)
}

// syncTime returns how long a sync takes: the mean, or the present one if that takes longer already.
func (w *writer) syncTime() time.Duration { return max(w.latency.mean, w.stalled()) }

// DiskStalled returns for how long the present sync or write of the log has been under way; 0 if there is none.
func (n *Node) DiskStalled() time.Duration { return n.writer.stalled() }

func (w *writer) stalled() (took time.Duration) {
	for _, began := range [2]time.Duration{w.latency.began, w.latency.ahead.began} {
		if began != 0 {
			took = max(took, w.cfg.Clock()-began)
		}
	}
	return took
}

func (p *latency) worstLately() time.Duration { return max(p.worst[0], p.worst[1]) }

func (w *writer) peerLatencies() string {
	s := ""
	for _, number := range w.peers.order {
		s += fmt.Sprintf("node %d: %v ", number, w.peers.byNumber[number].syncMean)
	}
	return s
}

// sync makes the log durable. On a slow disk it does so in the background, and also while another sync is under way,
// which may hang. Then done is false, and until it has ended, nothing is written to the log.
func (w *writer) sync() (done bool, err error) {
	if w.cfg.BeforeSync != nil {
		w.cfg.BeforeSync()
	}
	begin := w.cfg.Clock()
	if !w.latency.slow && !w.syncing {
		err := w.syncLog()
		w.tookSync(w.cfg.Clock() - begin)
		return true, err
	}
	w.syncInBackground(begin)
	return false, nil
}

func (w *writer) syncInBackground(begin time.Duration) {
	run, settle := w.store.log.StartSync()
	w.writing, w.latency.began = true, max(begin, 1)
	var err error // of a function that returns nothing: a named result would be set by both goroutines
	w.cfg.Background(func() { err = run() }, func() {
		w.writing, w.latency.began = false, 0
		w.tookSync(w.cfg.Clock() - begin)
		if err = settle(err); err == nil {
			w.synced()
			err = w.storedAll()
		}
		if err != nil {
			w.proc.fail(err)
		}
		w.runUnwritten()
	})
}

// afterWrite runs f once no sync is under way in the background: what f writes to
// the log would have to wait for it, and the whole loop with it.
func (w *writer) afterWrite(f func()) {
	if w.writing {
		w.unwritten = append(w.unwritten, f)
		return
	}
	f()
}

func (w *writer) runUnwritten() {
	fs := w.unwritten
	w.unwritten = nil
	for _, f := range fs {
		if w.proc.fatal == nil {
			f()
		}
	}
}

// transferFromSlowDisk transfers leadership to voters whose disks are much faster than
// this node's. It does not come back soon, since the other disk would have to be much
// slower first. Without this, a leader whose disk hangs would stay leader: heartbeats
// need no disk.
func (w *writer) transferFromSlowDisk() {
	p := &w.latency
	took, wait := w.syncTime(), uint64(paceMoveWait)
	if !p.slow && took < paceHangs || w.proc.ticks < p.stayUntil {
		return
	}
	if took > time.Duration(w.cfg.ElectionTicks*w.cfg.TickMs)*time.Millisecond {
		wait = 2 * uint64(w.cfg.ElectionTicks)
	}
	for _, g := range w.groups.all {
		if !g.leaderReady() || g.isSoleVoter() || g.rn.BasicStatus().LeadTransferee != raft.None {
			continue
		}
		quicker := func(v uint64) bool {
			peer := w.peers.byNumber[v]
			return peer != nil && peer.syncMean > 0 && peer.syncMean*paceQuicker < took
		}
		if voters := g.conf.GetVoters(); countOf(voters, quicker) <= len(voters)/2 {
			continue // the next leader could not be elected, or would be no quicker
		}
		if g.transferLeadershipTo(quicker) {
			p.stayUntil = w.proc.ticks + wait
			w.cfg.Log.Warn("transferring leadership to a node with a faster disk", "group", groupName(g.id),
				"to", g.n.memberLog.address(g.rn.BasicStatus().LeadTransferee), "sync", took, "others",
				w.peerLatencies())
		}
	}
}

func countOf[T any](list []T, is func(T) bool) (n int) {
	for _, x := range list {
		if is(x) {
			n++
		}
	}
	return n
}

// sendSyncLatency sends how long syncs take, and this node's clock, after a ping.
func (w *writer) sendSyncLatency(l *Link, unixMs int64) {
	b := binary.LittleEndian.AppendUint32(nil, 0)
	b = binary.LittleEndian.AppendUint64(b, uint64(w.syncTime()/time.Microsecond))
	waiting, full := byte(0), byte(0)
	if w.cfg.ClientsWaiting != nil && w.cfg.ClientsWaiting() {
		waiting = 1
	}
	if w.noSpace {
		full = 1
	}
	l.put(fDisk, append(binary.LittleEndian.AppendUint64(append(b, waiting), uint64(unixMs)), full))
}

func (n *Node) receivedSyncLatency(p *peer, f fields) error {
	us := f.u64()
	if f.bad || us > uint64(time.Hour/time.Microsecond) {
		return fmt.Errorf("%w: pace", errFrame)
	}
	p.syncMean = time.Duration(us) * time.Microsecond
	if len(f.b) > 0 && f.u8() == 1 {
		n.outbox.clientsWait(p)
	}
	if len(f.b) >= 8 {
		p.clock.unixMs = int64(f.u64())
	}
	p.noSpace = len(f.b) > 0 && f.u8() == 1
	return nil
}
