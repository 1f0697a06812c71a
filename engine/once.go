package engine

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"math"
	"strconv"
	"strings"

	"github.com/zeebo/xxh3"

	"github.com/laurocaetano/foxtail/engine/keyspace"
	"github.com/laurocaetano/foxtail/engine/value"
)

// A client that gets no reply to a write can't know whether it was applied. With ONCE it sends the write again, at any
// node: the reply of the first time is kept in the state, beside the data that the write has changed.
//
// A session gives each of its calls another number. The oldest replies of all sessions go first, when there are more
// than once-window allows. What is remembered of a session then is the highest number whose reply is gone: a call up to
// there may have run, and does not run again.
//
//   - O1 A call whose reply was lost, or whose session is not known any more, is an error. It never runs a second time.
//   - O2 Only what has run is kept: a command that was refused may come again with its number.

// once has the replies that are kept, in keyspaces of their own: these have the order in which they came instead of
// deadlines.
type once struct {
	calls    *keyspace.Space // by callKey; nil: there was never one
	sessions *keyspace.Space // those with replies that are gone, by ID: the highest number of these

	last   int64     // the last order
	newest int64     // the time in the last ID that was given
	ended  sessionID // sessions up to this one have ended, if nothing is known of them

	scratch []byte // for the value of a call

	opt    *Options
	config *value.Config
	entry  *currentEntry
}

// sessionID is a time in microseconds and a random number, both with the highest byte first. Later sessions have higher
// ones.
type sessionID [12]byte

// onceCall is a call that has run, or is about to.
type onceCall struct {
	session sessionID
	number  uint64
	command uint64 // its hash
	db      int    // as clients select it
	slot    int    // of its first key
	isLong  bool   // the reply was too long
	reply   []byte // valid until the next change
}

// onceRun is what each call of ONCE needs, used again by the next one.
type onceRun struct {
	hash  xxh3.Hasher
	reply keptReply
	inner Call

	withoutEffect bool // the last script was undone, or refused before it wrote anything
	repeating     bool // a kept reply is being written

	once     *once
	promises *promises
}

func callKey(session sessionID, number uint64) []byte {
	return binary.BigEndian.AppendUint64(append(make([]byte, 0, 20), session[:]...), number)
}

const onceHeadBytes = 12 // of a value before the reply

// value returns what is stored: command(8) db slot(2) isLong reply.
func (call *onceCall) value(dst []byte) []byte {
	dst = binary.LittleEndian.AppendUint64(dst, call.command)
	dst = binary.LittleEndian.AppendUint16(append(dst, byte(call.db)), uint16(call.slot))
	return append(appendBool(dst, call.isLong), call.reply...)
}

func readCall(key, value []byte) (call onceCall) {
	call.session, call.number = sessionID(key[:12]), binary.BigEndian.Uint64(key[12:])
	call.command, call.db = binary.LittleEndian.Uint64(value), int(value[8])
	call.slot, call.isLong, call.reply = int(binary.LittleEndian.Uint16(value[9:])), value[11] != 0, value[onceHeadBytes:]
	return call
}

const (
	onceReplyMax    = 64 << 10
	onceSessionsMax = 100_000
)

// onceWindow is how many replies are kept.
type onceWindow struct{ calls, bytes int }

var defaultOnceWindow = onceWindow{1_000_000, 64 << 20}

// parseOnceWindow reads the value of once-window.
func parseOnceWindow(text string) (w onceWindow, ok bool) {
	calls, size, _ := strings.Cut(text, " ")
	n, err := strconv.Atoi(calls)
	m, err2 := strconv.Atoi(size)
	return onceWindow{n, m}, err == nil && err2 == nil
}

const (
	errNoSession Error = "NOSESSION The ONCE session has expired or belongs to another user, " +
		"so this call did not run. Use ONCE NEW"
	errNoReply    Error = "NOREPLY The reply for this ONCE number is no longer stored. The command did not run again"
	errLongReply  Error = "NOREPLY The command has run, but its reply was too large to store. It did not run again"
	errOnceOther  Error = "ERR this ONCE number was already used for a different command"
	errOnceNumber Error = "ERR the ONCE number must be a positive integer"
	errOnceNested Error = "ERR ONCE can't be inside ONCE"
	errOOM        Error = "OOM command not allowed when used memory > 'maxmemory'."
)

