package hashes

import (
	"bytes"

	"github.com/laurocaetano/foxtail/engine/internal/core"
	"github.com/laurocaetano/foxtail/engine/internal/feature"
	"github.com/laurocaetano/foxtail/engine/internal/fieldset"
	"github.com/laurocaetano/foxtail/engine/value"
)

var _ = core.Register("himport", -2, core.CatHash, nil).SinceLevel(feature.Himport)
var _ = core.Register("himport|help", 2, core.Loading|core.Stale|core.CatHash, core.HandleHelp).
	SinceLevel(feature.Himport)
var _ = core.Register("himport|set", -5, core.Write|core.DenyOOM|core.CatHash, cmdHimportSet,
	core.KeyAt(2, core.KeyOW|core.KeyUpdate)).With(core.UsesFieldsets).SinceLevel(feature.Himport)

// cmdHimportSet handles HIMPORT SET, which replaces a hash. Argument 3 is the encoded list of field names (see package
// fieldset), and the remaining arguments are the values.
func cmdHimportSet(c *core.Call) {
	key, values := c.Args[2], c.Args[4:]
	_, found, ok := c.Find(key, value.TypeHash)
	if !ok {
		return
	}

	list, isList := bytes.CutPrefix(c.Args[3], []byte(fieldset.Mark))
	fields, rest := 0, list
	for _, rest, ok = fieldset.Next(rest); ok; _, rest, ok = fieldset.Next(rest) {
		fields++
	}

	switch {
	case !isList || len(rest) > 0:
		c.Err("ERR no such fieldset")
		return
	case fields != len(values):
		c.Err("ERR value count does not match fieldset field count")
		return
	case found:
		// The new hash keeps the old key's protection from eviction (BLESS), which is read before the deletion.
		defer c.BlessAgain(key, c.IsBlessed(key))
		c.Delete(key)
	}

	h := c.EditHash(key, core.Record{}, false)
	for _, val := range values {
		var field []byte
		field, list, _ = fieldset.Next(list)
		h.Set(field, val)
		c.CountSteps(core.StepsFor(len(field) + len(val)))
	}

	c.Save(key, h.Stored())
	c.Notify(core.NotifyHash, "hset", key)
	c.OK()
}
