package importer

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/laurocaetano/foxtail/engine/value"
	"github.com/laurocaetano/foxtail/resp/access"
	"github.com/laurocaetano/foxtail/resp/client"
)

// server is the data of a running server, or of all masters of a Redis Cluster, as any client can read it. What changes
// meanwhile is there as it was before or after: REPLICAOF is for a move without a pause.
type server struct {
	masters []*master
	keys    int // of all masters, as they said at the beginning
	done    int

	indexesOnly bool
}

type master struct {
	conn   net.Conn
	in     *bufio.Reader
	stop   func() bool
	dbs    []int
	oldTTL bool // the server says only how long keys stay, and not until when
}

// replyBytesMax leaves room for the DUMP of any key.
const replyBytesMax = 1 << 40

// scanCount is how many keys a server is asked for at a time.
const scanCount = 500

func isAddress(path string) bool {
	return strings.HasPrefix(path, "redis://") || strings.HasPrefix(path, "rediss://")
}

// openServer connects to redis://[USER:PASSWORD@]HOST[:PORT], or rediss:// by TLS.
func openServer(ctx context.Context, reach *access.Flags, address string) (*server, error) {
	at, err := url.Parse(address)
	if err != nil {
		return nil, err
	}
	s := &server{}
	node, err := reach.URL(at)
	if err != nil {
		return nil, err
	}
	hosts, err := mastersOf(ctx, node)
	for _, host := range hosts {
		if err != nil {
			break
		}
		one := *at
		one.Host = host
		var m *master
		if node, err = reach.URL(&one); err == nil {
			m, err = s.connect(ctx, node)
		}
		if err == nil {
			s.masters = append(s.masters, m)
		}
	}
	if err != nil {
		s.close()
		return nil, err
	}
	return s, nil
}

// mastersOf returns the addresses of all masters of a Redis Cluster, or the one of a server.
func mastersOf(ctx context.Context, node *access.Node) ([]string, error) {
	info, err := node.Ask(ctx, "INFO", "cluster")
	if err != nil || !strings.Contains(info.Str, "cluster_enabled:1") {
		return []string{node.Addr}, err
	}
	slots, err := node.Ask(ctx, "CLUSTER", "SLOTS")
	if err != nil {
		return nil, err
	}
	var hosts []string
	for _, s := range slots.Elems {
		if len(s.Elems) < 3 || len(s.Elems[2].Elems) < 2 {
			return nil, errors.New("the cluster does not say where its masters are")
		}
		at := s.Elems[2].Elems
		host := at[0].Str
		if host == "" { // the one that was asked
			host, _, _ = net.SplitHostPort(node.Addr)
		}
		if a := net.JoinHostPort(host, strconv.FormatInt(at[1].Int, 10)); !slices.Contains(hosts, a) {
			hosts = append(hosts, a)
		}
	}
	return hosts, nil
}

func dial(ctx context.Context, node *access.Node) (*master, error) {
	conn, in, err := node.Dial(ctx)
	if err != nil {
		return nil, err
	}
	return &master{conn: conn, in: in, stop: context.AfterFunc(ctx, func() { conn.Close() })}, nil
}

func (s *server) connect(ctx context.Context, node *access.Node) (*master, error) {
	m, err := dial(ctx, node)
	if err != nil {
		return nil, err
	}
	replies, err := m.ask([]string{"INFO", "keyspace"}, []string{"PEXPIRETIME", ""})
	if err != nil {
		m.close()
		return nil, err
	}
	m.oldTTL = replies[1].IsError()
	for line := range strings.Lines(replies[0].Str) { // db0:keys=5,expires=0,...
		var db, keys int
		if n, _ := fmt.Sscanf(line, "db%d:keys=%d,", &db, &keys); n == 2 {
			m.dbs = append(m.dbs, db)
			s.keys += keys
		}
	}
	return m, nil
}

func (m *master) close() {
	m.stop()
	m.conn.Close()
}

func (s *server) close() {
	for _, m := range s.masters {
		m.close()
	}
}

