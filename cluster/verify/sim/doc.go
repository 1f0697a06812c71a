// Package sim is a deterministic simulator. It runs whole clusters of the real node code (sessions, Raft, the log, and
// the engine as the state machine) in one goroutine and in virtual time, injects faults, and checks what the nodes do
// and reply.
//
//	r := sim.Run(sim.Options{Seed: 42})
//	if r.Err != nil { ... }              // what is wrong; r.Tail has the events before
//
// A seed decides everything. The same seed gives the same run, bit for bit
// (Result.Hash; a test checks this). These commands run many seeds, or repeat one:
//
//	foxtail torture --sim 1000 --seed 5000
//	go test ./cluster/verify/sim -run TestSeeds -seeds 1000 -seed 5000
//	go test ./cluster/verify/sim -run TestSeeds -seeds 1000 -seed 5000 -deep
//	go test ./cluster/verify/sim -run TestSeeds -seeds 1000 -seed 5000 -runs shards
//	go test ./cluster/verify/sim -run TestSeeds -seeds 1 -seed 5078 -follow
//	go test ./cluster/verify/sim -run TestSeeds -seeds 1 -seed 5078 -shrink 100
//	go test ./cluster/verify/sim -run TestSeeds -seeds 100 -only "kill scripts"
//	go test ./cluster/verify/sim -run TestRecoveries -recoveries 1000
//	go test ./cluster/verify/sim -run 'TestSites$' -sites 1000 -seed 5000
//
// Only tests and foxtail torture use the package; no code that serves clients imports it. A run uses coroutines, but
// no concurrent goroutines. Most of its time is spent in the nodes' own code.
//
// # What is simulated
//
// One queue of events (events.go) drives everything. Each process runs on its own machine. A turn, which is one
// iteration of a node's event loop, takes as much virtual time as its fsyncs and requests (proc.go). Connections are
// ordered streams that stall, slow down or break at any byte (net.go). Disks lose or tear unsynced writes, fill up,
// stall, and fail (wal.MemFS). Wall clocks drift and jump. Clients make the calls of package history, mostly just
// before and after faults (load.go, op.go). Operators add, remove, replace, promote and demote nodes (operator.go).
// faults_table.go lists the faults.
//
// In half of the runs, all nodes start with the same list of addresses, in any order, and some start without the disk
// that they had a moment ago. The nodes discover their cluster by themselves, also at new addresses
// (faults_addresses.go). In a quarter of the runs, the nodes start with a released version, and an operator upgrades
// them one at a time, and sometimes rolls back (upgrade.go).
//
// In half of the runs, learners stand in for absent voters, and machines are replaced under new names
// (faults_replacement.go).
//
// In two of three runs, the clients of group 1 use sessions: they speak RESP over simulated sockets to node.Core, as
// in production (session.go). They send pipelines in pieces of random sizes, do not always wait for replies, block,
// WATCH over several turns, and disconnect. Applying an entry is suspended at random. A script counts as long after 60
// steps, and then needs a verdict, which is a log entry that keeps or kills it. In some runs, clients keep changing
// the cluster's maxmemory, so that writes are refused and keys are evicted. In most of those runs, databases also have
// their own limits and policies (applications.go). Clients of the other groups, and of group 1 in the remaining runs,
// call cluster.Node directly.
//
// In some runs the cluster first replicates from Redis (source.go), until REPLICAOF NO ONE. The connections to that
// primary break, and the primary restarts with another history.
//
// In other runs there is a second shard with as many nodes, and the database of all clients moves back and forth
// between the two shards (shards.go). In half of these runs the database is partitioned at some time, and then its slot
// ranges move. In half of them, the second shard is added under load (shard_growth.go). Forwarded sessions often have a
// small window, and some runs keep flushing the databases instead of checking the other clients' keys (flushes.go).
//
// Faults never exceed what Foxtail guarantees to survive. Where disks are permanently lost or restored from an old
// copy, or nothing is on disk, only a minority of the voters is hit, and only when the other voters have all entries.
// A log also loses its end while only a bare majority has the newest writes (faults_damage.go).
// With everysec and no, a majority that loses power may lose what it had not synced. In a quarter of these runs, each
// process has its own appendfsync.
//
// One in ten runs has a disaster (faults_disaster.go), and with -disaster every run has one.
// Either all machines lose power, get old snapshots of their disks, and start in any order. Those snapshots were taken
// one at a time, while clients wrote and no database moved. Or all nodes but one are permanently lost, an operator
// recovers that node, and new nodes join. A period without faults follows, so that later writes are tested. Clocks are
// correct in these runs.
//
// For each disk, the checkers know from when to when it may lack entries, and because of which fault (rollback.go).
// Entries that more than half of the voters lacked at the same time may be lost. All other entries must remain, and all
// nodes must continue from the same log.
//
// One in five runs with sessions is audited, and -audit selects only such runs (audit.go). Their faults come one or two
// at a time, and hold until C22 is checked. With a disaster, one node is recovered, and an old member returns.
//
// # Deep runs
//
// An ordinary run draws ten faults from fifty kinds, and seldom changes its members. A deep run (-deep, deep.go) has a
// few kinds of faults at a high rate, a busy operator, tiny limits and slow background work, after FoundationDB's
// BUGGIFY and TigerBeetle's swarm testing. Any log message of a node can begin or end a fault, so the product needs no
// hooks. Deep runs also swap addresses, mix an in-memory node with durable nodes, and check C41 to C43. Their
// operator restarts nodes with permission to stop (operator_stop.go), and restores the disk of a former sole voter
// (faults_sole_voter.go).
//
// # The liveness phase
//
// Before the faults of a run end, the run heals only a quorum of each group, often without the leader (liveness.go).
// The other nodes keep their faults, and each gets a permanent one: it is frozen, down, in a crash loop, wholly or
// partly cut off, connected only to a learner, behind slow or narrow links, or its disk is slow, stalled or full. In a
// third of the runs, a follower has just fallen far behind. Clients at each voter of the quorum then read, write and
// run long scripts on every shard.
//
// More nodes are healed if the chosen quorum alone could not make progress (quorum.go): if the members change, if one
// of its disks has lost acknowledged entries, if the leader belongs to another healthy quorum, or if the leader's links
// are only mildly slow.
//
// # Scenarios
//
// After any change of the code, a seed produces different events, and may no longer reach the fault that it had found.
// A failing seed therefore becomes a scenario, in which a script makes
// each step (scenario_test.go). Scenarios also measure the write rate while one node has a fault:
//
//	TEST_LONG=soak go test ./cluster/verify/sim -run 'TestWriteRate|TestSlowMember' -v
//
// The clients of random runs write only small values. Large writes, which wait until eviction has made room for them,
// are therefore covered by scenario_postponed_test.go.
//
// # Checks
//
//	C1  Every entry that a state machine gets is the same on all nodes: index, term,
//	    time, seed, data, and the entry before it (checker.go).
//	C2  Terms and times in a log never go back, and a clock that is wrong by seconds or years sets no time ahead.
//	C3  A term has at most one leader.
//	C4  Each proposal is applied at most once, and never if it was reported as not applied.
//	C5  Exactly one outcome is reported for each proposal, to its own proposer.
//	C6  The whole state has the same hash at the same index: after applying, in a
//	    snapshot, after a restore, and at the end.
//	C7  The calls on every key are linearizable, with a last read of all keys
//	    (check.go). A write of unknown outcome is looked up in the log: it happened
//	    before its entry was first applied, or never. Acknowledged writes are in the log.
//	    The requests of one connection happen in their order, also behind large replies (pipelines.go).
//	    A script that seldom writes reads the latest value and writes once, also during moves (scripts.go).
//	C8  A node stops, or fails to start, only after a fault of its disk, and it does stop
//	    after a failed sync.
//	C9  When faults end, every member soon takes writes. All members get the votes that
//	    group 0 wants for them, and the same state. No key is left past its deadline.
//	C10 The replies of a connection are those to its requests, in their order. Without
//	    faults every client soon has its replies, even if the leader changes.
//	C11 A node with a corrupted, shortened, zeroed or deleted file runs under all other checks, or refuses to start
//	    and names a remedy that works. No other fault makes a node report a lost end of its log. A running node
//	    replaces a damaged snapshot (scenario_damage_test.go).
//	C12 A node without events and without work sleeps.
//	C13 Entries vanish only if more than half of the voters lacked them at the same time. Then all nodes
//	    continue from the same log, and none serves reads from another one. Keys that are first used
//	    after such a loss are checked as always (C7). While syncs hang, everysec loses two seconds at most.
//	C14 All entries are soon durable at every node, as WAITAOF needs it.
//	C15 While the cluster replicates from Redis, each node has the primary's data as of the same offset, and all
//	    of the primary's data after REPLICAOF NO ONE (source.go).
//	C16 After each entry, each part of the database belongs to at most one shard, and in the end to exactly one.
//	    No data is left at the other shards.
//	C17 After each entry that changes keys, the stream of FOXTAIL CHANGES has a new last entry. A consumer that
//	    copies all keys and follows the stream has the database as of some log entry (consumer.go).
//	C18 The tokens of a lock only rise, in the log and for its clients, and none is given twice. A lock stays with its
//	    holder until it is released or expires. Each waiting client eventually gets the lock (locks.go).
//	C19 At the end, RANGE replies at each node with all keys in their order, whatever shards they are on (ranges.go).
//	    While parts move, RANGE, KEYS, DBSIZE and RANDOMKEY see each lasting key once, and no later write of their
//	    connection (census.go).
//	C20 Each reply of FT.SEARCH and FT.AGGREGATE is that of a scan at a moment between request and reply, or in its
//	    transaction. The pages of a cursor, read at any nodes, make up such a reply or end with an error.
//	    At each snapshot, after each restore and at the end, each index equals a rebuilt one (search.go).
//	C21 Each reply of VSIM is that of a scan. Edits of links change only the set that they were chosen for, each graph
//	    is sound, and in the end no vector waits for links (vectors.go). C6 compares the graphs of all nodes.
//	C22 While a fault holds, the status, PING and /readyz agree with GET and SET at each node. The first step that the
//	    status advises restores service, and creates no second cluster (package audit, A1 to A4).
//	C23 A subscriber gets every message once, or is disconnected. No outage refuses its SUBSCRIBE (pubsub.go).
//	C24 With -priorities, the voters with the highest priority lead all groups in the end, and stay (priorities.go).
//	C25 A login or request that is sent after a change of users was acknowledged is judged by the changed users. A
//	    refused write changes nothing, and a blocked call gets no element that was pushed after its user lost the
//	    permission (users.go).
//	C26 The recovered side never stops, and old members that can reach it do not serve, in any order of starts and
//	    pauses. An old quorum keeps the client writes that it has acknowledged since the recovery, until an operator
//	    chooses. Otherwise the old members keep their files and rejoin, also if keys have expired there. No archive
//	    mixes the two histories, and every node reports the loss (recovery_test.go). If the metadata is lost with a
//	    shard whose survivor has missed moves, the refusals and the status lead to the same recoveries. Each range then
//	    has one owner, and no later write is lost (scenario_recovery_test.go). A recovered node that meets a running
//	    quorum at its start yields or stands by, and that quorum loses nothing. Old members keep their data beside a
//	    recovered copy or an outdated survivor, and a forgotten clone loses no write (scenario_clone_test.go).
//	C27 If all nodes ask for permission to stop, each gets it, one at a time, and only while the others are a
//	    connected quorum (stop_permission_test.go).
//	C28 While all other nodes keep their faults, a healthy quorum soon has eight seconds without an election. In the
//	    last two, all requests succeed with normal latency. In the scenarios, one faulty node leaves the others half
//	    of their write rate, and 90 % after a minute, and a fast copy of 100 s ends under load in a full cache.
//	C29 With late, stale and partial DNS answers, lost volumes and scaling, no second cluster begins beside data, no
//	    two members have one name, no wanted member is removed, and the members match the pods
//	    (pods_test.go).
//	C30 Deadlines share entries, but not during an upgrade. No read and no client-side cache shows an expired key for
//	    longer than a commit takes, whatever the node's clock says. A timeout or lease is late by at most a tenth of
//	    its length, and by 100 ms (scenario_timers_test.go).
//	C31 Without a fault, a priority or an operator's request, the leader never changes, however busy it is
//	    (busy_leader.go).
//	C32 A removal is not confirmed while the quorum needs the node, and that node can be elected
//	    (scenario_members_test.go).
//	C33 The status names each leaving member, and reports no fault that was not injected (status_claims.go).
//	C34 With pop-delivery at-least-once, each acknowledged job is written to a worker or is in its queue, and no job
//	    repeats without a fault, even for a slow reader or in a move. Otherwise no job repeats at all. No outage gives a
//	    worker an error that ends its process (queues.go). A push serves no worker that its node has seen leave
//	    (queues_departure.go).
//	C35 Without a fault, no member of a full cache refuses a request during snapshots and consistency checks, and a
//	    check holds no writes. The runs with evictions end with this phase (full_cache.go).
//	C36 A detached copy of a shard has exactly the keys and values that the shard serves. Each lasting key is in the
//	    copy of a shard, unless a shard reports a handover (shard_copies.go).
//	C37 A new cluster of three or more nodes survives the loss of any one node from its first acknowledged write on
//	    (faults_bootstrap.go, scenario_bootstrap_test.go).
//	C38 When machines are replaced under new names, learners take the votes of the dead members, and the cluster passes
//	    C28 and C9 before anybody removes those members (faults_replacement.go, scenario_replacement_test.go).
//	C39 Once the cluster is quiet, every value in a client-side cache is current, in each mode of tracking, also after
//	    long reads and rollbacks. With one shard, a node never omits the invalidation of a change (caches.go).
//	C40 In the end, every blocked call of a live process has a waiting client (waiters.go).
//	C41 No prefix of a log has two membership changes after its commit index (members.go).
//	C42 After the same entry, all nodes have the same voters and learners, except for a learner that a snapshot
//	    lists before the log adds that learner (members.go).
//	C43 No removal leaves voters whose majority needs a node that is down, frozen, cut off or out of disk space
//	    (quorum_removal.go).
//	C44 While its key moves, each waiting client has a blocked call at the key's owner, with its first deadline and
//	    stream position. The call returns after a write or CLIENT UNBLOCK, and not without a reason (sleepers.go).
//	C45 A flush, with all its retries inside ONCE, empties each slot range and database at most once, and never after
//	    its OK. That reply means that all of them were emptied (flushes.go).
//	C46 Until ABANDON, a durable shard serves its data again when its disks return, also after a start with empty
//	    volumes, or after the removal of its members (shard_return.go).
//	C47 No read returns data whose deadline had passed long before the read was sent, also after restarts and pauses.
//	    The margin grows with the errors of the clocks. Reads beside a full or stalled disk are not judged
//	    (workload_expiry.go).
//	C48 No entry evicts a key of a database whose rule is noeviction, while rules change, databases move and nodes take
//	    snapshots. A database's limit refuses no command that moves a job (applications.go).
//	C49 A site gains no vote without a switchover or a recovery (sites_test.go).
//	C50 After a switchover is confirmed, the loss of the old site stops nothing and loses nothing.
//	C51 A switchover ends after any faults, and under full load, and the voters are then at one site.
//	C52 A slow or silent standby delays no write, even if a switchover to it was requested.
//
// # Exceptions
//
// A passing seed proves the checks above, apart from these exceptions. The table in exceptions.go quotes the sentence
// of the manual that permits each one, and bounds the share of the runs that may need it. TestSeeds and foxtail torture
// --sim print the counts, and fail if a count is too far above its bound for unlucky seeds to explain it.
//
// The operator repairs the cluster (operator_repairs.go):
//
//	recovery-on-learner         C9       Only learners have entries that a voter has lost, so a demoted one is recovered.
//	metadata-recovery           C9       Restored disks have left the metadata group without a quorum.
//	forgotten-node-emptied      C9       No member that a removed node knows is left to tell it of its removal.
//	removed-node-emptied        C9       A node knows of its removal, but has not left all its groups in time.
//	join-list-renewed           C9       A node that has only outdated addresses restarts with the current list.
//	members-file-deleted        C11      A refill refuses a corrupted members file, which is then deleted.
//	leader-healed               C28      The leader is only mildly slow, or belongs to another healthy quorum.
//
// A check is relaxed:
//
//	leaving-member-idle         C9, C28  A member whose removal has begun takes no writes.
//	dead-member-votes           C38      A removal has left no learner that could take a dead member's vote.
//	advice-for-lost-machine     C22      The first step of the status concerns a destroyed machine, and is skipped.
//	older-snapshot              C6       An in-memory node has released its state, and then gets an older snapshot.
//	demoted-node-unprobed       C28      A node that has lost and regained its vote is not measured again.
//	no-healthy-quorum           C28      So many voters have lost entries that the latency is not checked.
//	loss-of-copy-unreported     C13      The cluster does not report the entries that restored disks lack.
//	watch-ended-by-move         C7       EXEC aborts, and data has moved since its WATCH.
//	watch-ended-by-fault        C7       EXEC aborts, and a forwarded session may have ended since its WATCH.
//	worker-sees-shard-down      C34      A worker gets an error while its node finds no quorum of the other shard.
//	job-repeated-by-removal     C34      A job repeats after the faults, and a late removal has ended its worker's node.
//	flush-repeated-by-move      C45      A flush without ONCE empties a range twice, and data has moved meanwhile.
//	handover-awaits-receipt     C9, C10  A handover awaits a receipt: the pop was recent, or the log's time was ahead.
//
// A fault is withheld:
//
//	votes-kept                  C9, C13  Nobody is demoted or removed while a machine is destroyed or restored.
//	last-voters-spared          C9, C13  One of the last two voters is in memory and has no successor, and does not end.
//	empty-node-keeps-address    C9       An empty node keeps its address until it has replaced its former member.
//	witnesses-kept-reachable    C7, C13  The faults pause when a sole voter starts from its old disk.
//	copies-retaken              C7, C13  The disk snapshots of a disaster are taken again if a node has joined since.
//
// # Testing the checks
//
// Package planted builds the simulator with deliberate bugs, and proves for each check that a scenario or a search
// through seeds (hunt_test.go) makes the check fail. A new check needs such a bug too.
//
//	TEST_LONG=1 go test ./cluster/verify/sim/planted -v
//
// Not caught in 80 seeds, because other rules prevent the damage: votes that are written but
// not synced (the entries of the new term are synced moments later, and a restarted voter
// does not vote), a change of members applied before its commit is durable (I10, which the
// scripts of package cluster check), and the time of a received snapshot forgotten.
//
// Several redundant guards protect a node's assumptions about another node's log, and an overly optimistic status
// rarely coincides with the failure that would expose it. Separate tests therefore check each guard:
// log_matching_test.go, placement_moves_test.go and recover_test.go of package cluster, and
// fault_tolerance_test.go of resp/health.
package sim
