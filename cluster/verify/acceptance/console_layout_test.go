//go:build integration

package acceptance

import (
	"context"
	"flag"
	"fmt"
	"log/slog"
	"math"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/laurocaetano/foxtail/cluster/node"
	"github.com/laurocaetano/foxtail/cluster/node/web"
	"github.com/laurocaetano/foxtail/cluster/nodestatus"
	"github.com/laurocaetano/foxtail/cluster/nodestatus/report"
	"github.com/laurocaetano/foxtail/resp/client"
	started "github.com/laurocaetano/foxtail/resp/launch"
)

var screenshots = flag.String("screenshots", "", "directory for pictures of the console, the manual's among them")

// scene is a fake cluster for the web console to display. It implements web.Node.
type scene struct {
	name    string
	host    string // the format of a node's host name, with %d for the node's number
	shards  int    // the number of shards, which have three nodes each
	age     int64  // in seconds
	started started.Launch
	absent  troubles // the reason why a node is unreachable, by node number
	client  string
}

func (scene) Ready(context.Context) error { return nil }
func (scene) DiskBytes() int64            { return 0 }

func (s scene) Ask(_ context.Context, _ string, commands ...[]string) (replies []client.Value, err error) {
	now := time.Now().Unix()
	for _, c := range commands {
		replies = append(replies, map[string]client.Value{
			"RAFT STATUS":   s.status(),
			"RAFT HISTORY":  s.history(now),
			"INFO server":   {Str: "raft_node_id:" + nodeID(1)},
			"INFO keyspace": {Str: "db0:keys=123456789,expires=123456789,avg_ttl=86000000\r\n"},
			"CONFIG GET":    valueOf("slowlog-log-slower-than", "10000"),
			"CLIENT LIST":   {Str: "addr=10.0.0.9:5 name=" + s.client + " lib-name=go-redis(,go1.26.8) lib-ver=9.7\n"},
			"SLOWLOG GET": valueOf(valueOf(1, now, 1234567, valueOf("EVAL", strings.Repeat("return_1;", 40)),
				"10.0.0.9:5", s.client)),
		}[c[0]+" "+c[1]])
	}
	return replies, nil
}

func nodeID(number int) string { return fmt.Sprint("b1d0c2f97a6e4583c0d94e1f6a7b8c9d0e1f2a3", number) }

func valueOf(elems ...any) (v client.Value) {
	for _, e := range elems {
		switch e := e.(type) {
		case client.Value:
			v.Elems = append(v.Elems, e)
		case int:
			v.Elems = append(v.Elems, client.Value{Int: int64(e), Str: fmt.Sprint(e)})
		case int64:
			v.Elems = append(v.Elems, client.Value{Int: e, Str: fmt.Sprint(e)})
		default:
			v.Elems = append(v.Elems, client.Value{Str: fmt.Sprint(e)})
		}
	}
	return v
}

// status returns the scene's reply to RAFT STATUS, in which the second node of each shard is the leader.
type troubles map[int]nodestatus.Trouble

var portClosed = nodestatus.Trouble{Cause: nodestatus.PortClosed, Text: "connection refused"}

func (s scene) status() (v client.Value) {
	for i := 1; i <= 3*s.shards; i++ {
		shard, leader, role := (i+2)/3, (i+2)/3*3-1, "follower"
		f := []any{"id", nodeID(i), "address", fmt.Sprintf(s.host, i) + ":6379", "number", i, "voter", 1,
			"launch", s.started}
		if s.name == "long" && i <= 2 {
			f = append(f, "name", fmt.Sprint(strings.Repeat("checkout_", 7), i))
		}
		if s.shards > 1 {
			f = append(f, "shard", shard, "slots", fmt.Sprintf("%d-%d", (shard-1)*5461, shard*5461-1))
		}
		if why, isAbsent := s.absent[i]; isAbsent {
			v.Elems = append(v.Elems, valueOf(append(f, "state", "down", "role", role, "trouble", why.Text,
				"trouble_cause", string(why.Cause), "down_seconds", 720, "lag", 1204118)...))
			continue
		}
		if i == leader {
			role = "leader"
			f = append(f, fmt.Sprint("raft_group_", shard),
				fmt.Sprintf("term=2,leader=%d,commit=9,voters=%d:9:0+%[1]d:9:0+%[3]d:9:0", i, i-1, i+1))
		}
		v.Elems = append(v.Elems, valueOf(append(f, "state", "up", "role", role, "lag", 0, "raft_leader", leader,
			"leader_seconds", min(s.age, 715), "uptime_in_seconds", s.age, "foxtail_version", node.Version,
			"serving_reads", "ok", "serving_writes", "ok",
			"aof_enabled", 1, "appendfsync", "always", "raft_fsync_mean_usec", 700, "raft_fsync_worst_usec", 4100,
			"raft_disk_free_bytes", int64(212<<30), "used_memory_rss", int64(11<<30), "maxmemory", int64(16<<30),
			"connected_clients", 200+i, "usage_users", 1,
			fmt.Sprint("database_", shard), report.Format(nodestatus.DatabaseUsage{
				Keys: 123456789, Bytes: 10 << 30, Maxmemory: 12 << 30, Policy: "volatile-random", Hits: 93, Misses: 7,
			}),
			"usage_of:"+s.client, nodestatus.UserUsage{
				Connections: 200, Passwords: []nodestatus.PasswordUsage{{}, {Connections: 200, LastLoginMs: 1}},
			})...))
	}
	return v
}

