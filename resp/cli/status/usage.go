package status

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/laurocaetano/foxtail/resp/health"
	"github.com/laurocaetano/foxtail/resp/launch"
)

// ratePeriod is the time between the two reports from which --usage computes its rates.
const ratePeriod = 300 * time.Millisecond

// usageSample is the usage of a cluster at one time.
type usageSample struct {
	health.Usage
	at time.Time
}

// withUsage returns the result with the usage that the asked node reports. If that node refuses the request, as the
// previous release does, the usage comes from the status, and names the nodes whose users it lacks.
func (a asker) withUsage(ctx context.Context, r result) result {
	if !a.wantsUsage || r.asked == nil {
		return r
	}

	at := time.Now()
	nodes, err := readNodes(ctx, r.asked, "RAFT", "STATUS", "USAGE")
	if err != nil {
		nodes = r.nodes
	}
	r.usage = &usageSample{health.UsageOf(nodes), at}
	return r
}

// showUsage prints the usage once.
func (a asker) showUsage(ctx context.Context, screen terminal) int {
	r := a.withUsage(ctx, a.askAll(ctx))
	out := usageTables{terminal: screen, previous: r.usage}
	if r.usage != nil {
		select {
		case <-ctx.Done():
			return exitFailure
		case <-time.After(time.Until(r.usage.at.Add(ratePeriod))):
		}
		r = a.withUsage(ctx, r)
	}

	if err := out.print(&r); err != nil {
		return exitFailure
	}
	return r.exitCode()
}

// usageTables is the output of --usage.
type usageTables struct {
	terminal
	previous *usageSample // nil until there is a sample
}

func (t *usageTables) print(r *result) error {
	previous := t.previous
	t.previous = r.usage
	if r.usage == nil {
		return t.terminal.print(r)
	}

	var paragraphs []string
	if r.report.Level != health.Well { // The verdict explains the exit code.
		paragraphs = append(paragraphs, t.headline(r.report.Level, r.report.Headline, ""))
	}
	period := periodBetween(previous, r.usage)
	paragraphs = append(paragraphs, t.databases(r.usage, period), t.users(r.usage, period))
	if notes := notesOn(&r.usage.Usage); notes != "" {
		paragraphs = append(paragraphs, notes)
	}
	return t.draw(strings.Join(paragraphs, "\n"))
}

// period is the time since an earlier sample. The zero period has no rates.
type period struct {
	seconds   float64
	databases map[int]health.DatabaseUsage // as of the earlier sample
	users     map[string]health.UserUsage
}

// periodBetween returns the zero period if earlier is nil, or if the samples count different nodes or a node has
// restarted. The difference of the sums would then include the whole history of a node.
func periodBetween(earlier, later *usageSample) period {
	if earlier == nil || later.HistorySeconds < earlier.HistorySeconds ||
		!slices.Equal(earlier.Uncounted, later.Uncounted) ||
		!slices.Equal(earlier.UncountedShards, later.UncountedShards) {
		return period{}
	}

	p := period{later.at.Sub(earlier.at).Seconds(), map[int]health.DatabaseUsage{}, map[string]health.UserUsage{}}
	for _, db := range earlier.Databases {
		p.databases[db.DB] = db
	}
	for _, user := range earlier.Users {
		p.users[user.Name] = user
	}
	return p
}

// rate formats the growth of a counter per second. The result is empty if the rate is unknown, as after a reset.
func (p period) rate(earlier, later int64, write func(int64) string) string {
	if p.seconds == 0 || later < earlier {
		return ""
	}
	return write(int64(math.Round(float64(later-earlier) / p.seconds)))
}

func (t *usageTables) databases(u *usageSample, p period) string {
	columns := []tableColumn{
		{head: "DB", isLeft: true}, {head: "KEYS"}, {head: "DATA"}, {head: "LIMIT"}, {head: "POLICY", isLeft: true},
		{head: "HITS"}, {head: "EVICTED/S"}, {isLeft: true},
	}
	var rows [][]cell
	for _, db := range u.Databases {
		var limit, hits, state string
		if db.MaxmemoryBytes > 0 {
			limit = health.Bytes(db.MaxmemoryBytes)
		}
		if reads := db.Hits + db.Misses; reads > 0 {
			hits = fmt.Sprintf("%d %%", 100*db.Hits/reads)
		}
		if db.Full {
			state = "full"
		}

		row := cellsOf(strconv.Itoa(db.DB), grouped(db.Keys), health.Bytes(db.Bytes), limit, db.Policy, hits,
			p.rate(p.databases[db.DB].Evicted, db.Evicted, grouped))
		rows = append(rows, append(row, cell{text: state, isAlarming: db.Full}))
	}
	return t.table(columns, rows)
}

// users formats the table of users, with the busiest user first.
func (t *usageTables) users(u *usageSample, p period) string {
	recentCommands := func(user health.UserUsage) int64 { return user.Commands - p.users[user.Name].Commands }
	users := slices.SortedStableFunc(slices.Values(u.Users), func(a, b health.UserUsage) int {
		return cmp.Compare(recentCommands(b), recentCommands(a))
	})

	columns := []tableColumn{
		{head: "USER", isLeft: true}, {head: "CLIENTS"}, {head: "REQ/S"}, {head: "IN/S"}, {head: "OUT/S"},
		{head: "PASSWORDS", isLeft: true},
	}
	var rows [][]cell
	for _, user := range users {
		was := p.users[user.Name]
		rows = append(rows, cellsOf(user.Name, grouped(user.Connections), p.rate(was.Commands, user.Commands, grouped),
			p.rate(was.BytesIn, user.BytesIn, health.Bytes), p.rate(was.BytesOut, user.BytesOut, health.Bytes),
			user.PasswordsText(u.at)))
	}
	return t.table(columns, rows)
}

// notesOn returns the notes below the tables, which name the uncounted shards and nodes, and how old the history is.
func notesOn(u *health.Usage) (lines string) {
	for _, note := range []string{u.UncountedShardsText(), u.UncountedText(), u.HistoryText()} {
		if note != "" {
			lines += launch.Printable(note) + "\n"
		}
	}
	return lines
}

// grouped formats a count with a comma between its thousands.
func grouped(n int64) string {
	if n < 1000 {
		return decimal(n)
	}
	return fmt.Sprintf("%s,%03d", grouped(n/1000), n%1000)
}
