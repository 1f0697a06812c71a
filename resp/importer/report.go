package importer

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/engine/value"
)

// report says what has become of a source.
type report struct {
	keys, kept, expired, libraries, known, commands, leftOut int
	indexes, keptIndexes                                     int

	skipUnknown bool
	log         func(string)
	refusal     error // for the first thing that was left out
}

func (c *report) String() string {
	var text []string
	for _, part := range []struct {
		what string
		n    int
	}{
		{"keys", c.keys - c.kept}, {"kept, as they already exist (--replace overwrites them)", c.kept}, {"expired",
			c.expired},
		{"left out", c.leftOut}, {"libraries of functions", c.libraries - c.known}, {"commands", c.commands},
		{"indexes", c.indexes - c.keptIndexes}, {"indexes that already exist, and were kept", c.keptIndexes},
	} {
		if part.n > 0 || text == nil {
			text = append(text, fmt.Sprintf("%s: %d", part.what, part.n))
		}
	}
	return strings.Join(text, "; ")
}

// note implements reader.
func (c *report) note(text string) { c.log(text) }

// index implements reader, for those who read files: these have none.
func (c *report) index(*index) error { return nil }

// ErrMissing is wrapped by errors about what can't be loaded, while the rest can.
var ErrMissing = errors.New("it can't be loaded")

// leaveOut is called for what can't be loaded. That is an error, or it is left out.
func (c *report) leaveOut(what, why string) error {
	refusal := fmt.Errorf("%s: %w: %s", what, ErrMissing, why)
	if !c.skipUnknown {
		return refusal
	}
	c.refusal = cmp.Or(c.refusal, refusal)
	c.goOnWithout(what, why)
	return nil
}

func (c *report) goOnWithout(what, why string) {
	c.leftOut++
	c.log(fmt.Sprintf("left out: %s: %s", what, why))
}

// missing reports whether a record can't be loaded. It is an error, or the record is left out.
func (c *report) missing(r *value.RDBRecord) (bool, error) {
	databases := engine.DefaultOptions().Databases
	if r.Missing == "" && r.Note == "" && r.DB < databases {
		return false, nil
	}
	key := fmt.Sprintf("key %q in database %d", r.Key, r.DB)
	if r.DB >= databases {
		return true, c.leaveOut(key, fmt.Sprintf("Foxtail has only %d databases: MOVE the key to one of them in Redis",
			databases))
	}
	if r.Missing == "" {
		c.log(key + " " + r.Note)
		return false, nil
	}
	return true, c.leaveOut(key, "there are no "+r.Missing+" in Foxtail")
}
