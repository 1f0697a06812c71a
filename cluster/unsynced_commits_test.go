package cluster

import (
	"testing"
	"time"
)

// A follower that gets messages a moment after the majority syncs as seldom as the others. What it gets long after them
// is on its disk before it counts.
func TestLateEntriesAreSynced(t *testing.T) {
	c := newTestCluster(t, 171, 3, func(cfg *Config) { cfg.Sync = EverySec })
	l, _, late := delayablePeer(t, c)
	before := late.fs.Syncs()
	for range 2000 {
		l.propose("x")
		c.run(time.Millisecond)
	}
	if got := late.fs.Syncs() - before; got > 20 {
		t.Errorf("%d syncs in two seconds", got)
	}
	c.kill(late.i)
	for range 100 {
		l.propose("x")
		c.run(time.Millisecond)
	}
	committed := l.n.groups.all[1].commit
	c.restart(late.i)
	c.until("it has all", time.Second,
		func() bool { return len(late.n.groups.all) > 1 && late.n.groups.all[1].lastWritten() >= committed })
	if got := late.n.groups.all[1].durable; got < committed {
		t.Errorf("entry %d is the last one on its disk, and it has confirmed %d", got, committed)
	}
}
