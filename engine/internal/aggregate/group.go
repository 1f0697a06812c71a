package aggregate

import "github.com/laurocaetano/foxtail/engine/internal/expression"

// grouping is a compiled GROUPBY step. Each output row has the group's key values, followed by the results of the
// reducers.
type grouping struct {
	slots    []int
	reducers []*reducer
	next     *scope
}

type group struct {
	key          string // key is the encoding of the group's GROUPBY values.
	accumulators []accumulator
}

// groupOverhead and accumulatorOverhead are the estimated bytes of a group and of one reducer's state, excluding their
// values.
const (
	groupOverhead       = 96
	accumulatorOverhead = 96
)

type grouper struct {
	*grouping
	*meter
	byKey  map[string]*group
	groups []*group
	key    []byte
}

func (g *grouper) add(row *Row) {
	g.key = g.key[:0]
	g.addFrom(0, row)
}

// addFrom appends the row's GROUPBY values, starting with property i, to g.key, and adds the row to the group with
// that key. If a value is a list, the row joins one group per list item.
func (g *grouper) addFrom(i int, row *Row) {
	for ; i < len(g.slots); i++ {
		v := row.Values[g.slots[i]]
		if items := v.Items(); len(items) > 0 {
			// extendKey first cuts the key back to length, which removes the values of the previous item.
			for j, length := 0, len(g.key); j < len(items) && g.extendKey(length, items[j]); j++ {
				g.addFrom(i+1, row)
			}
			return
		}

		if v.Kind == expression.Missing || v.Kind == expression.List {
			v = expression.Value{Kind: expression.Null}
		}
		if !g.extendKey(len(g.key), v) {
			return
		}
	}

	found := g.byKey[string(g.key)]
	if found == nil {
		if !g.hold(groupOverhead + len(g.key) + accumulatorOverhead*len(g.reducers)) {
			return
		}
		found = g.newGroup(string(g.key))
	}

	for j := 0; g.spend(2) && j < len(g.reducers); j++ {
		found.accumulators[j].add(g.meter, g.reducers[j], row)
	}
	g.spend(len(g.key) / unitBytes)
}

// extendKey truncates g.key to length bytes and appends the encoding of v. It returns false if the aggregation must
// stop because of a work or memory limit.
func (g *grouper) extendKey(length int, v expression.Value) bool {
	if size := length + v.Size(); size > g.limit {
		return g.hold(size)
	}
	v = v.Canonical()
	g.key = v.Append(g.key[:length])
	return g.spend(v.Size() / unitBytes)
}

func (g *grouper) newGroup(key string) *group {
	added := &group{key: key, accumulators: make([]accumulator, len(g.reducers))}
	for i, r := range g.reducers {
		added.accumulators[i] = r.start()
	}
	g.byKey[key], g.groups = added, append(g.groups, added)
	return added
}

// rows returns one output row per group, sorted by the GROUPBY values.
func (g *grouper) rows() []*Row {
	g.byKey = nil
	rows := make([]*Row, 0, len(g.groups))
	for i, each := range g.groups {
		if !g.hold(rowOverhead + expression.ValueBytes*g.next.width) {
			return nil
		}
		values := make([]expression.Value, g.next.width)
		// A group's key is the concatenated encoding of its GROUPBY values.
		key := &reader{Rest: []byte(each.key)}
		for j := range g.slots {
			values[j] = expression.Read(key)
		}
		for j, a := range each.accumulators {
			values[len(g.slots)+j] = a.result(g.meter, g.reducers[j])
		}
		rows = append(rows, &Row{Values: values})
		g.groups[i] = nil
	}

	byValues := &sorter{sorting: new(sorting), meter: g.meter}
	for i := range g.slots {
		byValues.keys = append(byValues.keys, sortKey{slot: i})
	}
	byValues.sort(rows)
	return rows
}

func (m *meter) compareCopies(a, b expression.Value) int { return m.compareValues(&a, &b) }

func (g *grouper) append(dst []byte) []byte {
	dst = appendInt(dst, len(g.groups))
	for i, from := 0, len(dst); i < len(g.groups) && g.spend(4+(len(dst)-from)/unitBytes); i++ {
		each := g.groups[i]
		from, dst = len(dst), append(appendInt(dst, len(each.key)), each.key...)
		for _, a := range each.accumulators {
			dst = a.append(dst)
		}
	}
	return dst
}

func (g *grouper) read(in *reader) {
	for n := in.Count(1 + len(g.reducers)); n > 0 && !in.Failed && g.spend(unitsPerStep*(1+len(g.reducers))); n-- {
		for _, a := range g.newGroup(string(in.Bytes())).accumulators {
			a.read(g.meter, in)
		}
	}
}
