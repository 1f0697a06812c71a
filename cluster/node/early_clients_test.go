package node

import (
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/resp/config"
)

func TestOnlyASingleNodeHoldsEarlyClients(t *testing.T) {
	for args, want := range map[string]bool{"": true, "--join 127.0.0.1:7001": false, "--await-restore yes": false} {
		cfg, err := config.Load(strings.Fields(args), nil)
		if err != nil {
			t.Fatal(err)
		}

		db := &Node{Core: &Core{cfg: cfg}}
		db.earlyClients.begin(db)
		if db.earlyClients.isHolding != want {
			t.Errorf("%q: the node holds clients: %v, want %v", args, db.earlyClients.isHolding, want)
		}
	}
}
