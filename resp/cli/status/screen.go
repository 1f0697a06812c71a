package status

import (
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/laurocaetano/foxtail/cluster/nodestatus/report"
	"github.com/laurocaetano/foxtail/resp/health"
	"github.com/laurocaetano/foxtail/resp/launch"
)

// terminal is the output to which the status is printed.
type terminal struct {
	io.Writer
	styled    bool // the output supports ANSI colours and cursor movement
	isInPlace bool // on a styled terminal, each result replaces the previous one
}

func (t terminal) print(r *result) error { return t.draw(t.screen(&r.report, r.nodes)) }

func (t terminal) draw(text string) error {
	if t.styled && t.isInPlace {
		// The ANSI codes move the cursor home (H), and erase the rest of each line (K) and of the screen (J).
		text = "\x1b[H" + strings.ReplaceAll(text, "\n", "\x1b[K\n") + "\x1b[J"
	}
	_, err := io.WriteString(t, text)
	return err
}

// looks maps each severity level to its symbol and ANSI colour code.
var looks = map[health.Level]struct{ sign, colour string }{
	health.Well: {"✓", "32"}, health.Warning: {"▲", "33"}, health.Failure: {"✕", "31"},
}

// style returns text in an ANSI style. The text may quote users, so its own control characters become escapes.
func (t terminal) style(code, text string) string {
	text = launch.Printable(text)
	if !t.styled {
		return text
	}
	return "\x1b[" + code + "m" + text + "\x1b[0m"
}

func (t terminal) headline(level health.Level, text, aside string) string {
	look := looks[level]
	line := t.style("1;"+look.colour, look.sign+" "+text)
	if aside != "" {
		line += "  (" + launch.Printable(aside) + ")"
	}
	return line + "\n"
}

// screen returns the report, followed by the table of nodes if there are any.
func (t terminal) screen(r *health.Report, nodes []health.Node) string {
	if nodes == nil {
		return t.report(r)
	}
	return t.report(r) + "\n" + t.nodes(nodes)
}

// report returns the verdict, and then each finding with its steps.
func (t terminal) report(r *health.Report) string {
	var b strings.Builder
	b.WriteString(t.headline(r.Level, r.Headline, r.Votes))
	if r.Detail != "" {
		fmt.Fprintf(&b, "  %s\n", launch.Printable(r.Detail))
	}
	for _, trouble := range r.Troubles {
		// The verdict quotes the headline of a single warning.
		if len(r.Troubles) > 1 || !strings.HasSuffix(strings.ToLower(r.Headline), strings.ToLower(trouble.Headline)) {
			b.WriteString("\n" + t.finding(&trouble))
		}
		fmt.Fprintf(&b, "  %s\n", launch.Printable(trouble.Detail))
		for _, s := range trouble.Steps {
			fmt.Fprintf(&b, "  %s\n", launch.Printable(s.Text))
			if s.Command != "" {
				// The ANSI style 1 is bold.
				fmt.Fprintf(&b, "      %s\n", t.style("1", s.Command))
			}
		}
		if len(trouble.Steps) == 0 {
			fmt.Fprintf(&b, "  See %s in the manual.\n", trouble.Runbook)
		}
	}
	return b.String()
}

// finding returns the headline of a finding. A notice gets no check mark, which would read as "done".
func (t terminal) finding(f *health.Trouble) string {
	if f.Level == health.Well {
		return t.style("1", "• "+f.Headline) + "\n"
	}
	if f.Seconds > 0 {
		return t.headline(f.Level, f.Headline, "for "+duration(time.Duration(f.Seconds)*time.Second))
	}
	return t.headline(f.Level, f.Headline, "")
}

// column describes one column of the table of nodes.
type column struct {
	head string
	text func(n *health.Node) string // formats a cell; "" if the node did not report the value
}

