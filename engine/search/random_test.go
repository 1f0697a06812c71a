package search

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

func seeds() uint64 { return tier.Size(tier.Sample[uint64](1, 4), 16, 200) }

// world generates random documents and queries for one index definition.
type world struct {
	*rand.Rand
	*store
	keys int
}

func newWorld(t *testing.T, seed uint64) *world {
	options := []string{"", "ON JSON", "SCORE_FIELD score FILTER `!(@n == 7)`", "ON JSON SCORE_FIELD score"}[seed%4]
	schema := " SCHEMA t TAG SEPARATOR , INDEXMISSING INDEXEMPTY u TAG CASESENSITIVE SORTABLE v TAG " +
		"n NUMERIC INDEXMISSING m NUMERIC SORTABLE g GEO"
	if seed/2%2 == 1 {
		schema += " w TEXT SORTABLE"
	}
	schema += []string{" e", " e[*] AS e"}[seed%2] + fmt.Sprintf(" VECTOR %s 6 TYPE %s DIM %d DISTANCE_METRIC %s",
		[]string{"FLAT", "HNSW"}[seed/3%2], []string{"FLOAT32", "INT8", "FLOAT64", "BFLOAT16", "FLOAT16"}[seed%5],
		[]int{3, 20, 5, 2}[(seed+seed/4)%4], []string{"L2", "COSINE", "IP"}[seed%3])
	return &world{rand.New(rand.NewPCG(seed, 1)), newStore(t, "i "+options+schema), 700}
}

func pick[T any](w *world, choices ...T) T { return choices[w.IntN(len(choices))] }

func (w *world) key() string {
	n := w.IntN(w.keys)
	return fmt.Sprint("k", n, strings.Repeat("x", 300*int(bit(n%97 == 0))))
}

func (w *world) tag() string {
	return pick(w, "red", "Red", "green", "grey", "reed", "Ärmel", "id"+strconv.Itoa(w.IntN(500)))
}

func (w *world) place() (longitude, latitude float64) {
	center := pick(w, [2]float64{13, 52}, [2]float64{179, 0}, [2]float64{-179, 0}, [2]float64{0, 84})
	return center[0] + 2*w.Float64() - 1, center[1] + 2*w.Float64() - 1
}

// vector returns a random vector with few distinct components, so that distances are often equal.
func (w *world) vector() []float64 {
	v := w.def.Field("e").Vector
	numbers, scale := make([]float64, v.Dim), 1.0
	if v.Type == "FLOAT32" || v.Type == "FLOAT64" {
		scale = pick(w, 1, 1, 1, 1, 1, 1, 0.37, 0.37, 0, 1e-30, 1e30)
	}
	for i := range numbers {
		numbers[i] = scale * pick(w, -9.0, -1, 0, 1, 2, 3, 7)
	}
	return numbers
}

func (w *world) object() object {
	number := func(n int) any {
		if w.def.JSON {
			return float64(n)
		}
		return strconv.Itoa(n)
	}
	o := object{}
	for _, field := range []struct {
		name  string
		value func() any
	}{
		{"t", func() any { return pick(w, w.tag(), w.tag()+" , "+w.tag(), w.tag()+",") }},
		{"u", func() any { return pick(w, w.tag(), w.tag(), w.tag()+strings.Repeat("y", 250)) }},
		{"v", func() any { return w.tag() }},
		{"n", func() any { return number(w.IntN(20) - 5) }},
		{"m", func() any { return number(w.IntN(1000)) }},
		{"g", func() any { x, y := w.place(); return fmt.Sprintf("%f,%f", x, y) }},
		{"w", func() any { return pick(w, "fox", "Den") + " " + pick(w, "runs", "running fox", "hollow") }},
		{"score", func() any { return number(w.IntN(2)) }},
	} {
		switch chance := w.IntN(200); {
		case chance < 20:
		case chance == 20:
			o[field.name] = "unfit"
		case chance < 50 && w.def.JSON:
			o[field.name] = pick[any](w, nil, []any{}, []any{field.value(), nil, field.value(), field.value()})
		default:
			o[field.name] = field.value()
		}
	}
	if w.def.JSON {
		var list []any
		for range pick(w, 0, 1, 1, 1, 2, 4) {
			list = append(list, pick[any](w, nil, arrayOf(w.vector()), arrayOf(w.vector()), arrayOf(w.vector())))
		}
		o["e"] = list
	} else if w.IntN(10) > 0 {
		o["e"] = blobOf(w.def.Field("e").Vector.Type, w.vector()...)
	}
	return o
}