// OnceBytes returns what the replies that are kept take. They do not count for maxmemory, as once-window bounds them.
func (e *Engine) OnceBytes() int { return e.once.bytes() }

func (o *once) bytes() int {
	if o.calls == nil {
		return 0
	}
	return spaceUsed(o.calls)
}

func (o *once) begin() {
	if o.calls == nil {
		o.calls, o.sessions = keyspace.New(o.config.Seed), keyspace.New(o.config.Seed)
	}
}

// find returns the call of a session with a number. If there is none, fault says why it must not run; "": it may.
func (o *once) find(session sessionID, number uint64) (call onceCall, found bool, fault Error) {
	if o.calls != nil {
		if rec, found := o.calls.Get(callKey(session, number)); found {
			return readCall(rec.Key(), rec.Value()), true, ""
		}
		if rec, known := o.sessions.Get(session[:]); known {
			if number <= binary.BigEndian.Uint64(rec.Value()) {
				fault = errNoReply
			}
			return call, false, fault
		}
	}
	if bytes.Compare(session[:], o.ended[:]) <= 0 && len(o.numbersOf(session, 1)) == 0 {
		fault = errNoSession
	}
	return call, false, fault
}

// numbersOf returns the keys of at most so many calls of a session.
func (o *once) numbersOf(session sessionID, most int) (keys [][]byte) {
	if o.calls != nil {
		o.calls.Prefix(session[:], func(rec record) bool {
			keys = append(keys, bytes.Clone(rec.Key()))
			return len(keys) < most
		})
	}
	return keys
}

// put stores a value with the next order.
func (o *once) put(in *keyspace.Space, key, val []byte, version uint64) {
	o.last++
	in.Set(key, val, keyspace.SetOptions{Type: uint8(value.TypeString), DeadlineMs: o.last, Version: version})
}

// keep adds a call, and drops the oldest ones.
func (o *once) keep(call *onceCall) {
	o.begin()
	w := o.opt.onceWindow
	o.scratch = call.value(o.scratch[:0])
	o.put(o.calls, callKey(call.session, call.number), o.scratch, o.entry.index)
	o.scratch = trimmed(o.scratch)
	for o.calls.Len() > w.calls || o.bytes() > w.bytes && o.calls.Len() > 0 {
		o.calls.PopDue(math.MaxInt64, 1, 0, func(rec record) {
			old := readCall(rec.Key(), rec.Value())
			o.lose(old.session, old.number)
		})
	}
}

// lose notes that the reply to a number is gone. When too many sessions are known only by that, the one ends that has
// lost none for longest.
func (o *once) lose(session sessionID, number uint64) {
	o.begin()
	if rec, known := o.sessions.Get(session[:]); known {
		number = max(number, binary.BigEndian.Uint64(rec.Value()))
	}
	o.put(o.sessions, session[:], binary.BigEndian.AppendUint64(nil, number), o.entry.index)
	if o.sessions.Len() > onceSessionsMax {
		o.sessions.PopDue(math.MaxInt64, 1, 0, func(rec record) { o.endUpTo(sessionID(rec.Key())) })
	}
}

func (o *once) endUpTo(id sessionID) {
	if bytes.Compare(id[:], o.ended[:]) > 0 {
		o.ended = id
	}
}

// endSessions ends those of other clusters, up to now: what they have done here, their replies have not come with it.
func (o *once) endSessions() { o.endUpTo(newSessionID(o.entry.clockMs*1000+999, math.MaxUint32)) }

func newSessionID(micros int64, random uint32) (id sessionID) {
	binary.BigEndian.PutUint64(id[:], uint64(micros))
	binary.BigEndian.PutUint32(id[8:], random)
	return id
}

// A session's ID is for one user: its last digits are a checksum of that and the others. So no state is needed until it
// is used.
const (
	sessionDigits = 22 // of a sessionID, whose first byte is 0
	sessionLength = sessionDigits + 8
)

// newSession returns the ID of a session that begins.
func (c *Call) newSession(user string) string {
	o := &c.e.once
	o.newest = max(c.nowMs*1000, o.newest+1, int64(binary.BigEndian.Uint64(o.ended[:]))+1)
	id := newSessionID(o.newest, c.Rand().Uint32())
	text := hex.EncodeToString(id[1:])
	return text + sessionCheck(text, user)
}

