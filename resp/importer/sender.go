package importer

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/laurocaetano/foxtail/engine/value"
	"github.com/laurocaetano/foxtail/resp/access"
	"github.com/laurocaetano/foxtail/resp/client"
)

// sender sends commands without waiting for their replies, which a goroutine reads meanwhile: a node reads on
// only while its replies are read.
type sender struct {
	o     *options
	conn  net.Conn
	out   []byte
	stop  func() bool
	asked *master     // the node again, for commands whose replies are waited for
	due   chan string // what each command is about whose reply has not come, for errors
	ended chan error  // of the goroutine
	db    int
	// unsent names the commands in out. Their replies are not due yet, so that a slow source does not
	// look like a node that makes no progress.
	unsent []string
	sentAt time.Time
	report

	// What the replies say: those that the goroutine reads, and those from asked.
	pipelined, direct replyCounts

	began    time.Time
	terminal bool
	shownAt  time.Time
}

const (
	bufferBytes   = 1 << 20
	dueMax        = 10000
	unsentMax     = dueMax / 2 // so that flush never waits for replies to commands that it has not sent
	unsentTimeMax = 100 * time.Millisecond
)

func newSender(ctx context.Context, node *access.Node, o *options) (*sender, error) {
	conn, in, err := node.Dial(ctx)
	if err != nil {
		return nil, err
	}
	asked, err := dial(ctx, node)
	if err != nil {
		conn.Close()
		return nil, err
	}
	info, err := os.Stderr.Stat()
	s := &sender{
		o: o, report: report{skipUnknown: o.skipUnknown, log: say}, conn: conn,
		stop:  context.AfterFunc(ctx, func() { conn.Close() }),
		asked: asked, began: time.Now(), due: make(chan string, dueMax), ended: make(chan error, 1),
		terminal: err == nil && info.Mode()&os.ModeCharDevice != 0,
	}
	s.pipelined.report, s.direct.report = s.report, s.report
	go s.read(in)
	return s, nil
}

// end waits for all replies. An error is the first one of the node, or of the connection.
func (s *sender) end() error {
	sent := s.flush()
	close(s.due)
	err := <-s.ended
	for _, c := range []*replyCounts{&s.pipelined, &s.direct} {
		s.keys, s.leftOut = s.keys-c.leftOut, s.leftOut+c.leftOut
		s.kept, s.known = s.kept+c.kept, s.known+c.known
	}
	s.asked.close()
	s.stop()
	s.conn.Close()
	if err == nil {
		err = sent
	}
	return err
}

// record implements reader. It sends a key, or a library of functions.
func (s *sender) record(r *value.RDBRecord) error {
	replace := []string{}
	if s.o.replace {
		replace = []string{"REPLACE"}
	}
	if r.Function != nil {
		s.libraries++
		return s.add("a library", append(append([]string{"FUNCTION", "LOAD"}, replace...), string(r.Function))...)
	}
	if missing, err := s.missing(r); missing {
		return err
	}
	if r.UntilMs != 0 && r.UntilMs <= time.Now().UnixMilli() {
		s.expired++
		return nil
	}
	if err := s.selectDB(r.DB); err != nil {
		return err
	}
	s.keys++
	if s.o.rate > 0 {
		time.Sleep(time.Until(s.began.Add(time.Duration(s.keys) * time.Second / time.Duration(s.o.rate))))
	}
	options := append([]string{"ABSTTL"}, replace...)
	if isLong(r) {
		return s.sendLong(r, options)
	}
	return s.restore(r, string(r.Value), options)
}

// restore sends a key in one command.
func (s *sender) restore(r *value.RDBRecord, payload string, options []string) error {
	args := []string{"RESTORE", string(r.Key), strconv.FormatInt(r.UntilMs, 10), payload}
	if r.Blessed {
		args = append([]string{"EVAL", restoreBlessed, "1"}, args[1:]...)
	}
	return s.add(fmt.Sprintf("key %q", r.Key), append(args, options...)...)
}

func (s *sender) selectDB(db int) error {
	if db == s.db {
		return nil
	}
	s.db = db
	return s.add("database "+strconv.Itoa(db), "SELECT", strconv.Itoa(db))
}

// restoreBlessed is RESTORE with BLESS SET. A key that is kept as it was, or has just expired, gets no flag.
const restoreBlessed = `local reply = redis.pcall('RESTORE', KEYS[1], unpack(ARGV))
if reply.ok and redis.call('EXISTS', KEYS[1]) == 1 then redis.call('BLESS', 'SET', KEYS[1], 'NO-EVICT') end
return reply`

// command implements reader.
func (s *sender) command([][]byte) error { return errNoCommands }

var errNoCommands = errors.New("the commands of an AOF must be replayed first")

// add sends a command. After an error of the node, it fails, as the connection is closed.
func (s *sender) add(name string, args ...string) error {
	s.out = client.AppendCommand(s.out, args...)
	s.unsent = append(s.unsent, name)
	if len(s.out) < bufferBytes && len(s.unsent) < unsentMax && time.Since(s.sentAt) < unsentTimeMax {
		return nil
	}
	return s.flush()
}

// flush sends the gathered commands. Their replies are read from the start, because the node may stop reading
// otherwise.
func (s *sender) flush() error {
	for _, name := range s.unsent {
		s.due <- name
	}
	_, err := s.conn.Write(s.out)
	s.out, s.unsent, s.sentAt = s.out[:0], s.unsent[:0], time.Now()
	return err
}

// read reads all replies.
func (s *sender) read(in *bufio.Reader) {
	var err error
	for name := range s.due {
		if err != nil {
			continue // so that add does not wait
		}
		if err = s.reply(name, in); err != nil {
			s.conn.Close()
		}
	}
	s.ended <- err
}

func (s *sender) reply(name string, in *bufio.Reader) error {
	v, err := client.ReadReply(in, 0)
	if err != nil {
		return err
	}
	return s.pipelined.count(name, v)
}

// replyCounts counts the keys and libraries that a node has not taken.
type replyCounts struct{ report }

// count judges the reply to a command about something.
func (c *replyCounts) count(name string, v client.Value) error {
	switch {
	case !v.IsError():
	case strings.HasPrefix(v.Str, "BUSYKEY"):
		c.kept++
	case strings.HasPrefix(v.Str, "ERR Library") && strings.HasSuffix(v.Str, "already exists"):
		c.known++
	case strings.HasPrefix(v.Str, "ERR Bad data format"):
		return c.leaveOut(name, v.Str)
	case strings.HasPrefix(v.Str, "ERR DB index"):
		return fmt.Errorf("%s: the cluster has too few databases: raise the directive databases, and repeat the import",
			name)
	default:
		return fmt.Errorf("%s: %s", name, v.Str)
	}
	return nil
}

// progress implements reader. It shows on a terminal how much was sent.
func (s *sender) progress(done, all int) {
	if now := time.Now(); s.terminal && now.Sub(s.shownAt) > 200*time.Millisecond {
		s.shownAt = now
		fmt.Fprintf(os.Stderr, "\r%d %% ", done*100/all)
	}
}
