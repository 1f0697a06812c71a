package cluster

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/laurocaetano/foxtail/cluster/wal"
)

// bootstrapVote is a request from the founder, which is the node that wants to bootstrap a cluster, for the consent of
// another empty node. A node agrees to one founder at a time. The agreement ends if the founder gives up or no longer
// exists.
type bootstrapVote struct {
	Founder string            `json:"founder"` // the founder's node ID
	At      string            `json:"at"`      // the founder's client address
	Round   uint64            `json:"round"`   // rises with each attempt of the founder
	Present map[string]string `json:"present,omitempty"`
	GivenUp bool              `json:"given_up,omitempty"`
}

// bootstrapVote.Present maps each address to the ID of the node there. It is set only if the founder has a reply from
// every address that it knows. If a different node is now at a former founder's address, that founder no longer
// exists.

// agree handles a node's request for consent to bootstrap the cluster, or the withdrawal of such a request. It returns
// nil if this node agrees and has stored its decision.
func (f *bootstrapper) agree(b bootstrapVote) error {
	now := f.id.Agreed
	switch {
	case f.id.Number != 0 && b.GivenUp:
		return nil
	case f.id.Number != 0:
		return fmt.Errorf("%w: this node already belongs to a cluster", ErrRefused)
	case f.alone:
		return fmt.Errorf("%w: this node has no --join and is about to bootstrap a cluster of its own", ErrRefused)
	case b.GivenUp:
		if now.Founder != b.Founder || now.Round != b.Round {
			return nil
		}
		b = bootstrapVote{Round: b.Round} // nextRound needs the number
	case now.Founder == "":
	case now.Founder == b.Founder && now.Round <= b.Round:
	case now.Founder != b.Founder && b.Present[now.At] != "" && b.Present[now.At] != now.Founder:
	default:
		return fmt.Errorf("%w: this node has agreed that node %s at %s bootstraps the cluster", ErrRefused, now.Founder,
			now.At)
	}
	b.Present = nil
	f.id.Agreed = b
	// The agreement must be durable before the reply. Otherwise this node could agree to a second founder after a
	// restart, and two clusters could form.
	err := f.store.saveIdentity()
	if err != nil {
		f.id.Agreed = now
		if !errors.Is(err, wal.ErrNoSpace) {
			f.proc.fail(err)
		}
	}
	return err
}

// nextRound returns the number of this node's next attempt. If two attempts had the same number, a delayed withdrawal
// of the first attempt would cancel an agreement that the second attempt has counted, and two clusters could form. The
// clock keeps the number rising when an agreement with another founder has replaced the stored number.
func (f *bootstrapper) nextRound() uint64 { return max(f.id.Agreed.Round+1, uint64(f.proc.now.UnixMs)) }

// bootstrapAttempt says whom this node must ask before it begins a cluster.
type bootstrapAttempt struct {
	others  []probeResult
	need    int // how many of the others must agree
	present map[string]string
}

// tryToBootstrap asks the other nodes for consent and bootstraps a cluster, if the rules in doc.go allow this node to
// do so. The caller has probed all known addresses and found no cluster member.
func (s *discovery) tryToBootstrap() {
	f, err := s.mayBootstrap()
	if err == nil && s.bootstrapper.awaitsRestore() {
		err = errAwaitsRestore
	}
	if err != nil {
		s.endRound(err)
		return
	}
	if len(f.others) == 0 { // Config.Join names this node only
		s.bootstrapper.goAlone()
		return
	}
	b := bootstrapVote{Founder: s.id.NodeID, At: s.cfg.Announce.Client(), Round: s.bootstrapper.nextRound(),
		Present: f.present}
	if err := s.bootstrapper.agree(b); err != nil {
		s.endRound(err)
		return
	}
	s.busy = true
	pending := len(f.others)
	agreed := 0
	var refused error
	s.sendBallot(f.others, b, func(at probeResult, err error) {
		pending--
		if err == nil {
			agreed++
		} else {
			refused = errors.Join(refused, fmt.Errorf("%s: %w", at.addr, err))
		}
		switch {
		case pending > 0:
		case agreed >= f.need && s.id.Number == 0 && s.id.Agreed.Founder == s.id.NodeID && s.id.Agreed.Round == b.Round:
			s.bootstrapper.begin()
			s.endRound(nil)
		default:
			b.GivenUp = true
			b.Present = nil
			s.sendBallot(f.others, b, func(probeResult, error) {})
			s.endRound(errors.Join(s.bootstrapper.agree(b), refused))
		}
	})
}