func sessionCheck(text, user string) string {
	return hex.EncodeToString(binary.BigEndian.AppendUint32(nil, uint32(xxh3.HashString(text+user))))
}

// parseSession reads an ID.
func parseSession(text []byte) (id sessionID, ok bool) {
	if len(text) < sessionLength || len(text) > sessionLength+1 {
		return id, false
	}
	_, err := hex.Decode(id[1:], text[:sessionDigits])
	return id, err == nil
}

// CheckOnce returns why a user can't call ONCE with these arguments; "": it can.
func CheckOnce(args [][]byte, user string) Error {
	text := strings.ToLower(string(args[1]))
	if _, ok := parseSession(args[1]); !ok || text[sessionDigits:sessionLength] != sessionCheck(text[:sessionDigits], user) {
		return errNoSession
	}
	if n, isInt := value.ParseInt(args[2]); !isInt || n < 1 {
		return errOnceNumber
	}
	return ""
}

// In the log, the ID of a session is followed by the version of the client's protocol, as a kept reply has its form.
// After NEW comes the user.

// OnceArgs returns the arguments of ONCE for the log. What was in a log may be given, too.
func OnceArgs(args [][]byte, user string, proto int) [][]byte {
	if EqualFold(args[1], "new") {
		return [][]byte{args[0], args[1], []byte(user)}
	}
	session := strconv.AppendInt(bytes.ToLower(args[1][:sessionLength]), int64(proto), 10)
	return append([][]byte{args[0], session}, args[2:]...)
}

// IsOnce reports whether a command has the form ONCE session number, with which a transaction begins, or a command
// follows.
func IsOnce(args [][]byte) bool { return len(args) > 2 && EqualFold(args[0], "once") }

// SplitOnce returns the command inside ONCE, and the words before it, if there are any.
func SplitOnce(args [][]byte) (command, once [][]byte) {
	if len(args) > 3 && EqualFold(args[0], "once") {
		return args[3:], args[:3]
	}
	return args, nil
}

var _ = command("once", -2, Log|NoScript|Cheap|CatConnection, cmdOnce,
	KeyAt(4, KeyRW|KeyAccess|KeyUpdate|KeyIncomplete)).from(2).With(Wraps | IgnoresDB)

func cmdOnce(c *Call) {
	switch {
	case EqualFold(c.Args[1], "new") && len(c.Args) == 3:
		c.BulkString(c.newSession(string(c.Args[2])))
	case len(c.Args) == 3 && c.inExec: // the transaction was looked up before it began
		c.OK()
	case len(c.Args) < 4:
		c.Err(ErrSyntax)
	default:
		c.runOnce(c.Args[3:])
	}
}

// asked reads which call it is. It returns false if it has replied: the call has run, or must not run.
func (o *onceRun) asked(args [][]byte, reply Reply, command uint64) (call onceCall, r *keptReply, mayRun bool) {
	level := o.promises.entry.level
	id, ok := parseSession(args[1])
	n, isInt := value.ParseInt(args[2])
	if !ok || !isInt || n < 1 {
		reply.Err(errNoSession.atLevel(level))
		return call, nil, false
	}
	before, found, fault := o.once.find(id, uint64(n))
	switch {
	case fault != "":
		reply.Err(fault.atLevel(level))
	case !found:
		r = &o.reply
		*r = keptReply{Reply: reply, proto: 2, most: onceReplyMax, kept: r.kept[:0]}
		if args[1][len(args[1])-1] == '3' {
			r.proto = 3
		}
		return onceCall{session: id, number: uint64(n), command: command}, r, true
	case before.command != command:
		reply.Err(errOnceOther.atLevel(level))
	case before.isLong:
		reply.Err(errLongReply.atLevel(level))
	default:
		o.promises.again()
		o.repeating = true
		playReply(before.reply, reply)
		o.repeating = false
	}
	return call, nil, false
}

// commandHash tells commands apart.
func commandHash(h *xxh3.Hasher, db int, args [][]byte) {
	head := binary.AppendUvarint(binary.AppendUvarint(nil, uint64(db)), uint64(len(args)))
	for _, a := range args {
		_, _ = h.Write(binary.AppendUvarint(head, uint64(len(a)))) // it never fails
		_, _ = h.Write(a)
	}
}

