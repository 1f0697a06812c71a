package engine_test

import (
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/engine/internal/testhelp/sessiontest"
	"github.com/laurocaetano/foxtail/engine/transcript"
)

// Any read can run on a ReadView, for example in a long read-only transaction. A view has only some fields of the
// engine, so each read of the session scripts runs both ways, and the replies must be equal.
func TestSessionReadsGiveTheSameReplyInTheBackground(t *testing.T) {
	t.Parallel()
	compared := 0
	for _, f := range sessiontest.Files(t, "testdata") {
		t.Run(filepath.Base(f.Name), func(t *testing.T) {
			b := &bothWays{Bare: transcript.NewBare(1, sessiontest.Reopen), t: t, dbs: map[string]int{}}
			rep, err := f.Run(b, transcript.Options{Bare: true})
			sessiontest.Report(t, rep, err)
			compared += b.compared
		})
	}
	if compared == 0 {
		t.Error("no read was compared")
	}
}

// bothWays is a Backend that also runs each read on the engine and on a ReadView, and compares the two replies.
type bothWays struct {
	*transcript.Bare
	t        *testing.T
	dbs      map[string]int // the selected database of each connection
	compared int
}

// Do implements transcript.Backend.
func (b *bothWays) Do(conn string, args [][]byte) (transcript.Value, bool, error) {
	if cmd, fault := b.Engines()[0].Resolve(args); fault == "" && b.mayRunInBackground(cmd, args) {
		b.compare(b.dbs[conn], cmd, args, 2)
		b.compare(b.dbs[conn], cmd, args, 3)
	}

	v, isWaiting, err := b.Bare.Do(conn, args)
	if engine.EqualFold(args[0], "select") && v.String() == "OK\n" {
		b.dbs[conn], err = strconv.Atoi(string(args[1]))
	}
	return v, isWaiting, err
}

// Restart implements transcript.Backend. The new connections begin in database 0.
func (b *bothWays) Restart() error {
	clear(b.dbs)
	return b.Bare.Restart()
}

// mayRunInBackground reports whether a ReadView can serve the request. That includes SORT without STORE.
func (b *bothWays) mayRunInBackground(cmd *engine.Command, args [][]byte) bool {
	if !cmd.CanRunInBackground() || cmd.Blocks(args) {
		return false
	}
	return !cmd.Flags.Logged() || b.Engines()[0].ChangesNoData(cmd, args)
}

// randomReads lists the commands whose replies are random, so that only their types and lengths can be compared.
var randomReads = []string{"randomkey", "hrandfield", "srandmember", "zrandmember", "vrandmember"}

func (b *bothWays) compare(db int, cmd *engine.Command, args [][]byte, proto int) {
	e := b.Engines()[0]
	onLoop := &transcript.Recorder{Version: proto}
	e.View(db, cmd, args, e.ClockMs(), onLoop, 0)

	view := e.ReadView(db)
	defer view.Release()
	view.FreezeIndex(db, cmd, args)
	inBackground := &transcript.Recorder{Version: proto}
	view.View(db, cmd, args, e.ClockMs(), inBackground)

	isRandom := slices.Contains(randomReads, cmd.Name)
	if got, want := describe(inBackground, isRandom), describe(onLoop, isRandom); got != want {
		b.t.Errorf("%q in RESP%d, on the event loop:\n%sin the background:\n%s", args, proto, want, got)
	}
	b.compared++
}

// describe returns the text of the recorded replies, or only their types and lengths.
func describe(r *transcript.Recorder, onlyShape bool) string {
	var text strings.Builder
	for _, v := range r.Take() {
		if onlyShape && v.Kind != transcript.Error {
			text.WriteString(string(v.Kind) + strconv.Itoa(len(v.Elems)) + "\n")
		} else {
			text.WriteString(v.String())
		}
	}
	return text.String()
}
