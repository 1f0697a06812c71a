package resp

import (
	"encoding/binary"
	"strconv"
	"strings"
	"time"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/wire"
)

// All shards have the same users, settings, functions and loaded scripts (engine/common.go). The commands that change them run on the first
// shard, whatever node got them. Each node tells all others which version its shard has, as far as it has applied the log. The leaders
// of the other shards ask for a newer one, and a change is replied to when all have it: so a user who was removed has no access
// anywhere. A shard that has just begun takes no clients before it has what all have in common.
//
// The messages begin with what they are, and a node's number:
//
//	says  = shard version   to all nodes
//	wants = version         to a node of the first shard: what the leader's shard has
//	has   = version flushed data    the reply, if there is a newer one
const (
	commonSays = iota
	commonWants
	commonHas
)

// commonCommands change what all shards have in common. CONFIG SET may. REPLICAOF changes all databases, which are on the first shard then.
var commonCommands = []string{
	"acl|deluser", "acl|load", "acl|setuser", "config|set", "function|delete", "function|flush", "function|load", "function|restore", "replicaof", "script|flush",
	"script|load", "slaveof",
}

const errNotHome engine.Error = "ERR the users are those of the first shard: ACL LOAD works at its nodes"

// commonAgain is after how long the leader of another shard asks again.
const commonAgain = 200 * time.Millisecond

// common is the work at what all shards have in common.
type common struct {
	lacking bool                  // this shard takes no clients yet, as it has taken over nothing
	told    uint64                // the version that the other nodes know of
	said    map[uint64]commonNode // what they have said, by their numbers
	asked   uint64                // the version that this node has asked for
	silent  uint64                // the node that could not be asked last time; 0: it could
	askAt   time.Duration         // when to ask again
	changes []*commonChange       // that wait for other shards
}

type commonNode struct {
	shard   uint32
	version uint64
}

// commonChange is a command on the first shard that is replied to when all shards have its change.
type commonChange struct {
	conn    *Conn
	reply   wire.Writer
	finish  func(reply func(r engine.Reply))
	ofNodes bool          // all nodes must have it, as they look at the users and settings without asking their leader
	version uint64        // once it is applied
	until   time.Duration // when to reply without the others
}

// changesCommon reports whether a command has to run on the first shard, as it changes what all have in common.
func (l *layout) changesCommon(cmd *command, args [][]byte) bool {
	if !cmd.common || cmd.name == "acl|load" { // which reads a file of this node
		return false
	}
	if cmd.name != "config|set" {
		return true
	}
	own, shared, ok := splitSettings(l.cfg, args)
	return ok && shared && !own
}

// spreads reports whether a change has to be brought to other shards before it is replied to.
func (l *layout) spreads(cmd *command) bool {
	return cmd.common && l.shards != nil && l.isHome() && len(l.shards.All()) > 1
}

// changeCommon proposes a change, and replies when all shards have it.
//
// REQUIRES: c.queue is empty.
func (c *Conn) changeCommon(add func(b *engine.BatchWriter)) {
	s := c.srv
	ofNodes := strings.HasPrefix(c.last.name, "acl|") || c.last.name == "config|set"
	change := &commonChange{conn: c, reply: wire.NewWriter(s.scratch.Apart(), c.out.Proto()), finish: c.await(), ofNodes: ofNodes}
	add(&s.batch.enc)
	s.propose(op{change: change})
}

// onCommonChange is called when a change is applied or has failed.
func (s *Server) onCommonChange(change *commonChange, failed bool) {
	switch {
	case failed:
		change.finish(func(r engine.Reply) { r.Err(errUncertain) })
	case change.reply.Pending()[0] == '-':
		change.end(nil)
	default:
		change.version, change.until = s.engine().CommonVersion(true), s.now.Mono+time.Duration(s.cfg.Int("failover-hold"))*time.Millisecond
		s.common.changes = append(s.common.changes, change)
	}
}

// end replies to the client. without are the shards that do not have the change.
func (change *commonChange) end(without []string) {
	change.finish(func(r engine.Reply) {
		if len(without) == 0 {
			change.conn.out.Take(&change.reply)
			return
		}
		r.Err(engine.Error("UNCERTAIN the change is made, but not all nodes of shard " + strings.Join(without, " and ") + " have it yet: they get it as soon as they can"))
	})
}

