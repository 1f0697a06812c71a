package replicaof

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"syscall"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp"
)

// linkFailures remembers why connections to the replication source fail. The reason stays visible to operators during
// the next attempt, which may run for a long time before it fails in the same way.
type linkFailures struct {
	count   int // failures since the shard last made progress
	text    string
	hadData bool             // the last link failed after the source had begun to send
	at      engine.Following // the replication state at the last failure
}

// failuresShown is the number of connection failures after which the replication status keeps showing the last error.
// A single failure is normal when the leader changes.
const failuresShown = 2

func (f *linkFailures) note(text string, hadData bool, at engine.Following) {
	*f = linkFailures{f.count + 1, text, hadData, at}
}

// noteFault records the error at.Fault, which forces a database move to restart its copy. Unlike a connection failure,
// such an error is shown from its first occurrence.
func (f *linkFailures) noteFault(at engine.Following) {
	*f = linkFailures{failuresShown, at.Fault, true, at}
}

// describe returns the connection status l with the last repeated error and the moving database added. It forgets the
// error once replication has progressed past the failure, or the source has changed.
func (f *linkFailures) describe(l resp.SourceLink, now engine.Following) resp.SourceLink {
	isOther := now.Move != f.at.Move || now.Host != f.at.Host || now.Port != f.at.Port
	hasData := l.Status == "sync" || l.Status == "connected"
	advances := l.Status == "connected" && (now.Offset != f.at.Offset || now.Began != f.at.Began)
	getsFurther := hasData && !f.hadData
	if isOther || getsFurther || advances {
		*f = linkFailures{}
	}

	if f.count >= failuresShown {
		l.LastError = f.text
	}
	if now.Move != 0 {
		l.Moves, l.DB = true, now.Into
	}
	return l
}

// tell publishes the status of the replication connection to all nodes.
func (f *Replicator) tell(l resp.SourceLink) {
	f.Server.SetSource(f.failures.describe(l, f.Machine.State().Followed()))
}

// explainHangup adds the likely cause to err if Redis has closed the connection after PSYNC. Redis tells a replica
// nothing when its output buffer overflows, and every later attempt fails in the same way.
func (l *sourceLink) explainHangup(err error) error {
	hangups := []error{io.EOF, io.ErrUnexpectedEOF, syscall.ECONNRESET, syscall.EPIPE}
	isHangup := slices.ContainsFunc(hangups, func(hangup error) bool { return errors.Is(err, hangup) })
	if !isHangup || l.from.Move != 0 || l.state.Load() == "connecting" {
		return err
	}
	return fmt.Errorf("the primary has closed the connection (%w); if Redis still runs, the likely cause is that "+
		"its client-output-buffer-limit replica is too small: check Redis' log, and raise that limit", err)
}