func (s *discovery) sendBallot(to []probeResult, b bootstrapVote, done func(at probeResult, err error)) {
	body, err := json.Marshal(b)
	if err != nil {
		s.proc.fail(err)
		return
	}
	for _, at := range to {
		s.cfg.Ask(at.addr, Found, body, func(_ []byte, err error) { done(at, err) })
	}
}

func (s *discovery) mayBootstrap() (f bootstrapAttempt, err error) {
	lost := []string{}
	first := ""
	missing := []string{}
	ids := map[string]bool{s.id.NodeID: true}
	f.present = map[string]string{}
	total := 0 // counts the addresses of other nodes in Config.Join
	if len(s.store.savedMembers) > 0 {
		lost = append(lost, s.id.NodeID)
	}
	for i, at := range s.seen {
		configured := i < len(s.cfg.Join)
		switch {
		case at.isSurplus && (at.err != nil || at.info.State != isRemoved):
			continue
		case at.err != nil:
			missing = append(missing, at.addr)
			if configured {
				total++
			}
			continue
		case at.info.State == isRemoved:
			return f, fmt.Errorf("node %s was removed from a cluster, and has its old data: "+
				"stop %[1]s, and move or delete the directory of %[1]s", at.addr)
		}
		if configured && first == "" {
			first = at.info.NodeID
		}
		f.present[at.info.Addr.Client()] = at.info.NodeID
		if ids[at.info.NodeID] {
			continue
		}
		ids[at.info.NodeID] = true
		if at.info.State == hasLost {
			lost = append(lost, at.info.NodeID)
		}
		f.others = append(f.others, at)
		if configured {
			total++
		}
	}
	if len(missing) > 0 {
		f.present = nil
	}
	if err := s.checkAllAnswered(missing); err != nil {
		return f, err
	}
	if len(lost) > 0 {
		return s.mayRestartEmpty(f, lost, missing)
	}
	f.need = total/2 + 1
	if s.cfg.Seed != "" {
		f.need = total // N4
	}
	switch {
	case s.cfg.Shard != 0:
		return f, errors.New("no existing cluster found; a node with --shard 2 or higher cannot bootstrap one, " +
			"so start the nodes of shard 1 first")
	case !s.foundSelf:
		return f, errors.New("no existing cluster found; check the addresses in --join")
	case s.seen[0].err != nil || first != s.id.NodeID:
		return f, fmt.Errorf("no existing cluster found; waiting for the first node, %s, to bootstrap one",
			s.cfg.Join[0])
	case total > 0 && len(f.others) < f.need:
		return f, fmt.Errorf("no existing cluster found; to bootstrap one, "+
			"this node needs to reach %d of the %d other nodes in --join (reachable now: %d)", f.need, total,
			len(f.others))
	}
	return f, nil
}

// mayRestartEmpty decides whether this node may bootstrap an empty cluster after all members have lost their data, as
// happens when all in-memory members stop at once. The error says why the node must not.
func (s *discovery) mayRestartEmpty(f bootstrapAttempt, lost, missing []string) (bootstrapAttempt, error) {
	f.need = len(f.others)
	founder := slices.Min(lost)
	// With a seed, the founder is predictable, so that an operator knows where to restore a backup. Older versions
	// would wait for the smallest node ID.
	isOlder := func(at probeResult) bool { return at.info.Level < namesLevel }
	if s.cfg.Seed != "" && !slices.ContainsFunc(f.others, isOlder) {
		if i := slices.IndexFunc(s.seen, func(at probeResult) bool { return at.info.State == hasLost }); i >= 0 {
			founder = s.seen[i].info.NodeID
		}
	}
	switch {
	case len(missing) > 0:
		return f, fmt.Errorf("no member with data is reachable. The data may be on %s: start the missing nodes",
			strings.Join(missing, ", "))
	case !s.cfg.InMemory:
		return f, errors.New("all members are reachable, and none has data. If the data is permanently lost, " +
			"delete the files members-* from the data directory of every node")
	case founder != s.id.NodeID:
		return f, fmt.Errorf("all members are reachable, and none has data: node %s will bootstrap an empty cluster",
			founder)
	}
	return f, nil
}
