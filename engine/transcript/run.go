package transcript

import (
	"errors"
	"fmt"
	"strings"
	"time"
)

// Backend is what a script runs against. It is used by one goroutine, for one
// run of one script, and begins with an empty database.
type Backend interface {
	// Do sends a command on a connection, which exists from its first use on.
	// waiting means that the command blocks: its reply comes with Next.
	Do(conn string, args [][]byte) (v Value, waiting bool, err error)
	// Next waits for and returns the connection's next message, or the reply to its blocked command.
	Next(conn string) (Value, error)
	// Proto sets the RESP version of all current and future connections. Zero selects the backend's default.
	Proto(version int) error
	Sleep(d time.Duration) error
	Restart() error
	Snapshot() error
	Kill(target string) error
}

// ErrEnd is returned by a Backend that cannot do what a directive asks (a
// sleep that would take too long). The run ends there, without a failure.
var ErrEnd = errors.New("the rest of the script is not for this backend")

// Options configures File.Run. The zero value runs every step and checks every reply.
type Options struct {
	Redis bool // the backend is redis-server: steps marked @noredis are left out
	Bare  bool // the backend has no sessions: steps marked @server are left out
	// RESP3 says that the backend uses RESP3 by default. An expected RESP2 reply then also matches nested pairs in
	// place of a flat list (WITHSCORES), and a map in place of an array of pairs (XREAD).
	RESP3 bool
	// Between, if set, is called between steps while no connection has
	// anything open: no MULTI, no WATCH, no blocked command, no subscription.
	Between func() error
	// If Record is not nil, each step's output is stored there by line number instead of being checked.
	Record map[int]string
}

// Mismatch is a reply that is not the expected one.
type Mismatch struct {
	File      string
	Line      int
	Text      string
	Want, Got string
}

func (m *Mismatch) Error() string {
	return fmt.Sprintf("%s:%d: %s\nwant:\n%sgot:\n%s", m.File, m.Line, m.Text, indent(m.Want), indent(m.Got))
}

func indent(s string) string {
	if s == "" {
		return "    (nothing)\n"
	}
	return "    " + strings.ReplaceAll(strings.TrimSuffix(s, "\n"), "\n", "\n    ") + "\n"
}

// Report says how a run went.
type Report struct {
	Steps      int // number of steps that ran
	Skipped    int // left out by markers, or after ErrEnd
	Mismatches []*Mismatch
}

// Run runs the script against b. Wrong replies are listed in the Report. An error means that the backend failed or the
// script is invalid.
func (f *File) Run(b Backend, opt Options) (Report, error) {
	r := run{opt: opt, open: map[string]bool{}, early: map[string]Value{}}
	if opt.Redis && f.NoRedis != "" {
		r.report.Skipped = len(f.Steps)
		return r.report, nil
	}

	for i := range f.Steps {
		s := &f.Steps[i]
		isSkippedOnRedis := opt.Redis && s.NoRedis != ""
		lacksServer := opt.Bare && s.Server != ""
		if isSkippedOnRedis || lacksServer {
			r.report.Skipped++
			continue
		}

		err := r.step(f, b, s)
		if errors.Is(err, ErrEnd) {
			r.report.Skipped += len(f.Steps) - i
			break
		}
		if err != nil {
			return r.report, fmt.Errorf("%s:%d: %s: %w", f.Name, s.Line, s.Text, err)
		}

		r.report.Steps++
		if opt.Between != nil && len(r.open) == 0 {
			if err := opt.Between(); err != nil {
				return r.report, fmt.Errorf("%s:%d: after %s: %w", f.Name, s.Line, s.Text, err)
			}
		}
	}
	return r.report, nil
}

type run struct {
	opt    Options
	report Report
	raw    bool // RESP3 replies are compared without conversion to RESP2
	// open marks the connections with session state, such as a transaction, a blocked command or a subscription.
	open  map[string]bool
	early map[string]Value // replies of blocked commands that came before the script asks for them
}

