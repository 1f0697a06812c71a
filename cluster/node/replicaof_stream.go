package node

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/collector"
	"github.com/laurocaetano/foxtail/resp/source"
)

// stream makes operations of the source's commands.
type stream struct {
	link *sourceLink
	conn SourceConn
	db   int

	begins int64 // where the transaction that is being received began
	inside bool  // there is one
	queued []engine.Queued
	bytes  int                           // of the arguments in queued
	then   []func(b *engine.BatchWriter) // what follows it: messages

	leftOut string // the last command that was, so that many of a kind are logged once

	arrived bool  // the database that has moved here
	sinceMs int64 // when it had been copied
}

// receive goes on until REPLICAOF NO ONE ends it, or the other shard has left its database to this one.
func (s *stream) receive() error {
	l := s.link
	for {
		_, from, _ := s.conn.Stream()
		if until := l.until.Load(); until != 0 && from >= until && !s.inside {
			return nil
		}
		if err := s.prepareArrival(); err != nil {
			return err
		}
		args, err := s.conn.Next()
		if err != nil {
			if l.isFinishing() && errors.Is(err, os.ErrDeadlineExceeded) {
				return nil // the source has said all
			}
			return err
		}
		_, to, _ := s.conn.Stream()
		if unixMs, left := engine.ReadLeft(args, l.from.Move); left {
			return s.arrive(from, to, unixMs)
		}
		collector.MakeRoom(int(to - from)) // take copies the command
		if fault := s.take(from, to, args); fault != nil {
			return fault
		}
		l.received.Store(to)
		if to-from > sourceBytesMax { // the next command may need as much memory
			l.waitApplied(sourceBytesMax)
			collector.MakeRoom(int(to - from))
		}
		if !s.conn.HasMore() {
			l.wake()
		}
	}
}

// isForOthers reports whether a command is none of the database that moves here.
func (s *stream) isForOthers(args [][]byte) bool {
	from := &s.link.from
	return from.Move != 0 && (!engine.Concerns(from.Into, s.db, args) || engine.EqualFold(args[0], "function"))
}

// Clients of a database wait while it leaves the other shard until all of the stream is applied here. So it leaves when
// little is left to be done, or after some time if that never happens, as too much is written.
const (
	lagMin    = 64 << 10
	lagWaitMs = 10_000
)

// prepareArrival has the other shard leave its database if it is time for that.
func (s *stream) prepareArrival() error {
	l := s.link
	if l.from.Move == 0 || l.mayLeave.Load() || s.inside {
		return nil
	}
	if s.sinceMs == 0 {
		s.sinceMs = s.conn.HeardAt()
	}
	lag := s.conn.(movingConn).Lag
	isFar := func() bool { return lag() > lagMin && s.conn.HeardAt()-s.sinceMs < lagWaitMs }
	if isFar() {
		return nil
	}
	if l.waitApplied(lagMin); isFar() {
		return nil
	}
	if !l.enoughUp.Load() {
		l.waitsUp.Store(true) // follower.work ends the link when they are
		return nil
	}
	err := l.step(func(b *engine.BatchWriter, _ uint64) { b.MustArrive(l.from.Move, l.from.Into) },
		func(f engine.Following, _ uint64) bool { return f.MustArrive })
	l.mayLeave.Store(err == nil)
	l.acknowledgeNow()
	return err
}

// arrive makes the database one of this shard: the stream has the mark of the other one.
func (s *stream) arrive(from, to, unixMs int64) error {
	l := s.link
	err := l.add(from, to, s.db, false, nil)
	if err == nil {
		err = l.step(func(b *engine.BatchWriter, began uint64) { b.Arrive(began, to, unixMs) },
			func(f engine.Following, _ uint64) bool {
				return l.f.machine.engine.LastMove(l.from.Into) == l.from.Move
			})
	}
	s.arrived = err == nil
	return err
}

// translate replaces a command of search by the one that does the same here, and reports whether there is one. Keys
// matter more than indexes, so that the cluster goes on without it.
func (s *stream) translate(args *[][]byte) bool {
	here, err := engine.IndexCommandFor(*args)
	if err != nil {
		if name := string((*args)[0]); name != s.leftOut {
			s.leftOut = name
			s.link.f.log.Warn("skipped a command in the replication stream", "why", err)
		}
		return false
	}
	*args = here
	return true
}

