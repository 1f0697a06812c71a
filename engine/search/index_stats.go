package search

import "bytes"

// Figures holds the statistics that FT.INFO reports for an index, summed over one or more keyspaces.
type Figures struct {
	Stats
	// Walked and Unwalked count the keys that the index build has and has not yet scanned. Unwalked is an estimate,
	// and is 0 only if the index is complete.
	Walked, Unwalked int64

	FieldBytes []int64 // the vector memory of each field; empty if no keyspace was counted

	FailedKey []byte // the lowest key that failed to be indexed
	Failure   string // the reason why FailedKey failed, or "" if no failure is known
}

// Join adds the figures of other keyspaces.
func (f *Figures) Join(other Figures) {
	f.Add(other.Stats)
	f.Walked, f.Unwalked = f.Walked+other.Walked, f.Unwalked+other.Unwalked
	for i, n := range other.FieldBytes {
		if i == len(f.FieldBytes) {
			f.FieldBytes = append(f.FieldBytes, 0)
		}
		f.FieldBytes[i] += n
	}
	if other.Failure != "" && (f.Failure == "" || bytes.Compare(other.FailedKey, f.FailedKey) < 0) {
		f.FailedKey, f.Failure = other.FailedKey, other.Failure
	}
}

// Numbers returns pointers to the scalar counters of f, which are summed across keyspaces.
func (f *Figures) Numbers() []*int64 {
	return []*int64{
		&f.Documents, &f.Failures, &f.Words, &f.Tags, &f.Records, &f.Positions,
		&f.KeyBytes, &f.TagBytes, &f.NumberBytes, &f.SortBytes, &f.TextBytes, &f.VectorBytes,
		&f.Walked, &f.Unwalked,
	}
}

// Report returns the reply of FT.INFO. It has the same entries in the same order as in Redis, because client libraries
// expect that. Entries for features that Foxtail lacks, such as a garbage collector, are 0. hasFailed says that the
// index did not fit in memory.
func (f Figures) Report(def *Definition, isResp3, hasFailed bool) Map {
	const zero = int64(0)
	mb := func(bytes int64) float64 { return float64(bytes) / (1 << 20) }
	ratio := func(a, b int64) float64 { return float64(a) / float64(max(b, 1)) }

	indexing, share := zero, 1.0
	if f.Unwalked > 0 {
		indexing, share = 1, ratio(f.Walked, f.Walked+f.Unwalked)
	}

	inverted := f.TagBytes + f.NumberBytes + f.TextBytes
	info := append(def.Info(isResp3),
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
		"gc_stats", Map{
			"bytes_collected", 0.0, "total_ms_run", 0.0, "total_cycles", 0.0, "average_cycle_time_ms", 0.0,
			"last_run_time_ms", 0.0, "gc_numeric_trees_missed", 0.0, "gc_blocks_denied", 0.0,
		},
		"cursor_stats", Map{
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
		m := Map{"identifier", field.Path, "attribute", field.Name, "Index Errors", indexErrors(Figures{})}
		if field.Type == VectorField {
			memory := zero
			if i < len(f.FieldBytes) {
				memory = f.FieldBytes[i]
			}
			m = append(m, "memory", memory, "marked_deleted", zero)
		}
		fields = append(fields, m)
	}

	status := "OK"
	if hasFailed {
		status = "OOM failure"
	}
	return append(info,
		"dialect_stats", Map{"dialect_1", zero, "dialect_2", zero, "dialect_3", zero, "dialect_4", zero},
		"Index Errors", append(indexErrors(f), "background indexing status", status),
		"field statistics", fields)
}

func indexErrors(f Figures) Map {
	if f.Failure == "" {
		f.Failure, f.FailedKey = "N/A", []byte("N/A")
	}
	return Map{
		"indexing failures", f.Failures, "last indexing error", f.Failure, "last indexing error key", f.FailedKey,
	}
}
