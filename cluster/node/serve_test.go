package node

import (
	"testing"

	"github.com/laurocaetano/foxtail/cluster"
	"github.com/laurocaetano/foxtail/resp/config"
)

func TestReplyThreadNeedsFourCoresUnlessForced(t *testing.T) {
	for _, c := range []struct {
		mode        string
		cores, want int
	}{{"auto", 3, 0}, {"auto", 4, 16}, {"yes", 1, 2}, {"no", 64, 0}} {
		if got := replyThreadThreshold(c.mode, c.cores); got != c.want {
			t.Errorf("reply-thread %s on %d cores starts at %d replies, want %d", c.mode, c.cores, got, c.want)
		}
	}
}

func TestNodesAgreeOnTheDefaultClusterPort(t *testing.T) {
	for port, want := range map[string]int{"6379": 16379, "55535": 65535, "55536": 20536, "65535": 30535} {
		cfg, err := config.Load([]string{"--port", port}, nil)
		if err != nil {
			t.Fatal(err)
		}

		addr, err := cluster.ParseAddr("127.0.0.1:" + port)
		if err != nil || addr.BusPort != want || cfg.BusPort() != want {
			t.Errorf("port %s: the node uses %d and others dial %d (%v), want %d", port, cfg.BusPort(), addr.BusPort, err, want)
		}
	}
}
