package engine

import (
	"bytes"
	"slices"
	"strings"

	"github.com/laurocaetano/foxtail/engine/value"
)

// sortOptions are those of SORT and SORT_RO.
type sortOptions struct {
	by, store     []byte // nil: not given
	gets          [][]byte
	desc, alpha   bool
	unsorted      bool // BY a pattern without a star
	offset, count int64
}

// sortItem is an element with the weight that it is sorted by.
type sortItem struct {
	element []byte
	text    []byte // ALPHA; nil: the key BY names is absent
	number  float64
}

var _ = command("sort", -2, Write|DenyOOM|CatSet|CatSortedSet|CatList|CatDangerous, cmdSort,
	KeyAt(1, KeyRO|KeyAccess), KeySpec{Flags: KeyRO | KeyAccess, Unknown: true},
	KeySpec{Flags: KeyOW | KeyUpdate, Unknown: true, Sorted: true}).priced(sortPrice).multiplies(nil)

func cmdSort(c *Call) { c.sort(true) }

var _ = command("sort_ro", -2, ReadOnly|CatSet|CatSortedSet|CatList|CatDangerous, cmdSortRo,
	KeyAt(1, KeyRO|KeyAccess), KeySpec{Flags: KeyRO | KeyAccess, Unknown: true}).priced(sortPrice)

func cmdSortRo(c *Call) { c.sort(false) }

func (c *Call) sort(mayStore bool) {
	o, ok := c.parseSort(mayStore)
	if !ok {
		return
	}
	if !o.affords(c, mayStore) {
		return
	}
	items, ok := c.sortInput(&o)
	if !ok {
		return
	}
	if !o.unsorted {
		if !c.sortWeights(&o, items) {
			return
		}
		slices.SortStableFunc(items, func(a, b sortItem) int {
			c.did(stepsFor(min(len(a.element)+len(a.text), len(b.element)+len(b.text))))
			if o.desc {
				return o.compare(&b, &a)
			}
			return o.compare(&a, &b)
		})
	}
	n := int64(len(items))
	start := min(max(o.offset, 0), n)
	end := n
	if o.count >= 0 {
		end = min(start+min(o.count, n), n)
	}
	items = items[start:end]
	if o.store != nil {
		c.sortStore(&o, items)
		return
	}
	c.Array(len(items) * max(len(o.gets), 1))
	c.sortOutput(&o, items, func(val []byte, found bool) bool {
		if found {
			c.Bulk(val)
		} else {
			c.Null()
		}
		return true
	})
}

// affords prices sorting the key at the first argument: each pattern makes the name of a key for each element. If it
// returns false, the handler must return.
func (o *sortOptions) affords(c *Call, mayStore bool) bool {
	const itemBytes = 80 // of a sortItem with the copy of a short element
	rec, found := c.peek(c.Args[1])
	if !found || value.TypeOf(rec) != value.TypeList && value.TypeOf(rec) != value.TypeSet &&
		value.TypeOf(rec) != value.TypeZset {
		return true
	}
	n, patternBytes := value.Len(rec), len(o.by)
	for _, get := range o.gets {
		patternBytes += len(get)
	}
	walk, names := stepsToWalk(c, c.Args[1]), patternBytes/bytesPerStep
	price := cost(walk, 4+len(o.gets)) + cost(n, names)
	if o.count >= 0 && o.count < int64(n) {
		walk = int(o.count) * (walk / n)
	}
	if o.store == nil && !mayRepeat(c, cost(walk, max(len(o.gets)-1, 0)+names)) {
		return false
	}
	return affords(c, price) && (!mayStore || c.fits(n*itemBytes+rec.Size()))
}

func (c *Call) parseSort(mayStore bool) (o sortOptions, ok bool) {
	o.count = -1
	for i := 2; i < len(c.Args); i++ {
		left := len(c.Args) - i - 1
		switch {
		case c.ArgIs(i, "asc"):
			o.desc = false
		case c.ArgIs(i, "desc"):
			o.desc = true
		case c.ArgIs(i, "alpha"):
			o.alpha = true
		case c.ArgIs(i, "limit") && left >= 2:
			if o.offset, ok = c.ArgInt(i + 1); !ok {
				return o, false
			}
			if o.count, ok = c.ArgInt(i + 2); !ok {
				return o, false
			}
			i += 2
		case mayStore && c.ArgIs(i, "store") && left >= 1:
			i++
			o.store = c.Args[i]
		case c.ArgIs(i, "by") && left >= 1:
			i++
			o.by = c.Args[i]
			o.unsorted = bytes.IndexByte(o.by, '*') < 0
		case c.ArgIs(i, "get") && left >= 1:
			i++
			o.gets = append(o.gets, c.Args[i])
		default:
			c.Err(ErrSyntax)
			return o, false
		}
		if c.db >= PartsFrom && (c.ArgIs(i-1, "by") || c.ArgIs(i-1, "get")) && !staysInSlot(c.Args[i], c.Args[1]) {
			c.Err(Error("ERR " + strings.ToUpper(string(c.Args[i-1])) + " option of SORT denied in cluster mode when keys formed by the pattern may be in different slots."))
			return o, false
		}
	}
	return o, true
}

// staysInSlot reports whether all keys that a pattern of BY or GET makes have the slot of a key.
func staysInSlot(pattern, key []byte) bool {
	if bytes.IndexByte(pattern, '*') < 0 { // it makes none
		return true
	}
	_, tag, _ := bytes.Cut(pattern, []byte("{"))
	tag, _, closed := bytes.Cut(tag, []byte("}"))
	return closed && len(tag) > 0 && bytes.IndexByte(tag, '*') < 0 && SlotOf(pattern) == SlotOf(key)
}

