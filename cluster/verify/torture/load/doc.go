// Package load runs clients that use a cluster during faults, and checks every reply. The clients know only the
// addresses of the nodes.
//
//	l := load.Start(load.Options{Addrs: addrs, Seed: 7})
//	...                          // break things
//	l.Stop()
//	err := l.Verify(addr)        // after restarts: reads everything again
//	r := l.Report()              // r.Problems is what is wrong
//
// # Checks
//
//	L1  The calls on every key are linearizable (package history): registers with SET,
//	    WATCH and scripts, counters, texts, pairs written in MULTI, queues with blocked
//	    clients, keys that expire. After some calls a new key takes the place of the old
//	    one, which is read a last time and checked while the load continues.
//	L2  No acknowledged write is ever lost: keys that no client writes any more are read
//	    again all the time, and all of them by Verify.
//	L3  A counter that all clients share counts each acknowledged INCR once, and no other
//	    except those of unknown outcome.
//	L4  A subscriber receives the messages of a publishing connection at most once and in
//	    their order. With Options.Jobs, no subscriber stays connected and deaf: neither after an error reply to
//	    SUBSCRIBE, nor at a node that answers its PING while others publish.
//	L5  A key does not expire before its time, unless clocks were moved (Moved).
//	L6  Error replies are those that docs/reference/errors.md names.
//	L7  A reader of the changes of that counter by FOXTAIL CHANGES gets each once, in order.
//	L8  The tokens of a lock only rise, and none is given twice. Nobody takes a lock from its holder before its time,
//	    unless clocks were moved.
//	L9  Transactions over several keys are strictly serializable (package serial): lists that grow and are read whole,
//	    in MULTI and in scripts, some after WATCH, in pipelines, or sent again by ONCE. After some transactions, new
//	    keys take the place of the old ones, which are read a last time and checked while the load continues.
//	L10 Each reply of FT.SEARCH is that of a scan at a moment between request and reply (package documents), while
//	    hashes and JSON documents change and expire, and indexes are created over them and dropped.
//	L11 Each reply of VSIM is that of a scan (package vectorsets), while vectors are added, replaced and removed, and
//	    the leader chooses their links.
//	L12 With pop-delivery at-least-once, each acknowledged job reaches a worker or is in its list or sorted set.
//	    Otherwise no job reaches two workers. No outage gives a worker an error that would end a library's process.
//	    The report counts repeated and lost jobs.
//
// A call without a reply, or with -UNCERTAIN, may take effect at any later time. Every
// other error reply means that the call was not applied, and is checked as such.
//
// Some clients read at one node only. While it is paused or cut off, their reads wait in
// its sockets: a replaced leader must not serve them when it wakes up.
//
// There is one goroutine per client, and one that checks keys. Memory is bounded: of a key
// that was checked only a fingerprint of its value stays, and the oldest of these keys are
// read again, deleted and forgotten. Only the history of documents stays until the end.
package load
