package psync

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"os"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/laurocaetano/foxtail/resp/client"
)

// fakeSource starts a stub primary. It answers each command with the entry for the command's name in replies, or with
// +OK, and sends nothing more after the reply to PSYNC.
func fakeSource(t *testing.T, replies map[string]string) (addr string, sent func() string) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	commands := make(chan string, 100)
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			go func() {
				defer c.Close()
				in := bufio.NewReader(c)
				for {
					v, err := client.ReadReply(in, 0)
					if err != nil {
						return
					}
					var words []string
					for _, e := range v.Elems {
						words = append(words, e.Str)
					}
					commands <- strings.Join(words, " ")
					reply, known := replies[words[0]]
					if !known {
						reply = "+OK\r\n"
					}
					if words[0] == "REPLCONF" && words[1] == "ACK" {
						reply = ""
					}
					if _, err := c.Write([]byte(reply)); err != nil {
						return
					}
				}
			}()
		}
	}()
	return l.Addr().String(), func() string { return <-commands }
}

func bulk(s string) string { return string(client.AppendCommand(nil, s)[len("*1\r\n"):]) }

func dial(t *testing.T, addr, id string, offset int64) (*Link, error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	l, err := Dial(ctx, Options{Addr: addr, User: "u", Password: "p", Port: 7000, Own: []string{"ours"}}, id, offset)
	if err == nil {
		t.Cleanup(l.Close)
	}
	return l, err
}

// A primary sends its RDB file either with a length or with an EOF marker. The test covers both forms, and the
// replication offsets of the commands after the file.
func TestFullSyncIsFollowedByCorrectStreamOffsets(t *testing.T) {
	const stream = "*1\r\n$4\r\nPING\r\n*3\r\n$3\r\nSET\r\n$1\r\na\r\n$1\r\nb\r\n"
	mark := strings.Repeat("m", 40)
	// The file is longer than the read buffer, and contains near matches of the EOF marker.
	file := strings.Repeat("REDIS0011 "+mark[:39]+"x", 20000)
	for name, copied := range map[string]string{"size": "\n\n" + bulk(file)[:len(bulk(file))-2] + stream, "mark": "\n$EOF:" + mark + "\r\n" + file + mark} {
		addr, sent := fakeSource(t, map[string]string{"PSYNC": "\n+FULLRESYNC new 100\r\n" + copied, "INFO": "-NOPERM no\r\n"})
		l, err := dial(t, addr, "", 0)
		if err != nil {
			t.Fatal(err)
		}
		if !l.Full || l.ID != "new" || l.Offset != 100 {
			t.Errorf("%s: %+v", name, l)
		}
		var got bytes.Buffer
		if err := l.ReceiveCopy(&got); err != nil || got.String() != file {
			t.Fatalf("%s: %v, %d bytes of %d", name, err, got.Len(), len(file))
		}
		for want := ""; want != "PSYNC ? -1"; {
			want = sent()
		}
		if name == "mark" {
			continue
		}
		for _, want := range []struct {
			words  string
			offset int64
		}{{"PING", 114}, {"SET a b", 100 + int64(len(stream))}} {
			args, err := l.Next()
			if got := string(bytes.Join(args, []byte(" "))); err != nil || got != want.words || l.Offset != want.offset {
				t.Errorf("%q at %d, %v; want %+v", got, l.Offset, err, want)
			}
		}
		l.SetPatience(0)
		if _, err := l.Next(); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("without patience: %v", err)
		}
		if err := l.Acknowledge(l.Offset); err != nil || sent() != "REPLCONF ACK 141" {
			t.Error("no acknowledgement", err)
		}
	}
}

// PSYNC asks for the byte after the last one received. The primary's +CONTINUE may include a new replication ID.
func TestPartialResyncResumesAtNextByte(t *testing.T) {
	for reply, id := range map[string]string{"+CONTINUE\r\n": "old", "+CONTINUE new\r\n": "new"} {
		addr, sent := fakeSource(t, map[string]string{"PSYNC": reply, "INFO": bulk("# Server\r\nvalkey_version:9.1.2\r\n# Cluster\r\ncluster_enabled:0\r\n")})
		l, err := dial(t, addr, "old", 41)
		if err != nil {
			t.Fatal(err)
		}
		if l.Full || l.ID != id || l.Offset != 41 {
			t.Errorf("%q: %+v", reply, l)
		}
		want := []string{"AUTH u p", "PING", "INFO", "AUTH u p", "PING", "REPLCONF listening-port 7000",
			"REPLCONF capa eof capa psync2 capa json capa vectorset capa bloom capa search capa foxtail",
			"REPLCONF version 9.1.2", "PSYNC old 42"}
		for _, w := range want {
			if got := sent(); got != w {
				t.Errorf("sent %q, want %q", got, w)
			}
		}
	}
}

