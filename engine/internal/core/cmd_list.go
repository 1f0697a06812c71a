package core

import (
	"math"

	"github.com/laurocaetano/foxtail/engine/value"
)

var _ = command("lpush", -3, Write|DenyOOM|Fast|CatList, cmdLpush, KeyAt(1, KeyRW|KeyInsert)).verbatim()

func cmdLpush(c *Call) { c.push(true, false) }

var _ = command("rpush", -3, Write|DenyOOM|Fast|CatList, cmdRpush, KeyAt(1, KeyRW|KeyInsert)).verbatim()

func cmdRpush(c *Call) { c.push(false, false) }

var _ = command("lpushx", -3, Write|DenyOOM|Fast|CatList, cmdLpushx, KeyAt(1, KeyRW|KeyInsert)).verbatim()

func cmdLpushx(c *Call) { c.push(true, true) }

var _ = command("rpushx", -3, Write|DenyOOM|Fast|CatList, cmdRpushx, KeyAt(1, KeyRW|KeyInsert)).verbatim()

func cmdRpushx(c *Call) { c.push(false, true) }

func (c *Call) push(front, mustExist bool) {
	key, values := c.Args[1], c.Args[2:]
	rec, found, ok := c.Find(key, value.TypeList)
	if !ok {
		return
	}
	if !found && mustExist {
		c.Int(0)
		return
	}
	l := c.editList(key, rec, found)
	l.GrowBy(values)
	for i := 0; i < len(values); i++ {
		v := values[i]
		if kept := immutableArg(c, v); kept != nil {
			l.PushImmutable(kept, front)
		} else {
			l.Push(v, front)
		}
		more := 0
		if !front && i+1 < len(values) {
			more = l.FillBack(values[i+1:])
		}
		i += more
		c.did(stepsFor(len(v)) + more)
	}
	n := l.Len()
	c.save(key, c.work().StoredList(l))
	c.Notify(NotifyList, pushEvent(front), key)
	c.Int(int64(n))
}

func pushEvent(front bool) string {
	if front {
		return "lpush"
	}
	return "rpush"
}

func popEvent(front bool) string {
	if front {
		return "lpop"
	}
	return "rpop"
}

var _ = command("lpop", -2, Write|Fast|CatList, cmdLpop, KeyAt(1, KeyRW|KeyAccess|KeyDelete)).verbatim()

func cmdLpop(c *Call) { c.pop(true) }

var _ = command("rpop", -2, Write|Fast|CatList, cmdRpop, KeyAt(1, KeyRW|KeyAccess|KeyDelete)).verbatim()

func cmdRpop(c *Call) { c.pop(false) }

func (c *Call) pop(front bool) {
	if len(c.Args) > 3 {
		c.Err(c.Command().ArityError())
		return
	}
	key, counted, count := c.Args[1], len(c.Args) == 3, int64(1)
	if counted {
		var ok bool
		if count, ok = c.argPositive(2); !ok {
			return
		}
	}
	rec, found, ok := c.Find(key, value.TypeList)
	switch {
	case !ok:
	case !found && counted:
		c.NullArray()
	case !found:
		c.Null()
	case count == 0:
		c.Array(0)
	case !counted:
		l := c.editList(key, rec, true)
		c.element(l.Pop(front))
		c.popped(key, l, front)
	default:
		c.popMany(key, rec, front, count)
	}
}

// argPositive reads argument i as an integer that is not negative. If it
// returns false, it has replied with an error.
func (c *Call) argPositive(i int) (int64, bool) {
	n, isInt := value.ParseInt(c.Args[i])
	if !isInt || n < 0 {
		c.Err(ErrNotPositive)
		return 0, false
	}
	return n, true
}

// element replies with one element. A large one counts its steps.
func (c *Call) element(e value.Element) {
	if e.IsInt {
		c.Bulk(c.work().Text(&e))
		return
	}
	if c.Bulk(e.Str); len(e.Str) >= largeElement {
		didServing(c, stepsFor(len(e.Str)))
	}
}

// elementText returns the bytes of an element, without a copy unless it is a number.
func elementText(e value.Element) []byte {
	if e.IsInt {
		return e.Append(nil)
	}
	return e.Str
}

// popMany removes up to count elements from one end and replies with them.
func (c *Call) popMany(key []byte, rec record, front bool, count int64) {
	l := c.editList(key, rec, true)
	left := int(min(count, int64(l.Len())))
	c.Array(left)
	c.Notify(NotifyList, popEvent(front), key)
	for {
		some := min(left, changeMax)
		for range some {
			c.element(l.Pop(front))
		}
		l.Shrink()
		c.save(key, c.work().StoredList(l))
		didServing(c, some)
		if left -= some; left == 0 {
			return
		}
		rec, _ = c.find(key)
		l = c.editList(key, rec, true)
	}
}

