package elements

import (
	"github.com/laurocaetano/foxtail/engine/internal/core"
)

// GrowsString prices a write that extends a string with zeros. If it returns false, the handler must return.
func GrowsString(c *core.Call, size, newSize int) bool {
	more := newSize - size
	return more < core.GrowthMin || core.Affords(c, more/core.BytesPerStep) && c.Fits(more)
}

// ExtendsString reports whether the string at the first argument is much shorter than newSize. The rows of commands
// that call GrowsString use ExtendsString with Multiplies.
func ExtendsString(c *core.Call, newSize int64) bool {
	if rec, found := c.Peek(c.Args[1]); found {
		newSize -= int64(rec.Size())
	}
	return newSize >= core.GrowthMin
}
