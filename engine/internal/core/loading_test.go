package core

import (
	"bytes"
	"errors"
	"fmt"
	"testing"

	"github.com/laurocaetano/foxtail/engine/value"
)

// The test covers both the RDB format of Redis and that of Valkey.
func TestRDBFileRoundTripPreservesData(t *testing.T) {
	for _, valkey := range []bool{false, true} {
		n := newNode(t)
		for _, line := range []string{"SET a 1 PXAT 1900000000000", "HSET h f v g w",
			"HPEXPIREAT h 1900000000001 FIELDS 1 f", "RPUSH l 1 2", "ZADD z 1.5 m"} {
			n.do(args(line))
		}
		s := n.e.Snapshot()
		var b bytes.Buffer
		if size, err := s.WriteRDB(&b, valkey); err != nil || size != int64(b.Len()) {
			t.Fatal(size, err)
		}
		s.Release()
		if want := map[bool]string{false: "REDIS0012", true: "VALKEY080"}[valkey]; string(b.Bytes()[:9]) != want {
			t.Errorf("the file begins with %q, not %q", b.Bytes()[:9], want)
		}
		f, err := value.NewRDBFile(b.Bytes())
		if err != nil {
			t.Fatal(err)
		}
		m := newNode(t)
		m.e.BeginLoading()
		if err := m.e.LoadRDB(f, 1, func(read func()) { go read() },
			func(*value.RDBRecord) (bool, error) { return true, nil }); err != nil {
			t.Fatal(err)
		}
		m.e.EndLoading(testStartMs)
		for _, line := range []string{"GET a", "PEXPIRETIME a", "HGETALL h", "HPEXPIRETIME h FIELDS 2 f g",
			"LRANGE l 0 -1", "ZRANGE z 0 -1 WITHSCORES", "DBSIZE"} {
			if got, want := m.do(args(line)), n.do(args(line)); got != want {
				t.Errorf("valkey %v: %s: %q, and was %q", valkey, line, got, want)
			}
		}
	}
}

// An error in the middle of an RDB file must also stop the goroutine that reads ahead.
func TestLoadErrorStopsReadAhead(t *testing.T) {
	n := newNode(t)
	for i := range 2000 {
		n.do(args(fmt.Sprintf("SET k%d v", i)))
	}
	s := n.e.Snapshot()
	defer s.Release()
	var b bytes.Buffer
	if _, err := s.WriteRDB(&b, false); err != nil {
		t.Fatal(err)
	}
	for _, last := range []int{1, 700, 2000, 3000} {
		f, err := value.NewRDBFile(b.Bytes())
		if err != nil {
			t.Fatal(err)
		}
		full, seen, ended := errors.New("full"), 0, make(chan bool, 1)
		m := newNode(t)
		m.e.BeginLoading()
		err = m.e.LoadRDB(f, 1, func(read func()) {
			go func() {
				read()
				ended <- true
			}()
		}, func(*value.RDBRecord) (bool, error) {
			seen++
			if seen == last {
				return false, full
			}
			return true, nil
		})
		<-ended
		m.e.EndLoading(testStartMs)
		if want := min(last, 2000); seen != want || (err == full) != (last <= 2000) ||
			m.do(args("DBSIZE")) != fmt.Sprintf(":%d\r\n", min(last-1, 2000)) {
			t.Errorf("stopped at %d: %d records, %v, %s", last, seen, err, m.do(args("DBSIZE")))
		}
	}
}
