package resp

import (
	"errors"
	"fmt"
	"time"

	"github.com/laurocaetano/foxtail/engine"
)

// Ready returns why clients should use another node, or nil. PING fails exactly when Ready does.
func (s *Server) Ready() error {
	if why := s.serving.unavailable(); why != causeNone {
		return errors.New(why.text())
	}
	return nil
}

// pingError returns the error reply for PING while the node is unavailable, and "" otherwise.
func (v *serving) pingError() engine.Error {
	switch why := v.unavailable(); {
	case why == causeNone:
		return ""
	case why == causeLoading || v.isCatchingUp():
		return errLoading
	case why == causeNoLeader:
		return errMasterDown
	case why == causeDiskFull:
		return "NOSPACE the disk of this node is full: use another node"
	default:
		return engine.Error("MASTERDOWN Link with MASTER is down: " + why.text())
	}
}

// infoRaft is the section Raft of INFO, and the reply to RAFT INFO.
func infoRaft(s *infoSource) []infoField {
	v := &s.serving
	v.update()
	fields := append(s.status.raftInfo(s.room), []infoField{
		{"serving_ready", v.unavailable() == causeNone},
		{"serving_reads", v.reads.cause.word()},
		{"serving_writes", v.writes.cause.word()},
	}...)
	if v.reads.cause != causeNone {
		fields = append(fields, infoField{"serving_reads_seconds", int64((v.now.Mono - v.reads.since) / time.Second)})
	}
	if v.writes.cause != causeNone {
		fields = append(fields, infoField{"serving_writes_seconds", int64((v.now.Mono - v.writes.since) / time.Second)})
	}
	for _, shard := range s.topology.otherShards() {
		reads, writes := shard.servingCauses()
		fields = append(fields, infoField{fmt.Sprintf("serving_shard_%d", shard.Number),
			"reads=" + reads.word() + ",writes=" + writes.word()})
	}
	return fields
}

// isDown reports whether the given shard is another shard than this node's, and serves no requests.
func (l *topology) isDown(number uint32) bool {
	for _, shard := range l.otherShards() {
		reads, _ := shard.servingCauses()
		if shard.Number == number {
			return reads != causeNone
		}
	}
	return number != l.ownShard()
}

// servingCauses returns why reads and writes that this node forwards to the shard would fail, or cause.None. The
// result is the state announced by the member that would get the requests: a serving node, preferably the leader.
func (shard *Shard) servingCauses() (reads, writes cause) {
	var best *MemberStatus
	rank := func(m *MemberStatus) int {
		return 4*b2i(m.Serves) + 2*b2i(m.Serving.Reads != string(causeUnreachable)) + b2i(m.Leads)
	}
	for i := range shard.Members {
		if m := &shard.Members[i]; m.Active && (best == nil || rank(m) > rank(best)) {
			best = m
		}
	}
	switch {
	case best == nil:
		return causeUnreachable, causeUnreachable
	case !best.Serves && best.Serving.Writes == "": // it is starting or stopping, or has an older version
		return causeUnreachable, causeUnreachable
	case !best.Serves && best.Serving.Reads == "":
		return cause(best.Serving.Writes), cause(best.Serving.Writes)
	}
	return cause(best.Serving.Reads), cause(best.Serving.Writes)
}
