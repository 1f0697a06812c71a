package client

import (
	"context"
	"iter"
)

// KeyValue is a key and its value, as [Client.Range] yields them.
type KeyValue struct {
	Key   string
	Value []byte // nil if the key holds another type than a string
}

// RANGE limits only the number of keys. Pages therefore start short, and grow while they stay below pageBytes.
const (
	pageKeysFirst = 8
	pageKeysMax   = 256
	pageBytes     = 1 << 20
)

// Range iterates over the keys from start up to, but not including, end, in the order of their bytes. An empty end
// means no upper bound. Keys that the user may not read are left out. An error ends the iteration.
//
// Range fetches pages as the loop proceeds, and Options.Timeout applies to each page. The pages are no single snapshot:
// a key that exists throughout appears exactly once, but a concurrent write may or may not be seen. The loop's body may
// use the client.
func (c *Client) Range(ctx context.Context, start, end string) iter.Seq2[KeyValue, error] {
	// As in ZRANGEBYLEX, "[" includes a bound, "(" excludes a bound, and "+" is above all keys.
	upper := "+"
	if end != "" {
		upper = "(" + end
	}

	return func(yield func(KeyValue, error) bool) {
		lower := "[" + start
		count := pageKeysFirst
		for {
			page, err := c.Do(ctx, "RANGE", lower, upper, "COUNT", count, "VALUES")
			if err != nil {
				yield(KeyValue{}, err)
				return
			}

			var last KeyValue
			bytes := 0
			for rest := page.Elems; len(rest) >= 2; rest = rest[2:] {
				last = KeyValue{Key: rest[0].Str, Value: bytesOf(rest[1])}
				bytes += len(last.Key) + len(last.Value)
				if !deliver(ctx, yield, last) {
					return
				}
			}
			if len(page.Elems) < 2*count {
				return
			}

			lower = "(" + last.Key
			// The next page aims at pageBytes, judging by the sizes in this page, and grows at most fourfold.
			fitting := count * pageBytes / max(bytes, 1)
			count = max(min(fitting, 4*count, pageKeysMax), 1)
		}
	}
}

// RangePrefix iterates over the keys that begin with prefix, which is no pattern. As with [Client.Range], the pages are
// no single snapshot.
func (c *Client) RangePrefix(ctx context.Context, prefix string) iter.Seq2[KeyValue, error] {
	return c.Range(ctx, prefix, prefixEnd(prefix))
}

// prefixEnd returns the lowest key above all keys with the prefix, or "" if there is no such key.
func prefixEnd(prefix string) string {
	end := []byte(prefix)
	for i := len(end) - 1; i >= 0; i-- {
		if end[i] < 0xff {
			end[i]++
			return string(end[:i+1])
		}
	}
	return ""
}

// deliver yields an item, or the error of an ended context. It reports whether the iteration continues.
func deliver[T any](ctx context.Context, yield func(T, error) bool, item T) bool {
	if err := ctx.Err(); err != nil {
		var none T
		yield(none, err)
		return false
	}
	return yield(item, nil)
}
