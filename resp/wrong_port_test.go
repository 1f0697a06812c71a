package resp

import (
	"strings"
	"testing"
)

func TestWrongPortNamesTheDirective(t *testing.T) {
	const (
		disabled = "-ERR This instance has cluster support disabled"
		cluster  = disabled + " on this port: use the client's standalone mode, " +
			"or start the nodes with --cluster-client-port and connect to that port"
		unknown  = "-ERR unknown command 'sentinel', with args beginning with: "
		sentinel = "(use the client's standalone mode, " +
			"or start the nodes with --sentinel-port and connect to that port)"
	)
	c := newHarness(t).dial()
	for _, tc := range []struct{ request, want string }{
		{"CLUSTER SLOTS", cluster},
		{"cluster shards", cluster},
		{"CLUSTER NODES", cluster},
		// Programs compare the whole of these replies with Redis' text.
		{"CLUSTER INFO", disabled},
		{"READONLY", disabled},
		{"sentinel", unknown + sentinel},
		{"sentinel get-master-addr-by-name shop", unknown + "'get-master-addr-by-name' 'shop' " + sentinel},
	} {
		c.expect(tc.want+"\r\n", strings.Fields(tc.request)...)
	}
}