// step executes s and compares or records its reply. A wrong reply is added to the report, and is not an error.
func (r *run) step(f *File, b Backend, s *Step) error {
	switch s.Op {
	case OpSleep:
		return b.Sleep(s.Sleep)
	case OpRestart:
		clear(r.open)
		return b.Restart()
	case OpSnapshot:
		return b.Snapshot()
	case OpKill:
		clear(r.open)
		return b.Kill(s.Target)
	case OpProto:
		r.raw = s.Proto == 3
		return b.Proto(s.Proto)
	}

	v, waiting, err := r.reply(b, s)
	if err != nil {
		return err
	}

	got, full := "", v
	if !waiting {
		if !r.raw {
			v = v.RESP2()
		}
		got = v.String()
	}

	if r.opt.Record != nil {
		r.opt.Record[s.Line] = got
		return nil
	}

	if !r.opt.Bare && s.drift() > s.Approx {
		// Time passes on a real server, so replies such as TTL's get a tolerance.
		late := *s
		late.Approx = s.drift()
		s = &late
	}

	ok, err := s.judge(got)
	allowsRESP3Shapes := r.opt.RESP3 && !r.raw
	if allowsRESP3Shapes {
		// RESP3 may have pairs where RESP2 has a flat array, or a map where RESP2 has pairs.
		if pairs, nested := v.pairs(); !ok && err == nil && nested {
			ok, err = s.judge(pairs.String())
		}
		if nested, isMap := full.nested(); !ok && err == nil && isMap {
			ok, err = s.judge(nested.String())
		}
	}

	if !ok && err == nil {
		r.report.Mismatches = append(r.report.Mismatches, &Mismatch{f.Name, s.Line, s.Text, s.Want, got})
	}
	return err
}

// timeoutMin is the shortest time for which a script lets a command block.
const timeoutMin = 50 * time.Millisecond

// reply runs a command, or takes what its connection receives next. On a busy machine the timeout of a command may
// pass before the server has said that it blocks. Its reply is then kept for the step that expects it.
func (r *run) reply(b Backend, s *Step) (v Value, waiting bool, err error) {
	v, isEarly := r.early[s.Conn]
	if s.Op == OpNext {
		delete(r.open, s.Conn)
		delete(r.early, s.Conn)
		if !isEarly {
			v, err = b.Next(s.Conn)
		}
		return v, false, err
	}

	began := time.Now()
	v, waiting, err = b.Do(s.Conn, s.Args)
	mayHaveBlocked := !r.opt.Bare && r.opt.Record == nil && time.Since(began) >= timeoutMin
	hasUnexpectedReply := err == nil && !waiting && s.Want == ""
	if hasUnexpectedReply && mayHaveBlocked && v.String() == "(nil)\n" {
		r.early[s.Conn], waiting = v, true
	}

	r.note(s, v, waiting)
	return v, waiting, err
}

// slowMax is how many seconds may pass on a busy machine between the steps of a script.
const slowMax = 10

// drift returns the tolerance for the integers in a time-dependent reply, such as TTL's, on a real server. It is 0 for
// other commands.
func (s *Step) drift() int64 {
	if len(s.Args) < 2 {
		return 0
	}
	switch name := strings.ToUpper(string(s.Args[0])); {
	case name == "TTL", name == "HTTL", name == "OBJECT" && strings.EqualFold(string(s.Args[1]), "IDLETIME"):
		return slowMax
	case name == "PTTL", name == "HPTTL", strings.HasPrefix(name, "X") && s.Approx > 0: // idle times in streams
		return slowMax * 1000
	}
	return 0
}

// note updates r.open after a command that starts or ends a transaction, a subscription or other session state, or
// that blocks.
func (r *run) note(s *Step, v Value, waiting bool) {
	if waiting {
		r.open[s.Conn] = true
		return
	}
	if v.Kind == Error && !strings.HasPrefix(string(v.Str), "EXECABORT") {
		// A failed command leaves the session as it was, except that EXECABORT ends the transaction.
		return
	}
	switch strings.ToUpper(string(s.Args[0])) {
	case "MULTI", "WATCH", "SUBSCRIBE", "PSUBSCRIBE", "SSUBSCRIBE", "MONITOR", "CLIENT":
		// The end of a subscription or CLIENT setting is not tracked, because scripts rarely use them.
		r.open[s.Conn] = true
	case "EXEC", "DISCARD", "RESET", "UNWATCH":
		if v.Kind != Status || string(v.Str) != "QUEUED" {
			delete(r.open, s.Conn)
		}
	}
}
