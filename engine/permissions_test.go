package engine_test

import (
	"bytes"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/engine/internal/testhelp/sessiontest"
	"github.com/laurocaetano/foxtail/engine/transcript"
)

// A command may touch only the keys and databases that the ACL check has examined. The test does not trust handlers to
// report their accesses. Instead, it runs each command of the session scripts on a full copy of the state, and on a
// copy without the data that the check did not examine. The replies must be equal, and only keys for which the check
// requires write permission may change.
func TestCommandsAccessOnlyACLCheckedKeysAndDatabases(t *testing.T) {
	t.Parallel()
	tried := map[string]int{}
	for _, f := range sessiontest.Files(t, "testdata") {
		t.Run(filepath.Base(f.Name), func(t *testing.T) {
			b := &probingBackend{Bare: transcript.NewBare(1, sessiontest.Reopen), t: t, tried: tried,
				dbs: map[string]int{}}
			rep, err := f.Run(b, transcript.Options{Bare: true})
			sessiontest.Report(t, rep, err)
		})
	}
	t.Logf("%d forms of commands", len(tried))
}

// This test checks the probe itself: the probe must detect a command table entry that hides a key or a database from
// the ACL check.
func TestProbeFindsIncompleteCommandTableEntries(t *testing.T) {
	b := transcript.NewBare(1, sessiontest.Reopen)
	for _, line := range []string{"SET a 1", "SET b 2", "FT.CREATE docs SCHEMA t TEXT"} {
		if _, _, err := b.Do("", bytes.Fields([]byte(line))); err != nil {
			t.Fatal(err)
		}
	}
	for line, spoil := range map[string]func(row *engine.Command){
		"MGET a b":      func(row *engine.Command) { row.Keys[0].Last = 0 },
		"RENAME a c":    func(row *engine.Command) { row.Keys = row.Keys[:1] },
		"INCR a":        func(row *engine.Command) { row.Keys[0].Flags = engine.KeyRO | engine.KeyAccess },
		"COPY a c DB 1": func(row *engine.Command) { row.DBs = nil },
		"FT._LIST":      func(row *engine.Command) { row.With(engine.IgnoresDB) },
	} {
		args := bytes.Fields([]byte(line))
		row := *engine.Lookup(args[0])
		row.Keys = slices.Clone(row.Keys)
		p := probe{t, 0, &row, args}
		if problem := p.run(b.Engines()[0]); problem != "" {
			t.Errorf("%s with its own row: %s", line, problem)
		}
		spoil(&row)
		if p.run(b.Engines()[0]) == "" {
			t.Errorf("%s: the probe accepts an incomplete row", line)
		}
	}
}

// probingBackend checks with a probe which data each command accesses, and then runs the command.
type probingBackend struct {
	*transcript.Bare
	t     *testing.T
	tried map[string]int // successful runs, by command name and number of arguments
	dbs   map[string]int // the selected databases, by connection
}

// probesPerForm returns how often a command is probed for each number of arguments, which bounds the test's duration.
func probesPerForm() int { return tier.Sample(1, 3) }

func (b *probingBackend) Do(conn string, args [][]byte) (transcript.Value, bool, error) {
	e, form := b.Engines()[0], ""
	if cmd, fault := e.Resolve(args); fault == "" && cmd.Do != nil {
		if form = fmt.Sprint(cmd.Name, len(args)); b.tried[form] < probesPerForm() {
			if problem := (probe{b.t, b.dbs[conn], cmd, args}).run(e); problem != "" {
				b.t.Errorf("%.200q in database %d: %s", args, b.dbs[conn], problem)
			}
		}
	}
	v, waits, err := b.Bare.Do(conn, args)
	if !strings.HasPrefix(v.String(), "(error)") {
		b.tried[form]++
		if engine.EqualFold(args[0], "select") {
			b.dbs[conn], err = strconv.Atoi(string(args[1]))
		}
	}
	return v, waits, err
}

func (b *probingBackend) Restart() error {
	clear(b.dbs)
	return b.Bare.Restart()
}

func (b *probingBackend) Kill(string) error { return b.Restart() }

// probe is a request under test, with the command table entry that the ACL check uses for it.
type probe struct {
	t    *testing.T
	db   int
	row  *engine.Command
	args [][]byte
}

const probedDBs = 16

func (p probe) refuses(s engine.ACLSelector) bool {
	s.AllCommands, s.AllChannels = true, true
	user := &engine.ACLUser{Name: "probe", Selectors: []engine.ACLSelector{s}}
	return engine.NewPermit(user).Check(p.db, p.row, p.args).Err != ""
}

// needsDB reports whether the ACL check refuses the request for a user who may access every database except db.
func (p probe) needsDB(db int) bool {
	s := engine.ACLSelector{AllKeys: true, OnlyDBs: true}
	for other := range probedDBs {
		if other != db {
			s.DBs = append(s.DBs, other)
		}
	}
	return p.refuses(s)
}

