package cluster

import pb "go.etcd.io/raft/v3/raftpb"

// newNode creates a node and wires its components together. It does not access the disk.
func newNode(cfg Config) *Node {
	n := &Node{cfg: cfg}
	n.meta = newMeta(cfg.Level, &n.Number)
	c := &n.cfg
	id := &n.identity
	proc := &n.proc
	groups := &n.groups
	n.groups = replicas{
		id: id, meta: n.meta,
		proposal: &pb.Message{Type: pb.MsgProp.Enum(), From: &n.Number, Entries: []*pb.Entry{{}}},
	}
	n.store = store{
		cfg: c, id: id, proc: proc, groups: groups, writer: &n.writer,
		quarantinedLogs: &n.Aside, membersFile: membersFile(cfg.Announce),
	}
	n.writer = writer{cfg: c, proc: proc, groups: groups, store: &n.store, peers: &n.peers, clocks: &n.clocks}
	n.writer.run = n.writer.runWrite
	n.writer.ended = n.writer.endedLater
	n.lossDetector = lossDetector{
		cfg: c, id: id, meta: n.meta, proc: proc, groups: groups, store: &n.store, writer: &n.writer, peers: &n.peers,
	}
	n.peers = peers{
		cfg: c, id: id, meta: n.meta, proc: proc, groups: groups, store: &n.store, keys: &n.keys,
		leadership: &n.leadership,
		byNumber:   map[uint64]*peer{}, metaAddr: map[uint64]Addr{}, inbound: map[*Link]struct{}{},
	}
	n.transport = transport{
		cfg: c, id: id, meta: n.meta, proc: proc, groups: groups, peers: &n.peers, keys: &n.keys,
		bootstrapper: &n.bootstrapper, epochs: &n.epochs, events: n, unauthenticated: map[*Link]struct{}{},
	}
	n.outbox = outbox{proc: proc, groups: groups, peers: &n.peers}
	n.keys = keyring{cfg: c, id: id, meta: n.meta, groups: groups}
	n.broadcasts = broadcasts{cfg: c, proc: proc, peers: &n.peers}
	n.clocks = clocks{cfg: c, id: id, proc: proc, groups: groups, peers: &n.peers}
	n.readiness = readiness{
		cfg: c, id: id, meta: n.meta, proc: proc, groups: groups, store: &n.store, writer: &n.writer, peers: &n.peers,
		epochs: &n.epochs,
	}
	n.stopPermission = stopPermission{
		cfg: c, id: id, meta: n.meta, proc: proc, groups: groups, peers: &n.peers, roster: &n.roster,
		readiness: &n.readiness, leadership: &n.leadership, leaderTicks: map[uint32]uint64{},
	}
	n.readiness.archive = ArchiveTracker{id: id, meta: n.meta, store: &n.store, writer: &n.writer, peers: &n.peers}
	n.discovery = discovery{
		cfg: c, id: id, proc: proc, groups: groups, store: &n.store, peers: &n.peers, bootstrapper: &n.bootstrapper,
	}
	n.discovery.joinCheck = joinCheck{
		cfg: c, id: id, proc: proc, store: &n.store, groups: groups, readiness: &n.readiness,
	}
	n.bootstrapper = bootstrapper{
		cfg: c, id: id, meta: n.meta, proc: proc, groups: groups, store: &n.store, writer: &n.writer, roster: &n.roster,
		start: n.start,
	}
	n.roster = roster{
		cfg: c, id: id, meta: n.meta, proc: proc, groups: groups, lossDetector: &n.lossDetector, peers: &n.peers,
		store: &n.store, keys: &n.keys, discovery: &n.discovery, epochs: &n.epochs, propose: n.Propose,
	}
	n.epochs = epochs{
		cfg: c, id: id, meta: n.meta, proc: proc, groups: groups, store: &n.store, writer: &n.writer,
		lossDetector: &n.lossDetector, peers: &n.peers, sendNews: n.readiness.sendNews, newGroup: n.newGroup,
	}
	n.forcedRecovery = forcedRecovery{
		cfg: c, id: id, meta: n.meta, proc: proc, groups: groups, store: &n.store, peers: &n.peers, epochs: &n.epochs,
	}
	n.problemLog = problemLog{cfg: c, id: id, proc: proc, groups: groups, peers: &n.peers}
	n.memberLog = memberLog{cfg: c, id: id, meta: n.meta, peers: &n.peers}
	n.leadership = leadership{
		cfg: c, id: id, meta: n.meta, proc: proc, groups: groups, writer: &n.writer, peers: &n.peers, clocks: &n.clocks,
		memberLog: &n.memberLog, contests: map[uint32]*contest{},
	}
	n.fastBootstrap = fastBootstrap{
		cfg: c, proc: proc, groups: groups, peers: &n.peers, transport: &n.transport, discovery: &n.discovery,
		readiness: &n.readiness,
	}
	return n
}
