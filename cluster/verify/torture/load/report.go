package load

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Report holds the statistics of a workload, and the problems that it has found.
type Report struct {
	Acknowledged, Refused, Uncertain int // numbers of writes, by outcome
	Reads                            int
	Histories, Calls, Undecided      int
	Published, Heard                 int            // pub/sub messages sent and received
	Reread                           int            // finished keys that were read again
	Changes                          int            // entries read from the counter's change stream
	Locks                            int            // locks acquired
	Transactions                     int            // finished multi-key transactions
	Queries                          int            // search queries that an existing index answered
	VectorQueries                    int            // vector queries that returned a result
	Jobs, JobsRepeated               int            // jobs that workers received, and further deliveries of those jobs
	JobsLost                         int            // acknowledged jobs that Verify found neither received nor queued
	Errors                           map[string]int // error replies by code
	Problems                         []string       // descriptions of the first violations found
	ProblemsCount                    int
}

// Report returns a copy of the current statistics and problems.
func (l *Load) Report() Report {
	vectorQueries := l.vectors.answered()
	l.searched.mu.Lock()
	defer l.searched.mu.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	r := l.report
	r.Queries = l.searched.history.Answered
	r.VectorQueries = vectorQueries
	r.Errors = maps.Clone(r.Errors)
	r.Problems = slices.Clone(r.Problems)
	return r
}

// Bad returns an error if a check has failed, if a check was inconclusive, or if nothing was checked.
func (r Report) Bad() error {
	switch {
	case r.ProblemsCount > 0:
		return fmt.Errorf("%d problems, the first ones:\n  %s", r.ProblemsCount, strings.Join(r.Problems, "\n  "))
	case r.Undecided > 0:
		return fmt.Errorf("%d histories were too hard to check", r.Undecided)
	case r.Calls == 0 || r.Reread == 0 || r.Transactions == 0:
		return fmt.Errorf("nothing was checked: %d calls, %d transactions, %d keys read again", r.Calls, r.Transactions, r.Reread)
	}
	return nil
}

// String is the report in a few lines.
func (r Report) String() string {
	var codes []string
	for _, code := range slices.Sorted(maps.Keys(r.Errors)) {
		codes = append(codes, fmt.Sprintf("%s %d", code, r.Errors[code]))
	}
	return fmt.Sprintf(`operations   %d: %d writes acknowledged, %d refused, %d of unknown outcome; %d reads
checked      %d transactions over several keys; %d histories of %d calls, %d messages received of %d sent; %d changes followed; %d locks; %d keys read again
searched     %d queries of indexes, %d of vector sets
jobs         %d done, %d repeats, %d lost
errors       %s`, r.Acknowledged+r.Refused+r.Uncertain+r.Reads, r.Acknowledged, r.Refused, r.Uncertain, r.Reads,
		r.Transactions, r.Histories, r.Calls, r.Heard, r.Published, r.Changes, r.Locks, r.Reread, r.Queries,
		r.VectorQueries, r.Jobs, r.JobsRepeated, r.JobsLost, strings.Join(codes, ", "))
}
