package strs

import (
	"github.com/laurocaetano/foxtail/engine/internal/commands/elements"
	"github.com/laurocaetano/foxtail/engine/internal/core"
	"github.com/laurocaetano/foxtail/engine/value"
)

// Commands on the bytes of strings.

var _ = core.Register("strlen", 2, core.ReadOnly|core.Fast|core.CatString, cmdStrlen, core.KeyAt(1, core.KeyRO))

func cmdStrlen(c *core.Call) {
	val, _, ok := c.GetString(c.Args[1])
	if ok {
		c.Int(int64(len(val)))
	}
}

var _ = core.Register("append", 3, core.Write|core.DenyOOM|core.Fast|core.CatString, cmdAppend,
	core.KeyAt(1, core.KeyRW|core.KeyInsert)).Verbatim()

func cmdAppend(c *core.Call) {
	key, tail := c.Args[1], c.Args[2]
	val, found, ok := c.GetString(key)
	if !ok {
		return
	}
	if !found {
		c.SetString(key, tail, core.NoTTL)
	} else {
		if !checkStringLength(c, int64(len(val)), int64(len(tail))) {
			return
		}
		c.AppendString(key, len(val), tail)
	}
	c.Notify(core.NotifyString, "append", key)
	c.Int(int64(len(val) + len(tail)))
}

// checkStringLength replies with an error, and returns false, if a string would
// be longer than a client can send or read.
func checkStringLength(c *core.Call, size, more int64) bool {
	if total := size + more; total > c.StringBytesMax() || total < size {
		c.Err(core.ErrTooLong)
		return false
	}
	return true
}

var _ = core.Register("getrange", 4, core.ReadOnly|core.CatString, cmdGetrange,
	core.KeyAt(1, core.KeyRO|core.KeyAccess))
var _ = core.Register("substr", 4, core.ReadOnly|core.CatString, cmdGetrange, core.KeyAt(1, core.KeyRO|core.KeyAccess))

func cmdGetrange(c *core.Call) {
	start, ok := c.ArgInt(2)
	if !ok {
		return
	}
	end, ok := c.ArgInt(3)
	if !ok {
		return
	}
	val, _, ok := c.GetString(c.Args[1])
	if !ok {
		return
	}
	c.Bulk(byteRange(val, start, end))
}

// byteRange returns the bytes from start to end, both included. Negative
// positions count from the end.
func byteRange(b []byte, start, end int64) []byte {
	n := int64(len(b))
	if start < 0 && end < 0 && start > end {
		return nil
	}
	if start < 0 {
		start = max(n+start, 0)
	}
	if end < 0 {
		end = max(n+end, 0)
	}
	end = min(end, n-1)
	if start > end || n == 0 {
		return nil
	}
	return b[start : end+1]
}

var _ = core.Register("setrange", 4, core.Write|core.DenyOOM|core.CatString, cmdSetrange,
	core.KeyAt(1, core.KeyRW|core.KeyUpdate)).Verbatim().
	Multiplies(func(c *core.Call) bool {
		offset, _ := value.ParseInt(c.Args[2])
		return elements.ExtendsString(c, offset)
	})

func cmdSetrange(c *core.Call) {
	offset, ok := c.ArgInt(2)
	if !ok {
		return
	}
	if offset < 0 {
		c.Err("ERR offset is out of range")
		return
	}
	key, patch := c.Args[1], c.Args[3]
	val, found, ok := c.GetString(key)
	if !ok {
		return
	}
	if len(patch) == 0 {
		c.Int(int64(len(val)))
		return
	}
	if !checkStringLength(c, offset, int64(len(patch))) || !elements.GrowsString(c, len(val), int(offset)) {
		return
	}
	size := c.WriteString(key, found, int(offset), patch)
	c.Notify(core.NotifyString, "setrange", key)
	c.Int(int64(size))
}
