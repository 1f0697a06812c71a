package importer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/laurocaetano/foxtail/engine/value"
	"github.com/laurocaetano/foxtail/resp/cli/access"
	"github.com/laurocaetano/foxtail/resp/cli/internal/transfer"
	"github.com/laurocaetano/foxtail/resp/cli/progress"
	"github.com/laurocaetano/foxtail/resp/client"
)

// sender pipelines the commands of an import to a node. A separate goroutine reads the replies, because a node stops
// reading commands if its replies are not read.
type sender struct {
	report
	ctx      context.Context
	existing transfer.Existing
	pacer    *transfer.Pacer
	line     *progress.Line

	stream *transfer.Conn // carries the pipelined commands
	db     int            // the database that stream has selected
	direct *transfer.Conn // carries the commands that wait for their replies

	// unsent holds the buffered commands, and labels says what each is about. Their replies are not due yet, so that
	// a slow source does not look like a node that makes no progress.
	unsent transfer.Commands
	labels []label
	sentAt time.Time

	due   chan []label // the labels of the commands that await their replies
	ended chan error   // receives the result of the goroutine that reads replies

	streamReplies, directReplies replyCounts
}

// label names the subject of a command. It is formatted only for an error.
type label struct {
	kind string // "key", "library" or "database"
	name []byte
}

func keyLabel(key []byte) label { return label{"key", key} }

func databaseLabel(db int) label { return label{"database", []byte(strconv.Itoa(db))} }

func (l label) String() string {
	if l.kind == "database" {
		return "database " + string(l.name)
	}
	return fmt.Sprintf("%s %q", l.kind, l.name)
}

const (
	// The buffered commands are sent when they reach any of these limits.
	unsentBytesMax    = 256 << 10
	unsentCommandsMax = 2000
	unsentTimeMax     = 100 * time.Millisecond

	// dueMax is the number of sent buffers that may await their replies.
	dueMax = 8
)

// newSender opens the two connections to the node, and starts the goroutine that reads the pipelined replies.
func newSender(ctx context.Context, node *access.Node, o *options) (*sender, error) {
	stream, err := transfer.Dial(ctx, node)
	if err != nil {
		return nil, err
	}
	direct, err := transfer.Dial(ctx, node)
	if err != nil {
		stream.Close()
		return nil, err
	}

	// The connection stream carries the pipelined commands, and direct those whose replies are awaited at once. The
	// sender and each connection count in their own copy of the empty report, and end adds the counts up.
	empty := report{allowsPartial: o.allowsPartial, log: say}
	s := &sender{
		report: empty, ctx: ctx, existing: o.existing(), pacer: transfer.NewPacer(o.rate), line: progress.NewLine(),
		stream: stream, direct: direct, due: make(chan []label, dueMax), ended: make(chan error, 1),
		streamReplies: replyCounts{empty}, directReplies: replyCounts{empty},
	}
	go s.readReplies()
	return s, nil
}

// end sends the buffered commands, waits for all replies and closes the connections. It returns the first error from
// the node or the connection.
func (s *sender) end() error {
	writeErr := s.flush()
	close(s.due)
	replyErr := <-s.ended
	s.direct.Close()
	s.stream.Close()
	s.line.Clear()

	// Keys were counted when they were sent, so those that the node has rejected are subtracted.
	for _, replies := range []*replyCounts{&s.streamReplies, &s.directReplies} {
		s.keys -= replies.leftOut
		s.leftOut += replies.leftOut
		s.kept += replies.kept
		s.keptLibraries += replies.keptLibraries
	}
	return cmp.Or(replyErr, writeErr)
}

// record implements reader. It sends a key, or a library of functions.
func (s *sender) record(r *value.RDBRecord) error {
	if r.Function != nil {
		return s.sendLibrary(transfer.LibraryOf(string(r.Function)))
	}
	if isSkipped, err := s.skipUnloadable(r); isSkipped {
		return err
	}
	if hasExpired(r) {
		s.expired++
		return nil
	}

	s.keys++
	if err := s.pacer.Wait(s.ctx, 1); err != nil {
		return err
	}
	if transfer.NeedsPieces(r) {
		return s.sendLargeKey(r)
	}
	return s.sendKey(r)
}

func (s *sender) sendLibrary(library transfer.Library) error {
	s.libraries++
	s.unsent.AddLibrary(library.Code, s.existing)
	return s.added(label{"library", []byte(library.Name)})
}

