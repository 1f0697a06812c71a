package core

import (
	"math"

	"github.com/laurocaetano/foxtail/engine/value"
)

const (
	errStreamIDNotAbove  Error = "ERR The ID specified in XADD is equal or smaller than the target stream top item"
	errStreamIDZero      Error = "ERR The ID specified in XADD must be greater than 0-0"
	errStreamIDExhausted Error = "ERR The stream has exhausted the last possible ID, unable to add more items"
	errStreamTooLarge    Error = "ERR Elements are too large to be stored"
	errTrimBoth          Error = "ERR syntax error, MAXLEN and MINID options at the same time are not compatible"
	errTrimLimitAlone    Error = "ERR syntax error, LIMIT cannot be used without specifying a trimming strategy"
	errTrimLimitExact    Error = "ERR syntax error, LIMIT cannot be used without the special ~ option"
)

// xaddOptions are the options of XADD before the ID, and the ID.
type xaddOptions struct {
	trim       value.StreamTrim
	limited    bool
	noMkstream bool
	given      bool // an ID is given; else it is "*"
	autoSeq    bool // "ms-*"
	id         value.StreamID

	producer, sentID []byte // IDMP; with IDMPAUTO, sentID is nil until the fields are known
}

// parseXadd reads the options of XADD or XTRIM. at is the argument with the ID.
// If it returns false, it has replied with an error.
func (c *Call) parseXadd(o *xaddOptions, xadd bool) (at int, ok bool) {
	i := 2
options:
	for ; i < len(c.Args); i++ {
		more := i+1 < len(c.Args)
		switch {
		case xadd && len(c.Args[i]) == 1 && c.Args[i][0] == '*':
			break options
		case more && (c.ArgIs(i, "maxlen") || c.ArgIs(i, "minid")):
			if i, ok = c.parseTrim(o, i); !ok {
				return 0, false
			}
		case more && c.ArgIs(i, "limit"):
			i++
			if o.trim.Limit, ok = c.ArgInt(i); !ok {
				return 0, false
			}
			if o.trim.Limit < 0 {
				c.Err("ERR The LIMIT argument must be >= 0.")
				return 0, false
			}
			o.limited = true
		case xadd && c.ArgIs(i, "nomkstream"):
			o.noMkstream = true
		case c.Level() >= 2 && c.isRefs(i):
			o.trim.Refs, _ = parseRefs(c.Args[i])
		case xadd && more && c.Level() >= 2 &&
			(c.ArgIs(i, "idmpauto") || i+2 < len(c.Args) && c.ArgIs(i, "idmp")):
			if i, ok = c.parseSent(o, i); !ok {
				return 0, false
			}
		case xadd:
			if o.id, o.autoSeq, ok = value.ParseAutoStreamID(c.Args[i], 0); !ok {
				c.Err(errStreamID)
				return 0, false
			}
			if o.producer != nil {
				c.Err("ERR syntax error, IDMP/IDMPAUTO can be used only with auto-generated IDs")
				return 0, false
			}
			o.given = true
			break options
		default:
			c.Err(ErrSyntax)
			return 0, false
		}
	}
	if t := &o.trim; !xadd && !t.ByLength && !t.ByID && t.Limit == 0 && c.Level() >= 4 {
		c.Err("ERR syntax error, XTRIM must be called with a trimming strategy")
		return 0, false
	}
	return i, c.checkTrim(o)
}

var _ = command("xadd", -5, Write|DenyOOM|Fast|CatStream, cmdXadd, KeyAt(1, KeyRW|KeyUpdate)).
	multiplies(trimsReferences)

func cmdXadd(c *Call) {
	var o xaddOptions
	at, ok := c.parseXadd(&o, true)
	if !ok {
		return
	}
	if at+2 >= len(c.Args) || (len(c.Args)-at)%2 == 0 {
		c.Err(c.Command().ArityError())
		return
	}
	if o.given && !o.autoSeq && o.id.IsZero() {
		c.Err(errStreamIDZero)
		return
	}
	key, pairs := c.Args[1], c.Args[at+1:]
	s, ok := c.readStream(key)
	if !ok {
		return
	}
	if s == nil && o.noMkstream {
		c.Null()
		return
	}
	if c.wasSent(&o, s, pairs) {
		return
	}
	id, fault := c.xaddID(&o, s)
	if fault == "" && entryBytes(pairs) > value.StreamEntryBytesMax {
		fault = errStreamTooLarge
	}
	if fault != "" {
		c.Err(fault)
		return
	}
	if !affordsTrim(c, key, s, &o.trim, 1) {
		return
	}
	if s == nil {
		s = c.makeStream(key)
	} else {
		s = c.editStream(key)
		c.Signal(key)
	}
	s.AppendImmutable(id, pairs, c.Encoding(), func(v []byte) []byte { return immutableArg(c, v) })
	if o.producer != nil {
		s.AddSent(o.producer, o.sentID)
		c.ElementsChanged(key)
	}
	c.streamID(id)
	c.Notify(NotifyStream, "xadd", key)
	if c.HasReplicas() {
		c.sends("XADD", append([][]byte{key, id.Append(nil)}, pairs...)...)
	}
	if trimStream(c, s, &o.trim) > 0 {
		c.trimmed(key, s, &o.trim)
	}
}