// take adds a command to what is to be proposed. It leads from one offset to another.
func (s *stream) take(from, to int64, args [][]byte) error {
	l, name := s.link, args[0]
	is := func(word string) bool { return engine.EqualFold(name, word) }
	wantsAck := false
	var encode func(b *engine.BatchWriter)
	switch packed, has := engine.ReadBelongings(args, l.from.Move); {
	case has:
		encode = func(b *engine.BatchWriter) { b.Unpack(l.from.Move, l.from.Into, packed) }
	case is("ping"):
	case is("replconf"):
		wantsAck = len(args) > 1 && engine.EqualFold(args[1], "getack")
		if _, db, skips := source.Skip(args); skips {
			s.db = db
		}
	case is("select") && len(args) == 2:
		db, err := strconv.Atoi(string(args[1]))
		if most := l.databases; err != nil || db >= most {
			return l.fail(fmt.Errorf("the primary uses database %s, but this cluster has only %d databases", args[1],
				most))
		}
		s.db = db
	case is("multi"):
		s.inside, s.begins, s.queued, s.bytes, s.then = true, from, nil, 0, nil
		return nil
	case is("exec"):
		s.inside, from = false, s.begins
		if len(s.queued)+len(s.then) == 0 {
			break
		}
		encode = func(b *engine.BatchWriter) {
			b.Exec(l.into(s.db), nil, s.queued)
			for _, add := range s.then {
				add(b)
			}
		}
	case is("swapdb") && l.from.Move != 0:
		return l.fail(errors.New("the database was swapped with another one, so it is copied again"))
	case s.isForOthers(args):
	case engine.IsIndexCommand(name) && !s.translate(&args):
	case is("publish") && len(args) == 3, is("spublish") && len(args) == 3:
		message := engine.CloneArgs(args)
		encode = func(b *engine.BatchWriter) { b.PublishFromSource(len(name) > len("publish"), message[1], message[2]) }
	case engine.Lookup(args[0]) == nil:
		return l.fail(fmt.Errorf("the primary uses %s, which Foxtail does not support",
			strings.ToUpper(fmt.Sprintf("%.64q", name))))
	default:
		return s.takeWrite(from, to, args)
	}
	if s.inside {
		if encode != nil {
			s.then = append(s.then, encode)
		}
		return nil
	}
	return l.add(from, to, s.db, wantsAck, encode)
}

// takeWrite is take for a command that the engine runs.
func (s *stream) takeWrite(from, to int64, args [][]byte) (err error) {
	l, db := s.link, s.link.into(s.db)
	if s.inside {
		from = s.begins
	} else {
		s.bytes = 0
	}
	if l.inPieces {
		args, err = engine.SplitRestore(args, to, func(piece [][]byte) error { return s.sendAhead(from, db, piece) })
		if err != nil {
			return err
		}
	}
	for _, arg := range args {
		s.bytes += len(arg) + binary.MaxVarintLen32
	}
	if s.bytes > commandBytesMax {
		return l.fail(fmt.Errorf("%.40s for key %.200q makes a write of the primary larger than %d MB, "+
			"which is the limit of a log entry", args[0], args[min(1, len(args)-1)], commandBytesMax>>20))
	}
	if s.inside {
		s.queued = append(s.queued, engine.Queued{DB: db, Args: engine.CloneArgs(args)})
		return nil
	}
	return l.add(from, to, s.db, false, func(b *engine.BatchWriter) {
		const headerMax = 64
		if s.bytes > stretchMax { // growing in steps would leave several times the size as garbage
			b.Grow(b.Size() + s.bytes + headerMax)
		}
		b.Command(db, args)
	})
}

// sendAhead proposes a piece of a payload, and waits until it is applied. The stream stays at its offset until the last
// piece, so another leader can continue from there.
func (s *stream) sendAhead(offset int64, db int, piece [][]byte) error {
	l := s.link
	piece = engine.CloneArgs(piece) // the loop may use it after the link has ended
	l.waitApplied(0)
	return l.step(func(b *engine.BatchWriter, began uint64) {
		b.FromSource()
		b.Command(db, piece)
		b.Leads(began, offset, offset, l.f.machine.engine.Followed().DB)
	}, func(f engine.Following, _ uint64) bool {
		return f.Began == l.began && f.Fault == "" && f.Offset == offset
	})
}