// without returns the shards that do not have a change, as far as their nodes can be reached.
func (s *Server) without(change *commonChange) (list []string) {
	own := s.replica.Status().Number
	for _, shard := range s.layout.shards.All() {
		has, lacks := shard.Number == homeShard, false
		for _, m := range shard.Members {
			if m.Number == own {
				continue
			}
			if s.common.said[m.Number].version >= change.version {
				has = true
			} else if m.Serves && change.ofNodes {
				lacks = true
			}
		}
		if !has || lacks {
			list = append(list, strconv.Itoa(int(shard.Number)))
		}
	}
	return list
}

// endCommonChanges replies to the changes that all shards have. wake is when it wants to be called again.
func (s *Server) endCommonChanges() (wake time.Duration) {
	wake = maxTimeout
	waiting := s.common.changes
	s.common.changes = nil
	for _, change := range waiting {
		without := s.without(change)
		if len(without) > 0 && s.now.Mono < change.until {
			wake = min(wake, change.until)
			s.common.changes = append(s.common.changes, change)
			continue
		}
		change.end(without)
	}
	return wake
}

// followCommon tells the other nodes which version this shard has, and has it take over a newer one. wake is when it wants to be
// called again.
func (s *Server) followCommon() (wake time.Duration) {
	m := &s.common
	if !s.layout.places.Shards && len(m.changes) == 0 || s.busy.on { // the engine is in the middle of an entry
		return maxTimeout
	}
	version := s.engine().CommonVersion(s.layout.isHome())
	if version != m.told {
		if m.told = version; len(s.layout.allShards()) > 1 {
			s.peers.cast(s.commonMessage(commonSays, uint64(s.layout.ownShard()), version))
		}
	}
	if s.layout.isHome() {
		wake = s.endCommonChanges()
		if _, leads := s.replica.Leader(); leads && version == 0 { // others wait for what the first entry draws, and no client has written yet
			if s.now.Mono >= m.askAt {
				m.askAt = s.now.Mono + commonAgain
				s.batch.renews = true
			}
			wake = min(wake, m.askAt)
		}
		return wake
	}
	if m.lacking && version != 0 {
		m.lacking = false
		s.SetLoading(false)
	}
	from, newest := uint64(0), version
	for number, said := range m.said {
		isBetter := from != 0 && number != m.silent && (number < from || from == m.silent)
		if said.shard == homeShard && (said.version > newest || said.version == newest && isBetter) {
			from, newest = number, said.version
		}
	}
	if _, leads := s.replica.Leader(); !leads || from == 0 {
		return maxTimeout
	}
	if newest != m.asked || s.now.Mono >= m.askAt {
		m.asked, m.askAt = newest, s.now.Mono+commonAgain
		if m.silent = 0; !s.peers.sendTo(from, s.commonMessage(commonWants, version)) {
			m.silent = from
		}
	}
	return m.askAt
}

func (s *Server) commonMessage(kind byte, numbers ...uint64) []byte {
	b := binary.AppendUvarint([]byte{castVersion, castCommon, kind}, s.replica.Status().Number)
	for _, n := range numbers {
		b = binary.AppendUvarint(b, n)
	}
	return b
}

// deliverCommon takes a message of another node.
func (s *Server) deliverCommon(data []byte) error {
	if len(data) == 0 || s.layout.shards == nil {
		return errNotWhole
	}
	kind, data, bad := data[0], data[1:], false
	number := func() uint64 {
		n, size := binary.Uvarint(data)
		if bad = bad || size <= 0; bad {
			return 0
		}
		data = data[size:]
		return n
	}
	from, first := number(), number()
	_, leads := s.replica.Leader()
	switch {
	case kind == commonSays:
		if s.common.said == nil {
			s.common.said = map[uint64]commonNode{}
		}
		s.common.said[from] = commonNode{uint32(first), number()}
	case s.busy.on: // the engine is in the middle of an entry. The other node asks again
	case kind == commonWants && s.layout.isHome() && first < s.engine().CommonVersion(true):
		c := s.engine().Common()
		s.peers.sendTo(from, append(s.commonMessage(commonHas, c.Version, c.Flushed), c.Data...))
	case kind == commonHas && !s.layout.isHome() && leads:
		if c := (engine.Common{Version: first, Flushed: number(), Data: data}); !bad && c.Version > s.engine().CommonVersion(false) {
			s.batch.enc.TakeCommon(c)
			s.propose(op{})
		}
	}
	if bad {
		return errNotWhole
	}
	return nil
}
