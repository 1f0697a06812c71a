package engine

import (
	"slices"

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
	}
	c.save(to, c.work().StoredList(l))
	c.Notify(NotifyList, pushEvent(toFront), to)
	c.Notify(NotifyList, popEvent(fromFront), from)
	if empty {
		c.Notify(NotifyGeneric, "del", from)
	}
}

// lmovemOptions are the arguments of LMOVEM after the sides.
type lmovemOptions struct {
	count    int64
	exactly  bool // move none if there are fewer
	oneByOne bool // as LMOVE would; else they keep their order
}

func (c *Call) parseLmovem(i int) (o lmovemOptions, ok bool) {
	if len(c.Args) == i {
		return lmovemOptions{count: 1}, true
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

var _ = command("lmovem", -5, Write|DenyOOM|CatList, cmdLmovem, KeyAt(1, KeyRW|KeyAccess|KeyDelete), KeyAt(2, KeyRW|KeyInsert)).from(2)

func cmdLmovem(c *Call) {
	fromFront, ok := c.argSide(3)
	if !ok {
		return
	}
	toFront, ok := c.argSide(4)
	if !ok {
		return
	}
	o, ok := c.parseLmovem(5)
	if !ok {
		return
	}
	src, found, ok := c.Find(c.Args[1], value.TypeList)
	if !ok {
		return
	}
	if _, _, ok := c.Find(c.Args[2], value.TypeList); !ok {
		return
	}
	if !found || o.exactly && int64(c.listOf(src).Len()) < o.count {
		c.NullArray()
		return
	}
	l := c.editList(c.Args[1], src, true)
	vals := make([][]byte, min(o.count, int64(l.Len())))
	for i := range vals {
		vals[i] = l.Pop(fromFront).Append(nil)
	}
	l.Shrink()
	if !o.oneByOne && fromFront == toFront { // each push goes before or after the last one
		slices.Reverse(vals)
	}
	c.pushMoved(l, vals, fromFront, toFront)
	if toFront {
		slices.Reverse(vals)
	}
	c.Array(len(vals))
	for _, val := range vals {
		c.Bulk(val)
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
