package blooms

import (
	"fmt"
	"slices"

	"github.com/laurocaetano/foxtail/engine/internal/bloom"
	"github.com/laurocaetano/foxtail/engine/internal/core"
	"github.com/laurocaetano/foxtail/engine/value"
)

var (
	_ = readCommand("bf.exists", 3, core.Fast, cmdExists)
	_ = readCommand("bf.mexists", -3, core.Fast, cmdExists)
)

// cmdExists handles BF.EXISTS and BF.MEXISTS. A key of another type is treated as missing, as in Redis.
func cmdExists(c *core.Call) {
	var f *bloom.Filter
	items := c.Args[2:]
	if rec, found := c.Lookup(c.Args[1]); found && value.TypeOf(rec) == value.TypeBloom {
		if f = rec.Object().(*value.Bloom).Filter; !affordsItems(c, f, items, 0) {
			return
		}
	}
	if c.Command().Name == "bf.mexists" {
		c.Array(len(items))
	}
	for _, item := range items {
		if f == nil {
			c.CountSteps(1)
			c.Bool(false)
			continue
		}
		c.CountSteps(itemSteps(f, item))
		c.Bool(f.Contains(item))
	}
}

var _ = readCommand("bf.card", 2, core.Fast, cmdCard)

func cmdCard(c *core.Call) {
	if f, ok := find(c); f != nil {
		c.Int(int64(f.Count()))
	} else if ok {
		c.Int(0)
	}
}

// infoField is a field of BF.INFO.
type infoField struct {
	option, title string
	reply         func(c *core.Call, f *bloom.Filter)
}

var infoFields = []infoField{
	{"capacity", "Capacity", func(c *core.Call, f *bloom.Filter) { c.Int(int64(f.Capacity())) }},
	{"size", "Size", func(c *core.Call, f *bloom.Filter) {
		// These are the overheads in Redis. MEMORY USAGE reports the memory that Foxtail uses.
		const filterOverhead, layerOverhead = 32, 64
		c.Int(int64(filterOverhead + layerOverhead*f.Layers() + f.ArrayBytes()))
	}},
	{"filters", "Number of filters", func(c *core.Call, f *bloom.Filter) { c.Int(int64(f.Layers())) }},
	{"items", "Number of items inserted", func(c *core.Call, f *bloom.Filter) { c.Int(int64(f.Count())) }},
	{"expansion", "Expansion rate", func(c *core.Call, f *bloom.Filter) {
		if f.IsScaling() {
			c.Int(int64(f.Expansion()))
		} else {
			c.Null()
		}
	}},
}

var _ = readCommand("bf.info", -2, core.Fast, cmdInfo)

func cmdInfo(c *core.Call) {
	if len(c.Args) > 3 {
		c.Err(c.Command().ArityError())
		return
	}

	f, fields := findExisting(c), infoFields
	if f == nil {
		return
	}

	if len(c.Args) == 3 {
		i := slices.IndexFunc(fields, func(field infoField) bool { return c.ArgIs(2, field.option) })
		if i < 0 {
			c.Err("Invalid information value")
			return
		}

		fields = fields[i : i+1]
		if c.Proto() == 2 {
			c.Array(1)
			fields[0].reply(c, f)
			return
		}
	}

	c.Map(len(fields))
	for _, field := range fields {
		c.Status(field.title)
		field.reply(c, f)
	}
}

var _ = readCommand("bf.debug", 2, core.Fast, cmdDebug)

func cmdDebug(c *core.Call) {
	const stepsPerLine = 8
	f := findExisting(c)
	if f == nil || !affords(c, stepsPerLine*f.Layers()) {
		return
	}
	c.Array(1 + f.Layers())
	c.BulkString(fmt.Sprint("size:", f.Count()))
	for i := range f.Layers() {
		l := f.Layer(i)
		c.CountSteps(stepsPerLine)
		c.BulkString(fmt.Sprintf("bytes:%d bits:%d hashes:%d hashwidth:%d capacity:%d size:%d ratio:%.6g",
			l.Bytes, l.Bits, l.Hashes, f.HashBits(), l.Capacity, l.Count, l.ErrorRate))
	}
}
