package search

import (
	"encoding/binary"
	"errors"
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// blobOf encodes a vector as the bytes of a hash field. It truncates numbers to the precision of the type kind.
func blobOf(kind string, numbers ...float64) string {
	var b []byte
	for _, n := range numbers {
		switch bits := math.Float32bits(float32(n)); kind {
		case "FLOAT64":
			b = binary.LittleEndian.AppendUint64(b, math.Float64bits(n))
		case "FLOAT32":
			b = binary.LittleEndian.AppendUint32(b, bits)
		case "BFLOAT16":
			b = binary.LittleEndian.AppendUint16(b, uint16(bits>>16))
		case "FLOAT16":
			small := math.Float32bits(float32(n * 0x1p-112))
			b = binary.LittleEndian.AppendUint16(b, uint16(bits>>31<<15|small>>13&0x7fff))
		default:
			b = append(b, byte(int(n)))
		}
	}
	return string(b)
}

func arrayOf(numbers []float64) (array []any) {
	for _, n := range numbers {
		array = append(array, n)
	}
	return array
}

// distanceOf indexes value, and returns its distance from the vector to with 12 digits, or the reason why there is no
// distance.
func distanceOf(t *testing.T, kind, metric string, value any, to ...float64) string {
	on := map[bool]string{true: "HASH", false: "JSON"}[reflect.TypeOf(value).Kind() == reflect.String]
	s := newStore(t, fmt.Sprintf("i ON %s SCHEMA v VECTOR FLAT 6 TYPE %s DIM %d DISTANCE_METRIC %s",
		on, kind, len(to), metric))
	s.put("a", object{"v": value})
	r := request(t, s.def, fmt.Sprintf("`*=>[KNN 1 @v $b]` DIALECT 2 PARAMS 2 b 0x%x", blobOf(kind, to...)))
	result, err := Run([]*Index{s.Index}, r, s.env())
	_, reason := s.Failure()
	if err != nil {
		return err.Error()
	} else if reason != "" {
		return reason
	}
	return strconv.FormatFloat(result.Hits[0].Distances[0].Number, 'g', 12, 64)
}

func TestDistancesOfAllTypes(t *testing.T) {
	for kind := range elementBytes {
		for _, repeats := range []int{1, 30} {
			a, b := slices.Repeat([]float64{3, 4, 0}, repeats), slices.Repeat([]float64{0, 12, 5}, repeats)
			n := float64(repeats)
			for metric, want := range map[string]float64{"L2": 98 * n, "IP": 1 - 48*n, "COSINE": 1 - 48.0/65} {
				for _, value := range []any{blobOf(kind, a...), arrayOf(a)} {
					text := distanceOf(t, kind, metric, value, b...)
					if got, err := strconv.ParseFloat(text, 64); err != nil || math.Abs(got-want) > 1e-6 {
						t.Errorf("%s, %s, %T of %d: got %s, want %v", kind, metric, value, len(a), text, want)
					}
				}
			}
		}
	}
}

func TestVectorsHandleFloatingPointEdgeCases(t *testing.T) {
	const atIndex1, noFinite = "Invalid vector element at index 1", ": it is no finite "
	for _, c := range []struct {
		kind, metric string
		value        any
		to           []float64
		want         string
	}{
		{"FLOAT32", "L2", []any{0.1, 0.0}, []float64{0, 0}, "0.0100000007078"},
		{"FLOAT64", "L2", []any{0.1, 0.0}, []float64{0, 0}, "0.01"},
		{"FLOAT16", "IP", []any{0.1, 0.0}, []float64{-1, 0}, "1.09997558594"},
		{"FLOAT16", "IP", "\x01\x00\x00\x00", []float64{-1024, 0}, "1.00006103516"},
		{"BFLOAT16", "IP", []any{0.1, 0.0}, []float64{-1, 0}, "1.10009765625"},
		{"INT8", "IP", "\xff\x80", []float64{1, 1}, "130"},
		{"UINT8", "IP", "\xff\x80", []float64{1, 1}, "-382"},
		{"FLOAT32", "COSINE", []any{0.0, 0.0}, []float64{1, 0}, "1"},
		{"FLOAT32", "COSINE", []any{1.0, 0.0}, []float64{0, 0}, "1"},
		{"FLOAT32", "COSINE", []any{-3e38, 0.0}, []float64{1e-44, 0}, "2"},
		{"FLOAT64", "COSINE", []any{1e300, 0.0}, []float64{1e-300, 0}, "0"},
		{"FLOAT32", "L2", []any{3e38, 0.0}, []float64{0, 0}, "+Inf"},
		{"FLOAT64", "L2", []any{1e100, 0.0}, []float64{0, 0}, "1e+200"},
		{"FLOAT64", "IP", []any{1e300, 1e300}, []float64{1e300, -1e300}, "+Inf"},
		{"INT8", "L2", []any{0.0, 128.0}, []float64{0, 0}, atIndex1},
		{"UINT8", "L2", []any{0.0, 0.5}, []float64{0, 0}, atIndex1},
		{"FLOAT16", "L2", []any{65519.0, 65520.0}, []float64{0, 0}, atIndex1 + noFinite + "FLOAT16"},
		{"FLOAT16", "L2", "\x00\x00\x01\x7e", []float64{0, 0}, atIndex1 + noFinite + "FLOAT16"},
		{"FLOAT32", "IP", blobOf("FLOAT32", 0, math.NaN()), []float64{0, 0}, atIndex1 + noFinite + "FLOAT32"},
		{"FLOAT64", "L2", []any{0.0, 0.0}, []float64{0, math.Inf(-1)},
			"Error parsing vector similarity query: " + atIndex1 + noFinite + "FLOAT64"},
	} {
		if got := distanceOf(t, c.kind, c.metric, c.value, c.to...); got != c.want {
			t.Errorf("%s, %s, %#v from %v: got %s, want %s", c.kind, c.metric, c.value, c.to, got, c.want)
		}
	}
}

func TestOptionsOfVectorQueries(t *testing.T) {
	const vector, wrong = " 6 TYPE FLOAT16 DIM 1 DISTANCE_METRIC L2", "Error parsing vector similarity "
	const schema = "i SCHEMA t TAG f VECTOR FLAT" + vector + " h VECTOR HNSW" + vector + " s VECTOR SVS-VAMANA" + vector
	s, empty := newStore(t, schema, `{"t":"x","f":"ab","h":"ab","s":"ab"}`), newStore(t, schema)
	for query, want := range map[string]string{
		"*=>[KNN 0 @f $b]":                                     "0",
		"*=>[KNN 1 @h $b ef_runtime 5]":                        "1 a",
		"*=>[KNN 1 @s $b]=>{$USE_SEARCH_HISTORY: off}":         "1 a",
		"@t:{x}=>[KNN 9 @f $b HYBRID_POLICY ADHOC_BF]":         "1 a",
		"@h:[VECTOR_RANGE 0 $b]=>{$EPSILON: 0.5}":              "1 a",
		"*=>[KNN 1 @f $b EF_RUNTIME 5]":                        "parameters: Invalid option",
		"*=>[KNN 1 @h $b SEARCH_WINDOW_SIZE 5]":                "parameters: Invalid option",
		"@f:[VECTOR_RANGE 1 $b]=>{$EPSILON: 1}":                "parameters: Invalid option",
		"*=>[KNN 1 @h $b EF_RUNTIME 2.5]":                      "parameters: Invalid value was given",
		"@h:[VECTOR_RANGE 1 $b]=>{$EPSILON: 0}":                "parameters: Invalid value was given",
		"*=>[KNN 1 @h $b EF_RUNTIME 5]=>{$EF_RUNTIME: 0}":      "parameters: Parameter was specified twice",
		"@t:{x}=>[KNN 1 @h $b HYBRID_POLICY x]":                "parameters: invalid hybrid policy was given",
		"*=>[KNN 1 @h $b BATCH_SIZE 5]":                        "parameters: hybrid query attributes were sent",
		"*=>[KNN 1 @h $b EPSILON 5]":                           "parameters: range query attributes were sent",
		"x=>[KNN 1 @h $b HYBRID_POLICY ADHOC_BF BATCH_SIZE 1]": "parameters: 'batch size' is irrelevant",
		"x=>[KNN 1 @h $b HYBRID_POLICY ADHOC_BF EF_RUNTIME 1]": "parameters: 'EF_RUNTIME' is irrelevant",
		"@f:[VECTOR_RANGE -1 $b]":                              "query: negative radius (-1) given in a range query",
		"*=>[KNN 1 @f $short]":                                 "query: query vector blob size (1) does not match",
		"*=>[KNN 576460752303423488 @f $b]":                    "query: query KNN K parameter is too large",
	} {
		line := "`" + query + "` DIALECT 2 PARAMS 4 b ab short a"
		if got := s.search(line); got != want && !strings.HasPrefix(got, wrong+want) {
			t.Errorf("%s:\n got %s\nwant %s", query, got, want)
		}
		empty.expect(t, line, "0")
	}
	const named = "@f:[VECTOR_RANGE 1 $b]=>{$YIELD_DISTANCE_AS: d}"
	s.expect(t,
		"`*=>[KNN 1 @f $b AS t]` DIALECT 2 PARAMS 2 b ab", "Property `t` already exists in schema",
		"`"+named+" "+named+"` DIALECT 2 PARAMS 2 b ab", "Property `d` specified more than once",
		"`*=>[KNN 1 @f $b AS d]` DIALECT 2 PARAMS 2 b ab SORTBY __f_score",
		"Property `__f_score` not loaded nor in schema")
}

// embeddings holds documents with one FLOAT32 vector field v. Each document's key is its number.
type embeddings struct {
	blobs []byte
	dim   int
}

type embedding []byte

func (e embedding) Values(_ int, into []Value) []Value { return append(into, Value{Text: e}) }

func (e embeddings) at(i int) embedding { return e.blobs[4*e.dim*i : 4*e.dim*(i+1)] }

func (e embeddings) env() Env {
	return Env{Document: func(_ int, key []byte) Document {
		i, _ := strconv.Atoi(string(key))
		return e.at(i)
	}}
}

// index spreads the documents with the given numbers over parts new indexes, and returns the indexes.
func (e embeddings) index(t testing.TB, algorithm, metric string, numbers []int, parts int) (all []*Index) {
	d := create(t, fmt.Sprintf("i SCHEMA v VECTOR %s 6 TYPE FLOAT32 DIM %d DISTANCE_METRIC %s",
		algorithm, e.dim, metric))
	for range parts {
		all = append(all, NewIndex(d))
	}
	for _, i := range numbers {
		all[i%parts].Put(strconv.AppendInt(nil, int64(i), 10), e.at(i))
	}
	return all
}

// nearest returns the keys of the ten documents that are nearest to the document with the number to.
func (e embeddings) nearest(t testing.TB, parts []*Index, to int) (keys []string) {
	args := append(split("`*=>[KNN 10 @v $b AS d]` SORTBY d DIALECT 2 PARAMS 2 b"), e.at(to))
	r, err := ParseSearch(parts[0].def, nil, args, testLevel, nil)
	if err != nil {
		t.Fatal(err)
	}
	result, err := Run(parts, r, e.env())
	if err != nil {
		t.Fatal(err)
	}
	for _, hit := range result.Hits {
		keys = append(keys, string(hit.Key))
	}
	return keys
}

// madeUp returns synthetic vectors in 100 clusters around a common direction. Their lengths differ by up to the factor
// spread.
func madeUp(count, dim int, common, spread float64) embeddings {
	random, e := rand.New(rand.NewPCG(1, 2)), embeddings{dim: dim}
	centers := make([]float32, 101*dim)
	for i := range centers {
		centers[i] = float32(random.NormFloat64())
	}
	for range count {
		center, length := centers[(1+random.IntN(100))*dim:], float32(1+(spread-1)*random.Float64())
		for i := range dim {
			n := length * (float32(common)*centers[i] + center[i] + 2*random.Float32() - 1)
			e.blobs = binary.LittleEndian.AppendUint32(e.blobs, math.Float32bits(n))
		}
	}
	return e
}

func shared(a, b []string) int {
	return len(slices.DeleteFunc(slices.Clone(a), func(key string) bool { return !slices.Contains(b, key) }))
}

// The approximate search compares only the signs of components at first. It must find nearly all true neighbours, even
// on data where signs carry little information, and its results must not depend on the insertion order.
func TestApproximateSearchIsAccurateAndDeterministic(t *testing.T) {
	const count, queries = 6000, 20
	for _, c := range []struct {
		metric         string
		common, spread float64
	}{{"COSINE", 0, 1}, {"L2", 3, 1.2}, {"IP", 0, 10}} {
		e, order := madeUp(count+queries, 64, c.common, c.spread), rand.New(rand.NewPCG(3, 4)).Perm(count)
		exact, one := e.index(t, "FLAT", c.metric, order, 1), e.index(t, "HNSW", c.metric, order, 2)
		slices.Reverse(order)
		reversed, found := e.index(t, "HNSW", c.metric, order, 2), 0
		for to := count; to < count+queries; to++ {
			got := e.nearest(t, one, to)
			if other := e.nearest(t, reversed, to); !slices.Equal(got, other) {
				t.Fatalf("%+v: it finds %v, or with another history %v", c, got, other)
			}
			found += shared(got, e.nearest(t, exact, to))
		}
		if found < 10*queries*99/100 {
			t.Errorf("%+v: it finds %d of %d", c, found, 10*queries)
		}
	}
}

func TestLongVectorQueryAnnouncesItsWorkInAdvance(t *testing.T) {
	e, errLong := madeUp(2000, 256, 0, 1), errors.New("long")
	parts := e.index(t, "FLAT", "L2", rand.Perm(2000), 1)
	for _, query := range []string{"*=>[KNN 10 @v $b]", "@v:[VECTOR_RANGE 1 $b]"} {
		env, done := e.env(), 0
		env.Work = func(steps int) error { done += steps; return nil }
		env.Foresee = func(steps int) error { return map[bool]error{true: errLong}[steps > 1000] }
		r := request(t, parts[0].def, fmt.Sprintf("`%s` DIALECT 2 PARAMS 2 b 0x%x", query, e.at(0)))
		if _, err := Run(parts, r, env); err != errLong || done > 1000 {
			t.Errorf("%s: %v after %d steps", query, err, done)
		}
	}
}

var vectorFile = flag.String("vectors", "", "a file of at least 100,200 vectors of 768 float32, for BenchmarkNearest")

// BenchmarkNearest searches for the 10 nearest of 100,000 documents. It measures recall against the exact FLAT search.
func BenchmarkNearest(b *testing.B) {
	const count, queries = 100_000, 200
	e := embeddings{dim: 768}
	var err error
	if *vectorFile == "" {
		e = madeUp(count+queries, e.dim, 0, 1)
	} else if e.blobs, err = os.ReadFile(*vectorFile); err != nil {
		b.Fatal(err)
	}
	var exact [queries][]string
	for _, algorithm := range []string{"FLAT", "HNSW"} {
		parts, found := e.index(b, algorithm, "COSINE", rand.Perm(count), 1), 0
		for i := range exact {
			keys := e.nearest(b, parts, count+i)
			if algorithm == "FLAT" {
				exact[i] = keys
			}
			found += shared(keys, exact[i])
		}
		b.Run(algorithm, func(b *testing.B) {
			for i := 0; b.Loop(); i++ {
				e.nearest(b, parts, count+i%queries)
			}
			b.ReportMetric(float64(found)/(10*queries), "recall")
			b.ReportMetric(float64(parts[0].Stats().VectorBytes)/count, "B/vector")
		})
	}
	b.Run("Put", func(b *testing.B) {
		x := e.index(b, "HNSW", "COSINE", nil, 1)[0]
		for i := 0; b.Loop(); i++ {
			x.Put(strconv.AppendInt(nil, int64(i%count), 10), e.at(i%count))
		}
	})
}
