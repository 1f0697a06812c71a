package core

import (
	"fmt"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

// expiringSet returns a request that adds the members prefix+"0" to prefix+(count-1), which expire after ttlMs.
func expiringSet(key, prefix string, count, ttlMs int) string {
	var line strings.Builder
	fmt.Fprintf(&line, "SADDEX %s PX %d MEMBERS %d", key, ttlMs, count)
	for i := range count {
		fmt.Fprint(&line, " ", prefix, i)
	}
	return line.String()
}

// The sizes cover each form in which a set stores its members and their expiry times.
func TestStoredMembersExpireOnTime(t *testing.T) {
	for _, count := range []int{2, 100, 600, 3000} {
		for _, prefix := range []string{"", "m", strings.Repeat("long", 20)} {
			n := newNode(t)
			n.do(args("SADD short lasting"))
			n.do(args(expiringSet("short", prefix, count, 1000)))
			n.do(args(expiringSet("long", prefix, count/2, 2000)))
			n.want("SUNIONSTORE union short long", fmt.Sprint(":", count+1))
			n.want("SINTERSTORE common short long", fmt.Sprint(":", count/2))
			n.want("SDIFFSTORE short short long", fmt.Sprint(":", count/2+1))
			n.want("DEL long", ":1")

			for _, sizes := range [][3]int{{count/2 + 1, 0, 1}, {1, 0, 1}} {
				n.nowMs += 1000
				for at, ok := n.e.Deadline(); ok && at <= n.nowMs; at, ok = n.e.Deadline() {
					n.apply()
				}
				for i, key := range []string{"union", "common", "short"} {
					n.want("SCARD "+key, fmt.Sprint(":", sizes[i]))
				}
			}
			if got, want := int(n.e.Stats().ExpiredFields), 2*count; got != want {
				t.Errorf("%d members like %q: %d have been removed, want %d", count, prefix, got, want)
			}
		}
	}
}

// The members of the set "backlog" expire first, so the entry still finds the expired members of the other sets.
func TestExpiredMembersPassOnNoExpiryTime(t *testing.T) {
	n := newNode(t)
	n.do(args("SADD plain m0"))
	n.do(args(expiringSet("backlog", "m", 2*expiredPerEntryMax, 999)))
	for _, key := range []string{"s", "t", "u", "v"} {
		n.do(args("SADD " + key + " lasting"))
		n.do(args(expiringSet(key, "m", 2, 1000)))
	}

	n.nowMs += 1000
	got := n.applyEntry(pipelineOf("SUNIONSTORE union s plain", "SINTERSTORE common t plain", "SDIFFSTORE rest plain u",
		"ZUNIONSTORE sorted 1 v"))
	if want := ":2 :0 :1 :1"; got != want {
		t.Errorf("the replies are %s, want %s", got, want)
	}
	n.want("SPTTL union MEMBERS 3 m0 m1 lasting", "*3 :-1 :-2 :-1")
	n.want("SPTTL rest MEMBERS 1 m0", "*1 :-1")
}

func TestStoresKeepOrRefuseExpiryTimesFromLevel16(t *testing.T) {
	for level, want := range map[int]struct{ ttl, sortedStore string }{
		15: {":-1", ":1"},
		16: {":1000", "-ERR operation not supported"},
	} {
		n := newNodeAtLevel(t, level)
		n.run("SADDEX s PX 1000 MEMBERS 1 m")
		for _, command := range []string{"UNIONSTORE", "INTERSTORE", "DIFFSTORE"} {
			n.run("S" + command + " d s")
			if got := n.run("SPTTL d MEMBERS 1 m"); got != "*1\r\n"+want.ttl+"\r\n" {
				t.Errorf("level %d: SPTTL after S%s: %q, want %s", level, command, got, want.ttl)
			}
			if got := n.run("Z" + command + " d 1 s"); !strings.HasPrefix(got, want.sortedStore) {
				t.Errorf("level %d: Z%s: %q, want %s", level, command, got, want.sortedStore)
			}
		}
		n.want("ZUNION 1 s", "*1 $1 m")
	}
}

// A set with expiry times needs about twice the memory of its members, so only the plain copy fits.
func TestStoredExpiryTimesCountTowardTheMemoryLimit(t *testing.T) {
	tier.Medium(t)
	const members, memberBytes = 3000, 10_000
	n := newNode(t)
	n.do(args("DEL none")) // The first batch raises the feature level.
	expiring := expiringSet("expiring", strings.Repeat("m", memberBytes), members, 1000)
	n.do(args(expiring))
	n.do(args(strings.Replace(expiring, "expiring PX 1000", "plain", 1)))

	limit := MemoryLimit{Bytes: n.e.MemoryUsed() + 1} // The ceiling leaves room for about 45 MB.
	got := n.applyWithLimit(limit, pipelineOf("SUNIONSTORE d expiring", "EXISTS d", "SUNIONSTORE d plain"))
	if want := fmt.Sprintf("-%s :0 :%d", errNoRoom, members); got != want {
		t.Errorf("the replies are %s, want %s", got, want)
	}
}

// Each member of the large set is looked up in all small sets, although the union itself is cheap.
func TestSearchForExpiryTimesCanBeKilled(t *testing.T) {
	n := newVerdictNode(t, 0, constantVerdict(Kill))
	n.do(args("SADD d before"))
	n.do(args(strings.Replace(expiringSet("large", "m", 3000, 1), " PX 1", "", 1)))
	n.do(args("SADDEX expiring PX 1000 MEMBERS 1 x"))
	n.do(args("SADD plain x"))

	got := n.applyEntry(transactionOf("SUNIONSTORE other large"+strings.Repeat(" plain", 30),
		"SUNIONSTORE d large"+strings.Repeat(" expiring", 30)))
	if want := "*2 :3001 -" + string(errKilled); got != want {
		t.Errorf("the replies are %s, want %s", got, want)
	}
	n.want("SMEMBERS d", "*1 $6 before")
}