// change makes count random changes. removals is the percentage of them that delete a key.
func (w *world) change(count, removals int) {
	for range count {
		key := w.key()
		switch old := w.objects[key]; {
		case w.IntN(100) < removals:
			w.remove(key)
		case old != nil && w.IntN(2) == 0:
			o, name := maps.Clone(old), pick(w, "t", "u", "n", "m", "w", "e")
			if v, ok := w.object()[name]; ok {
				o[name] = v
			}
			w.put(key, o)
		default:
			w.put(key, w.object())
		}
	}
}

func (w *world) query(depth int) string {
	ends := func(most int) string {
		low := w.IntN(most)
		return pick(w, "", "(") + pick(w, "-inf", strconv.Itoa(low), strconv.Itoa(low)) + " " +
			pick(w, "", "(") + pick(w, "inf", strconv.Itoa(low), strconv.Itoa(low+w.IntN(most)))
	}
	switch choice := w.IntN(9+6*min(depth, 1)) - 1; choice {
	case -1:
		return w.radius()
	case 0, 1:
		return fmt.Sprintf("@%s:{%s}", pick(w, "t", "u", "v"), w.tag())
	case 2:
		return fmt.Sprintf("@%s:{%s|%s}", pick(w, "t", "u"), w.tag(), pick(w, "re*", "*ed", "*ee*", "w'?re*'", "id*"))
	case 3:
		return "@n:[" + ends(8) + "]"
	case 4:
		return "@m:[" + ends(500) + "]"
	case 5:
		x, y := w.place()
		return fmt.Sprintf("@g:[%f %f %d km]", x, y, pick(w, 20, 100, 300, 900, 9000, 30000))
	case 6:
		return pick(w, "ismissing(@t)", "ismissing(@n)", `@t:{""}`)
	case 7:
		if len(w.def.texts) > 0 {
			return pick(w, "fox", "run", "hol*", `"fox runs"`, "@w:den")
		}
		return "@v:{red}"
	case 8:
		return pick(w, "-", "-", "~") + "(" + w.query(depth-1) + ")"
	default:
		return "(" + w.query(depth-1) + ")" + pick(w, " ", "|") + "(" + w.query(depth-1) + ")"
	}
}

func (w *world) radius() string {
	return "@e:[VECTOR_RANGE " + pick(w, "0", "0.5", "1", "14", "600") + " $a]"
}

func (w *world) request() string {
	query := pick(w, "*", w.query(0), w.query(1), w.query(2), w.query(3))
	order := pick(w, "", " WITHSCORES", " SORTBY "+pick(w, "n", "m")+pick(w, " ASC", " DESC"),
		" SORTBY "+pick(w, "u", "v", "g")+pick(w, "", " DESC WITHSCORES"))
	switch w.IntN(5) {
	case 0, 1:
		query = fmt.Sprintf("(%s)=>[KNN %d @e $b AS d]", query, pick(w, 1, 7, 40, 5000))
		order = pick(w, order, " SORTBY d", " SORTBY d", " SORTBY d DESC")
	case 2:
		query = w.radius() + "=>{$YIELD_DISTANCE_AS: d}" + pick(w, "", " ("+w.query(1)+")", "|("+w.query(1)+")")
		order = pick(w, order, " SORTBY d", " SORTBY d", " SORTBY d DESC")
	}
	kind := w.def.Field("e").Vector.Type
	line := fmt.Sprintf("`%s` DIALECT 2 PARAMS 4 a 0x%x b 0x%x%s",
		query, blobOf(kind, w.vector()...), blobOf(kind, w.vector()...), order)
	line += pick(w, "", " LIMIT 0 1", " LIMIT 5 30", " LIMIT 0 2000")
	return line + pick(w, "", "", "", "", " FILTER m (100 800", " INKEYS 3 "+w.key()+" "+w.key()+" "+w.key())
}

