package access

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/laurocaetano/foxtail/resp/client"
)

func TestCommasInPasswordsSeparateNoAddresses(t *testing.T) {
	for list, want := range map[string]string{
		"a":                "a:6379/",
		"a, b:1,7001":      "a:6379/ b:1/ 127.0.0.1:7001/",
		"redis://u:p,w,@a": "a:6379/p,w,",
		"a,redis://:p,w@b,c,redis://:x@d,[::1]:2": "a:6379/ b:6379/p,w c:6379/ d:6379/x [::1]:2/",
	} {
		t.Setenv("REDISCLI_AUTH", "")
		nodes, err := new(Flags).Nodes(list)
		var got []string
		for _, n := range nodes {
			got = append(got, n.Addr+"/"+n.Source().Password)
		}
		if err != nil || strings.Join(got, " ") != want {
			t.Errorf("%s: got %q, %v, want %s", list, got, err, want)
		}
	}
	if _, err := new(Flags).Nodes("a,,b"); !errors.As(err, new(UsageError)) {
		t.Errorf("an empty element gives %v", err)
	}
}

// nodeOf starts a stub node that names its cluster in the reply to every request.
func nodeOf(t *testing.T, cluster string) *Node {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	go func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			if _, err := client.ReadReply(bufio.NewReader(c), 0); err == nil {
				fmt.Fprintf(c, "+{\"cluster_id\":%q}\r\n", cluster)
			}
			c.Close()
		}
	}()
	return &Node{Addr: l.Addr().String()}
}

func TestChoosePrefersANodeWithALeaderAndRefusesTwoClusters(t *testing.T) {
	named := map[string]*Node{
		"dead": {}, "empty": nodeOf(t, ""), "isolated": nodeOf(t, "a"), "led": nodeOf(t, "a"), "other": nodeOf(t, "b"),
	}
	check := func(_ context.Context, n *Node) (bool, error) {
		if n == named["dead"] {
			return false, errors.New("refused")
		}
		return n == named["led"] || n == named["other"], nil
	}
	for list, want := range map[string]string{
		"dead empty isolated led": "led", "dead isolated": "isolated", "dead dead": "",
		"led empty other": "", "other isolated": "",
	} {
		var nodes []*Node
		for name := range strings.FieldsSeq(list) {
			nodes = append(nodes, named[name])
		}
		if got, err := Choose(t.Context(), nodes, check); got != named[want] || (err != nil) != (want == "") {
			t.Errorf("%s: got %v, %v, want %q", list, got, err, want)
		}
	}
}

func TestAskAllAwaitsASlowerNodeButNoFrozenOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		delays := map[string]time.Duration{"frozen": time.Hour, "slower": 200 * time.Millisecond}
		began := time.Now()
		got := AskAll(t.Context(), []*Node{{Addr: "frozen"}, {Addr: "slower"}, {Addr: "quick"}},
			func(ctx context.Context, n *Node) (string, bool) {
				select {
				case <-time.After(delays[n.Addr]):
				case <-ctx.Done():
				}
				return n.Addr, true
			})
		if took := time.Since(began); strings.Join(got, " ") != "slower quick" || took >= time.Second {
			t.Errorf("got %q after %v, want slower and quick within a second", got, took)
		}
	})
}
