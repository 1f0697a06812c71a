package cluster

import pb "go.etcd.io/raft/v3/raftpb"

// newNode returns a node whose components know each other. It has not touched its disk yet.
func newNode(cfg Config) *Node {
	n := &Node{cfg: cfg}
	n.meta = newMeta(cfg.Level, &n.Number)
	c, id, proc, groups := &n.cfg, &n.identity, &n.proc, &n.groups
	n.groups = replicas{
		id: id, meta: n.meta,
		proposal: &pb.Message{Type: pb.MsgProp.Enum(), From: &n.Number, Entries: []*pb.Entry{{}}},
	}
	n.store = store{
		cfg: c, id: id, proc: proc, groups: groups, writer: &n.writer,
		asides: &n.Aside, membersFile: membersFile(cfg.Announce),
	}
	n.writer = writer{cfg: c, proc: proc, groups: groups, store: &n.store, peers: &n.peers, clocks: &n.clocks}
	n.writer.run, n.writer.ended = n.writer.runWrite, n.writer.endedLater
	n.losses = losses{
		cfg: c, id: id, meta: n.meta, proc: proc, groups: groups, store: &n.store, writer: &n.writer, peers: &n.peers,
	}
	n.peers = peers{
		cfg: c, id: id, meta: n.meta, proc: proc, groups: groups, store: &n.store, keys: &n.keys,
		preference: &n.preference,
		byNumber:   map[uint64]*peer{}, metaAddr: map[uint64]Addr{}, inbound: map[*Link]struct{}{},
	}
	n.transport = transport{
		cfg: c, id: id, meta: n.meta, proc: proc, groups: groups, peers: &n.peers, keys: &n.keys, founder: &n.founder,
		events: n, unauthenticated: map[*Link]struct{}{},
	}
	n.outbox = outbox{proc: proc, groups: groups, peers: &n.peers}
	n.keys = keyring{cfg: c, id: id, meta: n.meta, groups: groups}
	n.broadcasts = broadcasts{cfg: c, proc: proc, peers: &n.peers}
	n.clocks = clocks{cfg: c, id: id, proc: proc, groups: groups, peers: &n.peers}
	n.readiness = readiness{
		cfg: c, id: id, meta: n.meta, proc: proc, groups: groups, store: &n.store, writer: &n.writer, peers: &n.peers,
	}
	n.readiness.archive = ArchiveTracker{id: id, meta: n.meta, store: &n.store, writer: &n.writer, peers: &n.peers}
	n.seek = seeker{cfg: c, id: id, proc: proc, groups: groups, store: &n.store, peers: &n.peers, founder: &n.founder}
	n.founder = founder{
		cfg: c, id: id, meta: n.meta, proc: proc, groups: groups, store: &n.store, writer: &n.writer, roster: &n.roster,
		start: n.start,
	}
	n.roster = roster{
		cfg: c, id: id, meta: n.meta, proc: proc, groups: groups, losses: &n.losses, peers: &n.peers, keys: &n.keys,
		seek: &n.seek, epochs: &n.epochs, propose: n.Propose,
	}
	n.epochs = epochs{
		cfg: c, id: id, meta: n.meta, proc: proc, groups: groups, store: &n.store, writer: &n.writer, losses: &n.losses,
		peers: &n.peers, newGroup: n.newGroup,
	}
	n.survivor = survivor{
		cfg: c, id: id, meta: n.meta, proc: proc, groups: groups, store: &n.store, peers: &n.peers, epochs: &n.epochs,
	}
	n.troubles = troubles{cfg: c, id: id, proc: proc, groups: groups, peers: &n.peers}
	n.memberLog = memberLog{cfg: c, id: id, meta: n.meta, peers: &n.peers}
	n.preference = preference{
		cfg: c, id: id, meta: n.meta, proc: proc, groups: groups, writer: &n.writer, peers: &n.peers, clocks: &n.clocks,
		memberLog: &n.memberLog, contests: map[uint32]*contest{},
	}
	n.hurry = hurry{
		cfg: c, proc: proc, groups: groups, peers: &n.peers, transport: &n.transport, seek: &n.seek,
		readiness: &n.readiness,
	}
	return n
}
