package torture

import (
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/torture/network"
)

// unplug cuts a node off from its peers and its clients.
func unplug(s *step, i int) error {
	s.packets.SetAll(i, cut)
	s.stayCut()
	return nil
}

// vanish cuts a node off and then kills it. The kernel's FIN and RST packets are lost, so peers and clients are left
// with half-open connections.
func vanish(s *step, i int) error {
	s.packets.SetAll(i, cut)
	err := kill(s, i)
	s.stayCut()
	return err
}

// stayCut registers the repair of the network. One time in three, it also prolongs the cut by up to eight seconds, so
// that connections may time out.
func (s *step) stayCut() {
	s.repair(s.heal)
	if s.rng.IntN(3) == 0 {
		time.Sleep(s.ms(0, 8000))
	}
}

// reset breaks random TCP connections, among the nodes and between nodes and clients, in several rounds.
func reset(s *step, _ int) error {
	times := 1 + s.rng.IntN(6)
	s.note("%d times", times)
	for range times {
		for from := range s.nodes {
			if to := s.rng.IntN(len(s.nodes)); to != from {
				s.packets.Break(from, to)
			}
			if s.rng.IntN(4) == 0 {
				s.packets.Break(from, s.packets.Clients())
			}
			if s.rng.IntN(4) == 0 {
				s.packets.Break(s.packets.Clients(), from)
			}
		}
		time.Sleep(s.ms(0, 300)) // a random interval between the resets
	}
	return nil
}

func blink(s *step, i int) error {
	times := 2 + s.rng.IntN(8)
	s.note("%d times", times)
	for k := range 2 * times {
		s.packets.SetAll(i, network.Condition{Cut: k%2 == 0})
		time.Sleep(s.ms(20, 420)) // a random duration for each state of the links
	}
	return nil
}

// degrade applies the condition to a random choice of links: all links, all links of one node, or one node's outgoing
// links.
func (s *step) degrade(c network.Condition) error {
	s.repair(s.heal)
	s.degradesClients = true
	// Half of the draws are beyond the last node, and select all links.
	i := s.rng.IntN(2 * len(s.nodes))
	switch {
	case i >= len(s.nodes):
		for i := range s.nodes {
			s.packets.SetAll(i, c)
		}
	case s.rng.IntN(2) == 0:
		s.note("at node %d", i+1)
		s.packets.SetAll(i, c)
	default:
		s.note("from node %d", i+1)
		for to := range s.packets.Clients() + 1 {
			s.packets.Set(i, to, c)
		}
	}
	return nil
}

// chance returns a random probability between 1 and max percent, as a fraction, and adds it to the step's log line.
func (s *step) chance(max int) float64 {
	percent := 1 + s.rng.IntN(max)
	s.note("%d%% of packets", percent)
	return float64(percent) / 100
}

func lose(s *step, _ int) error { return s.degrade(network.Condition{Lose: s.chance(30)}) }

func reorder(s *step, _ int) error {
	c := network.Condition{Delay: s.ms(0, 20), Jitter: s.ms(1, 51)}
	s.note("late by %v to %v", c.Delay, c.Delay+c.Jitter)
	return s.degrade(c)
}

func duplicate(s *step, _ int) error {
	return s.degrade(network.Condition{Double: s.chance(60), Jitter: s.ms(0, 20)})
}

func corrupt(s *step, _ int) error { return s.degrade(network.Condition{Corrupt: s.chance(20)}) }

func narrow(s *step, _ int) error {
	c := network.Condition{Rate: 20_000 << s.rng.IntN(6)}
	s.note("%d kB/s", c.Rate/1000)
	return s.degrade(c)
}
