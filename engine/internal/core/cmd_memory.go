package core

// keyOverhead estimates the bytes that a key needs beyond its name and value: the record header, and the entries in
// the hash index and the ordered tree.
const keyOverhead = 40

var _ = Register("memory|usage", -3, ReadOnly, cmdMemoryUsage, KeyAt(2, KeyRO)).With(Inspects).WalksKeys(1)

// cmdMemoryUsage implements MEMORY USAGE. The size of a value is known without sampling, so SAMPLES is validated and
// then ignored.
func cmdMemoryUsage(c *Call) {
	for i := 3; i < len(c.Args); i += 2 {
		if !c.ArgIs(i, "samples") || i+1 == len(c.Args) {
			c.Err(ErrSyntax)
			return
		}
		n, ok := c.ArgInt(i + 1)
		if !ok {
			return
		}
		if n < 0 {
			c.Err(ErrSyntax)
			return
		}
	}

	rec, found := c.Lookup(c.Args[2])
	if !found {
		c.Null()
		return
	}

	size := keyOverhead + len(rec.Key())
	if n, isObject := rec.ObjectBytes(); isObject {
		size += n
	} else {
		size += len(rec.Value())
	}
	c.Int(int64(size))
}
