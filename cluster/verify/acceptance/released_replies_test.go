package acceptance

import (
	"flag"
	"fmt"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/engine/transcript"
	"github.com/laurocaetano/foxtail/resp/client"
)

var recordReplies = flag.Bool("record-replies", false, "build the last release, and record its replies")

const (
	repliesFile     = "testdata/released/replies.txt"
	differencesFile = "testdata/released/differences.txt"
)

// The current version must answer a recorded session exactly as the last release did, because applications compare
// replies and error texts. The replies were recorded from the released binary, so the test does not need to build it.
// Every difference must be listed with its reason. repliesFile and differencesFile each explain their own format.
func TestReleasedReplies(t *testing.T) {
	t.Parallel()
	if *recordReplies {
		recordSession(t)
	}
	session, differences := readExchanges(t, repliesFile), readExchanges(t, differencesFile)
	conn := startForSession(t, harness.NewNode(t, "today's version", "--appendonly", "no"), engine.Level)
	today := func(x *exchange) string { return x.send(t, conn) }
	for _, problem := range compareReplies(session, differences, today) {
		t.Error(problem)
	}
}

// exchange is one request of the session, with its reply.
type exchange struct {
	line     int
	comments string // the comments and blank lines before the request
	request  string // includes the leading mark, such as "~"
	reply    string
	reason   string // the last comment since the last blank line
}

// compareReplies replays the session. It returns the differences that are not listed, and the listed differences that
// no longer occur.
func compareReplies(session, differences []*exchange, today func(*exchange) string) (problems []string) {
	isUsed := map[[2]string]bool{} // The key is the request and the current version's reply.
	for _, d := range differences {
		isUsed[[2]string{d.request, d.reply}] = false
	}
	for _, x := range session {
		got := today(x)
		if got == x.reply {
			continue
		}
		if _, isPermitted := isUsed[[2]string{x.request, got}]; isPermitted {
			isUsed[[2]string{x.request, got}] = true
		} else {
			problems = append(problems, fmt.Sprintf("%s:%d: %s\nreleased: %s\ntoday:    %s\n"+
				"Restore the reply, or give the reason in %s",
				repliesFile, x.line, x.request, x.reply, got, differencesFile))
		}
	}
	for _, d := range differences {
		switch {
		case d.reason == "":
			problems = append(problems, fmt.Sprintf("%s:%d: the difference has no reason", differencesFile, d.line))
		case !isUsed[[2]string{d.request, d.reply}]:
			problems = append(problems, fmt.Sprintf("%s:%d: the difference does not occur", differencesFile, d.line))
		}
	}
	return problems
}

// startForSession starts a node, and connects to it once the node uses the feature level.
func startForSession(t *testing.T, n *harness.Node, level int) *harness.Conn {
	t.Helper()
	n.Start()
	n.WaitReady()
	n.WaitFor("the feature level", func() error { return uses(n, level) })
	conn, err := harness.Dial(n.Addr())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	conn.Timeout = harness.WaitMax
	return conn
}

// varying matches IDs and numbers, which are not compared in the replies to requests that are marked with "~".
var varying = regexp.MustCompile(`[0-9a-f]{16,}|[0-9]+`)

// send sends the request, and returns the reply in the notation of repliesFile.
func (x *exchange) send(t *testing.T, conn *harness.Conn) string {
	t.Helper()
	words, err := transcript.SplitArgs(x.request[2:])
	if err != nil {
		t.Fatalf("%s:%d: %v", repliesFile, x.line, err)
	}
	args := make([]string, len(words))
	for i, word := range words {
		args[i] = string(word)
	}
	v, err := conn.Do(args...)
	if err != nil {
		t.Fatalf("%s:%d: %v", repliesFile, x.line, err)
	}
	if x.request[0] == '~' {
		return varying.ReplaceAllString(replyText(v), "N")
	}
	return replyText(v)
}

// replyText returns a reply on one line, with the RESP type of each value.
func replyText(v client.Value) string {
	kind := string(rune(v.Kind))
	switch {
	case v.Null:
		return kind + "nil"
	case v.Kind == client.Integer || v.Kind == client.Bool:
		return kind + strconv.FormatInt(v.Int, 10)
	case v.Kind == client.Array || v.Kind == client.Map || v.Kind == client.Set || v.Kind == client.Push:
		elems := make([]string, len(v.Elems))
		for i, elem := range v.Elems {
			elems[i] = replyText(elem)
		}
		return kind + "[" + strings.Join(elems, " ") + "]"
	}
	return kind + v.Format + strconv.Quote(v.Str)
}

func readExchanges(t *testing.T, path string) []*exchange {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	list, err := parseExchanges(string(text))
	if err != nil {
		t.Fatalf("%s: %v", path, err)
	}
	return list
}

func parseExchanges(text string) (list []*exchange, err error) {
	var comments, reason string
	for i, line := range strings.Split(strings.TrimSuffix(text, "\n"), "\n") {
		switch {
		case line == "" || line[0] == '#':
			comments, reason = comments+line+"\n", line
		case strings.HasPrefix(line, "> ") || strings.HasPrefix(line, "~ "):
			list = append(list, &exchange{line: i + 1, comments: comments, request: line, reason: reason})
			comments = ""
		case strings.HasPrefix(line, "  ") && len(list) > 0:
			list[len(list)-1].reply = line[2:]
		default:
			return nil, fmt.Errorf("line %d is neither a request, a reply nor a comment", i+1)
		}
	}
	return list, nil
}

// recordSession builds the last release, and rewrites the session with the replies of that program.
func recordSession(t *testing.T) {
	t.Helper()
	r := lastRelease()
	n := harness.NewNode(t, "version "+r.version(), "--appendonly", "no")
	n.Exe = build(t, r.commit)
	conn := startForSession(t, n, r.level)
	var out strings.Builder
	for _, x := range readExchanges(t, repliesFile) {
		fmt.Fprintf(&out, "%s%s\n  %s\n", x.comments, x.request, x.send(t, conn))
	}
	if err := os.WriteFile(repliesFile, []byte(out.String()), 0o644); err != nil {
		t.Fatal(err)
	}
}

func TestOnlyListedDifferencesArePermitted(t *testing.T) {
	for _, tc := range []struct{ name, today, differences, problem string }{
		{"the same reply", "old", "", ""},
		{"a changed reply", "new", "", "Restore the reply"},
		{"a listed change", "new", "# Reason.\n> GET a\n  new", ""},
		{"another change than the listed one", "newer", "# Reason.\n> GET a\n  new", "Restore the reply"},
		{"a change without a reason", "new", "# Heading.\n\n> GET a\n  new", "has no reason"},
		{"a change that is undone", "old", "# Reason.\n> GET a\n  new", "does not occur"},
	} {
		session := []*exchange{{request: "> GET a", reply: "old"}}
		differences, err := parseExchanges(tc.differences)
		if err != nil {
			t.Fatal(err)
		}
		got := strings.Join(compareReplies(session, differences, func(*exchange) string { return tc.today }), "\n")
		if !strings.Contains(got, tc.problem) || (got == "") != (tc.problem == "") {
			t.Errorf("%s: got the problems %q, want %q", tc.name, got, tc.problem)
		}
	}
}
