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

	"golang.org/x/term"

	"github.com/laurocaetano/foxtail/engine/value"
	"github.com/laurocaetano/foxtail/resp/cli/access"
	"github.com/laurocaetano/foxtail/resp/client"
)

// sender pipelines the commands of an import to a node. A separate goroutine reads the replies, because a node stops
// reading commands if its replies are not read.
type sender struct {
	o     *options
	conn  net.Conn
	out   []byte
	stop  func() bool
	asked *master     // a second connection to the node, for synchronous commands
	due   chan string // a label for each command that awaits its reply, for error messages
	ended chan error  // receives the result of the goroutine that reads replies
	db    int
	// unsent names the commands in out. Their replies are not due yet, so that a slow source does not
	// look like a node that makes no progress.
	unsent []string
	sentAt time.Time
	report

	// These count the replies on the pipelined connection and on the synchronous connection.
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

// newSender opens two connections to the node, one for pipelined commands and one (asked) for synchronous commands. It
// starts the goroutine that reads the pipelined replies.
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

	s := &sender{
		o: o, report: report{skipUnknown: o.skipUnknown, log: say}, conn: conn,
		stop:  context.AfterFunc(ctx, func() { conn.Close() }),
		asked: asked, began: time.Now(), due: make(chan string, dueMax), ended: make(chan error, 1),
		terminal: term.IsTerminal(int(os.Stderr.Fd())),
	}
	s.pipelined.report = s.report
	s.direct.report = s.report
	go s.read(in)
	return s, nil
}

// end sends the buffered commands, waits for all replies and closes the connections. It returns the first error from
// the node or the connection.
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

	// A key is "missing" if Foxtail lacks its type or its database. err is nil if such keys may be skipped.
	if missing, err := s.missing(r); missing {
		return err
	}
	if hasExpired(r) {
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

// restoreBlessed is a script that restores a key and exempts it from eviction (BLESS SET). It does not set the
// exemption if an existing key was kept, or if the key has already expired.
const restoreBlessed = `local reply = redis.pcall('RESTORE', KEYS[1], unpack(ARGV))
if reply.ok and redis.call('EXISTS', KEYS[1]) == 1 then redis.call('BLESS', 'SET', KEYS[1], 'NO-EVICT') end
return reply`

// command always fails, because an AOF must be converted into an RDB file before it is sent.
func (s *sender) command([][]byte) error { return errNoCommands }

var errNoCommands = errors.New("the commands of an AOF must be replayed first")

// add buffers a command, and flushes the buffer when it is large or old enough. The name labels the command in errors.
// After a fatal error reply, flushing fails because the connection is closed.
func (s *sender) add(name string, args ...string) error {
	s.out = client.AppendCommand(s.out, args...)
	s.unsent = append(s.unsent, name)
	if len(s.out) < bufferBytes && len(s.unsent) < unsentMax && time.Since(s.sentAt) < unsentTimeMax {
		return nil
	}
	return s.flush()
}

// flush sends the buffered commands. It announces them to the goroutine that reads replies before it writes, because
// the node may stop reading until its replies are read.
func (s *sender) flush() error {
	for _, name := range s.unsent {
		s.due <- name
	}
	_, err := s.conn.Write(s.out)
	s.out = s.out[:0]
	s.unsent = s.unsent[:0]
	s.sentAt = time.Now()
	return err
}

// read consumes the reply to each pipelined command. It closes the connection on the first error, and sends its result
// to s.ended.
func (s *sender) read(in *bufio.Reader) {
	var err error
	for name := range s.due {
		if err != nil {
			continue // keep draining the channel, so that flush does not block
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

// replyCounts counts the keys and libraries that the node has rejected or already had.
type replyCounts struct{ report }

// count classifies the reply to an import command, and returns an error if the import must stop. The name labels the
// key, library or database in messages.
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