var globEscaper = strings.NewReplacer(`\`, `\\`, `*`, `\*`, `?`, `\?`, `[`, `\[`)

// needsKey reports whether the ACL check refuses the request for a user who may use every other argument as a key, but
// has no access to key, or only read access if mayRead is set. A command on a whole database is authorized as a whole,
// or filters its keys itself.
func (p probe) needsKey(key []byte, mayRead bool) bool {
	row := p.row
	if inner, once := engine.SplitOnce(p.args); once != nil {
		row = engine.Lookup(inner[0])
	}
	if row.Spread != nil || row.DBs != nil && len(row.Keys) == 0 {
		return true
	}
	var s engine.ACLSelector
	for _, arg := range p.args {
		if isKey := bytes.Equal(arg, key); !isKey || mayRead {
			s.Keys = append(s.Keys, engine.ACLKey{Read: true, Write: !isKey, Pattern: globEscaper.Replace(string(arg))})
		}
	}
	return p.refuses(s)
}

// run describes any data that the command accesses although the ACL check has not examined it. It returns "" if there
// is none.
func (p probe) run(e *engine.Engine) (problem string) {
	inner, _ := engine.SplitOnce(p.args)
	if cmd, _ := e.Resolve(inner); cmd == nil || cmd.Flags&engine.CatScripting != 0 && len(cmd.Keys) > 0 {
		return "" // Each command that a script calls is checked separately.
	}
	whole, reduced := p.copyOf(e), p.copyOf(e)
	changeStreams := whole.apply(func(b *engine.BatchWriter) {
		for db := range probedDBs {
			b.Command(db, [][]byte{[]byte("FOXTAIL"), []byte("CHANGES")})
		}
	})
	if e.Blocked() > 0 || strings.Contains(changeStreams, "stream") {
		return "" // Blocked calls and change streams write their own keys, with the permissions of their own users.
	}
	before, index := whole.keys(), whole.Applied()
	reduced.apply(func(b *engine.BatchWriter) { p.removeUnseen(b, whole, before) })
	send := func(b *engine.BatchWriter) { b.Command(p.db, p.args) }
	if want, got := whole.apply(send), reduced.apply(send); got != want {
		return fmt.Sprintf("the reply is %.200q, but %.200q without what the check has not seen", want, got)
	}
	// As in Redis, the permission to read a stream covers the state of its consumer groups.
	mustWrite := p.row.Name != "xreadgroup"
	for _, w := range append(before, whole.keys()...) {
		w.Index = index
		if !whole.Unchanged([]engine.Watch{w}) && !(p.needsDB(w.DB) && p.needsKey(w.Key, mustWrite)) {
			return fmt.Sprintf("the key %q of database %d changes without the permission to write", w.Key, w.DB)
		}
	}
	return ""
}

// removeUnseen adds commands to b that delete the keys and search indexes that the ACL check has not examined.
func (p probe) removeUnseen(b *engine.BatchWriter, from probedEngine, keys []engine.Watch) {
	for _, w := range keys {
		if !p.needsDB(w.DB) || !p.needsKey(w.Key, false) {
			b.Command(w.DB, [][]byte{[]byte("DEL"), w.Key})
		}
	}
	for db := range probedDBs {
		for _, name := range from.list(db, "FT._LIST") {
			if !p.needsDB(db) {
				b.Command(db, [][]byte{[]byte("FT.DROPINDEX"), name})
			}
		}
	}
}

// probedEngine is a copy of an engine, which a probe may change.
type probedEngine struct {
	*engine.Engine
	t *testing.T
}

func (p probe) copyOf(e *engine.Engine) probedEngine {
	fresh, err := sessiontest.Reopen(e)
	if err != nil {
		p.t.Fatal(err)
	}
	return probedEngine{fresh, p.t}
}

// recordingSink keeps the replies to the operations of an entry.
type recordingSink struct {
	engine.Sink
	replies transcript.Recorder
}

func (s *recordingSink) Reply(int) engine.Reply { return &s.replies }

func (e probedEngine) apply(fill func(*engine.BatchWriter)) (replies string) {
	var b engine.BatchWriter
	fill(&b)
	sink := &recordingSink{engine.NoClients, transcript.Recorder{Version: 2}}
	entry := engine.Entry{Index: e.Applied() + 1, UnixMs: e.ClockMs(), Seed: 1, Data: b.Bytes()}
	if err := e.Apply(entry, sink); err != nil {
		e.t.Fatal(err)
	}
	return fmt.Sprint(sink.replies.Take())
}

// list returns the elements of the reply to a read.
func (e probedEngine) list(db int, line string) (elements [][]byte) {
	args, r := bytes.Fields([]byte(line)), transcript.Recorder{Version: 2}
	e.View(db, engine.Lookup(args[0]), args, 0, &r, 0)
	for _, v := range r.Take()[0].Elems {
		elements = append(elements, v.Str)
	}
	return elements
}

func (e probedEngine) keys() (keys []engine.Watch) {
	for db := range probedDBs {
		for _, key := range e.list(db, "KEYS *") {
			keys = append(keys, engine.Watch{DB: db, Key: key})
		}
	}
	return keys
}
