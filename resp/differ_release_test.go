package resp

import (
	"bufio"
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	osexec "os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/laurocaetano/foxtail/cluster"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/child"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	nodeprocess "github.com/laurocaetano/foxtail/cluster/verify/torture/process"
	"github.com/laurocaetano/foxtail/cluster/wal"
	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/wire"
)

var differFoxtail = flag.String("differ-foxtail", "", "the Foxtail binary that TestDifferFoxtail compares with")

// TestDifferFoxtail compares this tree's engine with another Foxtail binary, by default the last release:
//
//	go test ./resp -run DifferFoxtail -differ-foxtail PROGRAM -differ-commands 300000 -timeout 0
//
// A node of that binary answers random commands. This tree then applies the node's log, and runs the reads at the
// same positions in the log. Both have the same times, seeds and feature level, so the replies must be equal byte for
// byte, including iteration order, random choices, encodings, MEMORY USAGE and DUMP. The node chooses its own
// seeds, so -differ-seed repeats a session only approximately.
func TestDifferFoxtail(t *testing.T) {
	binary := *differFoxtail
	left := *differCommands
	if binary == "" {
		tier.Slow(t)
		binary = buildLastRelease(t)
		left = max(left, 10_000)
	}
	const sessionLength = 5000
	for seed := *differSeed; left > 0; seed, left = seed+1, left-sessionLength {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			dir, conn, stop := startFoxtailAt(t, binary)
			replay := &logReplay{t: t, engine: engine.New(engine.DefaultOptions()), proto: 2 + int(seed%2)}
			conn.do("DEL", "none") // This write commits after all entries that the node writes at startup.
			replay.startedAt = appliedAt(conn)
			replay.pending = recordSession(conn, seed, replay.proto, min(left, sessionLength))
			stop()
			replay.run(dir)
		})
	}
}

// buildLastRelease builds the program of the last release from git's history, and returns its path.
func buildLastRelease(t *testing.T) string {
	const commit = "0fcdb6377"
	dir := t.TempDir()
	for _, args := range [][]string{
		{"git", "-C", "..", "archive", "-o", dir + "/source.tar", commit},
		{"tar", "-C", dir, "-xf", dir + "/source.tar"},
		{"go", "build", "-C", dir, "-trimpath", "-o", "foxtail", "."},
	} {
		if out, err := child.Command(args[0], args[1:]...).CombinedOutput(); err != nil {
			t.Fatalf("%q: %v\n%s", args, err, out)
		}
	}
	return dir + "/foxtail"
}