// popped ends a command that removed elements from one end of a list: it sends
// the notification and stores what remains.
func (c *Call) popped(key []byte, l *value.List, front bool) {
	l.Shrink()
	c.Notify(NotifyList, popEvent(front), key)
	c.save(key, c.work().StoredList(l))
}

var _ = command("llen", 2, ReadOnly|Fast|CatList, cmdLlen, KeyAt(1, KeyRO))

func cmdLlen(c *Call) {
	l, ok := c.readList(c.Args[1])
	switch {
	case !ok:
	case l == nil:
		c.Int(0)
	default:
		c.Int(int64(l.Len()))
	}
}

var _ = command("lindex", 3, ReadOnly|CatList, cmdLindex, KeyAt(1, KeyRO|KeyAccess))

func cmdLindex(c *Call) {
	l, ok := c.readList(c.Args[1])
	if !ok {
		return
	}
	if l == nil {
		c.Null()
		return
	}
	i, ok := c.ArgInt(2)
	if !ok {
		return
	}
	if at, ok := indexIn(i, l.Len()); ok {
		c.element(l.Get(l.Seek(at)))
	} else {
		c.Null()
	}
}

// indexIn converts an index that may count from the end into one from the
// start.
func indexIn(i int64, n int) (int, bool) {
	if i < 0 {
		i += int64(n)
	}
	return int(i), i >= 0 && i < int64(n)
}

var _ = command("lset", 4, Write|DenyOOM|CatList, cmdLset, KeyAt(1, KeyRW|KeyUpdate)).verbatim()

func cmdLset(c *Call) {
	key := c.Args[1]
	rec, found, ok := c.Find(key, value.TypeList)
	if !ok {
		return
	}
	if !found {
		c.Err(ErrNoSuchKey)
		return
	}
	i, ok := c.ArgInt(2)
	if !ok {
		return
	}
	at, ok := indexIn(i, c.listOf(rec).Len())
	if !ok {
		c.Err("ERR index out of range")
		return
	}
	l := c.editList(key, rec, true)
	l.Grow(len(c.Args[3]), 0)
	if kept := immutableArg(c, c.Args[3]); kept != nil {
		l.SetImmutable(l.Seek(at), kept)
	} else {
		l.Set(l.Seek(at), c.Args[3])
	}
	l.Shrink()
	c.save(key, c.work().StoredList(l))
	c.Notify(NotifyList, "lset", key)
	c.OK()
}

// rangeIn limits the range from start to end to a list of n elements. Both ends
// are included, and negative ones count from the end of the list. count is 0 if
// the range is empty.
func rangeIn(start, end int64, n int) (from, count int) {
	length := int64(n)
	if start < 0 {
		start = max(start+length, 0)
	}
	if end < 0 {
		end += length
	}
	end = min(end, length-1)
	if start > end {
		return 0, 0
	}
	return int(start), int(end - start + 1)
}

var _ = command("lrange", 4, ReadOnly|CatList, cmdLrange, KeyAt(1, KeyRO|KeyAccess))

func cmdLrange(c *Call) {
	start, ok := c.ArgInt(2)
	if !ok {
		return
	}
	end, ok := c.ArgInt(3)
	if !ok {
		return
	}
	l, ok := c.readList(c.Args[1])
	if !ok {
		return
	}
	if l == nil {
		c.Array(0)
		return
	}
	from, n := rangeIn(start, end, l.Len())
	if c.tooSlow(n) {
		return
	}
	c.Array(n)
	l.Range(from, n, c.element)
}

var _ = command("ltrim", 4, Write|CatList, cmdLtrim, KeyAt(1, KeyRW|KeyDelete)).verbatim()

func cmdLtrim(c *Call) {
	start, ok := c.ArgInt(2)
	if !ok {
		return
	}
	end, ok := c.ArgInt(3)
	if !ok {
		return
	}
	key := c.Args[1]
	rec, found, ok := c.Find(key, value.TypeList)
	if !ok {
		return
	}
	if found {
		l := c.editList(key, rec, true)
		from, n := rangeIn(start, end, l.Len())
		const elementsPerStep = 16 // whole blocks go at once
		for l.Len() > from+n {     // from the tail inwards, because dropping a block moves all blocks behind it
			some := min(l.Len()-from-n, changeMax)
			l.RemoveRange(l.Len()-some, some)
			c.did(1 + some/elementsPerStep)
		}
		for ; from > 0; from -= changeMax {
			l.RemoveRange(0, min(from, changeMax))
			c.did(1 + min(from, changeMax)/elementsPerStep)
		}
		l.Shrink()
		c.Notify(NotifyList, "ltrim", key)
		c.save(key, c.work().StoredList(l))
	}
	c.OK()
}

var _ = command("linsert", 5, Write|DenyOOM|CatList, cmdLinsert, KeyAt(1, KeyRW|KeyInsert)).walksKeys(1).verbatim()

