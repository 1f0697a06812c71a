package access

import (
	"context"
	"errors"
	"strings"
	"testing"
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

func TestChoosePrefersANodeWithALeader(t *testing.T) {
	check := func(ctx context.Context, n *Node) (bool, error) {
		switch n.Addr {
		case "frozen":
			<-ctx.Done()
			return false, ctx.Err()
		case "dead":
			return false, errors.New("refused")
		}
		return n.Addr == "led", nil
	}
	for list, want := range map[string]string{
		"frozen dead isolated led": "led", "dead isolated": "isolated", "dead dead": "",
	} {
		var nodes []*Node
		for addr := range strings.FieldsSeq(list) {
			nodes = append(nodes, &Node{Addr: addr})
		}
		got, err := Choose(t.Context(), nodes, check)
		if (err != nil) != (want == "") || err == nil && got.Addr != want {
			t.Errorf("%s: got %v, %v, want %q", list, got, err, want)
		}
	}
}
