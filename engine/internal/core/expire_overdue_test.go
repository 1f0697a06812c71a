package core

import (
	"strings"
	"testing"
)

func TestReadsOfKeysWithOverdueExpiryAreRefused(t *testing.T) {
	n := newNode(t)
	for _, line := range []string{
		"SET due secret PX 1000", "SET later 1 PX 5000", "SET plain 1", "RPUSH names due",
		"HSET hash f secret", "HPEXPIRE hash 1000 FIELDS 1 f",
	} {
		if got := n.do(args(line)); got[0] == '-' {
			t.Fatalf("%s: %s", line, got)
		}
	}
	n.nowMs += 1000
	n.e.opt.Overdue = &Overdue{UpToMs: n.nowMs, Fault: "OVERDUE"}
	for _, line := range []string{
		"GET due", "MGET plain due", "TTL due", "DUMP due", "HGETALL hash", "SORT_RO names BY nosort GET *",
		"EVAL_RO return(redis.call('get','due')) 0",
	} {
		if got := n.do(args(line)); !strings.Contains(got, "OVERDUE") || strings.Contains(got, "secret") {
			t.Errorf("%s: %q", line, got)
		}
	}
	n.reply.out = n.reply.out[:0]
	n.e.View(0, Lookup([]byte("get")), args("GET due"), 0, &n.reply, 0)
	if got := string(n.reply.out); got != "$6\r\nsecret\r\n" {
		t.Errorf("an inspection of the state gets %q", got)
	}
	n.want("MGET plain later absent", "*3 $1 1 $1 1 $-1")
	n.want("SORT_RO names ALPHA", "*1 $3 due")
	n.apply()
	n.want("GET due", "$-1")
	n.want("HGETALL hash", "*0")
}

func TestKeysWithOverdueExpiryOnReadView(t *testing.T) {
	n := newSearchNode(t)
	for _, line := range []string{
		"FT.CREATE idx SCHEMA f TEXT", "HSET due f secret", "PEXPIRE due 1000", "RPUSH names due",
	} {
		if got := n.do(args(line)); got[0] == '-' {
			t.Fatalf("%s: %s", line, got)
		}
	}
	n.apply()
	for _, tt := range []struct {
		lateMs int64
		want   string
	}{{999, "secret"}, {1000, "-OVERDUE"}} {
		n.e.opt.Overdue = &Overdue{UpToMs: n.nowMs + tt.lateMs, Fault: "OVERDUE"}
		v := n.e.ReadView(0)
		for _, line := range []string{"HGETALL due", "SORT_RO names BY nosort GET *->f", "FT.SEARCH idx *"} {
			cmd, r := Lookup(args(line)[0]), wireReply{proto: 2}
			v.FreezeIndex(0, cmd, args(line))
			v.View(0, cmd, args(line), n.nowMs+tt.lateMs, &r)
			if got := string(r.out); !strings.Contains(got, tt.want) {
				t.Errorf("%s after %d ms: %q, want %s", line, tt.lateMs, got, tt.want)
			}
		}
		v.Release()
	}
}