func cmdLinsert(c *Call) {
	key, after := c.Args[1], c.ArgIs(2, "after")
	if !after && !c.ArgIs(2, "before") {
		c.Err(ErrSyntax)
		return
	}
	rec, found, ok := c.Find(key, value.TypeList)
	if !ok {
		return
	}
	if !found {
		c.Int(0)
		return
	}
	p, found := c.listOf(rec).First(c.Args[3], c.did)
	if !found {
		c.Int(-1)
		return
	}
	l := c.editList(key, rec, true)
	l.Grow(len(c.Args[4]), 1)
	if kept := immutableArg(c, c.Args[4]); kept != nil {
		l.InsertImmutable(p, kept, after)
	} else if after {
		l.InsertAfter(p, c.Args[4])
	} else {
		l.InsertBefore(p, c.Args[4])
	}
	n := l.Len()
	c.save(key, c.work().StoredList(l))
	c.Notify(NotifyList, "linsert", key)
	c.Int(int64(n))
}

var _ = command("lrem", 4, Write|CatList, cmdLrem, KeyAt(1, KeyRW|KeyDelete)).walksKeys(1).verbatim()

func cmdLrem(c *Call) {
	key := c.Args[1]
	count, ok := c.ArgInt(2)
	if !ok {
		return
	}
	rec, found, ok := c.Find(key, value.TypeList)
	if !ok {
		return
	}
	if found {
		_, found = c.listOf(rec).First(c.Args[3], c.did)
	}
	if !found {
		c.Int(0)
		return
	}
	l := c.editList(key, rec, true)
	n := l.RemoveEqual(c.Args[3], count, c.did)
	c.Notify(NotifyList, "lrem", key)
	c.save(key, c.work().StoredList(l))
	c.Int(int64(n))
}

var _ = command("lpos", -3, ReadOnly|CatList, cmdLpos, KeyAt(1, KeyRO|KeyAccess)).walksKeys(1)

func cmdLpos(c *Call) {
	o, ok := c.parseLpos()
	if !ok {
		return
	}
	l, ok := c.readList(c.Args[1])
	if !ok {
		return
	}
	if l == nil {
		if o.counted {
			c.Array(0)
		} else {
			c.Null()
		}
		return
	}
	hits, ok := positions(c, l, o.FindOptions)
	if !ok {
		return
	}
	if !o.counted {
		if len(hits) == 0 {
			c.Null()
		} else {
			c.Int(int64(hits[0]))
		}
		return
	}
	c.Array(len(hits))
	for _, i := range hits {
		c.Int(int64(i))
		c.did(1)
	}
}

// positions returns the indexes that LPOS asks for. If it returns false, the handler must return.
func positions(c *Call, l *value.List, o value.FindOptions) (hits []int, ok bool) {
	const elementsPerStep = 4
	work, steps, paid := newTally(c), stepsFor(elementsPerStep*len(c.Args[2])), 0
	limit := l.Len()
	if o.Limit != 0 && o.Limit < uint64(limit) {
		limit = int(o.Limit)
	}
	l.Search(c.Args[2], o.Backward, limit, func(compared int, isEqual bool) bool {
		switch {
		case !isEqual:
		case o.Skip > 0:
			o.Skip--
		case o.Backward:
			hits = append(hits, l.Len()-compared)
		default:
			hits = append(hits, compared-1)
		}
		more := (o.Count == 0 || uint64(len(hits)) < o.Count) && uint64(compared) != o.Limit
		if !more {
			compared-- // the element that ends the search has no price
		}
		groups := compared/elementsPerStep - paid
		paid += groups
		return work.addRepeatedly(steps, groups) && more
	})
	return hits, !work.stopped
}

type lposOptions struct {
	value.FindOptions
	counted bool
}

func (c *Call) parseLpos() (o lposOptions, ok bool) {
	o.Count = 1
	for i := 3; i < len(c.Args); i += 2 {
		if i+1 == len(c.Args) || !c.ArgIs(i, "rank") && !c.ArgIs(i, "count") && !c.ArgIs(i, "maxlen") {
			c.Err(ErrSyntax)
			return o, false
		}
		n, isInt := value.ParseInt(c.Args[i+1])
		switch {
		case c.ArgIs(i, "rank"):
			if !isInt {
				c.Err(ErrNotInt)
				return o, false
			}
			if n == math.MinInt64 {
				c.Err("ERR value is out of range, value must between -9223372036854775807 and 9223372036854775807")
				return o, false
			}
			if n == 0 {
				c.Err("ERR RANK can't be zero: use 1 to start from the first match, 2 from the second ... or use " +
					"negative to start from the end of the list")
				return o, false
			}
			o.Backward = n < 0
			o.Skip = uint64(max(n, -n) - 1)
		case (!isInt || n < 0) && c.ArgIs(i, "count"):
			c.Err("ERR COUNT can't be negative")
			return o, false
		case !isInt || n < 0:
			c.Err("ERR MAXLEN can't be negative")
			return o, false
		case c.ArgIs(i, "count"):
			o.counted, o.Count = true, uint64(n)
		default:
			o.Limit = uint64(n)
		}
	}
	return o, true
}
