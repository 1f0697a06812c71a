package acceptance

import (
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/engine/transcript"
	"github.com/laurocaetano/foxtail/resp/client"
)

var recordReplies = flag.Bool("record-replies", false, "record the replies of each released version that lacks one")

const (
	repliesFile     = "testdata/released/replies.txt"
	differencesFile = "testdata/released/differences.txt"
)

// The current version must answer a recorded session exactly as each released version did, because applications compare
// replies and error texts. The replies were recorded from the released binaries, so the test does not need to build
// them. Every difference must be listed with its reason. repliesFile and differencesFile each explain their own format.
func TestReleasedReplies(t *testing.T) {
	t.Parallel()
	if *recordReplies {
		recordSession(t)
	}
	session, differences := readExchanges(t, repliesFile), readExchanges(t, differencesFile)
	for _, r := range releases {
		t.Run("version "+r.version(), func(t *testing.T) {
			conn := startForSession(t, harness.NewNode(t, "today's version", "--appendonly", "no"), engine.Level)
			today := func(x *exchange) string { return x.send(t, conn) }
			for _, problem := range compareReplies(session, differences, r.level, today) {
				t.Error(problem)
			}
		})
	}
}

// exchange is one request of the session, with the reply of each released version, keyed by feature level.
type exchange struct {
	line     int
	comments string // the comments and blank lines before the request
	request  string // includes the leading mark, such as "~"
	replies  map[int]string
	reason   string // the last comment since the last blank line
}

// compareReplies replays the session of the release with the given level. It returns the differences that are not
// listed, and the listed differences that no longer occur.
func compareReplies(session, differences []*exchange, level int, today func(*exchange) string) (problems []string) {
	isUsed := map[[2]string]bool{} // The key is the request and the current version's reply.
	for _, d := range differences {
		if reply, ok := d.replies[level]; ok {
			isUsed[[2]string{d.request, reply}] = false
		}
	}
	for _, x := range session {
		want, ok := x.replies[level]
		if !ok {
			problems = append(problems, fmt.Sprintf("%s:%d: no reply: use -record-replies", repliesFile, x.line))
			continue
		}
		if x.isNewerThan(level) {
			continue // The release lacked this command, so running it would change the data for later requests.
		}
		got := today(x)
		if _, isPermitted := isUsed[[2]string{x.request, got}]; got != want && isPermitted {
			isUsed[[2]string{x.request, got}] = true
		} else if got != want {
			problems = append(problems, fmt.Sprintf("%s:%d: %s\nreleased: %s\ntoday:    %s\n"+
				"Restore the reply, or give the reason in %s",
				repliesFile, x.line, x.request, want, got, differencesFile))
		}
	}
	for _, d := range differences {
		switch reply, ok := d.replies[level]; {
		case !ok:
		case d.reason == "":
			problems = append(problems, fmt.Sprintf("%s:%d: the difference has no reason", differencesFile, d.line))
		case !isUsed[[2]string{d.request, reply}]:
			problems = append(problems, fmt.Sprintf("%s:%d: the difference does not occur", differencesFile, d.line))
		}
	}
	return problems
}

// isNewerThan reports whether the request's command was added after the release with the given level.
func (x *exchange) isNewerThan(level int) bool {
	isUnknown := func(reply string) bool {
		return strings.HasPrefix(reply, `-"ERR unknown command`) || strings.HasPrefix(reply, `-"ERR unknown subcommand`)
	}
	return isUnknown(x.replies[level]) && !isUnknown(x.replies[releases[len(releases)-1].level])
}