// ask sends commands at once, and returns their replies.
func (m *master) ask(commands ...[]string) ([]client.Value, error) {
	var out []byte
	for _, c := range commands {
		out = client.AppendCommand(out, c...)
	}
	sent := make(chan error, 1) // it may wait for the replies to be read
	go func() {
		_, err := m.conn.Write(out)
		sent <- err
	}()
	replies := make([]client.Value, len(commands))
	for i := range replies {
		var err error
		if replies[i], err = client.ReadReply(m.in, replyBytesMax); err != nil {
			return nil, err
		}
	}
	return replies, <-sent
}

// slackMs is how exact the deadlines are that were read.
func (s *server) slackMs() int64 {
	if slices.ContainsFunc(s.masters, func(m *master) bool { return m.oldTTL }) {
		return 1000
	}
	return 0
}

func (s *server) read(to reader) error {
	s.done = 0
	if len(s.masters) == 0 {
		return nil
	}
	// All masters have the same indexes. They come first: then each is complete when the last key is there.
	if err := s.masters[0].indexes(to); err != nil || s.indexesOnly {
		return err
	}
	for i, m := range s.masters {
		if err := m.functions(to); i == 0 && err != nil {
			return err
		}
		for _, db := range m.dbs {
			if err := s.database(m, db, to); err != nil {
				return fmt.Errorf("%s, database %d: %w", m.conn.RemoteAddr(), db, err)
			}
		}
	}
	return nil
}

// functions reads the libraries. Servers before 7.0 have none.
func (m *master) functions(to reader) error {
	replies, err := m.ask([]string{"FUNCTION", "LIST", "WITHCODE"})
	if err != nil {
		return err
	}
	for _, library := range replies[0].Elems {
		for i := 0; i+1 < len(library.Elems); i += 2 {
			if library.Elems[i].Str == "library_code" {
				if err := to.record(&value.RDBRecord{Function: []byte(library.Elems[i+1].Str)}); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

func (s *server) database(m *master, db int, to reader) error {
	if _, err := m.ask([]string{"SELECT", strconv.Itoa(db)}); err != nil {
		return err
	}
	for cursor := "0"; ; {
		page, err := m.ask([]string{"SCAN", cursor, "COUNT", strconv.Itoa(scanCount)})
		if err != nil {
			return err
		}
		if page[0].IsError() || len(page[0].Elems) != 2 {
			return errors.New("SCAN: " + page[0].Str)
		}
		cursor = page[0].Elems[0].Str
		if err := s.values(m, db, page[0].Elems[1].Elems, to); err != nil {
			return err
		}
		if cursor == "0" {
			return nil
		}
	}
}

func (s *server) values(m *master, db int, keys []client.Value, to reader) error {
	ttl := "PEXPIRETIME"
	if m.oldTTL {
		ttl = "PTTL"
	}
	commands := [][]string{{"TIME"}}
	for _, k := range keys {
		commands = append(commands, []string{"DUMP", k.Str}, []string{ttl, k.Str})
	}
	replies, err := m.ask(commands...)
	if err != nil {
		return err
	}
	nowMs, err := unixMs(replies[0])
	if err != nil && m.oldTTL {
		return err
	}
	replies = replies[1:]
	for i, k := range keys {
		dump, until := replies[2*i], replies[2*i+1]
		s.done++
		to.progress(s.done, max(s.keys, s.done))
		switch {
		case dump.IsError() || until.IsError():
			return fmt.Errorf("key %q: %s%s", k.Str, dump.Str, until.Str)
		case dump.Null:
			continue // it has gone since SCAN
		}
		r := &value.RDBRecord{DB: db, Key: []byte(k.Str), Value: []byte(dump.Str), UntilMs: max(until.Int, 0)}
		if m.oldTTL && until.Int > 0 {
			r.UntilMs += nowMs
		}
		r.Inspect()
		if err := to.record(r); err != nil {
			return err
		}
	}
	return nil
}

// unixMs reads a reply to TIME.
func unixMs(v client.Value) (int64, error) {
	if len(v.Elems) != 2 {
		return 0, errors.New("TIME: " + v.Str)
	}
	seconds, err := strconv.ParseInt(v.Elems[0].Str, 10, 64)
	if err != nil {
		return 0, err
	}
	micros, err := strconv.ParseInt(v.Elems[1].Str, 10, 64)
	return seconds*1000 + micros/1000, err
}
