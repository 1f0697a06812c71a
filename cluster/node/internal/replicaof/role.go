package replicaof

import (
	"encoding/json"
	"errors"
	"sync"
	"time"

	"github.com/laurocaetano/foxtail/cluster"
	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp"
	"github.com/laurocaetano/foxtail/resp/client"
	"github.com/laurocaetano/foxtail/resp/psync"
)

// rolePeriod is how often a link asks Redis for its role. A demoted Redis closes the link only once it has synchronized
// with its new primary, which can take minutes.
const rolePeriod = 3 * time.Second

// roleWatch follows the role of a link's source, and keeps the replicated resp.SourceRole up to date.
type roleWatch struct {
	mu      sync.Mutex
	role    resp.SourceRole
	hasNews bool // the source has answered since the last call of record
}

func (w *roleWatch) begin(role resp.SourceRole) { w.role = role }

// observe notes an answer of the source, and returns the resulting role. Any goroutine may call observe.
func (w *roleWatch) observe(p psync.Position) resp.SourceRole {
	w.mu.Lock()
	defer w.mu.Unlock()
	// A refusal counts as news too, so that the record of an earlier migration from the same address is replaced.
	w.hasNews = true
	if p.Offset >= 0 {
		w.role = w.role.After(p.Upstream)
	}
	return w.role
}

// record proposes the role if it differs from the replicated one. It runs on the event loop.
func (w *roleWatch) record(f *Replicator) {
	w.mu.Lock()
	role, hasNews := w.role, w.hasNews
	w.hasNews = false
	w.mu.Unlock()
	if !hasNews {
		return
	}

	text, _ := json.Marshal(role) // Strings and numbers always encode.
	if settings, _ := f.Machine.State().Settings(); settings[resp.SourceRoleSetting] == string(text) {
		return
	}
	if failover := role.Failover(); failover != nil {
		f.log.Warn("Redis has failed over; send REPLICAOF with the address of the new primary before the cutover",
			"error", failover)
	}

	var b engine.BatchWriter
	b.SetSettings(map[string]string{resp.SourceRoleSetting: string(text)})
	b.SetLevel(f.Node.Level())
	f.Propose(&cluster.Proposal{Data: b.Bytes(), Proposer: roleEntry{}})
}

// roleEntry is the Proposer of a role. The outcome does not matter, because the next answer of the source repeats the
// comparison.
type roleEntry struct{}

func (roleEntry) Failed(error) {}

// askRole is the psync.Options.Check of a link. It asks for the source's role before the replication begins.
func (l *sourceLink) askRole(ask func(command ...string) (client.Value, error)) error {
	info, err := ask("INFO", "replication")
	if err == nil {
		l.role.observe(psync.ParsePosition(info.Str))
		l.wake()
	}
	return err
}

// pollRole asks the source of the stream id for its role, until the link closes or the source refuses the question.
func (l *sourceLink) pollRole(primary Redis, id string) {
	for {
		select {
		case <-l.ctx.Done():
			return
		case <-time.After(rolePeriod):
		}

		// The link itself reports a source that fails or has another stream.
		switch p, err := primary.position(l.ctx, id); {
		case err == nil:
			l.role.observe(p)
			l.wake()
		case errors.Is(err, errNoOffset):
			return
		}
	}
}
