package copies

import (
	"bufio"
	"fmt"
	"net"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/resp/client"
)

// bloomPrimary is a fake, empty Redis primary with the Bloom module. Like Redis, it replicates Bloom commands
// unchanged.
type bloomPrimary struct {
	sync.Mutex
	addr     string
	settings map[string]string // the values for CONFIG GET, or nil if the server denies CONFIG
	stream   []byte
}

func startBloomPrimary(t *testing.T, settings map[string]string, commands ...string) *bloomPrimary {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	p := &bloomPrimary{addr: l.Addr().String(), settings: settings}
	for _, line := range append(commands, "SET last arrived") {
		p.stream = client.AppendCommand(p.stream, strings.Fields(line)...)
	}
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			go p.serve(conn)
		}
	}()
	return p
}

// serve answers the commands of one connection until the node closes it.
func (p *bloomPrimary) serve(conn net.Conn) {
	defer conn.Close()
	for in := bufio.NewReader(conn); ; {
		// A replica sends newlines as keepalives while it loads.
		if next, err := in.Peek(1); err == nil && next[0] == '\n' {
			_, _ = in.Discard(1) // Discard cannot fail, because Peek has buffered the byte.
			continue
		}
		request, err := client.ReadReply(in, 0)
		if err == nil {
			_, err = conn.Write([]byte(p.reply(request.Elems)))
		}
		if err != nil {
			return
		}
	}
}

func (p *bloomPrimary) reply(args []client.Value) string {
	p.Lock()
	defer p.Unlock()
	switch last := args[len(args)-1].Str; args[0].Str {
	case "INFO":
		info := fmt.Sprintf("# Replication\r\nmaster_repl_offset:%d\r\n", len(p.stream))
		return fmt.Sprintf("$%d\r\n%s\r\n", len(info), info)
	case "CONFIG":
		if p.settings == nil {
			return "-ERR unknown command 'CONFIG'\r\n"
		} else if p.settings[last] == "" {
			return "*0\r\n"
		}
		return string(client.AppendCommand(nil, last, p.settings[last]))
	case "PSYNC":
		return "+FULLRESYNC " + strings.Repeat("a", 40) + " 0\r\n$10\r\nREDIS0003\xff" + string(p.stream)
	case "REPLCONF":
		if args[1].Str == "ACK" {
			return ""
		}
	}
	return "+OK\r\n"
}

func TestMigrationAdoptsOrRefusesSettings(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	type settings = map[string]string
	add := "BF.MADD seen"
	for i := range 20 {
		add += " " + strconv.Itoa(i)
	}
	follow := func(t *testing.T, p *bloomPrimary) *harness.Node {
		n := startOne(t)
		do(t, n, "CONFIG", "SET", "bf-initial-size", "7", "bf-expansion-factor", "0")
		replicaOf(t, n.Addr(), p.addr)
		return n
	}
	refusesCutOver := func(t *testing.T, n *harness.Node, reason string) {
		t.Helper()
		if got := replyOf(n.Addr(), "REPLICAOF", "NO", "ONE")(); !strings.Contains(got, reason) {
			t.Errorf("REPLICAOF NO ONE replies %q, want an error with %q", got, reason)
		}
	}
	t.Run("adopted", func(t *testing.T) {
		reported := settings{"bf-initial-size": "10", "bf-expansion-factor": "4", "stream-idmp-maxsize": "9"}
		n := follow(t, startBloomPrimary(t, reported, add))
		waitForText(t, "arrived", replyOf(n.Addr(), "GET", "last"))
		do(t, n, "REPLICAOF", "NO", "ONE")
		for want, command := range map[int64]string{20: "BF.INFO seen ITEMS", 50: "BF.INFO seen CAPACITY"} {
			if v, err := harness.Ask(n.Addr(), strings.Fields(command)...); err != nil || v.Elems[0].Int != want {
				t.Errorf("%s: got %v, %v; want %d", command, v, err, want)
			}
		}
		v, err := harness.Ask(n.Addr(), "CONFIG", "GET", "stream-idmp-maxsize")
		if err != nil || v.Elems[1].Str != "9" {
			t.Errorf("stream-idmp-maxsize is %v, %v; want 9", v, err)
		}
	})
	t.Run("the primary's filter is full too", func(t *testing.T) {
		n := follow(t, startBloomPrimary(t, settings{"bf-initial-size": "5", "bf-expansion-factor": "0"}, add))
		waitForText(t, "arrived", replyOf(n.Addr(), "GET", "last"))
		do(t, n, "REPLICAOF", "NO", "ONE")
	})
	refused := map[string]settings{"filter is full": nil, "cannot adopt": {"bf-initial-size": "-1"}}
	for reason, reported := range refused {
		t.Run(reason, func(t *testing.T) {
			n := follow(t, startBloomPrimary(t, reported, add))
			waitForText(t, reason, replyOf(n.Addr(), "INFO", "replication"))
			refusesCutOver(t, n, reason)
		})
	}
	t.Run("changed during replication", func(t *testing.T) {
		p := startBloomPrimary(t, settings{"stream-idmp-duration": "5"})
		n := follow(t, p)
		waitForText(t, "arrived", replyOf(n.Addr(), "GET", "last"))
		p.Lock()
		p.settings["stream-idmp-duration"] = "6"
		p.Unlock()
		refusesCutOver(t, n, "stream-idmp-duration is 6 at the primary and 5 here")
	})
}