// runOnce runs a command, unless the call has run before.
func (c *Call) runOnce(args [][]byte) {
	e, db := c.e, c.db
	cmd, fault := e.Resolve(args)
	if fault == "" && (cmd.Do == nil || cmd == c.cmd) {
		fault = errOnceNested
	}
	if fault == "" && e.data.owned.isSharded() && !e.source.obeys {
		if db, fault = e.data.enter(c.db, cmd, args); fault == "" && db >= PartsFrom && e.data.isDividing() {
			e.data.divideFor(cmd, args)
		}
	}
	if fault != "" {
		c.Err(fault)
		return
	}
	h := &e.onceRun.hash
	h.Reset()
	commandHash(h, c.db, args)
	call, reply, mayRun := e.onceRun.asked(c.Args, c.Reply, h.Sum64())
	if !mayRun {
		return
	}
	if fault = e.source.refusesNow(cmd); fault == "" && e.memory.active {
		fault = e.memory.admits(cmd.Flags, inputBytes(cmd, args))
	}
	if fault != "" {
		c.Err(fault)
		return
	}
	inner := &e.onceRun.inner
	*inner = *c
	inner.Reply, inner.Args, inner.cmd, inner.db = reply, args, cmd, db
	inner.inExec, inner.mayBlock = true, false
	e.onceRun.withoutEffect = false
	scripts := e.scripting.runs
	inner.metered = false
	inner.runMetered()
	if cmd.runs != 0 && e.entry.level >= 4 && isScriptRefused(reply, e.scripting.runs != scripts, e.source.protected) {
		e.onceRun.withoutEffect = true
	}
	if !e.onceRun.withoutEffect {
		e.once.keepReply(call, reply, []Queued{{c.db, args}})
	}
	e.onceRun.withoutEffect = false
	*inner = Call{}
}

// isScriptRefused reports whether the call of a script has not run. It has not begun, as the script or function is
// unknown or its flags forbid it. Or it has ended at its first write, as the cluster follows a source.
func isScriptRefused(r *keptReply, began, readOnly bool) bool {
	return !began || readOnly && r.isError("READONLY ")
}

// refusesNow returns why a command that has not run before can't run now; "": it can.
func (s *source) refusesNow(cmd *Command) (fault Error) {
	if s.protected {
		fault = s.refuses(cmd)
	}
	if fault == "" && s.entry.full && cmd.Flags&DenyOOM != 0 {
		fault = errOOM
	}
	return fault
}

// keepReply keeps the reply of a call beside the first key of its commands.
func (o *once) keepReply(call onceCall, r *keptReply, commands []Queued) {
	for _, q := range commands {
		call.db = shown(q.DB)
		cmd, fault := o.entry.resolve(q.Args)
		if fault != "" {
			continue
		}
		if slot, _ := SlotFor(cmd.keysAt(o.entry.level), q.Args); slot >= 0 {
			call.slot = slot
			break
		}
	}
	if call.isLong = r.tooLong; !r.tooLong {
		call.reply = r.kept
	}
	o.keep(&call)
}

// execOnce runs a transaction that begins with ONCE, unless it has run before.
func (e *Engine) execOnce(watches []Watch, queued []Queued, reply Reply) {
	if e.data.owned.isSharded() && !e.source.obeys {
		if fault := e.Misplaced(e.entry.commandsOf(watches, queued)); fault != "" {
			reply.Err(fault)
			return
		}
	}
	h, refused := &e.onceRun.hash, Error("")
	h.Reset()
	for _, q := range queued[1:] {
		commandHash(h, q.DB, q.Args)
		if cmd, fault := e.Resolve(q.Args); fault == "" && refused == "" {
			refused = e.source.refusesNow(cmd)
		}
	}
	call, r, mayRun := e.onceRun.asked(queued[0].Args, reply, h.Sum64())
	switch {
	case !mayRun:
	case refused != "":
		reply.Err(errDiscarded + refused)
	case !e.Unchanged(watches):
		reply.NullArray()
	case e.execAll(queued, r):
		e.once.keepReply(call, r, queued[1:])
	}
}
