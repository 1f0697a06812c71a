package core

import (
	"github.com/laurocaetano/foxtail/engine/keyspace"
	"github.com/laurocaetano/foxtail/engine/value"
)

// PrefetchMax is the maximum number of keys that one call of Prefetch loads into the CPU cache.
const PrefetchMax = keyspace.PrefetchMax

// prefetched decodes a log entry's commands ahead of running them, and loads their data into the CPU cache. The field
// keys holds the argument of each command that is probably a key. args2 and args3 hold the next two arguments, which
// may name a field or member.
//
// Keys are loaded in groups, so that their cache misses overlap. One short operation has too few keys for that, so a
// group can span several commands, scripts and transactions.
type prefetched struct {
	commands []prefetchedCommand
	next     int      // commands[next:] have not run
	args     [][]byte // args holds the arguments of all decoded commands.

	keys, args2, args3 [][]byte

	records    keyspace.Prefetcher
	emptySpace *keyspace.Space // stands for the parts of database 0 that are elsewhere
	fields     value.Prefetcher

	data *dataset
}

type prefetchedCommand struct{ db, from, to int }

func (p *prefetched) hasCommands() bool { return p.next < len(p.commands) }

// nextCommand returns the next decoded command. The caller must call resetIfDrained after running the command.
func (p *prefetched) nextCommand() (db int, args [][]byte) {
	x := p.commands[p.next]
	p.next++
	return x.db, p.args[x.from:x.to:x.to]
}

// resetIfDrained empties the lists of decoded commands and arguments once all commands have run, so that the lists do
// not keep the log entry in memory.
func (p *prefetched) resetIfDrained() {
	if !p.hasCommands() {
		const argsKept = 16 << 10 // growing the list again would take a tenth of a command with many elements
		clear(p.args)
		if cap(p.args) > argsKept {
			p.args = nil
		}
		p.commands = p.commands[:0]
		p.next = 0
		p.args = p.args[:0]
	}
}

// discardCommands drops the decoded commands that have not run.
func (p *prefetched) discardCommands() {
	p.next = len(p.commands)
	p.resetIfDrained()
}

// init allocates the queues for prefetching keys into the CPU cache. args2 and args3 hold the arguments that may name a
// field of each key. emptySpace stands in for the slot ranges of database 0 that are on other shards.
func (p *prefetched) init() {
	p.emptySpace = keyspace.New([4]uint64{})
	p.commands = make([]prefetchedCommand, 0, PrefetchMax)
	p.keys, p.args2, p.args3 = make([][]byte, 0, PrefetchMax), make([][]byte, 0, PrefetchMax),
		make([][]byte, 0, PrefetchMax)
}

// Prefetch loads these keys into the CPU cache, so that the cache misses of the next reads overlap.
// It takes the first PrefetchMax keys.
func (e *Engine) Prefetch(db int, keys [][]byte) { e.prefetched.loadKeys(db, keys) }

// loadKeys loads keys of database db into the CPU cache. It skips a single key, because only the cache misses of
// several keys can overlap.
func (p *prefetched) loadKeys(db int, keys [][]byte) {
	if len(keys) > 1 && db >= 0 && db < len(p.data.dbs) {
		p.load(db, keys)
		p.records.Done()
	}
}

// load prefetches keys into the CPU cache, and returns false if the database has no keyspace. REQUIRES: db is a valid
// database number.
func (p *prefetched) load(db int, keys [][]byte) bool {
	r := &p.records
	// r.In[0] is the keyspace of all keys. In a partitioned database 0, r.In[i] is the keyspace of keys[i] instead.
	if r.In[0], r.Several = p.data.dbs[db].space, p.data.ownership.isPartitioned && db == 0; r.Several {
		keys = keys[:min(len(keys), PrefetchMax)]
		for i, key := range keys {
			if r.In[i] = p.data.dbs[p.data.keyspaceNumberOf(0, key)].space; r.In[i] == nil {
				r.In[i] = p.emptySpace
			}
		}
	}
	if r.In[0] == nil {
		return false
	}
	r.Load(keys)
	return true
}

// decode decodes a limited number of consecutive commands from an entry, and loads their keys into the CPU cache. It
// stops at any other kind of operation. If a command is malformed, the commands before it still run. REQUIRES: r has
// read the first command's opcode.
func (p *prefetched) decode(r *batchReader, commandsMax int) {
	for {
		from := len(p.args)
		db, args := r.command(p.args)
		if r.err != nil {
			break
		}
		p.args = args
		p.commands = append(p.commands, prefetchedCommand{db, from, len(args)})

		if len(p.commands) == commandsMax || len(p.args) >= argsKeptMax || !r.more() || r.data[r.pos] != opCommand {
			break
		}
		r.pos++
	}

	// Prefetching overlaps the cache misses of several commands, so it is skipped for a single command at the end of
	// the batch. It is also skipped if an earlier group has covered these commands.
	if len(p.commands) > 0 && r.pos > r.prefetchedTo && (len(p.commands) > 1 || r.more()) {
		p.loadAhead(r, r.pos, p.commands[0].db)
	}
}

