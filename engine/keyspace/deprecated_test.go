package keyspace

import "testing"

func TestDueStopsAtTheTimeAndAtTheLimit(t *testing.T) {
	s := New([4]uint64{1, 2, 3, 4})
	for key, ms := range map[string]int64{"a": 10, "b": 20, "c": 30, "d": 0} {
		s.Set([]byte(key), nil, SetOptions{Version: 1, DeadlineMs: ms})
	}
	for limit, want := range []string{"", "a", "ab", "ab"} {
		got := ""
		s.Due(20, limit, func(r Record) bool { got += string(r.Key()); return true })
		if got != want {
			t.Errorf("limit %d: got %q, want %q", limit, got, want)
		}
	}
}
