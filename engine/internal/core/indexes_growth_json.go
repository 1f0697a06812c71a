package core

import (
	"slices"

	"github.com/laurocaetano/foxtail/engine/jsondoc"
	"github.com/laurocaetano/foxtail/engine/search"
	"github.com/laurocaetano/foxtail/engine/value"
)

// jsonGrowth describes a JSON command's write to one key, in order to estimate how much the search indexes grow.
type jsonGrowth struct {
	change keyChange
	texts  [][]byte // texts holds the new values as JSON text.
	places int      // places is an upper bound on the number of locations at which the values are written.

	creates bool // the write may create the key
	inserts bool // the values are inserted into the matched arrays
	joins   bool // the value is appended to strings
	shifts  bool // elements may get other positions

	parser   jsondoc.Parser
	values   []jsondoc.Value
	isParsed bool
	doc      document // doc wraps the new value that is being measured.
}

func (g *growth) ofJSONCommand() {
	c, w := g.c, &g.json
	args, name := c.Args, c.cmd.Name
	w.texts = nil
	w.creates = false
	w.inserts = false
	w.joins = false
	w.shifts = false
	switch name {
	case "json.mset":
		g.ofMset()
		return
	case "json.set", "json.merge":
		w.texts, w.creates = args[3:4], true
	case "json.strappend":
		w.texts, w.joins = args[min(len(args)-1, 3):][:1], true
	case "json.arrappend":
		w.texts, w.inserts = args[3:], true
	case "json.arrinsert":
		w.texts, w.inserts, w.shifts = args[4:], true, true
	case "json.del", "json.forget", "json.arrpop", "json.arrtrim":
		w.shifts = true
	}
	g.ofJSONWrite(args[1], jsonPathOf(c), 0)
}

func (g *growth) ofMset() {
	args := g.c.Args[1:]
	var written map[string]int // bytes of the values so far, by key
	for args := range slices.Chunk(args[:len(args)-len(args)%3], 3) {
		g.ix.work(1)
		if !g.ix.covers(g.c.db, args[0]) {
			continue
		}
		if written == nil {
			written = map[string]int{}
		}
		g.json.texts, g.json.creates = args[2:], true
		g.ofJSONWrite(args[0], args[1], written[string(args[0])])
		written[string(args[0])] += len(args[2]) * g.json.places
	}
}

// ofJSONWrite adds to the estimate the index growth of the write that g.json describes. The parameter added is the
// number of bytes that the same command has already written to the key.
func (g *growth) ofJSONWrite(key, path []byte, added int) {
	w := &g.json
	w.places = 0
	if !g.begin(g.c.db, key, value.TypeJSON) {
		return
	}
	defer g.endJSON()
	g.openOld(key)
	w.change.parser.Pause, w.parser.Pause, w.doc.work = g.ix.jsonWork, g.ix.jsonWork, g.ix.work
	w.change.patch = nil
	w.change.describeJSON(g.c, path)
	if w.change.kind != changedPath || !g.hasOld && !w.creates {
		return
	}
	w.places = 1
	if !w.change.path.IsStatic() && len(w.texts) > 0 {
		w.places += added
		if g.hasOld {
			matches, _ := g.old.find(&w.change.path) // after an error, the command fails as well
			w.places += len(matches)
		}
		w.places = min(w.places, jsondoc.MatchesMax)
	}
	for _, def := range g.defs {
		g.ofJSONIndex(def, key)
	}
}

func (g *growth) endJSON() {
	w := &g.json
	w.change.forget()
	w.parser.Reset()
	w.doc.close()
	w.values = forget(w.values)
	w.isParsed = false
	w.texts = nil
	g.end()
}

// replaces reports whether the JSON write sets the whole document, so that nothing of an old value remains.
func (g *growth) replaces() bool {
	w := &g.json
	return w.creates && w.change.path.IsRoot() && (w.change.patch == nil || !g.hasOld)
}

func (g *growth) ofJSONIndex(def *definition, key []byte) {
	w := &g.json
	replaces := g.replaces()
	admits := false
	isAppend := w.inserts && !w.shifts
	for path, read := range def.paths {
		g.ix.work(1)
		if read == nil || !w.change.touches(read, 0) {
			continue
		}
		g.addContent(def, path, 0, func(c *search.Content) { g.countWritten(c, def, path) })
		// Appending repairs nothing but a vector that was too short, and must not read the whole array.
		mayAdmit := !replaces && (def.Selects(path) || !isAppend || read.IsStatic())
		admits = admits || mayAdmit && g.admits(def, path, isAppend)
	}
	if admits {
		g.addOld(def, key)
	} else if replaces {
		g.add(def.KeyGrowth(key))
	}
}

// parse returns the parsed new values. The result is empty if any value is invalid JSON.
func (w *jsonGrowth) parse() []jsondoc.Value {
	for i := 0; !w.isParsed && i < len(w.texts); i++ {
		v, err := w.parser.Parse(w.texts[i])
		w.values = append(w.values, v)
		if err != nil {
			w.values = w.values[:0]
			break
		}
	}
	w.isParsed = true
	return w.values
}

// countWritten measures, into c, the values that the JSON write may add at one indexed path.
func (g *growth) countWritten(c *search.Content, def *definition, path int) {
	w := &g.json
	read := def.paths[path]
	replaces := g.replaces()
	level, isLevel := w.change.path.Depth()
	if w.inserts {
		level++
	}
	one := search.NewContent(def.Scans(path), g.ix.work)
	times := w.places
	if replaces || isLevel && read.IsPlain() {
		rest := read.Below(level)
		for _, w.doc.json = range w.parse() {
			g.values = w.doc.valuesAt(&rest, forget(g.values))
			one.AddValues(g.values)
		}
	} else {
		countScalars(&one, w.parse()...)
		times *= read.Repeats()
	}
	c.Add(&one, times, !w.joins)
	switch {
	case !g.hasOld || replaces:
	case read.MayReveal(w.shifts):
		one = search.NewContent(def.Scans(path), g.ix.work)
		countScalars(&one, g.old.json)
		c.Add(&one, read.Repeats(), true)
	case w.joins:
		g.count(c, &g.old, def, path)
	}
}

func countScalars(c *search.Content, values ...jsondoc.Value) {
	for _, v := range values {
		v.Scalars(func(scalar jsondoc.Value) {
			if scalar.Kind() == jsondoc.String {
				c.AddString(scalar.Str())
			} else {
				c.AddOther()
			}
		})
	}
}
