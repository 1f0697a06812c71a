package sim

import (
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/history"
	"github.com/laurocaetano/foxtail/engine"
	respclient "github.com/laurocaetano/foxtail/resp/client"
)

// share sends 200 commands, picked at random from commands, over one connection without waiting for replies, as a
// client library does when many threads share a connection. It passes each reply to check, and returns the median
// latency.
func (s scenario) share(p *proc, gapMax time.Duration, commands []string, check func(command, reply string)) time.Duration {
	var sent []string
	var sentAt, times []time.Duration
	c := s.connect(p)
	c.onReply = func(v respclient.Value) {
		check(sent[len(times)], history.ReplyText(v))
		times = append(times, s.now-sentAt[len(times)])
	}

	for range 200 {
		command := pick(c.rand, commands...)
		sent = append(sent, command)
		sentAt = append(sentAt, s.now)
		c.send(strings.Fields(command))
		s.runFor(between(c.rand, 0, gapMax))
	}
	s.until("all requests have replies", giveUpAfter, func() bool { return len(times) == len(sent) })

	slices.Sort(times)
	return times[len(times)/2]
}

func TestSharedConnectionKeepsItsOrderWithoutWaiting(t *testing.T) {
	const roundTrip = 10 * time.Millisecond
	for role, tripsMax := range map[string]float64{"leader": 1.5, "follower": 2.8} {
		t.Run(role, func(t *testing.T) {
			play(t, layout{mode: Always, nodes: 3, isLarge: true}, func(s scenario) {
				s.cfg.syncCost, s.cfg.netDelay, s.cfg.neverPauses = 50*time.Microsecond, 50*time.Microsecond, true
				for _, follower := range s.nodesOf(1, "follower") {
					s.net.path(follower, s.leader(1)).slow = 2 * roundTrip // the maximum of a random delay
				}

				length := 0
				check := func(command, reply string) {
					if command == "APPEND k x" {
						length++
					}
					if reply != strconv.Itoa(length) {
						s.failf("%s replies %s after %d writes of its connection", command, reply, length)
					}
				}
				median := s.share(s.nodesOf(1, role)[0], roundTrip/2, []string{"APPEND k x", "STRLEN k"}, check)

				trips := median.Seconds() / roundTrip.Seconds()
				t.Logf("the median request takes %.2f round trips", trips)
				if trips > tripsMax {
					t.Errorf("want at most %.1f round trips", tripsMax)
				}
			})
		})
	}
}

// One connection reads and writes a key of another shard without waiting for replies, and then the forwarding to that
// shard breaks. A read that is retried must not see a later write of the same connection.
func TestSharedConnectionKeepsItsOrderAcrossShards(t *testing.T) {
	for name, fault := range map[string]func(s scenario, near, far *proc){
		"crash":             func(_ scenario, _, far *proc) { far.crash(false) },
		"broken connection": func(s scenario, near, far *proc) { s.net.snap(near, far, s.rng("snap", 0)) },
	} {
		t.Run(name, func(t *testing.T) {
			play(t, twoShards, func(s scenario) {
				near, far := s.leader(1), s.leader(otherShard)
				c := s.connect(near)
				c.expect(history.OK, "SELECT", "2")
				c.expect(history.OK, "SET", "k", "0")

				const rounds = 30
				for round := range rounds {
					switch round {
					case 10:
						s.net.stall(far, near) // The writes are still applied, but their replies do not arrive.
					case 20:
						fault(s, near, far)
						s.net.heal(far, near)
					}
					c.send([]string{"GET", "k"})
					c.send([]string{"SET", "k", strconv.Itoa(round + 1)})
					s.runFor(10 * time.Millisecond)
				}
				s.until("all requests have replies", healLimit, func() bool { return len(c.replies) == 2*rounds })

				hasLostWrite := false
				for round := range rounds {
					read, write := c.replies[2*round], c.replies[2*round+1]
					if seen, err := strconv.Atoi(read); err == nil && seen > round {
						s.failf("C7: the read after write %d sees the later write %d", round, seen)
					}
					hasLostWrite = hasLostWrite || strings.HasPrefix(write, "-UNCERTAIN")
				}
				if !hasLostWrite {
					s.failf("no write has lost its reply: nothing was tested")
				}
			})
		})
	}
}

// A read that waits for the expiry of its key must stop waiting when the next write of its connection is applied.
func TestSharedConnectionReadsExpiringKeys(t *testing.T) {
	playTimers(t, engine.Level, time.Second, func(s scenario) {
		for _, p := range s.load.procs() {
			commands := []string{"SET k v PX 1", "INCR n", "GET k"}
			s.share(p, time.Millisecond, commands, func(command, reply string) {
				if strings.HasPrefix(reply, "-") {
					s.failf("%s replies %s", command, reply)
				}
			})
		}
	})
}
