//go:build linux && !race

package core

import (
	"bytes"
	"cmp"
	"fmt"
	"math/rand/v2"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

// TestAmplification checks, for every command, that a small request cannot cause unbounded work or memory use.
// amplify_derive_test.go derives requests from each command's syntax, and amplify_requests_test.go has handwritten
// ones. A probe measures each request independently of the engine's own accounting. The test does not run under the
// race detector, which multiplies CPU times by ten. At scale 10, a single pass over one key takes longer than the time
// allowed between two yields. With TEST_LONG=1, -run 'TestAmplification/1x/^sort$' tests one command, and -seed selects
// other optional arguments.
//
//ci:quiet on a virtual machine, other load multiplies the CPU time of page faults and cache misses
func TestAmplification(t *testing.T) {
	tier.Slow(t)
	for _, scale := range []int{1, 10} {
		t.Run(fmt.Sprint(scale, "x"), func(t *testing.T) {
			a := newAmplifier(t, scale)
			for _, row := range Commands() {
				if row.Do == nil {
					continue
				}
				t.Run(row.Name, func(t *testing.T) {
					for _, failure := range a.testCommand(t, row) {
						t.Error(failure)
					}
				})
			}
			if scale == 1 {
				t.Run("planted escapes", a.checkProbeFindsViolations)
			}
		})
	}
}

// sendMode is a way to send a request.
type sendMode string

const (
	alone      sendMode = "alone"
	inMulti    sendMode = "in MULTI"
	inScript   sendMode = "in a script"
	inOnce     sendMode = "in ONCE"
	replicated sendMode = "with a replica and a change stream"
	nearlyFull sendMode = "just below the ceiling of memory"
)

// request is a command under test, with its setup and its expected outcome.
type request struct {
	args          [][]byte
	setup         [][][]byte // setup commands
	wantsOOM      bool       // the reply must be -OOM
	isPartitioned bool
}

// amplifier holds the fixtures and the requests of TestAmplification for one scale.
type amplifier struct {
	sizes
	fixtures    *fixtures
	handwritten map[string][]request // handwritten requests by command name
	buffer      []byte
}

func newAmplifier(t *testing.T, scale int) *amplifier {
	a := &amplifier{sizes: sizes{scale: scale, elements: 10_000 * scale, repeats: 2000}, buffer: make([]byte, 64<<10)}
	a.fixtures = newFixtures(t, a.sizes)
	a.handwritten = map[string][]request{}
	for _, r := range handwrittenRequests(t, a) {
		row, fault := a.fixtures.values.open(t, nil).Resolve(r.args)
		if fault != "" {
			t.Fatalf("%s: %s", describeArgs(r.args), fault)
		}
		a.handwritten[row.Name] = append(a.handwritten[row.Name], r)
	}
	percent := debug.SetGCPercent(-1) // Without garbage collection, GC assists cannot add to a request's CPU time.
	t.Cleanup(func() { debug.SetGCPercent(percent) })
	return a
}

// commandTrial is the state of the test of one command.
type commandTrial struct {
	*amplifier
	t                    *testing.T
	row                  *Command
	succeededOnLargeData bool
	lastError            Error
	failures             []string
}

// testCommand sends all requests for one command, and returns a description of each failure.
func (a *amplifier) testCommand(t *testing.T, row *Command) []string {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	tr := &commandTrial{amplifier: a, t: t, row: row}
	defer func(start time.Duration) { t.Log("CPU time:", threadCPU()-start) }(threadCPU())
	rng := rand.New(rand.NewPCG(cmp.Or(*seed, 1), uint64(nameHash([]byte(row.Name)))))
	sendDerived := func(withOptions bool) {
		for candidates := range a.deriveRequests(row, rng, withOptions) {
			for args := range candidates {
				if r := (request{args: args}); tr.send(r, alone) {
					tr.sendWrapped(r)
					break
				}
			}
		}
	}
	sendDerived(false)
	for _, r := range a.handwritten[row.Name] {
		tr.send(r, alone)
		tr.sendWrapped(r)
	}
	sendDerived(true)
	if reason, refuses := alwaysRefused[row.Name]; refuses && tr.succeededOnLargeData {
		tr.failures = append(tr.failures, "it has succeeded, although "+reason)
	} else if !refuses && !tr.succeededOnLargeData {
		tr.failures = append(tr.failures, "it never ran successfully against large data: "+
			"add a request to writtenRequests. The last error was: "+string(tr.lastError))
	}
	return tr.failures
}

func (tr *commandTrial) sendWrapped(r request) {
	const unpackMax = 7900
	if tr.row.Flags&NoMulti != 0 {
		return
	}
	tr.send(r, inMulti)
	if tr.row.Flags&NoScript == 0 && len(r.args) < unpackMax {
		tr.send(r, inScript)
	}
	if !tr.row.Has(Wraps) {
		tr.send(r, inOnce)
	}
	if tr.row.Flags&Write != 0 {
		tr.send(r, replicated)
	}
	if tr.row.Flags&Write != 0 && tr.fixtures.forCommand(tr.row).templates != nil && !r.wantsOOM {
		tr.send(r, nearlyFull)
	}
}

// send measures a request, records any failure, and reports whether the command accepted the arguments.
func (tr *commandTrial) send(r request, m sendMode) (accepted bool) {
	out, found := tr.measure(r, m)
	if found.violation != "" {
		tr.failures = append(tr.failures, fmt.Sprintf("%s, %s: %s %s", describeArgs(r.args), m, found.violation,
			found.detail))
		return true
	}
	if r.wantsOOM && !strings.Contains(string(out.err), "OOM") {
		tr.failures = append(tr.failures, fmt.Sprintf("%s, %s: got %q, want -OOM", describeArgs(r.args), m, out.err))
	}
	tr.succeededOnLargeData = tr.succeededOnLargeData ||
		m == alone && out.err == "" && !out.killed && tr.fixtures.usesLargeData(tr.row, r.args)
	tr.lastError = cmp.Or(out.err, tr.lastError)
	return out.err == "" || out.killed
}

// measure returns the outcome of a request, and its violation if it has one. The first measurement is cheap and can
// only overestimate, because it counts garbage and page faults. If that measurement exceeds a bound, the majority of
// five exact measurements decides, because a hypervisor adds CPU time now and then.
func (tr *commandTrial) measure(r request, m sendMode) (outcome, finding) {
	out, found := tr.attempt(r, m, false, false)
	if found.violation == "" {
		return out, found
	}
	const rounds = 5
	votes, warms := map[violation]int{}, false
	for range rounds {
		warms = warms || found.violation == violatesYield
		out, found = tr.attempt(r, m, true, warms)
		votes[found.violation]++
		if votes[found.violation] > rounds/2 {
			return out, found // The remaining rounds cannot change the majority.
		}
	}
	delete(votes, "")
	return out, finding{"escapes in several ways:", fmt.Sprint(votes)}
}

// outcome is the result of a request: its error reply, and whether the probe killed it.
type outcome struct {
	err    Error
	killed bool
}

func (tr *commandTrial) boundsFor(r request, m sendMode, limit MemoryLimit) bounds {
	scale := time.Duration(tr.scale)
	b := bounds{
		// Decoding a request and hashing it for ONCE do not yield.
		maxYieldInterval:  10*time.Millisecond + time.Duration(len(r.args))*150*time.Nanosecond,
		maxUnkillableTime: 80 * time.Millisecond * scale,
		killTimeout:       2 * time.Millisecond * scale,
		maxHeapGrowth:     limit.Bytes/4 + 96<<20, // The manual allows a node 128 MB of overhead in total.
	}
	// At the large scale, one pass over a key must be able to finish before the probe kills it.
	if m == alone || m == replicated {
		b.killTimeout *= scale
	}
	if r.wantsOOM || !tr.succeededOnLargeData { // The request must be able to finish.
		b.killTimeout, b.maxUnkillableTime = time.Second*scale, time.Second*scale
	}
	return b
}

// attempt sends a request once, and returns its outcome and any violated bound. collectsGarbage and warmsHeap set the
// probe's fields of those names.
func (tr *commandTrial) attempt(r request, m sendMode, collects, warms bool) (out outcome, found finding) {
	f := tr.fixtures.forCommand(tr.row)
	e := f.prepare(tr.t, r, m == replicated)
	e.TrackUse(tr.row.Name == "object|idletime", testStartMs) // That command needs an LRU policy.
	limit, input := MemoryLimit{Bytes: e.MemoryUsed() + 1<<20}, requestBytes(r.args)
	if m == nearlyFull || r.wantsOOM {
		limit = f.tightLimit(tr.t, input+64<<10)
	}
	// Search queries and JSON reads that bypass the log obey the node's own memory limit, not the limit in a batch.
	if tr.row.Has(isQuery) || tr.row.Flags&CatJSON != 0 && !tr.row.Flags.Logged() {
		e.memory.ownLimit = limit
		defer func() { e.memory.ownLimit = MemoryLimit{} }()
	}
	p := &probe{bounds: tr.boundsFor(r, m, limit), collectsGarbage: collects, warmsHeap: warms, engine: e}
	p.keepsFinishedWork = r.wantsOOM || !tr.succeededOnLargeData
	reply := &clientReply{buffer: tr.buffer}
	batch, commands := tr.batchFor(r, m, limit)
	defer func() {
		if cause := recover(); cause != nil {
			var isFinding bool
			if found, isFinding = cause.(finding); !isFinding {
				panic(cause)
			}
			f.discard()
		}
	}()
	const priceOfLong = 30_000 // A node uses ten million. The lower threshold lets small requests count as long.
	e.OnLong(priceOfLong, p.decide)
	p.start()
	if m != alone || tr.row.Flags.Logged() || !runRead(e, tr.row, r.args, reply, p) {
		e.OnPause(256, p.yield)
		applyBatch(tr.t, e, batch, reply)
	}
	p.finish()
	e.OnLong(0, nil)
	e.OnPause(0, nil)
	out = outcome{reply.err, p.killed}
	// A stored element may take several times the size of its argument.
	found = checkAccountedMemory(e, limit.Ceiling()+8*input)
	if found.violation == "" && tr.row.Flags.Logged() && (p.killed || r.wantsOOM) && commands == 1 {
		found = f.checkUnchanged(tr.t, r, m == replicated)
	}
	f.discardIfChanged(tr.row, r)
	return out, found
}

// runRead runs a read-only command as a client session does, and reports whether it completed without a log entry.
func runRead(e *Engine, row *Command, args [][]byte, reply Reply, p *probe) bool {
	if !row.CanRunInBackground() {
		return e.View(0, row, args, testStartMs, reply, 0)
	}
	if !e.View(0, row, args, testStartMs, reply, ShortRead) {
		p.yield(true)
		v := e.ReadView(0)
		defer v.Release()
		v.FreezeIndex(0, row, args)
		p.engine = nil
		v.OnPause(p.shouldStopRead)
		v.View(0, row, args, testStartMs, reply)
	}
	return true
}

// batchFor returns the batch for a request, and the number of copies of the command in that batch.
func (tr *commandTrial) batchFor(r request, m sendMode, limit MemoryLimit) (b *BatchWriter, commands int) {
	b, commands = new(BatchWriter), 1
	b.LimitMemory(limit)
	switch m {
	case inMulti:
		// A transaction yields after each command that is not flagged as fast. Repeating a fast command reveals a wrong
		// flag.
		if tr.row.Flags&(Fast|Cheap) != 0 && len(r.args) <= unmeteredArgsMax && !r.wantsOOM {
			commands = 32
		}
		b.Exec(0, nil, slices.Repeat([]Queued{{Args: r.args}}, commands))
	case inScript:
		b.Command(0, commandLine("EVAL", []byte("return redis.call(unpack(ARGV))"), "0", r.args))
	case inOnce:
		b.Command(0, commandLine("ONCE", tr.fixtures.nextOnceID(), r.args))
	default:
		b.Command(0, r.args)
	}
	return b, commands
}

// requestBytes estimates the memory that a command needs to store its arguments.
func requestBytes(args [][]byte) (n int) {
	for _, arg := range args {
		n += len(arg) + argOverhead
	}
	return n
}

// checkAccountedMemory returns a finding if the accounted memory exceeds most, or if the accounted memory of database 0
// does not match its keys.
func checkAccountedMemory(e *Engine, most int) finding {
	if used := e.MemoryUsed(); used > most {
		return finding{violatesMemoryLimit, fmt.Sprintf("with %d accounted bytes, where %d are allowed", used, most)}
	}
	const keysMax = 100
	space, sum := e.data.dbs[0].space, 0
	if space == nil || space.Len() > keysMax {
		return finding{}
	}
	counted := space.DataBytes()
	space.Range(nil, nil, false, func(rec Record) bool {
		sum += rec.Size()
		return true
	})
	if sum != counted {
		return finding{violatesAccounting, fmt.Sprintf("as %d bytes, and the keys have %d", counted, sum)}
	}
	return finding{}
}

func describeArgs(args [][]byte) string {
	var b bytes.Buffer
	for i, arg := range args {
		if i < 8 || i >= len(args)-4 {
			fmt.Fprintf(&b, "%.40q ", arg)
		} else if i == 8 {
			b.WriteString("... ")
		}
	}
	return fmt.Sprintf("%s(%d arguments)", strings.ReplaceAll(b.String(), `"`, ""), len(args))
}

// checkProbeFindsViolations tests the probe itself: it installs handlers that each evade one limit, and checks that
// they are caught.
func (a *amplifier) checkProbeFindsViolations(t *testing.T) {
	spin := func(d time.Duration, each func()) {
		for until := threadCPU() + d; threadCPU() < until; {
			each()
		}
	}
	const expensive = priceBudget + 1
	planted := map[string]func(c *Call){
		string(violatesYield):       func(*Call) { spin(15*time.Millisecond, func() {}) },
		string(violatesKillability): func(c *Call) { spin(time.Minute, func() { c.CountSteps(ShortRead) }) },
		string(violatesVerdict): func(c *Call) {
			c.Charge(expensive)
			c.CountSteps(ShortRead)
			spin(time.Minute, func() { c.e.pauses.countSteps(ShortRead) })
		},
		string(violatesRollback): func(c *Call) {
			c.Delete(c.Args[1])
			c.Charge(expensive)
		},
		string(violatesMemoryLimit): func(c *Call) {
			var hoard [][]byte
			for range 1000 {
				hoard = append(hoard, make([]byte, 256<<10))
				c.e.pauses.countSteps(ShortRead)
			}
			runtime.KeepAlive(hoard)
		},
		string(violatesAccounting): func(c *Call) {
			// The keyspace keeps recounting the most recently changed objects, so change other objects first.
			for i := range 64 {
				c.MakeStream([]byte{byte(i)})
			}
			c.CountSteps(ShortRead)
			rec, _ := c.Lookup(c.Args[1])
			c.ListOf(rec).PushBack(make([]byte, 1000)) // Bypassing EditList leaves the growth unaccounted.
		},
	}
	row := Lookup([]byte("ltrim"))
	defer func(do func(*Call)) { row.Do = do }(row.Do)
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	a.handwritten[row.Name] = nil
	for want, do := range planted {
		row.Do = func(c *Call) {
			do(c)
			c.OK()
		}
		// With succeededOnLargeData set, the time bounds are tight. The handler that hoards memory needs the looser
		// bounds.
		tr := &commandTrial{amplifier: a, t: t, row: row, succeededOnLargeData: want != string(violatesMemoryLimit)}
		tr.send(request{args: args("LTRIM list 0 1")}, alone)
		if len(tr.failures) != 1 || !strings.Contains(tr.failures[0], want) {
			t.Errorf("a command that %s: got %q", want, tr.failures)
		}
	}
	row.Do = func(c *Call) {
		c.SetString(c.Args[2], make([]byte, 1<<20), NoTTL)
		c.OK()
	}
	if failures := a.testCommand(t, row); !strings.Contains(strings.Join(failures, ""), "accounted bytes") {
		t.Errorf("a command that stores much without a price: got %q", failures)
	}
	row.Do = func(c *Call) { c.Err(ErrSyntax) }
	failures := a.testCommand(t, row)
	if len(failures) != 1 || !strings.Contains(failures[0], "never ran successfully") {
		t.Errorf("a command that refuses all requests: got %q", failures)
	}
}