// startFoxtailAt starts a node that writes its log without waiting for the disk, and connects to the node.
func startFoxtailAt(t *testing.T, binary string) (dir string, o *oracle, stop func()) {
	node, err := nodeprocess.New("reference", binary, t.TempDir(), "--appendfsync", "no")
	if err != nil {
		t.Fatal(err)
	}
	node.Starter = func(cmd *osexec.Cmd) error {
		child.Tie(cmd)
		return cmd.Start()
	}
	stop = sync.OnceFunc(func() {
		if err := node.Kill(); err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(stop)
	if err := node.Start(); err != nil {
		t.Fatal(err)
	}
	conn, err := net.Dial("tcp", node.Addr())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	o = &oracle{t: t, conn: conn, r: bufio.NewReader(conn)}
	o.product = productOf(o)
	o.foxtail = true
	return node.Dir, o, stop
}

// recordedCommand is a command with the reply that the reference binary gave.
type recordedCommand struct {
	words   []string
	reply   string
	applied uint64 // the node's applied index after the reply
}

var appliedIndex = regexp.MustCompile(`raft_applied_index:(\d+)`)

// appliedAt returns the index of the last entry that a node has applied.
func appliedAt(node *oracle) uint64 {
	// The pattern matches only digits, so ParseUint cannot fail.
	index, _ := strconv.ParseUint(appliedIndex.FindStringSubmatch(node.do("INFO", "raft"))[1], 10, 64)
	return index
}

// needsLog matches the read commands that depend on the clock or on random numbers, and the scripts that a node may
// run as reads. Their replies can be reproduced only if the commands run through the log.
var needsLog = regexp.MustCompile(`rand|ttl$|^eval(sha)?$|^(xinfo|xpending|getmeta|object\|idletime)`)

// recordSession sends random commands to a node, and returns the commands with their replies.
func recordSession(node *oracle, seed uint64, proto, length int) (record []recordedCommand) {
	node.do("HELLO", strconv.Itoa(proto))
	g := newLargeValueGenerator(rand.New(rand.NewPCG(seed, 1)), node)
	ask := func(words []string) {
		x := recordedCommand{words: words}
		if c := rowOf(words); fitsArity(words) &&
			(c.Flags&engine.Blocking != 0 || needsLog.MatchString(c.Name) || g.oneIn(8)) {
			node.do("MULTI") // A transaction with a write goes through the log, and never blocks.
			node.do("DEL", "none")
			node.do(words...)
			words = []string{"EXEC"}
		}
		x.reply = node.do(words...)
		x.applied = appliedAt(node)
		record = append(record, x)
	}
	ask([]string{"FUNCTION", "LOAD", testLibrary})
	for range length {
		// The session answers FT.CURSOR, so the bare engine has no reply to compare.
		if words := g.words(); !strings.EqualFold(words[0], cursorCommand) {
			ask(words)
		}
	}
	keys, _ := parseReply(node.do("KEYS", "*"))
	for _, key := range keys.elements {
		ask([]string{"DUMP", key.text})
	}
	return record
}

// logReplay is a state machine that replays the reference node's log, and compares its own replies with the recorded
// ones.
type logReplay struct {
	discardReplies
	t       *testing.T
	engine  *engine.Engine
	proto   int
	out     wire.Writer
	pending []recordedCommand

	startedAt uint64 // the index of the last entry before the recorded commands

	matchedEarlier            bool // pending[0] is a read whose reply already matched before the last entry
	equal, refused, different int
	errors                    int // how many of the equal replies are errors
}

func (r *logReplay) run(dir string) {
	log, err := cluster.OpenStoppedLog(wal.OS, dir)
	if err != nil {
		r.t.Fatal(err)
	}
	r.out = wire.NewWriter(wire.NewScratch(wire.DefaultLimits), r.proto)
	// The reference node killed no script, so the replay must not kill one either.
	r.engine.OnLong(0, func(engine.LongScript, bool) engine.Verdict { return engine.Keep })
	replay := cluster.NewReplay(r, wal.End{})
	if err = log.LoadSnapshot(replay); err == nil {
		first, _ := replay.End()
		err = log.Read(first.Index+1, func(e *pb.Entry) error {
			err := replay.Apply([]*pb.Entry{e})
			r.compareUpTo(e.GetIndex())
			return err
		})
	}
	if err = errors.Join(err, log.Close()); err != nil || len(r.pending) > 0 {
		r.t.Fatalf("%d commands were not compared: %v", len(r.pending), err)
	}
	r.t.Logf("%d equal replies, of which %d are errors; %d refused by the session; %d different",
		r.equal, r.errors, r.refused, r.different)
}

// compareUpTo compares the replies of all commands that the reference node had answered by the given log index.
func (r *logReplay) compareUpTo(index uint64) {
	if index <= r.startedAt {
		r.takeOutput() // The node's own entries, such as its configuration, have replies too.
		return
	}

	for len(r.pending) > 0 && r.pending[0].applied <= index {
		x := r.pending[0]
		got := r.takeOutput()
		if got == "" && r.matchedEarlier {
			got = x.reply
		} else if got == "" {
			got = r.view(x.words)
		}
		switch {
		case got == x.reply:
			r.equal++
			if strings.HasPrefix(strings.TrimPrefix(got, "*2\r\n:0\r\n"), "-") {
				r.errors++
			}
		case got == "" && strings.HasPrefix(x.reply, "-"):
			r.refused++
		default:
			r.different++
			if r.different <= 3 || *differSurvey { // Later differences may follow from the first ones.
				r.t.Errorf("entry %d: %s", index, difference(x.words, got, x.reply))
			}
		}
		r.pending = r.pending[1:]
		r.matchedEarlier = false
	}
	// The reference node may have applied an entry that expires keys between a read and the INFO that recorded its
	// index. The read therefore also counts as equal if it matches before that entry.
	if len(r.pending) > 0 && !r.matchedEarlier && r.out.Len() == 0 {
		r.matchedEarlier = r.view(r.pending[0].words) == r.pending[0].reply
	}
}

// view returns the reply to a read, and "" for any other command.
func (r *logReplay) view(words []string) string {
	var args [][]byte
	for _, w := range words {
		args = append(args, []byte(w))
	}
	if c, fault := r.engine.Resolve(args); fault != "" {
		r.out.Err(fault)
	} else if !c.Flags.Logged() && !c.Blocks(args) {
		r.engine.View(0, c, args, 0, &r.out, 0)
	}
	return r.takeOutput()
}

func (r *logReplay) takeOutput() string {
	var b strings.Builder
	for r.out.Len() > 0 {
		n, _ := b.Write(r.out.Pending()) // A strings.Builder never returns an error.
		r.out.Sent(n)
	}
	return b.String()
}

func (r *logReplay) Reply(int) engine.Reply { return &r.out }

func (r *logReplay) Apply(run []cluster.Entry) error {
	for _, e := range run {
		entry := engine.Entry{Index: e.Index, Term: e.Term, UnixMs: e.UnixMs, Seed: e.Seed, Origin: e.Origin,
			Data: slices.Clone(e.Data), SetsClock: e.SetsTime, Immutable: e.Index%2 == 0}
		if err := r.engine.Apply(entry, r); err != nil {
			return err
		}
	}
	return nil
}

func (r *logReplay) Snapshot() (cluster.Snapshot, error) { return r.engine.Snapshot(), nil }
func (r *logReplay) Deadline() (int64, bool)             { return r.engine.Deadline() }

func (r *logReplay) Restore(io.Reader) (func(), error) {
	return nil, errors.New("the node took a snapshot, so its log is incomplete")
}
