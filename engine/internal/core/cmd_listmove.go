package core

import (
	"slices"
	"strconv"
	"strings"

	"github.com/laurocaetano/foxtail/engine/value"
)

// Commands that move elements between lists, or take them from the first of
// several.

// argSide reads LEFT or RIGHT.
func (c *Call) argSide(i int) (front, ok bool) {
	switch {
	case c.ArgIs(i, "left"):
		return true, true
	case c.ArgIs(i, "right"):
		return false, true
	}
	c.Err(ErrSyntax)
	return false, false
}

var _ = command("lmove", 5, Write|DenyOOM|Cheap|CatList, cmdLmove,
	KeyAt(1, KeyRW|KeyAccess|KeyDelete), KeyAt(2, KeyRW|KeyInsert)).verbatim()

func cmdLmove(c *Call) {
	from, ok := c.argSide(3)
	if !ok {
		return
	}
	if to, ok := c.argSide(4); ok {
		c.lmove(from, to)
	}
}

var _ = command("rpoplpush", 3, Write|DenyOOM|Cheap|CatList, cmdRpoplpush,
	KeyAt(1, KeyRW|KeyAccess|KeyDelete), KeyAt(2, KeyRW|KeyInsert)).verbatim()

func cmdRpoplpush(c *Call) { c.lmove(false, true) }

func (c *Call) lmove(fromFront, toFront bool) {
	from, to := c.Args[1], c.Args[2]
	src, found, ok := c.Find(from, value.TypeList)
	if !ok {
		return
	}
	if !found {
		c.Null()
		return
	}
	if _, _, ok := c.Find(to, value.TypeList); !ok {
		return
	}
	if src.Size() >= priceMin*bytesPerStep {
		l, end := c.listOf(src), 0
		if !fromFront {
			end = l.Len() - 1
		}
		steps := len(l.Get(l.Seek(end)).Str) / bytesPerStep
		if !affords(c, steps) {
			return
		}
		c.did(steps)
	}
	l := c.editList(from, src, true)
	val := l.Pop(fromFront).Append(c.work().Copy(nil))
	c.work().Keep(val)
	l.Shrink()
	c.pushMoved(l, [][]byte{val}, fromFront, toFront)
	c.Bulk(val)
}

// pushMoved pushes what was popped from l, the list at argument 1, to the one at argument 2.
func (c *Call) pushMoved(l *value.List, vals [][]byte, fromFront, toFront bool) {
	from, to := c.Args[1], c.Args[2]
	empty := false
	if string(from) != string(to) {
		if empty = l.Len() == 0; empty {
			c.Delete(from)
		} else {
			c.save(from, c.work().StoredList(l))
		}
		dst, found := c.find(to)
		l = c.editList(to, dst, found)
	}
	l.GrowBy(vals)
	for _, val := range vals {
		l.Push(val, toFront)
		didServing(c, stepsFor(len(val)))
	}
	c.save(to, c.work().StoredList(l))
	c.Notify(NotifyList, pushEvent(toFront), to)
	c.Notify(NotifyList, popEvent(fromFront), from)
	if empty {
		c.Notify(NotifyGeneric, "del", from)
	}
}

// lmovemOptions are the arguments of LMOVEM after the keys.
type lmovemOptions struct {
	fromFront, toFront bool

	count    int64
	exactly  bool // move none if there are fewer
	oneByOne bool // as LMOVE would; else they keep their order
}

// parseLmovem reads the sides, and the options from argument i on.
func (c *Call) parseLmovem(i int) (o lmovemOptions, ok bool) {
	if o.fromFront, ok = c.argSide(3); !ok {
		return o, false
	}
	if o.toFront, ok = c.argSide(4); !ok {
		return o, false
	}
	if o.count = 1; len(c.Args) == i {
		return o, true
	}
	if o.exactly = c.ArgIs(i, "exactly"); len(c.Args) != i+3 || !o.exactly && !c.ArgIs(i, "count") {
		c.Err(ErrSyntax)
		return o, false
	}
	if o.count, ok = value.ParseInt(c.Args[i+1]); !ok || o.count < 1 {
		c.Err("ERR count should be greater than 0")
		return o, false
	}
	if o.oneByOne = c.ArgIs(i+2, "obo"); !o.oneByOne && !c.ArgIs(i+2, "bulk") {
		c.Err(ErrSyntax)
		return o, false
	}
	return o, true
}

var _ = command("lmovem", -5, Write|DenyOOM|CatList, cmdLmovem,
	KeyAt(1, KeyRW|KeyAccess|KeyDelete), KeyAt(2, KeyRW|KeyInsert)).from(2).multiplies(movesMany)

func cmdLmovem(c *Call) {
	if o, ok := c.parseLmovem(5); ok && !c.lmovem(o) {
		c.NullArray()
	}
}

var _ = command("blmovem", -6, Write|DenyOOM|Blocking|CatList, cmdBlmovem,
	KeyAt(1, KeyRW|KeyAccess|KeyDelete), KeyAt(2, KeyRW|KeyInsert)).readyWhen(hasEnoughToMove).from(4).
	multiplies(movesMany)

func cmdBlmovem(c *Call) {
	o, ok := c.parseLmovem(6)
	if !ok {
		return
	}
	if deadline, ok := c.argTimeout(5); ok && !c.lmovem(o) {
		c.wait(value.TypeList, c.Args[1:2], deadline)
	}
}

