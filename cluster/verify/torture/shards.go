package torture

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/sim"
	"github.com/laurocaetano/foxtail/cluster/verify/torture/process"
	"github.com/laurocaetano/foxtail/engine"
)

// If Options.Shards is 2, a second shard has the same number of nodes, and clients use the nodes of both shards. The
// clients' database moves between the shards while either shard has faults. In runs with an even seed, the database is
// partitioned before its first move, and then moves by slot ranges. Only the first shard gets network faults.

// addShard prepares the nodes of the second shard, if there is to be one.
func (r *run) addShard(args []string) error {
	if r.opt.Shards < 2 {
		return nil
	}
	for i := range r.opt.Nodes {
		n, err := process.New(fmt.Sprintf("node %d of shard 2", i+1), r.opt.Exe, fmt.Sprintf("%s/shard2-%d", r.opt.Dir, i+1), append([]string{"--shard", "2"}, args...)...)
		if err != nil {
			return err
		}
		r.others = append(r.others, n)
	}
	return nil
}

func (r *run) startShard() error {
	for _, n := range r.others {
		n.Join = r.nodes[0].Join
		if err := n.Launch(); err != nil {
			return err
		}
	}
	if err := ready(r.others); err != nil || len(r.others) == 0 {
		return err
	}
	if err := r.placeAuditDatabase(); err != nil {
		return err
	}
	return r.fill()
}

// placeAuditDatabase moves the database in which audits test the second shard.
func (r *run) placeAuditDatabase() error {
	if err := process.Until("the move of database 2 to begin", func() error {
		v, err := process.Ask(r.nodes[0].Addr(), "FOXTAIL", "MOVE", "DB", "2", "TO", "2")
		if strings.Contains(v.Str, "is on shard") || strings.Contains(v.Str, "is moving to") { // by an earlier attempt
			return nil
		}
		return err
	}); err != nil {
		return err
	}
	return process.WaitMoves(r.nodes[0].Addr())
}

// fill writes so many keys that a move takes a second or more, in which other faults happen.
func (r *run) fill() error {
	c, err := process.Dial(r.nodes[0].Addr())
	if err != nil {
		return err
	}
	defer c.Close()
	c.Timeout = process.WaitMax
	for i := range 20 {
		v, err := c.Do("EVAL", "for i = 1, 10000 do redis.call('SET', 'fill:' .. ARGV[1] .. ':' .. i, 'a value of some length') end", "0", strconv.Itoa(i))
		if err == nil && v.IsError() {
			err = errors.New(v.Str)
		}
		if err != nil {
			return fmt.Errorf("filling the database: %w", err)
		}
	}
	return nil
}

func killOther(s *step, _ int) error {
	n := s.others[s.rng.IntN(len(s.others))]
	s.note("%s", n.Name)
	s.restartLater(n)
	return n.Kill()
}

func killOthers(s *step, _ int) error {
	for _, n := range s.others {
		s.restartLater(n)
		if err := n.Kill(); err != nil {
			return err
		}
	}
	return nil
}

// moveDatabase starts moving the clients' database, or some of its slots, between the shards. The fault's repair waits
// for the move to finish.
func moveDatabase(s *step, _ int) error {
	s.notePeriod(&s.copies.moves, 0)
	if s.cuts {
		return s.moveSlots()
	}
	at, err := s.place()
	if err != nil {
		return err
	}
	s.note("to shard %d", 3-at)
	s.repair(func() error { return s.waitPlace(3 - at) })
	return s.wantPlace(3 - at)
}

// moveSlots starts moving a random slot range to a random shard. It first partitions the database if necessary.
func (s *step) moveSlots() error {
	first := s.rng.IntN(engine.Parts)
	from, _ := engine.SlotsOf(engine.PartsFrom + first)
	_, to := engine.SlotsOf(engine.PartsFrom + first + s.rng.IntN(engine.Parts-first))
	command := []string{"FOXTAIL", "MOVE", "SLOTS", fmt.Sprintf("%d-%d", from, to), "TO", strconv.Itoa(1 + s.rng.IntN(2))}
	s.note("%s", strings.Join(command[2:], " "))

	stallMax := process.WaitMax
	s.repair(func() error { return process.WaitMovesWithin(stallMax, s.nodes[0].Addr()) })
	return process.Until("the move begins", func() error {
		v, err := process.Ask(s.nodes[0].Addr(), command...)
		switch {
		case strings.Contains(v.Str, "are on shard"), strings.Contains(v.Str, "is on shard"), strings.Contains(v.Str, "is moving to"): // an earlier try has worked
			return nil
		case strings.Contains(v.Str, "is not partitioned"):
			// No move begins before the partitioning has ended, which takes one commit for each batch of keys.
			stallMax = process.ManyCommitsMax
			_, err = process.Ask(s.nodes[0].Addr(), "FOXTAIL", "BALANCE", "CUT")
			if err == nil {
				err = errors.New("the database has just been partitioned")
			}
		}
		return err
	})
}

// gather moves all of database 0 to the first shard, and waits for the move to finish.
func (r *run) gather() error {
	if !r.cuts {
		at, err := r.place()
		if err == nil && at != 1 {
			if err = r.wantPlace(1); err == nil {
				err = r.waitPlace(1)
			}
		}
		return err
	}
	err := process.Until("the second shard is drained", func() error {
		_, err := process.Ask(r.nodes[0].Addr(), "FOXTAIL", "DRAIN", "SHARD", "2")
		return err
	})
	if err == nil {
		err = process.WaitMoves(r.nodes[0].Addr())
	}
	return err
}

// killMoving kills the leader of either shard, or all nodes of one, while the database moves.
func killMoving(s *step, _ int) error {
	if err := moveDatabase(s, -1); err != nil {
		return err
	}
	time.Sleep(s.ms(0, 1500)) // the kill hits a random point of the move
	shard := [][]*process.Node{s.nodes, s.others}[s.rng.IntN(2)]
	hit := shard
	if s.rng.IntN(4) > 0 || s.setup.mode == sim.Memory {
		i, err := process.Leader(shard)
		if err != nil {
			return err
		}
		hit = shard[i : i+1]
	}
	for _, n := range hit {
		s.note("%s", n.Name)
		s.restartLater(n)
		if err := n.Kill(); err != nil {
			return err
		}
	}
	return nil
}

// place returns the shard that has database 0.
func (r *run) place() (at int, err error) {
	err = process.Until("a shard has database 0", func() error {
		v, err := process.Ask(r.nodes[0].Addr(), "FOXTAIL", "SHARDS")
		if err != nil {
			return err
		}
		for i, shard := range v.Elems {
			for _, db := range shard.Field("databases").Elems {
				if db.Int == 0 {
					at = i + 1
					return nil
				}
			}
		}
		return errors.New("none says so")
	})
	return at, err
}

// wantPlace requests a move of database 0 to the shard, without waiting for the move to finish.
func (r *run) wantPlace(shard int) error {
	return process.Until("the move begins", func() error {
		_, err := process.Ask(r.nodes[0].Addr(), "FOXTAIL", "MOVE", "DB", "0", "TO", strconv.Itoa(shard))
		if at, e := r.place(); e == nil && at == shard {
			return nil // an earlier try has worked
		}
		return err
	})
}

func (r *run) waitPlace(shard int) error {
	return process.Until("database 0 has moved", func() error {
		at, err := r.place()
		if err == nil && at != shard {
			err = fmt.Errorf("it is still on shard %d", at)
		}
		return err
	})
}
