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

// contender has all vectors of a set, and finds the wanted nearest for all queries.
type contender struct {
	name   string
	cost   cost
	search func(ef int) (found []int, took time.Duration, err error)

	efforts [len(recalls)]int // the least EF for each recall; 0: none
	best    float64           // the highest recall that was seen
}

// cost is what all vectors take.
type cost struct {
	Insert            time.Duration // of all processors
	Resident, Counted int64         // bytes by the system; by MEMORY USAGE
}

// recallOf returns how much of the truth was found.
func recallOf(found, truth []int) float64 {
	hits := 0
	for i, n := range truth {
		if slices.Contains(found[i-i%wanted:][:wanted], n) {
			hits++
		}
	}
	return float64(hits) / float64(len(truth))
}

// findEfforts raises EF by an eighth at a time. It gives up when twice the EF has found hardly more.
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
				if who.efforts[r] == 0 {
					continue
				}
				_, took, err := who.search(who.efforts[r])
				if times[i][r] = append(times[i][r], took); err != nil {
					return fmt.Errorf("%s: %w", who.name, err)
				}
			}
		}
	}
	for i, who := range all {
		fmt.Printf("| %s | %s |", d.name, who.name)
		for r, took := range times[i] {
			if slices.Sort(took); len(took) == 0 {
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
