package core

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/engine/value"
)

// sizedForms are commands that reach each encoding of each type. See sizedChange for the placeholders.
var sizedForms = []string{
	"SET s# $", "APPEND s# $", "SETRANGE s# %000 $", "INCR s#", "PFADD p# @ @ @", "PEXPIRE ?# %0", "PERSIST ?#",
	"RENAME ?# ?#", "COPY ?# ?# REPLACE", "MOVE ?# 1", "DEL ?#",
	"HSET h# @ $ @ $ @ $", "HDEL h# @ @", "HPEXPIRE h# %0 FIELDS 2 @ @", "HPERSIST h# FIELDS 1 @", "HINCRBY h# @ %",
	"SADD e# @ @ @ $", "SADD e# % %", "SREM e# @ % @", "SPOP e# 2", "SMOVE e# e# @", "SUNIONSTORE e# e# e#",
	"SPEXPIRE e# %0 MEMBERS 2 @ @",
	"ZADD z# % @ %.5 @ % $", "ZREM z# @ @", "ZPOPMIN z#", "ZUNIONSTORE z# 2 z# z#", "ZREMRANGEBYRANK z# 1 3",
	"RPUSH l# $ @ $ @", "LPUSH l# $ @", "LPOP l# 2", "LMOVE l# l# LEFT RIGHT", "LREM l# 0 @", "LSET l# 2 $",
	"LINSERT l# BEFORE @ $", "LTRIM l# 1 -2",
	"XADD x# * @ $", "XADD x# * f $", "XADD x# MAXLEN 9 * f $", "XADD x# IDMP @ @ * f $", "XCFGSET x# IDMP-DURATION 1",
	"XGROUP CREATE x# g# 0 MKSTREAM", "XREADGROUP GROUP g# @ COUNT 3 STREAMS x# >", "XAUTOCLAIM x# g# @ 0 0 COUNT 2",
	"XREADGROUP GROUP g# @ COUNT 1 STREAMS x0 x1 > >", "XACK x# g# &", "XDEL x# &", "XACKDEL x# g# DELREF IDS 1 &",
	"XNACK x# g# FAIL IDS 1 &", "XGROUP DELCONSUMER x# g# @", "XGROUP DESTROY x# g#", "XTRIM x# MAXLEN 4 DELREF",
	`JSON.SET j# $$ {"a":[1,2.50],"s":"","n":1} NX`, `JSON.SET j# $$.@ "$"`, `JSON.ARRAPPEND j# $$.a "$" % {"@":-%e1}`,
	`JSON.STRAPPEND j# $$.s "\n$"`, `JSON.STRAPPEND j# $$..* "@"`, "JSON.DEL j# $$.@", "JSON.ARRPOP j# $$.a 1",
	"JSON.NUMMULTBY j# $$.n 1%.5", "JSON.ARRTRIM j# $$.a 1 %", `JSON.MERGE j# $$ {"@":null,"@":{"@":"$"}}`,
	"VADD v# VALUES 3 % % -% @", `VADD v# VALUES 3 % -% % @ SETATTR {"@":"$","n":%,"l":[%,"@"]}`, "VREM v# @",
	"VREM v# @",
	`VSETATTR v# @ {"n":%,"@":"@"}`, "VADD r# REDUCE 2 VALUES 4 % % % % $ NOQUANT", "VADD b# VALUES 2 % -% @ BIN",
	"BF.INSERT f# CAPACITY 2 ITEMS @ $ %", "BF.ADD f# @",
	"FT.SUGADD u# @ % INCR PAYLOAD $", "FT.SUGADD u# @ %", "FT.SUGDEL u# @",
	"FOXTAIL CHANGES log MATCH [sj]* MAXLEN 20",
}

