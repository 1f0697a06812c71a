package elements

import (
	"github.com/laurocaetano/foxtail/engine/internal/core"
	"github.com/laurocaetano/foxtail/engine/value"
)

// ArgPositive reads argument i as an integer that is not negative. If it
// returns false, it has replied with an error.
func ArgPositive(c *core.Call, i int) (int64, bool) {
	n, isInt := value.ParseInt(c.Args[i])
	if !isInt || n < 0 {
		c.Err(core.ErrNotPositive)
		return 0, false
	}
	return n, true
}

// RangeIn limits the range from start to end to a list of n elements. Both ends
// are included, and negative ones count from the end of the list. count is 0 if
// the range is empty.
func RangeIn(start, end int64, n int) (from, count int) {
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

// ArgCardinality parses the arguments of SINTERCARD and similar commands. A limit of 0 means no limit. If ok is false,
// ArgCardinality has replied with an error.
func ArgCardinality(c *core.Call, approx bool) (keys [][]byte, limit int64, ok bool) {
	n, isInt := value.ParseInt(c.Args[1])
	if !isInt || n <= 0 {
		c.Err("ERR numkeys should be greater than 0")
		return nil, 0, false
	}
	if n > int64(len(c.Args)-2) {
		c.Err("ERR Number of keys can't be greater than number of args")
		return nil, 0, false
	}
	for i := 2 + int(n); i < len(c.Args); i++ {
		if approx && c.ArgIs(i, "approx") {
			continue
		}
		if i+1 == len(c.Args) || !c.ArgIs(i, "limit") {
			c.Err(core.ErrSyntax)
			return nil, 0, false
		}
		i++
		if limit, isInt = value.ParseInt(c.Args[i]); !isInt || limit < 0 {
			c.Err("ERR LIMIT can't be negative")
			return nil, 0, false
		}
	}
	return c.Args[2 : 2+n], limit, true
}

// MayStopEarly reports whether a count with the given LIMIT should begin whatever the size of its keys, and charge its
// steps to a core.Tally. That holds for a read on the event loop, whose price affects no result, because the count
// usually reaches its LIMIT in less time than a move to the background takes.
func MayStopEarly(c *core.Call, limit int64) bool { return limit > 0 && limit < int64(c.ReadBudget()) }