// If replication from a server is impossible, the error must say why.
func TestRefusedSources(t *testing.T) {
	for _, c := range []struct {
		name, reply string
		want        error
	}{
		{"INFO", bulk("# Cluster\r\ncluster_enabled:1\r\n"), ErrCluster},
		{"INFO", bulk("# Raft\r\nraft_node_id:ours\r\n"), ErrOwn},
		{"PSYNC", "-NOMASTERLINK Can't SYNC while not connected with my master\r\n", nil},
		{"AUTH", "-WRONGPASS invalid\r\n", nil},
	} {
		addr, _ := fakeSource(t, map[string]string{c.name: c.reply})
		_, err := dial(t, addr, "", 0)
		if err == nil || c.want != nil && !errors.Is(err, c.want) || c.want == nil && !strings.Contains(err.Error(), strings.Fields(c.reply[1:])[0]) {
			t.Errorf("%s %q: %v", c.name, c.reply, err)
		}
	}
}

// The link spools the replication stream to a file of limited size while nobody reads the stream. All commands must
// still be readable after the primary has disconnected.
func TestSpoolBuffersUnreadStreamUpToLimit(t *testing.T) {
	var stream []byte
	const commands = 50_000
	for i := range commands {
		stream = client.AppendCommand(stream, "SET", "key", strings.Repeat("v", i%100))
	}
	addr, _ := fakeSource(t, map[string]string{"PSYNC": "+CONTINUE\r\n" + string(stream), "INFO": "-NOPERM no\r\n"})
	l, err := dial(t, addr, "id", 0)
	if err != nil {
		t.Fatal(err)
	}
	file, err := os.CreateTemp(t.TempDir(), "")
	if err != nil {
		t.Fatal(err)
	}
	const limit = 1 << 20
	l.Spool(file, limit)
	for i := range commands {
		args, err := l.Next()
		if err != nil || len(args) != 3 || len(args[2]) != i%100 {
			t.Fatalf("command %d: %q %v", i, args, err)
		}
		if i == commands/2 {
			if info, err := file.Stat(); err != nil || info.Size() > 2*limit {
				t.Errorf("the file has %d bytes: %v", info.Size(), err)
			}
		}
	}
	if l.Offset != int64(len(stream)) || l.HasMore() {
		t.Errorf("offset %d of %d", l.Offset, len(stream))
	}
	l.SetPatience(0)
	if _, err := l.Next(); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("at the end: %v", err)
	}
}

func TestPositionNamesThePrimaryOfAReplica(t *testing.T) {
	const stream = "# Replication\r\nmaster_replid:abc\r\nmaster_repl_offset:42\r\n"
	for role, want := range map[string]Position{
		"role:master": {"abc", 42, "", false},
		"master_host:q master_port:1 master_link_status:up":     {"abc", 42, "q:1", false},
		"master_host:::1 master_port:1 master_link_status:down": {"abc", 42, "[::1]:1", true},
		"master_host:$(q) master_port:1 master_link_status:up":  {"abc", 42, "HOST:PORT", false},
	} {
		addr, _ := fakeSource(t, map[string]string{"INFO": bulk(stream + strings.ReplaceAll(role, " ", "\r\n"))})
		if got, err := AskPosition(t.Context(), Options{Addr: addr}); got != want || err != nil {
			t.Errorf("%s: got %+v and %v, want %+v", role, got, err, want)
		}
	}
}

func TestCommandThatArrivesWithTheEndOfTheConnectionIsReturned(t *testing.T) {
	conn, _ := net.Pipe()
	defer conn.Close()
	sent := iotest.DataErrReader(bytes.NewReader(client.AppendCommand(nil, "DEL", "k")))
	l := newLink(conn, bufio.NewReaderSize(sent, 16), "id", 0)

	if args, err := l.Next(); err != nil || string(bytes.Join(args, nil)) != "DELk" {
		t.Errorf("got %q and %v, want DEL k", args, err)
	}
	if _, err := l.Next(); !errors.Is(err, io.EOF) {
		t.Errorf("got %v, want io.EOF", err)
	}
}
