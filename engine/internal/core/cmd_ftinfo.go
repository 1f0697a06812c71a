package core

import (
	"bytes"
	"strings"

	"github.com/laurocaetano/foxtail/engine/search"
)

// The commands that tell about search indexes.

var _ = ftCommand("ft._list", 1, ReadOnly, cmdFtList).Priced(listPrice)

func cmdFtList(c *Call) {
	if c.TooSlowSearch(c.catalog().len() / 4) {
		return
	}
	c.Set(c.catalog().len())
	for name := range c.catalog().copy().definitions.All {
		replyWord(c.Reply, name)
		c.Did(1)
	}
}

// replyWord replies a simple string, unless that can't hold the text.
func replyWord(r Reply, text string) {
	if strings.ContainsAny(text, "\r\n") {
		r.BulkString(text)
	} else {
		r.Status(text)
	}
}

var _ = ftCommand("ft.aliaslist", 2, ReadOnly, cmdFtAliaslist).Priced(listPrice)

func cmdFtAliaslist(c *Call) {
	switch def := c.catalog().named(string(c.Args[1])); {
	case def == nil:
		c.Err(errNoSuchIndex(c.Args[1]))
	case !c.TooSlowSearch(c.catalog().aliasesOf.Get(def.Name).Len()/4) && c.mayUse(def, false):
		aliases := c.catalog().aliasesOf.Get(def.Name)
		c.Set(aliases.Len())
		for name := range aliases.All {
			c.BulkString(name)
			c.Did(1)
		}
	}
}

// indexFigures are what FT.INFO tells of an index in some keyspaces.
type indexFigures struct {
	search.Stats
	walked, unwalked int64 // keys; the second is an estimate, and 0 only if the index is complete

	vectorBytes []int64 // by field; empty without keyspaces

	failedKey []byte // the first of the keys that do not fit
	failure   string // why; "": none is known
}

// failuresSearchedMax is among how many failures of a keyspace FT.INFO looks for the first, which it does on the loop.
const failuresSearchedMax = 50_000

// add adds the figures of other keyspaces.
func (f *indexFigures) add(other indexFigures) {
	f.Add(other.Stats)
	f.walked, f.unwalked = f.walked+other.walked, f.unwalked+other.unwalked
	for i, n := range other.vectorBytes {
		if i == len(f.vectorBytes) {
			f.vectorBytes = append(f.vectorBytes, 0)
		}
		f.vectorBytes[i] += n
	}
	if other.failure != "" && (f.failure == "" || bytes.Compare(other.failedKey, f.failedKey) < 0) {
		f.failedKey, f.failure = other.failedKey, other.failure
	}
}

// figures returns those of an index in some keyspaces. In Apply it is completed first (X3). A read builds one slice, so
// that a small index is never seen unfinished. If ok is false, it has replied that the index does not fit.
func (c *Call) figures(def *definition, numbers []int) (sum indexFigures, ok bool) {
	ix := &c.e.indexes
	switch {
	case def.state == indexFailed:
	case c.applying || ix.frozen:
		c.Charge(ix.buildPrice(def, numbers))
		if _, ok = completeIndex(c, def, numbers); !ok {
			return sum, false
		}
	default:
		ix.advance(def, numbers)
	}
	for _, number := range numbers {
		b := ix.at(number, def)
		if b == nil {
			continue
		}
		f := indexFigures{Stats: searchIndex(b).Stats(), walked: int64(b.walked)}
		for i := range def.Fields {
			f.vectorBytes = append(f.vectorBytes, searchIndex(b).VectorBytes(i))
		}
		if f.Failures <= failuresSearchedMax {
			f.failedKey, f.failure = searchIndex(b).Failure()
		}
		if !ix.isComplete(b) {
			f.unwalked = int64(max(b.space.Len()-b.walked, 1))
		}
		sum.add(f)
	}
	return sum, true
}

var _ = ftCommand("ft.info", 2, ReadOnly, cmdFtInfo).querying(firstArgument).Priced(searchPrice).visiting(visitInfo)

func cmdFtInfo(c *Call) {
	if def := c.findIndex(c.Args[1], errNoSuchIndex); def != nil {
		if f, ok := c.figures(def, c.e.data.numbers(c.db)); ok {
			replyInfo(c.Reply, def, f)
		}
	}
}

