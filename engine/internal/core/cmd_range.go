package core

import "github.com/laurocaetano/foxtail/engine/value"

// Commands on the bytes of strings.

var _ = command("strlen", 2, ReadOnly|Fast|CatString, cmdStrlen, KeyAt(1, KeyRO))

func cmdStrlen(c *Call) {
	val, _, ok := c.GetString(c.Args[1])
	if ok {
		c.Int(int64(len(val)))
	}
}

var _ = command("append", 3, Write|DenyOOM|Fast|CatString, cmdAppend, KeyAt(1, KeyRW|KeyInsert)).verbatim()

func cmdAppend(c *Call) {
	key, tail := c.Args[1], c.Args[2]
	val, found, ok := c.GetString(key)
	if !ok {
		return
	}
	if !found {
		c.SetString(key, tail, noTTL)
	} else {
		if !c.checkStringLength(int64(len(val)), int64(len(tail))) {
			return
		}
		c.AppendString(key, len(val), tail)
	}
	c.Notify(NotifyString, "append", key)
	c.Int(int64(len(val) + len(tail)))
}

// checkStringLength replies with an error, and returns false, if a string would
// be longer than a client can send or read.
func (c *Call) checkStringLength(size, more int64) bool {
	if total := size + more; total > c.StringBytesMax() || total < size {
		c.Err(ErrTooLong)
		return false
	}
	return true
}

var _ = command("getrange", 4, ReadOnly|CatString, cmdGetrange, KeyAt(1, KeyRO|KeyAccess))
var _ = command("substr", 4, ReadOnly|CatString, cmdGetrange, KeyAt(1, KeyRO|KeyAccess))

func cmdGetrange(c *Call) {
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

var _ = command("setrange", 4, Write|DenyOOM|CatString, cmdSetrange, KeyAt(1, KeyRW|KeyUpdate)).verbatim().
	multiplies(func(c *Call) bool {
		offset, _ := value.ParseInt(c.Args[2])
		return extendsString(c, offset)
	})

func cmdSetrange(c *Call) {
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
	if !c.checkStringLength(offset, int64(len(patch))) || !growsString(c, len(val), int(offset)) {
		return
	}
	size := c.WriteString(key, found, int(offset), patch)
	c.Notify(NotifyString, "setrange", key)
	c.Int(int64(size))
}