// sortInput copies the elements of a list, set or sorted set.
func (c *Call) sortInput(o *sortOptions) ([]sortItem, bool) {
	rec, found := c.find(c.Args[1])
	if !found {
		return nil, true
	}
	var items []sortItem
	add := func(e value.Element) bool {
		c.did(stepsFor(len(e.Str)))
		items = append(items, sortItem{element: e.Append(nil)})
		return true
	}
	switch value.TypeOf(rec) {
	case value.TypeList:
		c.listOf(rec).Each(add)
		if o.unsorted && o.desc {
			slices.Reverse(items)
		}
	case value.TypeSet:
		s := c.setOf(c.Args[1], rec)
		s.Each(add)
		if o.unsorted && (o.store != nil || c.inScript && c.e.entry.level >= 2) {
			// What is stored, and what a script does, must not hang on the order inside a set.
			o.unsorted, o.alpha, o.by = false, true, nil
		}
	case value.TypeZset:
		z := value.ReadZset(rec, true)
		each := func(m value.ZsetEntry) bool { return add(m.Member) }
		if o.unsorted && o.desc {
			z.Descend(z.Len()-1, each)
		} else {
			z.Ascend(0, each)
		}
	default:
		c.Err(ErrWrongType)
		return nil, false
	}
	return items, true
}

// sortWeights sets the weight of each element. If it returns false, the handler must return.
func (c *Call) sortWeights(o *sortOptions, items []sortItem) bool {
	const comparisons = 16 // about so many has each weight
	work := tally{c: c}
	for i := range items {
		c.did(1)
		item := &items[i]
		val, found := item.element, true
		if o.by != nil {
			if val, found = c.byPattern(o.by, item.element); !found {
				continue
			}
		}
		if len(val) >= bytesPerStep && !work.add(comparisons*stepsFor(len(val))) {
			return false
		}
		if o.alpha { // without a copy, because many elements may have the same long weight
			if item.text = val; val == nil {
				item.text = []byte{}
			}
			continue
		}
		number, inRange, ok := value.Strtod(val)
		if !ok || !inRange {
			c.Err("ERR One or more scores can't be converted into double")
			return false
		}
		item.number = number
	}
	return true
}

// compare sorts by weight. Elements of the same weight are sorted by their
// bytes, so that the result is the same on every node.
func (o *sortOptions) compare(a, b *sortItem) int {
	switch {
	case !o.alpha && a.number < b.number:
		return -1
	case !o.alpha && a.number > b.number:
		return 1
	case !o.alpha || o.by == nil:
		return bytes.Compare(a.element, b.element)
	case a.text == nil && b.text == nil:
		return 0
	case a.text == nil:
		return -1
	case b.text == nil:
		return 1
	}
	return bytes.Compare(a.text, b.text)
}

// byPattern replaces the first star of the pattern by the element, and reads
// the string of that name, or the field after "->" of that hash.
func (c *Call) byPattern(pattern, element []byte) (val []byte, found bool) {
	c.did(stepsFor(len(pattern) + len(element)))
	star := bytes.IndexByte(pattern, '*')
	if star < 0 {
		return nil, false
	}
	tail, field := pattern[star+1:], []byte(nil)
	if at := bytes.Index(tail, []byte("->")); at >= 0 && at+2 < len(tail) {
		tail, field = tail[:at], tail[at+2:]
	}
	key := slices.Concat(pattern[:star], element, tail)
	rec, found := c.find(key)
	switch {
	case !found:
		return nil, false
	case field == nil && value.TypeOf(rec) == value.TypeString:
		return rec.Value(), true
	case field != nil && value.TypeOf(rec) == value.TypeHash:
		h := value.ReadHash(rec, true)
		h.Hide(c.dueMs)
		e, has := h.Get(field)
		return elementText(e), has
	}
	return nil, false
}

// sortOutput calls f for each value of the reply, until f returns false: the elements, or what GET asks for.
func (c *Call) sortOutput(o *sortOptions, items []sortItem, f func(val []byte, found bool) bool) {
	gets := o.gets
	if len(gets) == 0 {
		gets = [][]byte{[]byte("#")}
	}
	for i := range items {
		for _, get := range gets {
			val, found := items[i].element, true
			if string(get) != "#" {
				val, found = c.byPattern(get, val)
			}
			if c.did(stepsFor(len(val))); !f(val, found) {
				return
			}
		}
	}
}

func (c *Call) sortStore(o *sortOptions, items []sortItem) {
	const valueOverhead = 64 // in values, which grows by copies, and in the list
	var values [][]byte
	size, work := resultSize{c: c}, tally{c: c}
	c.sortOutput(o, items, func(val []byte, _ bool) bool {
		if !size.add(2*len(val)+valueOverhead) || !work.add(len(val)/bytesPerStep) {
			return false
		}
		values = append(values, append([]byte{}, val...)) // storing moves what it lies in
		return true
	})
	if work.stopped || !size.fits() {
		return
	}
	defer c.blessAgain(o.store, c.isBlessed(o.store))
	existed := c.Delete(o.store)
	switch {
	case len(values) > 0:
		l := c.editList(o.store, record{}, false)
		l.GrowBy(values)
		for _, v := range values {
			l.PushBack(v)
			c.did(stepsFor(len(v)))
		}
		c.save(o.store, c.work().StoredList(l))
		c.Notify(NotifyList, "sortstore", o.store)
	case existed:
		c.Notify(NotifyGeneric, "del", o.store)
	}
	c.Int(int64(len(values)))
}