// replyInfo has the entries of Redis in their order, as libraries expect them. Those for what does not exist here, such
// as a garbage collector, are 0.
func replyInfo(r Reply, def *definition, f indexFigures) {
	const zero = int64(0)
	mb := func(bytes int64) float64 { return float64(bytes) / (1 << 20) }
	ratio := func(a, b int64) float64 { return float64(a) / float64(max(b, 1)) }
	indexing, share := zero, 1.0
	if f.unwalked > 0 {
		indexing, share = 1, ratio(f.walked, f.walked+f.unwalked)
	}
	inverted := f.TagBytes + f.NumberBytes + f.TextBytes
	info := append(def.Info(r.Proto() == 3),
		"num_docs", f.Documents, "max_doc_id", f.Documents, "num_terms", f.Words, "num_records", f.Records,
		"inverted_sz_mb", mb(inverted), "vector_index_sz_mb", mb(f.VectorBytes),
		"total_inverted_index_blocks", f.Words+f.Tags,
		"offset_vectors_sz_mb", 0.0, "doc_table_size_mb", 0.0, "sortable_values_size_mb", mb(f.SortBytes),
		"key_table_size_mb", mb(f.KeyBytes), "tag_overhead_sz_mb", 0.0, "text_overhead_sz_mb", 0.0,
		"total_index_memory_sz_mb", mb(f.Bytes()), "geoshapes_sz_mb", 0.0,
		"records_per_doc_avg", ratio(f.Records, f.Documents), "bytes_per_record_avg", ratio(inverted, f.Records),
		"offsets_per_term_avg", ratio(f.Positions, f.Records), "offset_bits_per_record_avg", 0.0,
		"hash_indexing_failures", f.Failures, "total_indexing_time", 0.0, "indexing", indexing,
		"percent_indexed", share, "number_of_uses", zero, "cleaning", zero,
		"gc_stats", search.Map{
			"bytes_collected", 0.0, "total_ms_run", 0.0, "total_cycles", 0.0, "average_cycle_time_ms", 0.0,
			"last_run_time_ms", 0.0, "gc_numeric_trees_missed", 0.0, "gc_blocks_denied", 0.0,
		},
		"cursor_stats", search.Map{
			"global_idle", zero, "global_total", zero, "index_capacity", zero, "index_total", zero,
		})
	if def.StopWords != nil {
		words := []any{}
		for _, word := range def.StopWords {
			words = append(words, []byte(word))
		}
		info = append(info, "stopwords_list", words)
	}
	fields := []any{}
	for i := range def.Fields {
		field := &def.Fields[i]
		m := search.Map{"identifier", field.Path, "attribute", field.Name, "Index Errors", indexErrors(indexFigures{})}
		if field.Type == search.VectorField {
			memory := zero
			if i < len(f.vectorBytes) {
				memory = f.vectorBytes[i]
			}
			m = append(m, "memory", memory, "marked_deleted", zero)
		}
		fields = append(fields, m)
	}
	replyTree(r, append(info,
		"dialect_stats", search.Map{"dialect_1", zero, "dialect_2", zero, "dialect_3", zero, "dialect_4", zero},
		"Index Errors", append(indexErrors(f), "background indexing status", def.buildStatus()),
		"field statistics", fields))
}

// buildStatus has the words of Redis.
func (d *definition) buildStatus() string {
	if d.state == indexFailed {
		return "OOM failure"
	}
	return "OK"
}

func indexErrors(f indexFigures) search.Map {
	if f.failure == "" {
		f.failure, f.failedKey = "N/A", []byte("N/A")
	}
	return search.Map{
		"indexing failures", f.Failures, "last indexing error", f.failure, "last indexing error key", f.failedKey,
	}
}

// replyTree replies with a value of search.Definition.Info, in which bytes may stand, too.
func replyTree(r Reply, v any) {
	var items []any
	switch v := v.(type) {
	case string:
		replyWord(r, v)
	case []byte:
		r.Bulk(v)
	case int64:
		r.Int(v)
	case float64:
		r.Double(v)
	case search.Map:
		r.Map(len(v) / 2)
		items = v
	case []any:
		r.Array(len(v))
		items = v
	default:
		r.Null()
	}
	for _, item := range items {
		replyTree(r, item)
	}
}