// xaddID returns the ID of a new entry of s. s is nil if the stream is new.
func (c *Call) xaddID(o *xaddOptions, s *value.Stream) (value.StreamID, Error) {
	var last value.StreamID
	if s != nil {
		last = s.Last
	}
	if last == value.StreamIDMax {
		return last, errStreamIDExhausted
	}
	id := o.id
	switch {
	case !o.given && uint64(c.NowMs()) > last.Ms:
		id = value.StreamID{Ms: uint64(c.NowMs()), Seq: 0}
	case !o.given:
		id, _ = last.Next()
	case o.autoSeq && id.Ms == last.Ms:
		if last.Seq == math.MaxUint64 {
			return last, errStreamIDNotAbove
		}
		id.Seq = last.Seq + 1
	}
	if !last.Before(id) {
		return last, errStreamIDNotAbove
	}
	return id, ""
}

func entryBytes(pairs [][]byte) (n int) {
	for _, p := range pairs {
		n += len(p)
	}
	return n
}

// streamID replies with an ID.
func (c *Call) streamID(id value.StreamID) {
	c.Bulk(id.Append(c.scratch()))
}

// entry replies with an entry: its ID, and its fields with their values.
func (c *Call) entry(e value.StreamEntry) {
	c.Array(2)
	c.entryParts(e)
}

func (c *Call) entryParts(e value.StreamEntry) {
	c.streamID(e.ID)
	c.Array(2 * e.Fields())
	e.Each(func(field, val value.Element) {
		c.element(field)
		c.element(val)
		didServing(c, 1)
	})
}

// entries replies with up to limit entries between two IDs; 0 is no limit.
func (c *Call) entries(s *value.Stream, from, to value.StreamID, limit int64, reverse bool) {
	if limit <= 0 {
		limit = math.MaxInt
	}
	left := s.Count(from, to, int(limit))
	c.Array(left)
	if left == 0 {
		return
	}
	each := s.Ascend
	if reverse {
		each = s.Descend
	}
	each(from, to, func(e value.StreamEntry) bool {
		c.entry(e)
		left--
		return left > 0
	})
}

var _ = command("xlen", 2, ReadOnly|Fast|CatStream, cmdXlen, KeyAt(1, KeyRO))

func cmdXlen(c *Call) {
	s, ok := c.readStream(c.Args[1])
	switch {
	case !ok:
	case s == nil:
		c.Int(0)
	default:
		c.Int(int64(s.Length))
	}
}

var _ = command("xrange", -4, ReadOnly|CatStream, cmdXrange, KeyAt(1, KeyRO|KeyAccess))

func cmdXrange(c *Call) { c.xrange(2, 3, false) }

var _ = command("xrevrange", -4, ReadOnly|CatStream, cmdXrevrange, KeyAt(1, KeyRO|KeyAccess))

func cmdXrevrange(c *Call) { c.xrange(3, 2, true) }

func (c *Call) xrange(low, high int, reverse bool) {
	from, to, ok := c.argStreamRange(low, high)
	if !ok {
		return
	}
	count := int64(-1)
	for i := 4; i < len(c.Args); i += 2 {
		if !c.ArgIs(i, "count") || i+1 == len(c.Args) {
			c.Err(ErrSyntax)
			return
		}
		if count, ok = c.ArgInt(i + 1); !ok {
			return
		}
		count = max(count, 0)
	}
	s, ok := c.readStream(c.Args[1])
	switch {
	case !ok:
	case s == nil:
		c.Array(0)
	case count == 0:
		c.NullArray()
	default:
		if affords(c, entriesPrice(c, s, from, to, count)+s.StepsToFind(from)+s.StepsToFind(to)) {
			c.entries(s, from, to, count, reverse)
		}
	}
}

// argStreamIDs reads the arguments from i to before end as IDs. If it returns false, it
// has replied with an error.
func (c *Call) argStreamIDs(i, end int) ([]value.StreamID, bool) {
	ids := make([]value.StreamID, 0, end-i)
	for ; i < end; i++ {
		id, ok := c.argStreamID(i, 0)
		if !ok {
			return nil, false
		}
		ids = append(ids, id)
		c.did(1)
	}
	return ids, true
}

var _ = command("xdel", -3, Write|Fast|CatStream, cmdXdel, KeyAt(1, KeyRW|KeyDelete)).verbatim()

func cmdXdel(c *Call) {
	key := c.Args[1]
	s, ok := c.readStream(key)
	if !ok {
		return
	}
	if s == nil {
		c.Int(0)
		return
	}
	ids, ok := c.argStreamIDs(2, len(c.Args))
	if !ok || !affordsFinding(c, s, ids, 0) {
		return
	}
	n := int64(0)
	for _, id := range ids {
		entries := s.Finder()
		if _, found := findEntry(c, &entries, id); !found {
			continue
		}
		if n == 0 {
			s = c.editStream(key)
		}
		s.Remove(id)
		n++
	}
	if n > 0 {
		c.Notify(NotifyStream, "xdel", key)
	}
	c.Int(n)
}

