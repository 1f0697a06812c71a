package sim

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/history"
	"github.com/laurocaetano/foxtail/engine"
	respclient "github.com/laurocaetano/foxtail/resp/client"
)

type opState byte

const (
	waiting  opState = iota // queued at the client or at the node
	proposed                // included in a Raft proposal
	done                    // answered with a result
	void                    // certainly not applied
	unknown                 // may or may not have been applied
)

// op is one request of a client. It is either a call on a tested key, or a request such as ECHO, whose reply must
// equal Arg.
type op struct {
	history.Call
	load      *load
	client    *client  // the direct client that sent the request, or nil
	session   *session // the RESP client that sent the request, or nil
	p         *proc
	key       *key     // the tested key; nil for requests such as ECHO
	watch     uint64   // log index of the read on which a direct client's EXEC depends
	watchMark moveMark // the moves at the time of the WATCH on which a session's EXEC depends
	hasNumber bool     // Arg contains a unique request number (see load.named)
	setting   []string // if not nil, the request is CONFIG SET with these arguments
	begins    bool     // the request is ONCE NEW
	once      []string // the prefix "ONCE session number"; nil if the request is never retried
	refused   bool     // the last attempt was refused, but an earlier attempt may have run

	state     opState
	proposals []inProposal
	replies   int    // number of replies received so far
	onEnd     func() // if not nil, it is called when the request has its outcome
}

// inProposal identifies a proposal that contains a request.
type inProposal struct {
	checker *stateChecker
	id      uint64
}

// traced reports whether all proposals that contain the request are known.
func (o *op) traced() bool { return o.hasNumber || o.session == nil }

func (o *op) reads() bool { return o.key == nil || o.Kind >= history.Read }

// by returns the ID of the client that sent the request.
func (o *op) by() int {
	switch {
	case o.session != nil:
		return o.session.id
	case o.client != nil:
		return o.client.id
	}
	return clientsCount
}

func (o *op) commands() (multi bool, commands [][]string) {
	if o.setting != nil {
		return false, [][]string{append([]string{"CONFIG", "SET"}, o.setting...)}
	}
	if o.begins {
		return false, [][]string{{"ONCE", "NEW"}}
	}
	if o.key == nil {
		if o.load.w.updates {
			return false, [][]string{{"EVAL", guard, "1", "guard", o.Arg}}
		}
		return false, [][]string{{"ECHO", o.Arg}}
	}
	return o.key.Commands(&o.Call)
}

// String names the request in failures.
func (o *op) String() string {
	if o.key == nil {
		return "ECHO " + o.Arg
	}
	return fmt.Sprintf("%v of %s", o.Kind, o.key.Name)
}

func bytesOf(words ...string) (args [][]byte) {
	for _, w := range words {
		args = append(args, []byte(w))
	}
	return args
}

func (o *op) readArgs() [][]byte {
	_, cmds := o.commands()
	return bytesOf(cmds[0]...)
}

// encode adds the request to a proposal's data.
func (o *op) encode(b *engine.BatchWriter) {
	multi, cmds := o.commands()
	if !multi {
		b.Command(0, bytesOf(cmds[0]...))
		return
	}
	var queued []engine.Queued
	for _, c := range cmds {
		queued = append(queued, engine.Queued{Args: bytesOf(c...)})
	}
	var watches []engine.Watch
	if o.Kind == history.Exec {
		watches = []engine.Watch{{Key: []byte(o.key.Name), Index: o.watch}}
	}
	b.Exec(0, watches, queued)
}

// request appends the RESP encoding of the request to b.
func (o *op) request(b []byte) []byte {
	multi, cmds := o.commands()
	if o.Seq%7 == 0 { // insert a command that has no reply, but must keep its place in the pipeline
		b = respclient.AppendCommand(b, "CLIENT", "REPLY", "SKIP")
		b = respclient.AppendCommand(b, "PUBLISH", "channel", "message")
	}
	if multi {
		b = respclient.AppendCommand(b, "MULTI")
		if o.once != nil {
			b = respclient.AppendCommand(b, o.once...)
		}
	}
	for _, c := range cmds {
		if !multi {
			c = append(slices.Clip(o.once), c...)
		}
		b = respclient.AppendCommand(b, c...)
	}
	if multi {
		b = respclient.AppendCommand(b, "EXEC")
	}
	return b
}

// notApplied are the error codes which say that a request was not applied.
var notApplied = []string{"-MASTERDOWN", "-LOADING", "-BUSY", "-NOSPACE", "-OOM", "-EXECABORT", "-UNBLOCKED"}

// killedScript is part of the error reply to a killed script or command, whose writes are rolled back.
const killedScript = "killed by user with SCRIPT KILL"