// scan computes the expected reply to a query by examining every document. Only the scores come from the index.
func (w *world) scan(t *testing.T, line string) string {
	r := request(t, w.def, line+" WITHSCORES LIMIT 0 100000")
	all, err := Run([]*Index{w.Index}, r, w.env())
	if err != nil {
		t.Fatal(line, err)
	}
	scores := map[string]float64{}
	for _, hit := range all.Hits {
		scores[string(hit.Key)] = hit.Score
	}
	var keys []string
	for key, o := range w.objects {
		if ok, err := r.Matches([]byte(key), document{w.def, o}); err != nil {
			t.Fatal(line, err)
		} else if ok {
			keys = append(keys, key)
		}
	}
	distances := w.distances(t, r, keys)
	slices.Sort(keys)
	if r.asksNearest() {
		slices.SortStableFunc(keys, func(a, b string) int { return cmp.Compare(distances[a], distances[b]) })
		keys = keys[:min(len(keys), int(r.Query.Nearest.K))]
	}
	for _, hit := range all.Hits {
		if want, has := distances[string(hit.Key)]; r.yields != nil && hit.Distances[0] != (Distance{has, want}) {
			t.Fatalf("%s: %s has the distance %v, want %v", line, hit.Key, hit.Distances, want)
		}
	}
	first := func(key string) any {
		if d, ok := distances[key]; ok && r.sortsByDistance() {
			return d
		}
		v := w.objects[key][r.SortBy.Name]
		if list, ok := v.([]any); ok {
			v = append(list, nil)[0]
		}
		if text, ok := v.(string); ok && r.SortBy.Type == NumericField {
			v, _ = strconv.ParseFloat(text, 64)
		}
		return v
	}
	slices.Sort(keys)
	slices.SortStableFunc(keys, func(a, b string) (order int) {
		if r.SortBy == nil {
			return cmp.Compare(scores[b], scores[a])
		}
		x, y := first(a), first(b)
		if x == nil || y == nil {
			return int(bit(x == nil)) - int(bit(y == nil))
		} else if r.SortBy.Type == NumericField {
			order = cmp.Compare(x.(float64), y.(float64))
		} else {
			order = cmp.Compare(x.(string), y.(string))
		}
		return order * (1 - 2*int(bit(r.Descending)))
	})
	r = request(t, w.def, line)
	page := keys[min(r.Offset, len(keys)):min(r.Offset+r.Count, len(keys))]
	return strings.Join(append([]string{strconv.Itoa(len(keys))}, page...), " ")
}

// distances returns the distances of the given keys under the request's only named vector clause, or nil if there is no
// such clause.
func (w *world) distances(t *testing.T, r *Request, keys []string) map[string]float64 {
	if r.yields == nil {
		return nil
	}
	f, asked, all := w.def.Field("e"), r.yields[0].node.Nearest, map[string]float64{}
	p, err := newProbe(f, asked)
	for _, key := range keys {
		var values fieldValues
		doc := document{w.def, w.objects[key]}
		if err := cmp.Or(err, new(extraction).readField(w.def, f, doc, &values)); err != nil {
			t.Fatal(err)
		}
		if d := p.distanceTo(values.numbers); len(values.numbers) > 0 && (!asked.IsRange || d <= asked.Radius) {
			all[key] = d
		}
	}
	return all
}