// loadAhead prefetches a group of keys of database db into the CPU cache. The group has the keys of the commands that
// are already decoded, followed by the keys of later operations in the batch. from is the byte offset of the first
// such operation. loadAhead sets r.prefetchedTo to the end of the last operation that the group covers fully.
func (p *prefetched) loadAhead(r *batchReader, from, db int) {
	p.keys = p.keys[:0]
	p.args2 = p.args2[:0]
	p.args3 = p.args3[:0]
	for _, x := range p.commands {
		args, _ := SplitOnce(p.args[x.from:x.to])
		if x.db == db {
			p.noteCommand(args)
		}
	}
	ahead := batchReader{data: r.data, pos: from}
	r.prefetchedTo = from
	for n := 0; n < PrefetchMax && len(p.keys) < PrefetchMax && p.noteOperation(&ahead, db); n++ {
		r.prefetchedTo = ahead.pos
	}
	p.loadNoted(db)
}

// noteKey queues a key and the two arguments after it for prefetching. It returns false if the queue is full.
func (p *prefetched) noteKey(key, arg2, arg3 []byte) bool {
	if len(p.keys) == PrefetchMax {
		return false
	}
	p.keys = append(p.keys, key) // Unlike a tuple assignment, a separate append stores only the new length.
	p.args2 = append(p.args2, arg2)
	p.args3 = append(p.args3, arg3)
	return true
}

// loadNoted loads the queued keys into the CPU cache, with the fields or members that args2 and args3 name.
func (p *prefetched) loadNoted(db int) {
	if len(p.keys) > 1 && db < len(p.data.dbs) && p.load(db, p.keys) {
		for i := range p.keys {
			p.fields.Add(p.records.Object(i), p.args2[i], p.args3[i])
		}
		p.fields.Run()
		if p.data.indexes.anyDefined {
			p.data.indexes.prefetch(db, p.keys)
		}
	}
	p.records.Done()
	// The queue would otherwise keep a large log entry in memory.
	clear(p.keys)
	clear(p.args2)
	clear(p.args3)
}

// noteCommand queues the argument that is probably the command's first key for prefetching. It returns false if the
// queue is full.
func (p *prefetched) noteCommand(args [][]byte) bool {
	// The two prefixes match all forms of EVAL and FCALL.
	if len(args) > 3 && len(args[0]) > 3 && (EqualFold(args[0][:4], "eval") || EqualFold(args[0][:4], "fcal")) {
		return p.noteKey(args[3], nil, nil) // The script and the number of keys come first.
	}
	arg2, arg3 := value.FieldArgs(args)
	// Nothing is queued for a command without arguments, or for ONCE, whose first argument is not a key.
	return len(args) < 2 || IsOnce(args) || p.noteKey(args[1], arg2, arg3)
}

// loadQueued loads the keys of a transaction's next commands into the CPU cache, and returns the number of commands
// covered.
func (p *prefetched) loadQueued(queued []Queued) (n int) {
	p.keys = p.keys[:0]
	p.args2 = p.args2[:0]
	p.args3 = p.args3[:0]
	for n < len(queued) && queued[n].DB == queued[0].DB && p.noteCommand(queued[n].Args) {
		n++
	}
	p.loadNoted(queued[0].DB)
	return n
}

// noteOperation queues the keys of the command or transaction at r for prefetching. It returns false for any other
// operation, and if the keys do not all fit or belong to another database.
func (p *prefetched) noteOperation(r *batchReader, db int) bool {
	const argsMax = 64 // skipping more takes longer than a cache miss
	kind := r.kindAfterAttrs()
	commands := 1
	allQueued := kind == opCommand || kind == opExec
	if kind == opExec {
		// A transaction begins with its database and its watches. Each watch has a database, a key and a log index.
		r.db()
		for n := r.count(); n > 0 && allQueued; n-- {
			allQueued = r.db() == db && p.noteKey(r.bytes(), nil, nil)
			r.uint()
		}
		commands = r.count()
	}

	for allQueued = allQueued && commands <= PrefetchMax; commands > 0 && allQueued; commands-- {
		var firstArgs [4][]byte
		commandDB, n := r.db(), r.count()
		for i := range min(n, argsMax) {
			arg := r.bytes()
			if i < len(firstArgs) {
				firstArgs[i] = arg
			}
		}
		allQueued = commandDB == db && n <= argsMax && p.noteCommand(firstArgs[:min(n, len(firstArgs))])
	}
	return allQueued && r.err == nil
}

// Prefetch loads the next keys of a command into the CPU cache. Every step-th argument is a key, and the handler calls
// Prefetch before the key at argument arg.
func (c *Call) Prefetch(arg, step int) {
	// Only the first key of each group of PrefetchMax keys loads the group, unless that key is the last.
	if (arg-1)%(step*PrefetchMax) != 0 || len(c.Args) <= arg+step {
		return
	}
	keys := c.e.prefetched.keys[:0]
	for ; arg < len(c.Args) && len(keys) < PrefetchMax; arg += step {
		keys = append(keys, c.Args[arg])
	}
	c.e.prefetched.load(c.db, keys)
	c.e.prefetched.records.Done()
}