// reply handles one reply to the request, and reports whether it was the last one.
func (o *op) reply(v respclient.Value, at time.Duration) bool {
	w := o.load.w
	multi, cmds := o.commands()
	out := history.ReplyText(v)
	code, _, _ := strings.Cut(out, " ")

	// sure is true if the reply proves that this attempt had no effect.
	sure := false
	for _, s := range notApplied {
		sure = sure || code == s
	}
	// A read at another shard is canceled when it keeps a half-closed client waiting for two seconds.
	sure = sure || o.reads() && strings.HasPrefix(out, "-ERR the read was canceled")
	if strings.Contains(out, killedScript) {
		if strings.Contains(out, "first writes stay") {
			w.failf("node %d has left the script of %v half done: %s", o.p.i, o, out)
		}
		sure = true
		w.stats.Killed++
	}

	// In a transaction, MULTI, EXEC and ONCE each add a reply to those of the commands.
	parts := len(cmds) + 2
	if multi && o.once != nil {
		parts++
		// Remove the OK of ONCE from the array that EXEC returns, so that only the commands' results remain.
		out = strings.Replace(out, fmt.Sprintf("*%d %s", len(cmds)+1, history.OK), fmt.Sprintf("*%d", len(cmds)), 1)
	}
	o.replies++
	if multi && o.replies < parts {
		if want := map[bool]string{true: history.OK, false: "+QUEUED"}[o.replies == 1]; out != want && !sure {
			w.failf("node %d answers %q to part %d of %v, want %q", o.p.i, out, o.replies, o, want)
		}
		return false
	}

	sure = o.session.abortsAfterWatch(o, v, multi) || sure
	// The reply to ONCE NEW is the ID for the session's later ONCE requests.
	if o.begins && !v.IsError() {
		o.session.once.id, o.session.once.number = out, 0
		o.Arg = out
	}

	mayFailWithoutKey := w.updates || o.setting != nil || o.begins
	hasFailed := sure || code == "-UNCERTAIN"
	isPermittedFailure := mayFailWithoutKey && hasFailed
	switch {
	case o.once != nil && o.needsRetry(code, out, sure):
		if sure && o.load.stopped { // stop retrying, because the memory may stay full
			o.once = nil
			o.refused = true
			o.failed(false, at)
			break
		}
		o.willAskAgain()
	case o.key == nil && out == o.Arg:
		o.answered(out, at)
	case o.key == nil && !isPermittedFailure:
		w.failf("node %d answers %q to ECHO %s: the replies are out of order", o.p.i, short(out), o.Arg)
	case sure:
		o.failed(true, at)
	case code == "-UNCERTAIN":
		o.failed(false, at)
	case v.IsError():
		w.failf("node %d answers %q to %v", o.p.i, out, o)
	default:
		o.answered(out, at)
	}
	return true
}

// needsRetry reports whether a request with ONCE must be sent again after the reply out, whose first word is code.
// The parameter isRefused is true if the last attempt had no effect.
func (o *op) needsRetry(code, out string, isRefused bool) bool {
	if askedAgain[code] {
		return true
	}
	if code == "-EXECABORT" && !strings.Contains(out, "OOM") {
		return true
	}

	// The refusal of a retry says nothing about earlier attempts.
	isRetry := o.Seq == 0
	return isRefused && isRetry
}

// answered ends the request with the reply out, and records the facts on which later requests and checks depend.
func (o *op) answered(out string, at time.Duration) {
	w := o.load.w
	if o.state == done || o.state == void {
		w.failf("node %d answers %v twice", o.p.i, o)
	}

	o.state = done
	o.Reply = out
	o.End = at
	w.trace.text(out)

	if o.reads() {
		if o.key != nil {
			o.key.checker.served(o)
		}
		w.stats.Reads++
	} else {
		w.stats.Acked++
		if o.session != nil && o.key.Type != history.Queue {
			o.load.wrote = o.key
		}
		if o.Begin >= o.load.since && o.load.progress != nil {
			o.load.progress[o.p] = true
		}
	}

	switch {
	case o.key == nil:
	case o.Kind == history.Watch:
		o.session.watch = o.key
	case o.Kind == history.Read && o.key.Type == history.Register:
		o.key.last = out
		// A read of a register watches it, unless the client has given the read up and has sent later requests.
		if c := o.client; c != nil && c.cur == o {
			c.seen, o.Watches = o, true
		}
	}
	o.over(at)
}

// failed ends the request without a result. If sure is true, the request was certainly not applied. Otherwise its
// outcome is unknown, and a request that uses ONCE is retried instead.
func (o *op) failed(sure bool, at time.Duration) {
	if !sure && o.willAskAgain() {
		return
	}
	if o.state == done || o.state == void || o.state == unknown {
		o.load.w.failf("node %d fails %v, which had an outcome already", o.p.i, o)
	}
	o.state = unknown
	if sure || o.reads() {
		o.state = void
	}
	switch {
	case o.reads():
		o.load.w.stats.ReadsFailed++
	case sure:
		o.load.w.stats.Dropped++
	default:
		o.load.w.stats.Uncertain++
	}
	if o.client != nil && o.client.cur == o {
		o.client.p = nil
	}
	o.over(at)
}

// never marks a request as not applied, because it was still queued when its node died.
func (o *op) never() {
	o.state = void
	if o.client != nil && o.client.cur == o {
		o.client.p = nil
	}
	o.over(o.load.w.now)
}

func (o *op) over(at time.Duration) {
	o.load.open--
	if o.onEnd != nil {
		o.onEnd()
	}
	if c := o.client; c != nil && c.cur == o {
		c.cur = nil
		o.load.again(c, at)
	}
}