// anew returns count new indexes, over which it spreads the documents at random and in random order.
func (w *world) anew(count int) (parts []*Index) {
	for range count {
		parts = append(parts, NewIndex(w.def))
	}
	keys := slices.Sorted(maps.Keys(w.objects))
	for _, i := range w.Perm(len(keys)) {
		pick(w, parts...).Put([]byte(keys[i]), document{w.def, w.objects[keys[i]]})
	}
	return parts
}

func TestRepliesEqualAScan(t *testing.T) {
	for seed := range seeds() {
		w := newWorld(t, seed)
		for round := range 4 {
			w.change(1000, 10+round%2*60)
			for range 10 {
				line := w.request()
				if got, want := w.search(line), w.scan(t, line); got != want {
					t.Fatalf("seed %d: %s:\n got %.500s\nwant %.500s", seed, line, got, want)
				}
			}
		}
	}
}

func TestUpdatedIndexMatchesRebuiltIndex(t *testing.T) {
	for seed := range seeds() {
		w := newWorld(t, seed)
		seen := map[uint64]bool{}
		for round := range 8 {
			w.change(600, []int{5, 30, 90}[round%3])
			fresh := w.anew(1)[0]
			if w.Stats() != fresh.Stats() || w.Digest() != fresh.Digest() || seen[w.Digest()] {
				t.Fatalf("seed %d, round %d:\n got %+v\nwant %+v", seed, round, w.Stats(), fresh.Stats())
			}
			seen[w.Digest()] = true
			if got, want := fmt.Sprint(w.Failure()), fmt.Sprint(fresh.Failure()); got != want {
				t.Fatalf("seed %d: the failure is %s, want %s", seed, got, want)
			}
			w.Freeze()
		}
		for key := range w.objects {
			w.remove(key)
		}
		if empty := NewIndex(w.def); w.Digest() != empty.Digest() || w.Bytes() != empty.Bytes() {
			t.Fatalf("seed %d: an index without keys has %+v", seed, w.Stats())
		}
	}
}

func TestPartsAndShardsGiveTheSameResult(t *testing.T) {
	for seed := range seeds() {
		w := newWorld(t, seed)
		w.change(2000, 20)
		parts := w.anew(3)
		for range 40 {
			line := w.request()
			r, env := request(t, w.def, line), w.env()
			run := func(parts ...*Index) Result {
				result, err := Run(parts, r, env)
				if err != nil {
					t.Fatal(line, err)
				}
				for i := range result.Hits {
					result.Hits[i].Part = 0
				}
				return result
			}
			shown := func(results ...Result) Result {
				all := r.Merge(results...)
				return Result{all.Total, append([]Hit{}, r.Page(all.Hits)...)}
			}
			want := shown(run(w.Index))
			if got := shown(run(parts...)); !reflect.DeepEqual(got, want) {
				t.Fatalf("seed %d: %s: parts give another result", seed, line)
			}
			env.Counts = new(Counts)
			for _, shard := range [][]*Index{parts[:1], parts[1:]} {
				counts, err := Count(shard, r, Env{})
				if err != nil {
					t.Fatal(line, err)
				}
				env.Counts.Add(counts)
			}
			if got := shown(run(parts[:1]...), run(parts[1:]...)); !reflect.DeepEqual(got, want) {
				t.Fatalf("seed %d: %s: shards give another result", seed, line)
			}
		}
	}
}

//ci:race
func TestFrozenCopiesNeverChange(t *testing.T) {
	for seed := range seeds() {
		w := newWorld(t, seed)
		var readers sync.WaitGroup
		var checks []func()
		for round := range 6 {
			w.change(500, 10+round%2*50)
			frozen, line := &store{w.Freeze(), maps.Clone(w.objects)}, w.request()
			digest, reply := w.Digest(), w.search(line)
			check := func() {
				if frozen.Digest() != digest || frozen.search(line) != reply {
					t.Errorf("seed %d: the copy of round %d has changed", seed, round)
				}
			}
			readers.Go(check)
			readers.Go(check)
			checks = append(checks, check)
		}
		w.change(1000, 50)
		readers.Wait()
		for _, check := range checks {
			check()
		}
	}
}

