package logtime

import "slices"

// The entry that expires a key needs time to commit. If reads waited for every such entry, each expiry would make SCAN
// and DBSIZE wait for the disk. A key whose entry the leader does not delay therefore stays readable for a grace
// period, in which that entry is normally applied. After the grace period the key is late, and reads wait.
const (
	graceMinMs = 100
	graceMaxMs = 1000
	// graceCommits is the length of the grace period in commits. An entry may wait for the commit before it, then needs
	// its own commit, and the third leaves room for variation.
	graceCommits = 3
)

// grace derives the grace period from the time that recent entries have taken from their timestamps until this node
// applied them. The zero value gives graceMinMs.
type grace struct {
	commitsMs    [3]int64 // the latest samples; only the shortest counts, so an outage does not extend the period
	sampledAtMs  int64    // when the last sample was taken
	slowCommitMs int64    // the period that the samples ask for
}

// noteApplied records that an entry with the timestamp stampMs has been applied at nowMs, by the leader's clock.
func (g *grace) noteApplied(stampMs, nowMs int64) {
	// An entry that is older than the last sample has suffered the same delay, such as a restart or a pause. A whole
	// backlog thus gives only one sample. The second condition is false after the clock was set back.
	if stampMs < g.sampledAtMs && g.sampledAtMs <= nowMs {
		return
	}
	g.sampledAtMs = nowMs
	copy(g.commitsMs[1:], g.commitsMs[:])
	g.commitsMs[0] = nowMs - stampMs
	g.slowCommitMs = min(graceCommits*slices.Min(g.commitsMs[:]), graceMaxMs)
}

func (g *grace) periodMs() int64 { return max(graceMinMs, g.slowCommitMs) }
