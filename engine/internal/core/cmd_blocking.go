package core

import "github.com/laurocaetano/foxtail/engine/value"

// wait blocks the call, or replies that there is nothing if it may not block.
func (c *Call) wait(kind value.Type, keys [][]byte, deadlineMs int64) {
	if !c.Block(BlockOptions{Kind: kind, Keys: keys, DeadlineMs: deadlineMs}) {
		c.NullArray()
	}
}

var _ = command("blpop", -3, Write|Blocking|CatList, cmdBlpop,
	keysButLast(1, KeyRW|KeyAccess|KeyDelete)).sentBy(popAs("LPOP"))

func cmdBlpop(c *Call) { c.bpop(true) }

var _ = command("brpop", -3, Write|Blocking|CatList, cmdBrpop,
	keysButLast(1, KeyRW|KeyAccess|KeyDelete)).sentBy(popAs("RPOP"))

func cmdBrpop(c *Call) { c.bpop(false) }

func (c *Call) bpop(front bool) {
	last := len(c.Args) - 1
	deadline, ok := c.argTimeout(last)
	if !ok {
		return
	}
	for _, key := range c.waitKeys(c.Args[1:last]) {
		c.did(1)
		rec, found, ok := c.Find(key, value.TypeList)
		if !ok {
			return
		}
		if found {
			l := c.editList(key, rec, true)
			c.Array(2)
			c.Bulk(key)
			c.element(l.Pop(front))
			c.popped(key, l, front)
			return
		}
	}
	c.wait(value.TypeList, c.Args[1:last], deadline)
}

var _ = command("blmpop", -5, Write|Blocking|CatList, cmdBlmpop,
	keysCounted(2, KeyRW|KeyAccess|KeyDelete)).sentBy(multiPopAs("LMPOP"))

func cmdBlmpop(c *Call) {
	keys, i, ok := c.argKeys(2)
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
	deadline, ok := c.argTimeout(1)
	if !ok || c.lmpop(c.waitKeys(keys), front, count) {
		return
	}
	c.wait(value.TypeList, keys, deadline)
}

var _ = command("blmove", 6, Write|DenyOOM|Blocking|CatList, cmdBlmove,
	KeyAt(1, KeyRW|KeyAccess|KeyDelete), KeyAt(2, KeyRW|KeyInsert)).sentBy(sendBlmove)

func cmdBlmove(c *Call) {
	from, ok := c.argSide(3)
	if !ok {
		return
	}
	if to, ok := c.argSide(4); ok {
		c.blmove(from, to, 5)
	}
}

func sendBlmove(c *Call) { c.sends("LMOVE", c.Args[1:5]...) }

var _ = command("brpoplpush", 4, Write|DenyOOM|Blocking|CatList, cmdBrpoplpush,
	KeyAt(1, KeyRW|KeyAccess|KeyDelete), KeyAt(2, KeyRW|KeyInsert)).sentBy(sendBrpoplpush)

func cmdBrpoplpush(c *Call) { c.blmove(false, true, 3) }

func sendBrpoplpush(c *Call) { c.sends("RPOPLPUSH", c.Args[1:3]...) }

func (c *Call) blmove(fromFront, toFront bool, timeoutAt int) {
	deadline, ok := c.argTimeout(timeoutAt)
	if !ok {
		return
	}
	_, found, ok := c.Find(c.Args[1], value.TypeList)
	switch {
	case !ok:
	case found:
		c.lmove(fromFront, toFront)
	case !c.Block(BlockOptions{Kind: value.TypeList, Keys: c.Args[1:2], DeadlineMs: deadline}):
		c.Null()
	}
}

var _ = command("bzpopmin", -3, Write|Blocking|Fast|CatSortedSet, cmdBzpopmin,
	keysButLast(1, KeyRW|KeyAccess|KeyDelete)).sentBy(popAs("ZPOPMIN"))

func cmdBzpopmin(c *Call) { c.bzpop(false) }

var _ = command("bzpopmax", -3, Write|Blocking|Fast|CatSortedSet, cmdBzpopmax,
	keysButLast(1, KeyRW|KeyAccess|KeyDelete)).sentBy(popAs("ZPOPMAX"))

func cmdBzpopmax(c *Call) { c.bzpop(true) }

func (c *Call) bzpop(fromMax bool) {
	last := len(c.Args) - 1
	deadline, ok := c.argTimeout(last)
	if !ok {
		return
	}
	for _, key := range c.waitKeys(c.Args[1:last]) {
		c.did(1)
		rec, found, ok := c.Find(key, value.TypeZset)
		if !ok {
			return
		}
		if found {
			c.Array(3)
			c.Bulk(key)
			c.zpopPairs(key, rec, fromMax, 1, false)
			return
		}
	}
	c.wait(value.TypeZset, c.Args[1:last], deadline)
}

var _ = command("bzmpop", -5, Write|Blocking|CatSortedSet, cmdBzmpop,
	keysCounted(2, KeyRW|KeyAccess|KeyDelete)).sentBy(multiPopAs("ZMPOP"))

func cmdBzmpop(c *Call) {
	keys, fromMax, count, ok := c.argZmpop(2)
	if !ok {
		return
	}
	deadline, ok := c.argTimeout(1)
	if !ok || c.zmpop(c.waitKeys(keys), fromMax, count) {
		return
	}
	c.wait(value.TypeZset, keys, deadline)
}

// popAs sends a blocking pop as the command that does not block, with the key that it has taken an element from.
func popAs(name string) effect { return func(c *Call) { c.sends(name, FirstChangedKey(c)) } }

// multiPopAs is popAs for a command with a number of keys, and options after these.
func multiPopAs(name string) effect {
	return func(c *Call) {
		n, _ := value.ParseInt(c.Args[2])
		c.sends(name, append([][]byte{[]byte("1"), FirstChangedKey(c)}, c.Args[3+n:]...)...)
	}
}
