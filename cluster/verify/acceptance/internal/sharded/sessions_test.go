package sharded

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/engine/transcript"
)

// sessionMode is a way to run the session scripts.
type sessionMode struct {
	name        string
	proto       int
	isPipelined bool
	isMoving    bool
	// stride selects every stride-th script in the default tier, and none if it is 0. Other tiers run all scripts.
	stride int
}

var sessionModes = []sessionMode{
	{name: "singly", proto: 3},
	{name: "pipelined", proto: 2, isPipelined: true, stride: 3},
	{name: "moving", proto: 2, isMoving: true, stride: 16},
	{name: "moving and pipelined", proto: 3, isPipelined: true, isMoving: true},
}

const (
	databaseCount = 16 // the default of the directive databases
	homeShard     = 2  // the shard of all databases, while database 0 does not move
	// movingPipelineMax is the length of a pipeline while data moves. Each pipeline can begin a move.
	movingPipelineMax = 16
)

// The session scripts define the replies of every command. They must also hold at a node that forwards the commands,
// and while the data moves between that node's shard and two others.
func TestSessionScripts(t *testing.T) {
	t.Parallel()
	scripts := sessionScripts(t)
	for _, mode := range sessionModes {
		t.Run(mode.name, func(t *testing.T) {
			if mode.stride == 0 {
				tier.Medium(t)
			}
			t.Parallel()
			c := startCluster(t)
			c.growTo(3)
			for db := range databaseCount {
				c.startMove(database(db), homeShard)
			}

			for i, script := range scripts {
				if !tier.IsDefault() || i%mode.stride == 0 && !sleepsLong(script) {
					runSession(t, c, mode, script)
				}
			}
		})
	}
}

func sessionScripts(t *testing.T) (scripts []*transcript.File) {
	for _, dir := range []string{"engine", "resp"} {
		paths, err := filepath.Glob(filepath.Join(root, dir, "testdata", "*.txt"))
		if err != nil || len(paths) == 0 {
			t.Fatalf("%s has no session scripts: %v", dir, err)
		}
		for _, path := range paths {
			text, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			script, err := transcript.Parse(filepath.Base(path), text)
			if err != nil {
				t.Fatal(err)
			}
			scripts = append(scripts, script)
		}
	}
	return scripts
}

func sleepsLong(script *transcript.File) bool {
	return slices.ContainsFunc(script.Steps, func(s transcript.Step) bool { return s.Sleep >= 300*time.Millisecond })
}

func runSession(t *testing.T, c *cluster, mode sessionMode, script *transcript.File) {
	b := &sessionBackend{cluster: c, mode: mode, steps: script.Steps, conns: map[string]*sessionConn{}}
	hasEnded := false
	defer func() {
		if !hasEnded {
			t.Logf("%s has stopped with %d steps left", script.Name, len(b.steps))
		}
	}()

	b.bringHome()
	c.nodes[0].operator.must("FLUSHALL")
	report, err := script.Run(b, transcript.Options{RESP3: mode.proto == 3})
	for _, mismatch := range report.Mismatches {
		got := call{command: strings.Fields(mismatch.Text)[1:]}
		got.reply = transcript.Value{Kind: transcript.Status, Str: []byte(mismatch.Got)}
		if permitted(got, circumstances{isSharded: true, hasMoves: mode.isMoving}) == nil {
			t.Error(mismatch)
		}
	}
	if err := errors.Join(err, b.Restart()); err != nil {
		t.Error(err)
	}
	hasEnded = true
}

// sessionBackend is a transcript.Backend that knows the script. It can therefore send commands ahead, and knows which
// commands block.
type sessionBackend struct {
	cluster *cluster
	mode    sessionMode
	steps   []transcript.Step // the steps that have not begun
	proto   int               // the protocol that the script has selected, or 0
	conns   map[string]*sessionConn
	// early has the calls of a pipeline that the script has not asked for yet.
	early []call
}

type sessionConn struct {
	*conn
	proto     int
	isBlocked bool
}

// conn returns a connection to the node of shard 1, in the protocol that the script needs.
func (b *sessionBackend) conn(name string) *sessionConn {
	c := b.conns[name]
	if c == nil {
		c = &sessionConn{conn: dial(b.cluster.t, b.cluster.nodes[0]), proto: 2}
		b.conns[name] = c
	}
	want := b.proto
	if want == 0 {
		want = b.mode.proto
	}
	if c.proto != want {
		c.must("HELLO", want)
		c.proto = want
	}
	return c
}

func (b *sessionBackend) Do(name string, _ [][]byte) (v transcript.Value, isBlocked bool, err error) {
	for b.steps[0].Op != transcript.OpCommand {
		b.steps = b.steps[1:]
	}
	steps := b.steps
	b.steps = b.steps[1:]
	c := b.conn(name)

	if steps[0].Want == "" {
		return b.block(c, commandOf(steps[0]))
	}
	if len(b.early) == 0 {
		b.early = b.runPipeline(c, steps[:b.pipelineLength(steps)])
	}
	v = b.early[0].reply
	b.early = b.early[1:]
	return v, false, nil
}