// The test needs many documents, because only then do the sets of documents change their representation, and queries
// cross the boundaries of blocks.
func TestQueriesSpanMultipleBlocks(t *testing.T) {
	tier.Medium(t)
	const keys = 2*blockSize + 500
	f := newFixture(t)
	for i := range keys {
		f.put(i, i)
	}
	frozen := f.Freeze()
	stays := func(i int) bool { return i/blockSize != 1 && i%50 < 3 || i > 2*blockSize }
	for i := range keys {
		if !stays(i) {
			f.Remove(f.key(i))
		}
	}
	for _, c := range []struct {
		x   *Index
		has func(int) bool
	}{{frozen, func(int) bool { return true }}, {f.Index, stays}} {
		var want []string
		for i := keys - 1; i >= 0; i-- {
			if c.has(i) && (i%2 == 0 || i%20 == 1) && i%100 != 0 && i >= 1000 {
				want = append(want, string(f.key(i)))
			}
		}
		(&store{Index: c.x}).expect(t,
			"`(@half:{t0}|@kind:{t1}) -@shop:{t0} @time:[1000 inf]` DIALECT 2 SORTBY time DESC",
			fmt.Sprint(len(want), " ", strings.Join(want[:10], " ")))

		// The frequent tags of "half" are stored as bitmaps, and the rare tags of "shop" as lists.
		for field, every := range map[string]int{"half": 2, "shop": 100} {
			want = want[:0]
			for i := 0; i < keys; i += every {
				if price := scramble(-i) % 1000; c.has(i) && price > 100 && price <= 300 {
					want = append(want, string(f.key(i)))
				}
			}
			slices.Sort(want)
			(&store{Index: c.x}).expect(t, "`@price:[(100 300] @"+field+":{t0}`",
				fmt.Sprint(len(want), " ", strings.Join(want[:10], " ")))
			(&store{Index: c.x}).expect(t, "`@price:[(300 300] @"+field+":{t0}`", "0")
		}
	}
}

// A query for the first keys can skip later blocks if the keys were added in ascending order. It must not skip a block
// that has since received a smaller key.
func TestBlockWithOutOfOrderKeyIsNotSkipped(t *testing.T) {
	f := newFixture(t)
	put := func(key string, n int) { f.n = n; f.Put([]byte(key), f) }
	for i := range blockSize + 500 {
		put(fmt.Sprintf("k%06d", i), i)
	}
	const request = "`@shop:{t7} @price:[0 inf]` LIMIT 0 3"
	before := f.Freeze()
	put("a", 7)
	(&store{Index: before}).expect(t, request, "661 k000007 k000107 k000207")
	(&store{Index: f.Index}).expect(t, request, "662 a k000007 k000107")
}

func TestSetsEqualAMap(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	var set *docSet
	model := map[uint32]bool{}
	var copies []*docSet
	var lists [][]uint32
	for round := range 8 {
		for range 20_000 {
			doc, isIn := uint32(random.IntN(2)*3*blockSize+random.IntN(4000)), random.IntN(20) < 18-round%2*17
			set, model[doc] = set.put(epoch(round+1), doc, isIn), true
			if !isIn {
				delete(model, doc)
			}
		}
		copies, lists = append(copies, set), append(lists, slices.Sorted(maps.Keys(model)))
	}
	for i, set := range copies {
		if !slices.Equal(slices.Collect(set.all()), lists[i]) || set.len() != len(lists[i]) {
			t.Errorf("round %d: the set differs", i)
		}
	}
}