func (s scene) history(now int64) client.Value {
	var samples, events client.Value
	for at := (now-min(s.age, 3600))/10*10 + 10; at <= now; at += 10 {
		wave := math.Sin(float64(at-now)/500) + math.Sin(float64(at-now)/17)/8
		requests := int64(250_000 + 40_000*wave)
		samples.Elems = append(samples.Elems, valueOf(at, requests, requests/4, 0, 0, 400, 10<<30-(now-at)<<17,
			340, int64(3900+900*wave), int64(7300+900*wave)))
	}
	if len(s.absent) > 0 {
		events = valueOf(valueOf((now-2400)*1000, "snapshot", nodeID(2), "6335076761", "", ""),
			valueOf((now-720)*1000, "down", nodeID(3), "", "", ""), valueOf((now-715)*1000, "leader", nodeID(2), "", "", ""))
	}
	return valueOf("samples", samples, "events", events)
}

// cutOff is a script that lists the texts and buttons that overflow the window or their container, or overlap other
// text.
const cutOff = `(() => {
	const found = [], seen = [], walk = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT);
	const page = document.documentElement;
	if (page.scrollWidth > page.clientWidth) found.push('the page is ' + page.scrollWidth + ' wide');
	while (walk.nextNode()) {
		const text = walk.currentNode, e = text.parentElement, range = document.createRange();
		if (!text.data.trim() || e.closest('script, noscript, title')) continue;
		range.selectNodeContents(text);
		for (const r of e.matches('button') ? e.getClientRects() : range.getClientRects()) {
			for (let up = e.parentElement; up; up = up.parentElement) {
				const b = up.getBoundingClientRect(), clips = getComputedStyle(up).overflow !== 'visible';
				if (!clips && !up.matches('body, section, .verdict, .command, .charts > div')) continue;
				if (r.left < b.left - 1 || r.right > b.right + 1 || r.top < b.top - 3 || r.bottom > b.bottom + 3)
					found.push(text.data + ' is outside ' + up.nodeName);
			}
			for (const [o, other] of seen)
				if (Math.min(r.right, o.right) - Math.max(r.left, o.left) > 1 &&
					Math.min(r.bottom, o.bottom) - Math.max(r.top, o.top) > 5)
					found.push(text.data + ' is on ' + other);
			seen.push([r, text.data]);
		}
	}
	return found.join('\n');
})()`

// chartsAreFull is a JavaScript expression that is true if the main curve of each chart spans most of the chart's
// width.
const chartsAreFull = `[...document.querySelectorAll('.chart')].every(c =>
	c.querySelector('.main').getBBox().width > .7 * c.querySelector('line').getBBox().width)`

func TestConsoleLayoutHasNoClippedOrOverlappingText(t *testing.T) {
	t.Parallel()
	b := newTab(t)
	const (
		month = 30 * 86400
		long  = "foxtail-sessions-production-%d.foxtail-nodes.zone-%[1]d.svc.cluster.local"
	)
	timedOut := nodestatus.Trouble{Cause: nodestatus.TimedOut, Text: "timed out"}
	foreign := nodestatus.Trouble{Cause: nodestatus.BadCertificate,
		Text: "its certificate is not signed by an authority that this node knows"}
	service := started.Launch{By: started.Systemd, Name: "foxtail"}
	byHand := started.Launch{By: started.Hand, Program: "/opt/" + strings.Repeat("foxtail", 20), Dir: "/data"}
	for _, s := range []scene{
		{"young", "10.0.0.%d", 1, 45, byHand, nil, "shop"},
		{"manual", "fox%d.example.org", 1, month, service, troubles{3: portClosed}, "shop"},
		{"shards", "fox%d.example.org", 3, 400, service, nil, "shop"},
		{"long", long, 3, month, byHand, troubles{3: foreign, 4: portClosed, 6: timedOut},
			strings.Repeat("checkout_worker_", 8)},
	} {
		server := httptest.NewServer(web.NewServer(s, slog.New(slog.DiscardHandler), nil).Handler)
		t.Cleanup(server.Close)
		b.do(chromedp.Navigate(server.URL))
		b.until(`document.querySelector('#keys')`)
		if s.name == "manual" {
			b.do(chromedp.EmulateViewport(1240, 960))
			b.picture("console", false)
		}
		// DejaVu Sans and Verdana are the widest common system fonts.
		for _, font := range []string{"", "DejaVu Sans, Verdana"} {
			for _, width := range []int64{360, 1000, 1181, 1280, 1400} {
				b.do(chromedp.EmulateViewport(width, 900))
				b.text(fmt.Sprintf("document.body.style.fontFamily = %q", font))
				if found := b.text("draw(); " + cutOff); found != "" {
					t.Errorf("%s at %d pixels, with the font %q:\n%s", s.name, width, font, found)
				}
				b.picture(fmt.Sprint(s.name, "-", width, font[:min(len(font), 1)]), true)
			}
		}
		b.until(chartsAreFull)
		b.until(`/Process\smemory[^]*Data size/.test(document.body.innerText)`)
	}
	b.hasNoErrors()
}

// text evaluates JavaScript in the page and returns the resulting string.
func (b *tab) text(script string) string {
	b.t.Helper()
	text, err := chromedp.Run(b.ctx, chromedp.Evaluate[string](script))
	if err != nil {
		b.t.Fatal(err)
	}
	return text
}

// picture saves a screenshot of the whole page or of its visible part, if the flag -screenshots is set.
func (b *tab) picture(name string, whole bool) {
	b.t.Helper()
	if *screenshots == "" {
		return
	}
	b.text("draw(); ''")
	take := chromedp.CaptureScreenshot()
	if whole {
		take = chromedp.FullScreenshot(100)
	}
	png, err := chromedp.Run(b.ctx, take)
	if err == nil {
		err = os.WriteFile(filepath.Join(*screenshots, name+".png"), png, 0o644)
	}
	if err != nil {
		b.t.Fatal(err)
	}
}
