package resp

import (
	"time"

	"github.com/laurocaetano/foxtail/cluster/nodestatus"
	"github.com/laurocaetano/foxtail/cluster/nodestatus/report"
	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/internal/flow"
	"github.com/laurocaetano/foxtail/resp/internal/history"
	"github.com/laurocaetano/foxtail/resp/stats"
	"github.com/laurocaetano/foxtail/resp/turn"
)

// statusSampler reads the status of the replica once per second, for the history of the node, for the progress of the
// other members, and for min-replicas-to-write.
type statusSampler struct {
	*env
	meter    *meter
	clients  *clients
	topology *topology

	bell   *turn.Bell
	leader uint64 // the leader at the last call of noteLeader

	wasReady bool // the node has caught up with a leader since its start

	history     *history.Recorder
	progress    memberProgress
	standbys    standbyLags
	minReplicas minReplicas
}

// init registers two periodic tasks of the event loop: one observes the replica's status, and the other takes the
// samples for RAFT HISTORY.
func (o *statusSampler) init(e *env, meter *meter, clients *clients, topology *topology) {
	*o = statusSampler{env: e, meter: meter, clients: clients, topology: topology}
	o.minReplicas = minReplicas{env: e, topology: topology, satisfiedAt: e.now.Mono}
	o.history = history.New(history.Env{Now: e.turnTime, Measure: o.measure, SnapshotBytes: o.snapshotBytes})
	o.bell = e.beforeFlush.Add(o.observe)
	e.beforeFlush.Add(func(time.Duration) turn.Wake { return turn.At(o.history.TakeSample()) })
}

// noteLeader brings the next observation forward if the leader has changed, so that the history also has the leaders
// that lead for less than a second.
func (o *statusSampler) noteLeader() {
	if leader, _ := o.replica.Leader(); leader != o.leader {
		o.leader = leader
		o.bell.Ring()
	}
}

// observe runs about once per second, and passes the replica's status to the node's history, to the tracking of lagging
// members, and to the check of min-replicas-to-write.
func (o *statusSampler) observe(now time.Duration) turn.Wake {
	st := o.replica.Status()
	o.wasReady = o.wasReady || st.Ready
	o.recordEvents(&st)
	o.progress.observe(&st, o.now.Mono)
	o.standbys.observe(st.dataGroup(), o.now.Mono)
	o.minReplicas.observe(&st)
	return turn.After(now + time.Second)
}

// recordEvents passes the status to the history, which records each change since the previous status as an event.
func (o *statusSampler) recordEvents(st *Status) {
	g := st.dataGroup()
	seen := history.Observation{
		Self: history.Member{ID: st.NodeID, Number: st.Number}, Members: historyMembers(g.Members), Leader: g.Leader,
		Term: g.Term, IsDiskFull: st.hasDiskError(), IsMemoryFull: o.gate.Has(flow.MemoryFull),
	}
	if own := g.Member(st.Number); own != nil {
		seen.Self.Name, seen.Self.Address = own.Name, own.Client()
	}
	if st.AppendOnly { // An in-memory node takes snapshots only to send them, so they are no events.
		seen.SnapshotUnixMs = g.SnapshotUnixMs
	}
	// A node loses its events when it stops, so only the other shards can record the outage of a whole shard.
	for _, shard := range o.otherShards() {
		seen.Members = append(seen.Members, historyMembers(shard.Members)...)
	}
	o.history.Observe(&seen)
}

// otherShards is like topology.otherShards, but costs nothing in a cluster of one shard.
func (o *statusSampler) otherShards() []Shard {
	if !o.topology.placement.Shards {
		return nil
	}
	return o.topology.otherShards()
}

func historyMembers(list []nodestatus.Member) []history.Member {
	members := make([]history.Member, len(list))
	for i, m := range list {
		members[i] = history.Member{ID: m.ID, Number: m.Number, IsActive: m.Active, Name: m.Name, Address: m.Client()}
	}
	return members
}

// measure returns the node's cumulative counters and its current load, for one sample of RAFT HISTORY.
func (o *statusSampler) measure() (history.Counters, stats.Sample) {
	// Pages counts the requests of the node's own console and metrics, and Waits has the latencies of clients' replies.
	counters := history.Counters{Requests: o.stats.Commands, Pages: o.meter.pageReplyLatencies.Total,
		Errors:  o.stats.Errors,
		Evicted: uint64(o.engine().Stats().EvictedKeys)}
	o.meter.table.each(func(c *command) {
		if c.kind == kindWrite {
			counters.Writes += c.stats.Calls
		}
	})

	sample := stats.Sample{Clients: uint32(len(o.clients.byID)), Memory: uint64(o.engine().MemoryUsed()),
		Nodes: uint32(len(o.peers.remoteNodes.Nodes()) + 1), Waits: o.meter.replyLatencies.Take(),
		Shards: uint32(len(o.otherShards()) + 1)}
	// The sample names its shard only if the node has caught up, because its data is incomplete until then.
	if o.wasReady && !o.gate.Has(flow.Loading) {
		sample.Shard = o.topology.ownShard()
	}
	return counters, sample
}

// snapshotBytes returns the size of the newest snapshot on this node's disk. ok is false if there is none.
func (o *statusSampler) snapshotBytes() (size int64, ok bool) {
	if op := o.replica.Operator(); op != nil {
		if list := op.Snapshots(); len(list) > 0 {
			return list[len(list)-1].Bytes, true
		}
	}
	return 0, false
}

// addToReport adds the fields that depend on earlier observations.
func (o *statusSampler) addToReport(r *report.Node, st *Status) {
	o.recordEvents(st) // Otherwise a duration could belong to the state of a second ago.
	o.history.AddDurations(r, historyMembers(st.dataGroup().Members))
	r.Groups = o.progress.groups(st, o.now.Mono)
	r.PeerStandbyLagSeconds = o.standbys.secondsByID(st.dataGroup(), o.now.Mono)
}

var _ = sessionCommand("raft|history", -2, admin|engine.NoMulti, cmdRaftHistory).onAllNodes(answerRaftHistory)

// cmdRaftHistory replies with the combined load of all nodes, and with the events that they have observed.
func cmdRaftHistory(c *Conn, args [][]byte, r engine.Reply) {
	since, e := history.ParseSince(args)
	if e != "" {
		r.Err(e)
		return
	}
	c.askOthers(args, r, func(r engine.Reply, replies [][]string) {
		history.Reply(r, append(replies, c.srv.statusSampler.historySince(since)), c.srv.now.UnixMs)
	})
}

// answerRaftHistory returns this node's history for a RAFT HISTORY that another node has received.
func answerRaftHistory(s *Server, args [][]byte) []string {
	since, e := history.ParseSince(args)
	if e != "" {
		return nil
	}
	return s.statusSampler.historySince(since)
}

// historySince returns this node's part of the reply to RAFT HISTORY.
func (o *statusSampler) historySince(unixSec int64) []string {
	o.history.TakeSample()
	return o.history.Encode(unixSec)
}