// hasEnoughToMove reports whether a list can serve a blocked BLMOVEM.
func hasEnoughToMove(c *Call, _ []byte, rec record, found bool) (ready bool, againMs int64) {
	least := int64(1)
	if len(c.Args) > 7 && c.ArgIs(6, "exactly") {
		least, _ = value.ParseInt(c.Args[7]) // it was checked before the call blocked
	}
	return found && value.TypeOf(rec) == value.TypeList && int64(value.Len(rec)) >= least, 0
}

// lmovem moves elements. It returns false, without a reply, if there are too few.
func (c *Call) lmovem(o lmovemOptions) (replied bool) {
	src, found, ok := c.Find(c.Args[1], value.TypeList)
	if !ok {
		return true
	}
	if _, _, ok := c.Find(c.Args[2], value.TypeList); !ok {
		return true
	}
	if !found || o.exactly && int64(c.listOf(src).Len()) < o.count {
		return false
	}
	n := int(min(o.count, int64(value.Len(src))))
	if !affordsMove(c, src, n) || string(c.Args[1]) == string(c.Args[2]) && !affordsResending(c, c.Args[1]) {
		return true
	}
	l := c.editList(c.Args[1], src, true)
	vals := make([][]byte, n)
	for i := range vals {
		vals[i] = l.Pop(o.fromFront).Append(nil)
		didServing(c, stepsFor(len(vals[i])))
	}
	l.Shrink()
	if !o.oneByOne && o.fromFront == o.toFront { // each push goes before or after the last one
		slices.Reverse(vals)
	}
	c.pushMoved(l, vals, o.fromFront, o.toFront)
	c.sendsMoved(vals, o)
	if o.toFront {
		slices.Reverse(vals)
	}
	c.Array(len(vals))
	for _, val := range vals {
		c.Bulk(val)
		didServing(c, stepsFor(len(val)))
	}
	return true
}

// movedMin is the least memory that is priced for the copies of elements on their way to another key.
const movedMin = 1 << 20

// affordsMove prices moving n elements of a key to another one. If it returns false, the handler must return.
func affordsMove(c *Call, from record, n int) bool {
	const overhead = 48 // of the copy of an element
	bytes := n * (overhead + from.Size()/value.Len(from))
	return affords(c, 4*n+bytes/bytesPerStep) && (bytes < movedMin || c.fits(bytes))
}

// movesMany is for the rows of commands that call affordsMove for the key at their first argument.
func movesMany(c *Call) bool {
	rec, found := c.peek(c.Args[1])
	return found && rec.Size() >= movedMin/32 || c.HasReplicas()
}

// sendsMoved says what LMOVEM has done, by commands that each version of Redis has. For one list it says nothing, so
// that the feed gets the value: a pop of all elements would remove the key's deadline.
func (c *Call) sendsMoved(vals [][]byte, o lmovemOptions) {
	if from, to := c.Args[1], c.Args[2]; c.HasReplicas() && c.Level() >= 4 && string(from) != string(to) {
		c.sends(strings.ToUpper(popEvent(o.fromFront)), from, strconv.AppendInt(nil, int64(len(vals)), 10))
		c.sends(strings.ToUpper(pushEvent(o.toFront)), append([][]byte{to}, vals...)...)
	}
}

var _ = command("lmpop", -4, Write|CatList, cmdLmpop, keysCounted(1, KeyRW|KeyAccess|KeyDelete)).verbatim()

func cmdLmpop(c *Call) {
	keys, i, ok := c.argKeys(1)
	if !ok {
		return
	}
	if i >= len(c.Args) {
		c.Err(ErrSyntax)
		return
	}
	front, ok := c.argSide(i)
	if !ok {
		return
	}
	count, ok := c.argPopCount(i + 1)
	if !ok {
		return
	}
	if !c.lmpop(keys, front, count) {
		c.NullArray()
	}
}

// lmpop pops from the first key that holds a list. It returns false, without a
// reply, if none does.
func (c *Call) lmpop(keys [][]byte, front bool, count int64) bool {
	for _, key := range keys {
		c.did(1)
		rec, found, ok := c.Find(key, value.TypeList)
		if !ok {
			return true
		}
		if found {
			c.Array(2)
			c.Bulk(key)
			c.popMany(key, rec, front, count)
			return true
		}
	}
	return false
}

// argKeys reads the number of keys at argument i and the keys after it. next is
// the argument after them.
func (c *Call) argKeys(i int) (keys [][]byte, next int, ok bool) {
	n, isInt := value.ParseInt(c.Args[i])
	if !isInt || n <= 0 {
		c.Err("ERR numkeys should be greater than 0")
		return nil, 0, false
	}
	if n > int64(len(c.Args)-i-1) {
		c.Err(ErrSyntax)
		return nil, 0, false
	}
	next = i + 1 + int(n)
	return c.Args[i+1 : next], next, true
}

// argPopCount reads an optional COUNT at the end of the arguments.
func (c *Call) argPopCount(i int) (int64, bool) {
	count := int64(0)
	for ; i < len(c.Args); i += 2 {
		if count > 0 || i+1 == len(c.Args) || !c.ArgIs(i, "count") {
			c.Err(ErrSyntax)
			return 0, false
		}
		n, isInt := value.ParseInt(c.Args[i+1])
		if !isInt || n <= 0 {
			c.Err("ERR count should be greater than 0")
			return 0, false
		}
		count = n
	}
	return max(count, 1), true
}