// startForSession starts a node, and connects to it once the node uses the feature level.
func startForSession(t *testing.T, n *harness.Node, level int) *harness.Conn {
	t.Helper()
	n.Start()
	n.WaitReady()
	if level > 1 { // Version 0.1 does not report a feature level.
		n.WaitFor("the feature level", func() error { return uses(n, level) })
	}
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

var replyLine = regexp.MustCompile(`^  (\d+)(?:-(\d+))? (.+)$`)

func parseExchanges(text string) (list []*exchange, err error) {
	var comments, reason string
	for i, line := range strings.Split(strings.TrimSuffix(text, "\n"), "\n") {
		switch m := replyLine.FindStringSubmatch(line); {
		case line == "" || line[0] == '#':
			comments, reason = comments+line+"\n", line
		case strings.HasPrefix(line, "> ") || strings.HasPrefix(line, "~ "):
			list = append(list, &exchange{i + 1, comments, line, map[int]string{}, reason})
			comments = ""
		case m != nil && len(list) > 0:
			first, _ := strconv.Atoi(m[1])
			last, _ := strconv.Atoi(m[2]) // last is 0 if the line names one level instead of a range.
			for level := first; level <= max(first, last); level++ {
				list[len(list)-1].replies[level] = m[3]
			}
		default:
			return nil, fmt.Errorf("line %d is neither a request, a reply nor a comment", i+1)
		}
	}
	return list, nil
}

// recordSession builds each released version that lacks a reply, and rewrites the session with the replies of those
// programs. The releases of one level share their replies, so a patch release must confirm the recorded replies.
func recordSession(t *testing.T) {
	t.Helper()
	session := readExchanges(t, repliesFile)
	for _, r := range releases {
		lacksReply := func(x *exchange) bool { return x.replies[r.level] == "" }
		if r.patch == 0 && !slices.ContainsFunc(session, lacksReply) {
			continue
		}

		n := harness.NewNode(t, "version "+r.version(), "--appendonly", "no")
		n.Exe = build(t, r.commit)
		conn := startForSession(t, n, r.level)
		for _, x := range session {
			reply := x.send(t, conn)
			if r.patch > 0 && reply != x.replies[r.level] {
				t.Fatalf("%s:%d: version %s replies %s", repliesFile, x.line, r.version(), reply)
			}
			x.replies[r.level] = reply
		}
		n.Kill()
	}
	var out strings.Builder
	for _, x := range session {
		out.WriteString(x.comments + x.request + "\n")
		for first := 1; first <= releases[len(releases)-1].level; first++ {
			levels, reply := strconv.Itoa(first), x.replies[first]
			last := first
			for x.replies[last+1] == reply {
				last++
			}
			if last > first {
				levels, first = fmt.Sprint(first, "-", last), last
			}
			fmt.Fprintf(&out, "  %s %s\n", levels, reply)
		}
	}
	if err := os.WriteFile(repliesFile, []byte(out.String()), 0o644); err != nil {
		t.Fatal(err)
	}
}

func TestOnlyListedDifferencesArePermitted(t *testing.T) {
	for _, tc := range []struct{ name, today, differences, problem string }{
		{"the same reply", "old", "", ""},
		{"a changed reply", "new", "", "Restore the reply"},
		{"a listed change", "new", "# Reason.\n> GET a\n  1-2 new", ""},
		{"another change than the listed one", "newer", "# Reason.\n> GET a\n  1-2 new", "Restore the reply"},
		{"a change listed for another version", "new", "# Reason.\n> GET a\n  1 new", "Restore the reply"},
		{"a change without a reason", "new", "# Heading.\n\n> GET a\n  2 new", "has no reason"},
		{"a change that is undone", "old", "# Reason.\n> GET a\n  2 new", "does not occur"},
	} {
		session := []*exchange{{request: "> GET a", replies: map[int]string{2: "old"}}}
		differences, err := parseExchanges(tc.differences)
		if err != nil {
			t.Fatal(err)
		}
		got := strings.Join(compareReplies(session, differences, 2, func(*exchange) string { return tc.today }), "\n")
		if !strings.Contains(got, tc.problem) || (got == "") != (tc.problem == "") {
			t.Errorf("%s: got the problems %q, want %q", tc.name, got, tc.problem)
		}
	}
}
