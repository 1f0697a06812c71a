package core

import "testing"

func TestStatsCountHitsMissesKeysAndMemory(t *testing.T) {
	n := newNode(t)
	for _, line := range []string{"SET a 1", "SET b 2 PX 4000", "SET c 3 PX 2000", "GET a", "GET none",
		"EXISTS a b none", "TTL a", "INCR a", "SET none2 1 XX"} {
		n.do(args(line))
	}
	n.batch.Command(3, args("SET x 1"))
	n.apply()
	s := n.e.Stats()
	if s.Hits != 4 || s.Misses != 2 {
		t.Errorf("%d hits and %d misses, want 4 and 2", s.Hits, s.Misses)
	}
	want := []DBStats{{DB: 0, Keys: 3, Expires: 2, Bytes: 184, AvgTTLMs: 3000}, {DB: 3, Keys: 1, Bytes: 40}}
	if len(s.DBs) != 2 || s.DBs[0] != want[0] || s.DBs[1] != want[1] {
		t.Errorf("databases %+v, want %+v", s.DBs, want)
	}
	if s.DataBytes > n.e.MemoryUsed() || s.DataBytes == 0 || s.MemoryBytes == 0 {
		t.Errorf("%d bytes of data, %d used, %d of memory", s.DataBytes, n.e.MemoryUsed(), s.MemoryBytes)
	}
	n.nowMs += 3000
	n.apply()
	n.e.ResetStats()
	if s = n.e.Stats(); s.Hits != 0 || s.ExpiredKeys != 0 || s.DBs[0].Keys != 2 {
		t.Errorf("after a reset: %+v", s)
	}
	n.do(args("FLUSHALL"))
	if s = n.e.Stats(); len(s.DBs) != 0 || n.e.MemoryUsed() != 0 {
		t.Errorf("after FLUSHALL: %+v", s)
	}
}

// The subexpiry statistic counts a key once as long as any of its fields or members has an expiry time. The expiring
// IDMP IDs of a stream do not count.
func TestSubExpiryCountsEachKeyOnce(t *testing.T) {
	n := newNode(t)
	n.do(args("SET other 1"))
	for _, test := range []struct {
		line string
		want int
	}{
		{"HSETEX h EX 9 FIELDS 2 a 1 b 2", 1},
		{"SADDEX s EX 9 MEMBERS 2 a b", 2},
		{"XADD x IDMP p i * f v", 2},
		{"COPY s t", 3},
		{"RENAME h t", 2},
		{"SPERSIST s MEMBERS 1 a", 2},
		{"SREM s b", 1},
		{"SET t text", 0},
	} {
		n.do(args(test.line))
		for _, e := range []*Engine{n.e, mustRestore(t, snapshotBytes(t, n.e))} {
			if got := Whole(e.Stats().DBs)[0].SubExpiry; got != test.want {
				t.Errorf("after %s: %d, want %d", test.line, got, test.want)
			}
		}
	}
}