func commandOf(step transcript.Step) (words command) {
	for _, arg := range step.Args {
		words = append(words, string(arg))
	}
	return words
}

// pipelineLength returns how many of the steps are sent together.
func (b *sessionBackend) pipelineLength(steps []transcript.Step) int {
	n := 1
	for b.mode.isPipelined && n < len(steps) && (!b.mode.isMoving || n < movingPipelineMax) {
		if next := steps[n]; next.Op != transcript.OpCommand || next.Conn != steps[0].Conn || next.Want == "" {
			break
		}
		n++
	}
	return n
}

// runPipeline runs steps of one connection, and returns their calls.
func (b *sessionBackend) runPipeline(c *sessionConn, steps []transcript.Step) (calls []call) {
	var commands []command
	for _, step := range steps {
		commands = append(commands, commandOf(step))
	}
	b.keepMoving(c, commands...)
	c.send(commands...)
	for _, words := range commands {
		calls = append(calls, c.session.observe(words, c.read("the reply to "+words.String())))
	}
	return calls
}

// keepMoving sends database 0 on to the next shard, unless the last move is still in progress. A script cannot continue
// after a refused command, so the database returns to the others for commands that a permitted difference could refuse.
func (b *sessionBackend) keepMoving(next *sessionConn, commands ...command) {
	c := b.cluster
	switch {
	case !b.mode.isMoving:
	case b.isAnotherBlocked(next), b.mayMeetDifference(next.session, commands):
		b.bringHome()
	case !c.isMoving():
		c.startMove(database(0), c.owners[database(0)]%len(c.leaders)+1)
	}

	// A blocked call continues at the new shard only after the move. Until then, later commands could overtake the call.
	if b.mode.isMoving && b.isAnotherBlocked(next) {
		b.awaitBlocked(next)
	}
}

func (b *sessionBackend) mayMeetDifference(state session, commands []command) bool {
	for _, c := range b.conns {
		if len(c.session.watches) > 0 {
			return true
		}
	}
	return slices.ContainsFunc(commands, func(words command) bool {
		next := state.observe(words, transcript.Value{})
		applies := func(d difference) bool { return d.reply != nil && d.applies(next, circumstances{isSharded: true}) }
		return words.is("WATCH") || words.is("SCRIPT", "EXISTS") || slices.ContainsFunc(differences, applies)
	})
}

// isAnotherBlocked reports whether a connection other than next is blocked. Its call then moves only before the first
// command of next, because a later move could change the order of the calls, or show the call that command's change.
func (b *sessionBackend) isAnotherBlocked(next *sessionConn) bool {
	for _, c := range b.conns {
		if c != next && c.isBlocked {
			return true
		}
	}
	return false
}

// bringHome waits until all databases are on one shard.
func (b *sessionBackend) bringHome() {
	if c := b.cluster; c.hasMoves {
		c.awaitMoves()
		c.startMove(database(0), homeShard)
		c.settle(place{0, "a"})
	}
}

// block sends a command that should block, and waits until the command has blocked at its shard or has replied.
func (b *sessionBackend) block(c *sessionConn, words command) (v transcript.Value, isBlocked bool, err error) {
	c.isBlocked = true
	b.keepMoving(c, words)
	c.send(words)
	b.awaitBlocked(nil)
	return transcript.Value{}, true, nil
}

// awaitBlocked waits until each blocked connection but one has a blocked call at its shard, or a reply.
func (b *sessionBackend) awaitBlocked(except *sessionConn) {
	harness.Within(b.cluster.t, *patience, "the blocked calls", func() error {
		got, want := b.cluster.blockedCalls(), 0
		for _, other := range b.conns {
			if other != except && other.isBlocked && !other.hasInput() {
				want++
			}
		}
		if got != want {
			return fmt.Errorf("the shards have %d blocked calls, want %d", got, want)
		}
		return nil
	})
}

func (b *sessionBackend) Next(name string) (transcript.Value, error) {
	c := b.conns[name]
	c.isBlocked = false
	return c.read("a message or the reply to a blocked command"), nil
}

func (b *sessionBackend) Proto(version int) error {
	b.proto = version
	return nil
}

// Sleep lets real time pass. A write then advances the replicated clock, so that all due keys have expired.
func (b *sessionBackend) Sleep(d time.Duration) error {
	if d > time.Second {
		return transcript.ErrEnd
	}
	time.Sleep(d + 20*time.Millisecond)
	operator := b.cluster.nodes[0].operator
	for db := range 2 {
		operator.must("SELECT", db)
		operator.must("DEL", "no such key")
	}
	return nil
}

// Restart only replaces the connections. Other tests run the scripts with real restarts.
func (b *sessionBackend) Restart() error {
	for _, c := range b.conns {
		c.close()
	}
	clear(b.conns)
	b.cluster.awaitBlockedCalls(0)
	return nil
}

func (b *sessionBackend) Snapshot() error   { return nil }
func (b *sessionBackend) Kill(string) error { return b.Restart() }
