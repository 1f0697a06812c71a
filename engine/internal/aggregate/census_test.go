package aggregate

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/zeebo/xxh3"

	"github.com/laurocaetano/foxtail/engine/internal/expression"
	"github.com/laurocaetano/foxtail/engine/search"
)

// fullSource is the Source of a full node, for rows that load no fields. It counts the scans and the work.
type fullSource struct {
	Source
	scans, steps int
}

func (s *fullSource) Work(steps int) error { s.steps += steps; return nil }
func (s *fullSource) MemoryLeft() int      { return 1 }

// firstPage returns the result of a query for the first ten of 12,000 rows that are spread over shards. The property n
// is a permutation of the row numbers. The property "sampled" is the lowest bit of the key's hash. A thinned sample
// keeps only rows in which that bit is 0, so sorting by it makes the sample unrepresentative.
func firstPage(t *testing.T, query string, shards int) (total int, source *fullSource, err error) {
	const rows = 12000
	var steps Steps
	for args := bytes.Fields([]byte(query)); len(args) > 0; {
		used, err := steps.Parse(args)
		if err != nil || used == 0 {
			t.Fatal(query, err)
		}
		args = args[used:]
	}
	pipeline, err := steps.Compile(Input{Definition: &search.Definition{}, Given: []string{"n", "sampled"}})
	if err != nil {
		t.Fatal(query, err)
	}
	source = &fullSource{}
	pageOf := func(shard int) Page {
		return Page{Pipeline: pipeline, Source: source, Room: 8 << 20, Scan: func(run *Run) (err error) {
			source.scans++
			run.Expect(rows / shards)
			for i, row := shard, &run.scratch; i < rows && err == nil; i += shards {
				row.Key = fmt.Append(nil, i)
				row.Values[0] = expression.NumberOf(float64(i * 7919 % rows))
				row.Values[1] = expression.NumberOf(float64(xxh3.Hash(row.Key) & 1))
				err = run.Add(row)
			}
			return err
		}}
	}
	page, cursor := pageOf(0), Cursor{}
	page.Count, page.Emit = 10, func(Output) bool { return true }
	for shard := 1; shard < shards; shard++ {
		page.Remotes = append(page.Remotes, pageOf(shard).Answer)
	}
	err = cursor.Read(page)
	return cursor.Total(), source, err
}

func TestFirstPageCountsDroppedRowsWithoutSortingThem(t *testing.T) {
	_, limited, err := firstPage(t, "SORTBY 1 @n MAX 10", 1)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		query        string
		total, scans int
	}{
		{"SORTBY 1 @n MAX 12000 FILTER @n<100", 100, 1},
		{"SORTBY 1 @n MAX 11999 FILTER @n<100", 101, 2},
		{"SORTBY 1 @n MAX 6000 FILTER @n<100", 6100, 2},
		{"SORTBY 1 @n MAX 1 FILTER @n>0", 11999, 2},
		{"SORTBY 2 @n DESC LIMIT 50 9000 FILTER @n>=11000", 3950, 3},
	} {
		for _, shards := range []int{1, 3} {
			total, source, err := firstPage(t, c.query, shards)
			if err != nil || total != c.total || source.scans != c.scans*shards || source.steps > 20*limited.steps {
				t.Errorf("%+v, %d shards: total %d, error %v, cost %+v against %+v",
					c, shards, total, err, source, limited)
			}
		}
	}
}

func TestTotalOfFirstPageDoesNotDependOnTheSample(t *testing.T) {
	// The sample is biased, so the range of rows that it suggests ends before row 5000 in one order, and begins after
	// that row in the other.
	for _, order := range []string{"ASC", "DESC"} {
		total, _, err := firstPage(t, "SORTBY 2 @sampled "+order+" MAX 5000 FILTER @n<0", 3)
		if err != nil || total != 7000 {
			t.Errorf("%s: got %d and %v, want 7000", order, total, err)
		}
	}
}

func TestFirstPageFailsOnlyForARowWithinTheLimit(t *testing.T) {
	for n, fails := range map[int]bool{49: false, 50: true, 3049: true, 3050: false} {
		query := fmt.Sprintf("SORTBY 1 @n LIMIT 50 3000 FILTER case(@n==%d,'x',1)*2", n)
		if total, _, err := firstPage(t, query, 2); (err != nil) != fails || !fails && total != 12000 {
			t.Errorf("%s: got %d and %v", query, total, err)
		}
	}
}