var columns = []column{
	{"NODE", func(n *health.Node) string { return n.Name }},
	{"ROLE", role},
	{"SITE", site},
	{"STANDS IN FOR", func(n *health.Node) string { return n.VotesOf }},
	{"SHARD", func(n *health.Node) string { return decimal(n.Shard) }},
	{"PRIORITY", ifUp(func(n *health.Node) string { return decimal(n.LeaderPriority) })},
	{"LAG", func(n *health.Node) string { return ifSet(n.Lag, decimal) }},
	{"SYNC", func(n *health.Node) string { return ifSet(n.RaftFsyncMeanUsec, milliseconds) }},
	{"DISK FREE", func(n *health.Node) string { return ifSet(n.RaftDiskFreeBytes, health.Bytes) }},
	{"DATA", ifUp(dataSize)},
	{"PROCESS", ifUp(func(n *health.Node) string { return health.Bytes(n.UsedMemoryRSS) })},
	{"CLIENTS", ifUp(func(n *health.Node) string { return decimal(n.ConnectedClients) })},
	{"REQ/S", ifUp(func(n *health.Node) string { return decimal(n.InstantaneousOpsPerSec) })},
	{"UP FOR", ifUp(func(n *health.Node) string { return duration(time.Duration(n.UptimeInSeconds) * time.Second) })},
	{"VERSION", func(n *health.Node) string { return n.FoxtailVersion }},
}

// optionalColumns are shown only if some node needs them.
var optionalColumns = map[string]func(health.Node) bool{
	"SITE":          func(n health.Node) bool { return n.Site != "" },
	"STANDS IN FOR": func(n health.Node) bool { return n.VotesOf != "" },
	"SHARD":         func(n health.Node) bool { return n.Shard != 0 },
	"PRIORITY":      func(n health.Node) bool { return n.LeaderPriority > 0 },
}

func role(n *health.Node) string {
	if n.IsEmptied() {
		return "emptied"
	}
	if n.State != health.Up {
		return state(n)
	}
	if n.IsDemoted() {
		return n.Role + " (demoted)"
	}
	return n.Role
}

func site(n *health.Node) string {
	if n.IsStandby() {
		return n.Site + " (standby)"
	}
	return n.Site
}

// state returns up, silent, down, or unreachable for a node that is down but may still run.
func state(n *health.Node) string {
	if n.State == health.Down && n.Absence != health.Ended {
		return "unreachable"
	}
	return string(n.State)
}

// isUncounted reports whether a node is loading its data, which is counted only when it is complete.
func isUncounted(n *health.Node) bool {
	return n.Loading && n.Keys == 0
}

// dataSize formats the size of a node's data.
func dataSize(n *health.Node) string {
	if isUncounted(n) {
		return "loading"
	}
	return health.Bytes(n.UsedMemoryDataset)
}

// ifUp returns a column's function that leaves the cell empty for a node that has not replied.
func ifUp(text func(*health.Node) string) func(*health.Node) string {
	return func(n *health.Node) string {
		if n.State != health.Up {
			return ""
		}
		return text(n)
	}
}

func ifSet(figure report.Optional[int64], write func(int64) string) string {
	if !figure.IsSet {
		return ""
	}
	return write(figure.Value)
}

func milliseconds(usec int64) string { return fmt.Sprintf("%.1f ms", float64(usec)/1000) }

func decimal(n int64) string { return strconv.FormatInt(n, 10) }

// duration formats d with at most two units, such as "3 h 5 min".
func duration(d time.Duration) string {
	day := 24 * time.Hour
	switch {
	case d >= day:
		return fmt.Sprintf("%d d %d h", d/day, d%day/time.Hour)
	case d >= time.Hour:
		return fmt.Sprintf("%d h %d min", d/time.Hour, d%time.Hour/time.Minute)
	case d >= time.Minute:
		return fmt.Sprintf("%d min", d/time.Minute)
	}
	return fmt.Sprintf("%d s", d/time.Second)
}

// nodes formats the table of nodes, with one row per node. The name, the role and the site are left-aligned, and the
// other columns right-aligned.
func (t terminal) nodes(nodes []health.Node) string {
	var shown []tableColumn
	rows := make([][]cell, len(nodes))
	for i, c := range columns {
		isNeeded, isOptional := optionalColumns[c.head]
		if isOptional && !slices.ContainsFunc(nodes, isNeeded) {
			continue
		}

		shown = append(shown, tableColumn{head: c.head, isLeft: i < 3})
		for j := range nodes {
			rows[j] = append(rows[j], cellsOf(c.text(&nodes[j]))...)
		}
	}

	const roleAt = 1
	for j := range nodes {
		rows[j][roleAt].isAlarming = nodes[j].State != health.Up
	}
	return t.table(shown, rows)
}
