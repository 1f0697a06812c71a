package everything

import (
	"cmp"
	"slices"
	"strings"
)

// family is a group of benchmark cases (rows) that use the same data. Each case is measured at each of the sizes.
type family struct {
	fill  string // command template that creates the main key, k%k
	other string // command template that creates a second key, o%k, for the rows that use it
	sizes []size
	rows  []row
}

// size is the amount of data of a workload.
type size struct {
	label string
	n     int    // %N: elements or bytes per key
	keys  int    // 1, or a multiple of the number of connections, so that one connection sends all requests of a key
	text  string // replaces %T in command templates
}

// row is the benchmark case of one operation. All string fields except name are command templates (see template). Only
// the commands in send and waiter are measured.
type row struct {
	name string // default: the first word of send
	send string

	setup   string // runs once for each key, after the family's fill
	value   string // runs once; Foxtail's reply is %v for both servers
	connect string // runs once on each connection

	// before and after are unmeasured commands that keep the data in a steady state. They run once per operation,
	// before and after each batch of measured operations (a pass). If the row uses %j or %n, a pass has many
	// operations per key; otherwise it has one.
	before, after string

	waiter string // a blocking command on another connection, which the command in send unblocks
	listen string // the command of %N subscribers, each of which gets one message per operation
	plain  string // the baseline is this request to Foxtail, instead of send to the reference server

	zero bool // a reply may be nil, empty, zero or negative, which otherwise means that the operation found no data
}

// refill is a special value of row.before that deletes the key and recreates it with the commands in family.fill.
const refill = "refill"

// workload is a benchmark case combined with one data size.
type workload struct {
	row
	size
}

func families() []family {
	return slices.Concat(stringFamilies, collectionFamilies, sortedFamilies, keyFamilies(), scriptFamilies,
		messageFamilies, documentFamilies)
}

// workloads returns every row at each of its sizes.
func workloads() (all []workload) {
	for _, f := range families() {
		for _, r := range f.rows {
			command, _, _ := strings.Cut(r.send, " ")
			name := cmp.Or(r.name, command)
			// In a template, k%k is the operation's main key. The second key, o%k, is created only for rows that use
			// it.
			if r.before == refill {
				r.before = "DEL k%k; " + f.fill
			}
			if strings.Contains(r.send+r.before, " o%k") {
				r.setup = f.other + "; " + r.setup
			}
			r.setup = f.fill + "; " + r.setup
			for _, s := range f.sizes {
				r.name = name + ", " + s.label
				all = append(all, workload{r, s})
			}
		}
	}
	return all
}

// passLimit returns the maximum number of measured operations in one batch, between the preparing commands (w.before)
// and the cleanup commands (w.after).
func (w workload) passLimit() int {
	switch all := w.before + w.send + w.after; {
	case all == w.send:
		return 200_000
	case strings.Contains(all, "%j") || strings.Contains(all, "%n"):
		return max(w.keys, 2000)
	}
	return w.keys
}

// elements returns the two standard collection sizes: 10 elements, which fit the packed encoding, and 1000, which do
// not.
func elements(kind string) []size {
	return []size{{label: kind + " of 10", n: 10, keys: 2000}, {label: kind + " of 1000", n: 1000, keys: 20}}
}