func (s *sender) sendKey(r *value.RDBRecord) error {
	if r.DB != s.db {
		s.db = r.DB
		s.unsent.Add("SELECT", strconv.Itoa(r.DB))
		if err := s.added(databaseLabel(r.DB)); err != nil {
			return err
		}
	}
	s.unsent.AddRestore(r, s.existing)
	return s.added(keyLabel(r.Key))
}

// sendLargeKey sends a key in pieces, and waits for the reply to each.
func (s *sender) sendLargeKey(r *value.RDBRecord) error {
	reply, err := s.direct.RestoreLarge(r, s.existing)
	if err != nil {
		return fmt.Errorf("%s: %w", keyLabel(r.Key), err)
	}
	return s.directReplies.count(keyLabel(r.Key), reply)
}

// index implements reader. It creates a search index in the cluster.
func (s *sender) index(x *transfer.Index) error {
	outcome, err := s.direct.CreateIndex(x, s.existing, s)
	if err != nil || outcome == transfer.IndexLeftOut {
		return err
	}

	s.indexes++
	if outcome == transfer.IndexKept {
		s.keptIndexes++
	}
	if isFirstIndex := s.indexes == 1; x.HidesAliases && isFirstIndex { // One note covers all indexes.
		s.Note("the source does not list the aliases of indexes: if it has any, add them with FT.ALIASADD")
	}
	return nil
}

// command always fails, because an AOF must be converted into an RDB file before it is sent.
func (s *sender) command([][]byte) error { return errNoCommands }

var errNoCommands = errors.New("the commands of an AOF must be replayed first")

// added labels the command that was buffered last, and flushes the buffer when it is large or old enough. After a fatal
// error reply, flushing fails because the connection is closed.
func (s *sender) added(subject label) error {
	s.labels = append(s.labels, subject)
	isFull := s.unsent.Size() >= unsentBytesMax || s.unsent.Len() >= unsentCommandsMax
	if !isFull && time.Since(s.sentAt) < unsentTimeMax {
		return nil
	}
	return s.flush()
}

// flush sends the buffered commands. It announces them to the goroutine that reads replies before it writes, because
// the node may stop reading until its replies are read.
func (s *sender) flush() error {
	s.due <- s.labels
	s.labels = make([]label, 0, len(s.labels))
	err := s.stream.Write(&s.unsent)
	s.unsent.Reset()
	s.sentAt = time.Now()
	return err
}

// readReplies consumes the reply to each pipelined command. It closes the connection on the first error, and sends its
// result to s.ended.
func (s *sender) readReplies() {
	var err error
	for labels := range s.due {
		if err != nil {
			continue // keep draining the channel, so that flush does not block
		}
		if err = s.countReplies(labels); err != nil {
			s.stream.Close()
		}
	}
	s.ended <- err
}

func (s *sender) countReplies(labels []label) error {
	for _, subject := range labels {
		reply, err := s.stream.Read()
		if err != nil {
			return err
		}
		if err := s.streamReplies.count(subject, reply); err != nil {
			return err
		}
	}
	return nil
}

// replyCounts counts the keys and libraries that the node has rejected or already had.
type replyCounts struct{ report }

// count classifies the reply to an import command, and returns an error if the import must stop. Only an existing key
// has an error code of its own, so the other errors are recognized by their text.
func (c *replyCounts) count(subject label, reply client.Value) error {
	switch {
	case !reply.IsError():
	case transfer.Code(reply) == "BUSYKEY":
		c.kept++
	case strings.HasPrefix(reply.Str, "ERR Library") && strings.HasSuffix(reply.Str, "already exists"):
		c.keptLibraries++
	case strings.HasPrefix(reply.Str, "ERR Bad data format"):
		return c.LeaveOut(subject.String(), reply.Str)
	case strings.HasPrefix(reply.Str, "ERR DB index"):
		return fmt.Errorf("%s: the cluster has too few databases: raise the directive databases, and repeat the import",
			subject)
	default:
		return fmt.Errorf("%s: %s", subject, reply.Str)
	}
	return nil
}

// progress implements reader. It shows on a terminal how much was sent.
func (s *sender) progress(done, all int) {
	if s.line.IsDue() {
		s.line.Show(fmt.Sprintf("%d %% ", done*100/all))
	}
}