// sizedChange fills in one of sizedForms: # is the number of a key, ? the letter of a type, % a number, @ a name, $ a
// value of any length, & the ID of a recent stream entry, and $$ the root of a document.
func sizedChange(r *rand.Rand, nowMs int64) [][]byte {
	var line strings.Builder
	form := strings.ReplaceAll(sizedForms[r.IntN(len(sizedForms))], "$$", "\x00")
	for _, c := range form {
		switch c {
		case '#':
			fmt.Fprint(&line, r.IntN(2))
		case '?':
			line.WriteByte("shezlxjvqqqq"[r.IntN(12)])
		case '%':
			fmt.Fprint(&line, 1+r.IntN(90))
		case '@':
			fmt.Fprint(&line, "m", r.IntN(24))
		case '$':
			line.WriteString(strings.Repeat("v", 1+r.IntN([]int{8, 8, 80, 2000}[r.IntN(4)])))
		case '&':
			fmt.Fprint(&line, nowMs-int64(r.IntN(8))*10, "-0")
		case 0:
			line.WriteByte('$')
		default:
			line.WriteRune(c)
		}
	}
	return args(line.String())
}

// sizesOf returns the size of each key, after it has checked that DataBytes is their sum.
func sizesOf(t *testing.T, e *Engine) string {
	t.Helper()
	var sizes strings.Builder
	for db := range e.data.dbs {
		space, sum := e.data.dbs[db].space, 0
		if space == nil {
			continue
		}
		space.Range(nil, nil, false, func(rec Record) bool {
			sum += rec.Size()
			fmt.Fprintf(&sizes, "%d %q: %d\n", db, rec.Key(), rec.Size())
			return true
		})
		if sum != space.DataBytes() {
			t.Fatalf("after entry %d, database %d counts %d bytes, and its keys have %d", e.Applied(), db,
				space.DataBytes(), sum)
		}
	}
	return sizes.String()
}

// Accounted memory decides -OOM inside an entry. So it must not depend on restores, snapshots, savepoints, or on when a
// node has asked for it.
func TestAccountedMemoryDependsOnlyOnState(t *testing.T) {
	t.Parallel()
	limits := value.DefaultLimits()
	limits.HashMaxListpackEntries, limits.SetMaxListpackEntries, limits.SetMaxIntsetEntries = 8, 8, 8
	limits.ZsetMaxListpackEntries, limits.ListMaxListpackSize, limits.StreamNodeMaxEntries = 8, 6, 4
	opt := Options{HashSeed: [4]uint64{1, 2, 3, 4}, Encoding: limits, LinksFrom: 8, LinkSteps: 4}
	r, all, a, b := testRand(t), Commands(), newNode(t), New(opt)
	a.e = New(opt)
	for i := range repeats(600, 100_000) {
		if job := a.e.Links.NextJob(); job != nil && r.IntN(2) == 0 {
			a.batch.Links(job, job.Work())
		}
		for range 1 + r.IntN(20) {
			a.batch.Command(0, sizedChange(r, a.nowMs))
		}
		if r.IntN(8) == 0 {
			a.batch.Command(r.IntN(2), undoableChange(r, all))
		}
		a.nowMs += 10
		a.log, a.reply.out = nil, nil
		a.apply()
		applyDisturbed(t, r, b, a.log[0])
		if got, want := sizesOf(t, b), sizesOf(t, a.e); got != want {
			t.Fatalf("the sizes differ after entry %d:\n%s\n%s", i+1, got, want)
		}
		if r.IntN(10) == 0 {
			var err error
			if b, err = Restore(opt, bytes.NewReader(snapshotBytes(t, b))); err != nil {
				t.Fatal(err)
			}
		}
	}
}

// applyDisturbed applies an entry under a snapshot and savepoints, and asks for the memory at each pause.
func applyDisturbed(t *testing.T, r *rand.Rand, e *Engine, entry Entry) {
	if r.IntN(3) == 0 {
		defer e.Snapshot().Release()
	}
	e.OnPause(1, func(bool) { e.Stats() })
	var p *savepoint
	before := func(op int) {
		if p != nil && (op < 0 || r.IntN(3) == 0) {
			p.release()
			p = nil
		}
		if p == nil && op >= 0 && r.IntN(3) == 0 {
			p = e.save()
		}
	}
	if err := e.Apply(entry, savingSink{oneReply{Discard}, before}); err != nil {
		t.Fatal(err)
	}
}