var _ = command("xtrim", -4, Write|CatStream, cmdXtrim, KeyAt(1, KeyRW|KeyDelete)).multiplies(trimsReferences)

func cmdXtrim(c *Call) {
	var o xaddOptions
	if _, ok := c.parseXadd(&o, false); !ok {
		return
	}
	key := c.Args[1]
	s, ok := c.readStream(key)
	if !ok || !affordsTrim(c, key, s, &o.trim, 0) {
		return
	}
	n := int64(0)
	if s != nil && o.trim.Applies(s) {
		s = c.editStream(key)
		if n = trimStream(c, s, &o.trim); n > 0 {
			c.trimmed(key, s, &o.trim)
		}
	}
	c.Int(n)
}

// trimmed tells of entries that were trimmed away.
func (c *Call) trimmed(key []byte, s *value.Stream, t *value.StreamTrim) {
	c.Notify(NotifyStream, "xtrim", key)
	c.sendsTrim(key, s, t)
	NoteTrimmedChanges(c, key, t.Last)
}

var _ = command("xsetid", -3, Write|DenyOOM|Fast|CatStream, cmdXsetid, KeyAt(1, KeyRW|KeyUpdate)).verbatim()

func cmdXsetid(c *Call) {
	last, ok := c.argStreamID(2, 0)
	if !ok {
		return
	}
	added, maxRemoved := int64(-1), value.StreamID{}
	for i := 3; i < len(c.Args); i += 2 {
		switch more := i+1 < len(c.Args); {
		case more && c.ArgIs(i, "entriesadded"):
			if added, ok = c.ArgInt(i + 1); !ok {
				return
			}
			if added < 0 {
				c.Err("ERR entries_added must be positive")
				return
			}
		case more && c.ArgIs(i, "maxdeletedid"):
			if maxRemoved, ok = c.argStreamID(i+1, 0); !ok {
				return
			}
			if last.Before(maxRemoved) {
				c.Err("ERR The ID specified in XSETID is smaller than the provided max_deleted_entry_id")
				return
			}
		default:
			c.Err(ErrSyntax)
			return
		}
	}
	key := c.Args[1]
	s, ok := c.readStream(key)
	switch {
	case !ok:
	case s == nil:
		c.Err(ErrNoSuchKey)
	case !affordsFinding(c, s, []value.StreamID{s.Last}, 0):
	case last.Before(s.MaxRemoved) && !c.IsFromPrimary(): // Redis 7.0 allows it
		c.Err("ERR The ID specified in XSETID is smaller than current max_deleted_entry_id")
	case s.Length > 0 && last.Before(s.LastID()):
		c.Err("ERR The ID specified in XSETID is smaller than the target stream top item")
	case s.Length > 0 && added != -1 && int64(s.Length) > added:
		c.Err("ERR The entries_added specified in XSETID is smaller than the target stream length")
	default:
		s = c.editStream(key)
		s.Last = last
		if added != -1 {
			s.Added = added
		}
		if !maxRemoved.IsZero() {
			s.MaxRemoved = maxRemoved
		}
		c.OK()
		c.Notify(NotifyStream, "xsetid", key)
	}
}

const (
	errStreamID         Error = "ERR Invalid stream ID specified as stream command argument"
	errStreamRangeStart Error = "ERR invalid start ID for the interval"
	errStreamRangeEnd   Error = "ERR invalid end ID for the interval"
)

// argStreamID reads argument i as an ID. missing is the sequence number of an
// ID without one. If it returns false, it has replied with an error.
func (c *Call) argStreamID(i int, missing uint64) (value.StreamID, bool) {
	id, ok := value.ParseStreamID(c.Args[i], missing)
	if !ok {
		c.Err(errStreamID)
	}
	return id, ok
}

// argStreamRange reads the two ends of an interval: "-", "+", an ID, or "(" and
// an ID, which is then excluded.
func (c *Call) argStreamRange(low, high int) (from, to value.StreamID, ok bool) {
	if from, ok = c.argStreamFrom(low); !ok {
		return from, to, false
	}
	to, open, ok := c.argStreamBound(high, math.MaxUint64)
	if ok && open {
		if to, ok = to.Prev(); !ok {
			c.Err(errStreamRangeEnd)
		}
	}
	return from, to, ok
}

// argStreamFrom reads the lower end of an interval.
func (c *Call) argStreamFrom(i int) (value.StreamID, bool) {
	id, open, ok := c.argStreamBound(i, 0)
	if ok && open {
		if id, ok = id.Next(); !ok {
			c.Err(errStreamRangeStart)
		}
	}
	return id, ok
}

func (c *Call) argStreamBound(i int, missing uint64) (id value.StreamID, open, ok bool) {
	b := c.Args[i]
	switch {
	case len(b) > 1 && b[0] == '(':
		id, ok = value.ParseStreamID(b[1:], missing)
		open = true
	default:
		id, ok = value.ParseLooseStreamID(b, missing)
	}
	if !ok {
		c.Err(errStreamID)
	}
	return id, open, ok
}
