package main

import (
	"fmt"
	"slices"
	"time"
)

var recalls = [...]float64{0.95, 0.99}

const tableHead = `| set | | queries/s at 0.95 (EF) | at 0.99 | µs to insert | bytes: resident, counted |
|---|---|---|---|---|---|
`

// contender is a vector search implementation under comparison, loaded with a data set. Its search function runs all
// queries and returns their nearest neighbours.
type contender struct {
	name   string
	cost   cost
	search func(ef int) (found []int, took time.Duration, err error)

	efforts [len(recalls)]int // lowest EF found to reach each target in recalls; 0 if not reached
	best    float64           // the highest recall that was seen
}

// cost is the CPU time and memory needed to index a whole data set.
type cost struct {
	Insert            time.Duration // CPU time of all threads
	Resident, Counted int64         // bytes according to the operating system and to MEMORY USAGE
}

// recallOf returns the fraction of the true nearest neighbours that the queries found.
func recallOf(found, truth []int) float64 {
	hits := 0
	for i, n := range truth {
		if slices.Contains(found[i-i%wanted:][:wanted], n) {
			hits++
		}
	}
	return float64(hits) / float64(len(truth))
}

// findEfforts finds the search effort (EF) that reaches each target recall, by raising EF in steps of an eighth. It
// gives up when doubling EF has barely improved the recall.
func (who *contender) findEfforts(d *data) error {
	const stepsToDouble = 6
	var seen []float64
	for ef := wanted; ef <= 600 && who.efforts[len(recalls)-1] == 0; ef += ef / 8 {
		found, _, err := who.search(ef)
		if err != nil {
			return fmt.Errorf("%s: %w", who.name, err)
		}
		recall := recallOf(found, d.truth)
		who.best = max(who.best, recall)
		for i, goal := range recalls {
			if who.efforts[i] == 0 && recall >= goal {
				who.efforts[i] = ef
			}
		}
		if seen = append(seen, recall); ef > 64 && recall < seen[len(seen)-1-stepsToDouble]+0.001 {
			break
		}
	}
	return nil
}

// compare has the contenders search by turns, and prints a row with the medians of each.
func compare(d *data, all []*contender, rounds int) error {
	times := make([][len(recalls)][]time.Duration, len(all))
	for range rounds {
		for r := range recalls {
			for i, who := range all {
				// An effort of 0 means that the contender never reached this recall.
				if who.efforts[r] == 0 {
					continue
				}
				_, took, err := who.search(who.efforts[r])
				times[i][r] = append(times[i][r], took)
				if err != nil {
					return fmt.Errorf("%s: %w", who.name, err)
				}
			}
		}
	}

	for i, who := range all {
		fmt.Printf("| %s | %s |", d.name, who.name)
		for r, took := range times[i] {
			slices.Sort(took)
			if len(took) == 0 {
				fmt.Printf(" ends at %.3f |", who.best)
			} else {
				fmt.Printf(" %.0f (%d) |", queries/took[len(took)/2].Seconds(), who.efforts[r])
			}
		}

		n := int64(d.count)
		fmt.Printf(" %d | %d", who.cost.Insert.Microseconds()/n, who.cost.Resident/n)
		if who.cost.Counted > 0 {
			fmt.Printf(", %d", who.cost.Counted/n)
		}
		fmt.Println(" |")
	}
	return nil
}
