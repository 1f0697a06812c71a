// Package psync is the replica's side of Redis' replication protocol: it receives a full synchronization from a
// primary, and then the replication stream.
//
//	link, err := psync.Dial(ctx, options, id, offset)
//	if link.Full {
//		err = link.ReceiveCopy(file) // an RDB file
//	}
//	for {
//		args, err := link.Next() // link.Offset is the offset after this command
//	}
//
// One goroutine uses a Link, except for Acknowledge, SetPatience and Close.
package psync

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/laurocaetano/foxtail/resp/client"
	"github.com/laurocaetano/foxtail/resp/internal/hostnames"
	"github.com/laurocaetano/foxtail/resp/wire"
)

// Options configures the connection to a source, which is the primary to replicate from.
type Options struct {
	Addr           string
	User, Password string      // empty if the source requires no login
	TLS            *tls.Config // nil for a connection without TLS
	Port           int         // the port that the source shows in its list of replicas; may be 0
	Own            []string    // node IDs of this cluster; Dial refuses to replicate from these nodes
	CopyOnly       bool        // request only the RDB file, without the replication stream
	Valkey         bool        // request an RDB file that Valkey can read

	Timeout time.Duration // for connecting and for silence; 0 selects the defaults

	// Check, if not nil, can question the source before PSYNC, and refuse it with an error. ask uses the connection
	// that replicates, because a load balancer may lead any other connection to another server.
	Check func(ask func(command ...string) (client.Value, error)) error
}

// Link is a replication connection to a primary, which this package calls the source.
type Link struct {
	Full   bool   // the source sends an RDB file before the stream
	ID     string // the replication ID
	Offset int64  // the replication offset up to which the stream has been consumed

	// Go starts a goroutine, and Wait waits on a condition variable. The simulator replaces both functions.
	Go   func(func())
	Wait func(*sync.Cond)

	conn    net.Conn
	in      *bufio.Reader
	input   wire.Input
	args    [][]byte              // the command that Next returned last
	spool   atomic.Pointer[spool] // nil: Next reads from the connection
	heardAt atomic.Int64          // when the source last sent data, in Unix milliseconds
	bytes   atomic.Int64          // number of bytes received

	sending  sync.Mutex
	waiting  sync.Mutex
	patience time.Duration // how long the source may be silent
}

// Dial returns these errors for a server that cannot be used as a source of replication.
var (
	ErrCluster = errors.New("the source is a node of a Redis Cluster and has only part of the data: " +
		"use foxtail import redis://HOST:PORT, which copies from all its nodes")
	ErrOwn = errors.New("the source is a node of this cluster")
)

// Timeout is how long the source may be silent, as repl-timeout in Redis: it sends a PING every 10 s.
const (
	Timeout = time.Minute
	dialMax = 10 * time.Second
)

// login returns the commands that open a connection.
func (o *Options) login() [][]string {
	switch {
	case o.Password == "":
		return [][]string{{"PING"}}
	case o.User == "":
		return [][]string{{"AUTH", o.Password}, {"PING"}}
	}
	return [][]string{{"AUTH", o.User, o.Password}, {"PING"}}
}

// Resolve waits for the current address of the primary. A remembered address could lead to a former primary, whose data
// a new stream would copy. Questions about a running stream do use that address, because a cutover waits for them.
func (o *Options) Resolve(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, cmp.Or(o.Timeout, Timeout))
	defer cancel()
	return hostnames.Refresh(ctx, o.Addr)
}

// Dial connects to a primary and requests its replication stream from the given offset. If id is empty, or the primary
// no longer has that offset, the primary starts with a full synchronization and Link.Full is set.
func Dial(ctx context.Context, o Options, id string, offset int64) (*Link, error) {
	if err := o.Resolve(ctx); err != nil {
		return nil, err
	}
	ctx = hostnames.Allow(ctx, hostnames.WithoutAnswer)

	// This timeout does not cover PSYNC, which a source answers late if it is busy with another synchronization.
	short, cancel := context.WithTimeout(ctx, cmp.Or(o.Timeout, dialMax))
	defer cancel()

	// sayVersion announces the source's own Valkey version, or this default if INFO reports none.
	version := "9.0.0"
	// Ignore a failure of INFO, because the replication user may not be permitted to run it.
	if info, err := client.Ask(short, o.Addr, o.TLS, append(o.login(), []string{"INFO"})...); err == nil {
		if field(info.Str, "cluster_enabled") == "1" {
			return nil, ErrCluster
		}
		if slices.Contains(o.Own, field(info.Str, "raft_node_id")) {
			return nil, ErrOwn
		}
		version = cmp.Or(field(info.Str, "valkey_version"), version)
	}

	hello := append(o.login(), []string{"REPLCONF", "listening-port", strconv.Itoa(o.Port)},
		[]string{"REPLCONF", "capa", "eof", "capa", "psync2", "capa", "json", "capa", "vectorset",
			"capa", "bloom", "capa", "search"})
	if o.CopyOnly {
		hello = append(hello, []string{"REPLCONF", "rdb-only", "1"})
	} else {
		hello[len(hello)-1] = append(hello[len(hello)-1], "capa", "foxtail") // no Redis will read the copy
	}
	conn, in, _, err := client.Open(short, o.Addr, o.TLS, hello...)
	if err != nil {
		return nil, err
	}

	l := newLink(conn, in, id, offset)
	l.patience = cmp.Or(o.Timeout, Timeout)
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	if !o.CopyOnly || o.Valkey {
		err = l.sayVersion(version)
	}
	if err == nil && o.Check != nil {
		err = o.Check(l.roundTrip)
	}
	return l.begin(err)
}

// roundTrip sends a command during the handshake, and returns its reply, which may be an error reply.
func (l *Link) roundTrip(command ...string) (client.Value, error) {
	if err := l.extendDeadline(); err != nil {
		return client.Value{}, err
	}
	if _, err := l.conn.Write(client.AppendCommand(nil, command...)); err != nil {
		return client.Value{}, err
	}
	return client.ReadReply(l.in, 0)
}

// begin finishes the handshake with PSYNC, unless err reports that an earlier step has failed. On any error it closes
// the connection.
func (l *Link) begin(err error) (*Link, error) {
	if err == nil {
		err = l.ask()
	}
	if err != nil {
		l.conn.Close()
		return nil, err
	}
	return l, nil
}

func newLink(conn net.Conn, in *bufio.Reader, id string, offset int64) *Link {
	limits := wire.DefaultLimits
	limits.BulkSizeMax = 1 << 30
	return &Link{Go: func(f func()) { go f() }, Wait: (*sync.Cond).Wait, conn: conn, in: in, input: wire.NewInput(wire.NewScratch(limits)), ID: id, Offset: offset, patience: Timeout}
}

// FollowDatabase starts replicating a single database over an open connection to a Foxtail node. The argument selected
// is the database that the stream has selected at the given offset. The stream marks omitted parts with REPLCONF SKIP
// (see Skip).
func FollowDatabase(conn net.Conn, db, selected int, id string, offset int64) (*Link, error) {
	l := newLink(conn, bufio.NewReader(conn), id, offset)
	_, err := conn.Write(client.AppendCommand(nil, "REPLCONF", "capa", "eof", "capa", "psync2", "database", strconv.Itoa(db), "selected", strconv.Itoa(selected)))
	reply := ""
	if err == nil {
		reply, err = l.line()
	}
	if err == nil && reply != "+OK" {
		err = errors.New(strings.TrimPrefix(reply, "-"))
	}
	return l.begin(err)
}

// Skip parses REPLCONF SKIP, which marks an omitted part of the replication stream. It returns the offset at which the
// stream continues and the database selected there. The result ok is false for any other command.
func Skip(args [][]byte) (offset int64, db int, ok bool) {
	if len(args) != 4 || string(args[0]) != "REPLCONF" || string(args[1]) != "SKIP" {
		return 0, 0, false
	}
	offset, err := strconv.ParseInt(string(args[2]), 10, 64)
	if err == nil {
		db, err = strconv.Atoi(string(args[3]))
	}
	return offset, db, err == nil
}

// Leave asks the source shard of a database move to hand the database over to this shard.
func (l *Link) Leave(move uint64) error {
	return l.send(client.AppendCommand(nil, "REPLCONF", "leave", strconv.FormatUint(move, 10)))
}

// sayVersion identifies this replica as a Valkey server of the given version. Valkey does not send expiring hash
// fields to other replicas, and since 9.1 it closes their connection instead. Redis replies with an error, which is
// ignored.
func (l *Link) sayVersion(version string) error {
	_, err := l.conn.Write(client.AppendCommand(nil, "REPLCONF", "version", version))
	if err == nil {
		_, err = l.line()
	}
	return err
}

// ask sends PSYNC and records whether the source starts a full or a partial synchronization. PSYNC takes the offset of
// the next byte, counted from 1.
func (l *Link) ask() error {
	id, next := l.ID, strconv.FormatInt(l.Offset+1, 10)
	if id == "" {
		id, next = "?", "-1"
	}
	if _, err := l.conn.Write(client.AppendCommand(nil, "PSYNC", id, next)); err != nil {
		return err
	}

	line, err := l.line()
	if err != nil {
		return err
	}
	words := strings.Fields(line)
	switch {
	case len(words) == 3 && words[0] == "+FULLRESYNC":
		l.Full = true
		l.ID = words[1]
		l.Offset, err = strconv.ParseInt(words[2], 10, 64)
		return err
	case len(words) > 0 && words[0] == "+CONTINUE":
		if len(words) > 1 {
			l.ID = words[1]
		}
		return nil
	}
	return fmt.Errorf("the source refuses PSYNC: %s", strings.TrimPrefix(line, "-"))
}

// line reads the next non-empty line. The source sends empty lines as keepalives.
func (l *Link) line() (string, error) {
	for {
		if err := l.extendDeadline(); err != nil {
			return "", err
		}
		line, err := l.in.ReadString('\n')
		if err != nil {
			return "", err
		}
		l.heardAt.Store(time.Now().UnixMilli())
		if line = strings.TrimSpace(line); line != "" {
			return line, nil
		}
	}
}

// HeardAt returns when the source last sent something, in unix milliseconds. Any goroutine may call it.
func (l *Link) HeardAt() int64 { return l.heardAt.Load() }

// Received returns the number of bytes received from the source. Any goroutine may call it.
func (l *Link) Received() int64 { return l.bytes.Load() }

// ReceiveCopy receives the RDB file of a full synchronization and copies it to the writer.
func (l *Link) ReceiveCopy(to io.Writer) error {
	line, err := l.line()
	if err != nil {
		return err
	}
	if mark, found := strings.CutPrefix(line, "$EOF:"); found {
		return l.receiveUntil([]byte(mark), to)
	}
	size, err := strconv.ParseInt(strings.TrimPrefix(line, "$"), 10, 64)
	if err != nil || line[0] != '$' {
		return fmt.Errorf("the source refuses a full synchronization: %.100s", strings.TrimPrefix(line, "-"))
	}
	_, err = io.CopyN(to, reader(l.read), size)
	return err
}

// reader is Link.read as an io.Reader.
type reader func(p []byte) (int, error)

func (r reader) Read(p []byte) (int, error) { return r(p) }

// receiveUntil receives an RDB file of unknown size, which ends with the given marker. The source sends nothing after
// the marker until the first Acknowledge.
func (l *Link) receiveUntil(mark []byte, to io.Writer) error {
	buf := make([]byte, 256<<10)
	kept := 0
	for {
		n, err := l.read(buf[kept:])
		if err != nil {
			return err
		}
		kept += n
		if bytes.HasSuffix(buf[:kept], mark) {
			_, err = to.Write(buf[:kept-len(mark)])
			return err
		}

		// The last len(mark) bytes are held back, because they may contain the beginning of the marker.
		if sure := kept - len(mark); sure > 0 {
			if _, err := to.Write(buf[:sure]); err != nil {
				return err
			}
			kept = copy(buf, buf[sure:kept])
		}
	}
}

// Next returns the next command, valid until the next call.
func (l *Link) Next() ([][]byte, error) {
	if l.input.CommandSize() >= wire.BlobMin { // free a large command before the next one allocates
		clear(l.args)
		l.input.ReleaseBlobs()
	}

	for {
		before := l.input.Buffered()
		// The argument true lifts the size limits for unauthenticated clients.
		args, err := l.input.Next(true)
		l.Offset += int64(before - l.input.Buffered())
		l.args = args
		if args != nil || err != nil {
			return args, err
		}

		if wire.DeservesBlob(l.input.Incoming()) {
			l.input.ReadIntoBlob(0)
		}
		from := reader(l.read)
		if s := l.spool.Load(); s != nil {
			from = s.Read
		}
		n, err := from(l.input.Space())
		l.input.Filled(n)
		if err != nil {
			return nil, err
		}
	}
}

// HasMore reports whether more has been received than Next has returned.
func (l *Link) HasMore() bool {
	if s := l.spool.Load(); s != nil {
		return l.input.Buffered() > 0 || s.hasMore()
	}
	return l.input.Buffered() > 0 || l.in.Buffered() > 0
}

// Lag returns how many bytes have been received that Next has not returned.
func (l *Link) Lag() int64 {
	lag := int64(l.input.Buffered())
	if s := l.spool.Load(); s != nil {
		return lag + s.lag()
	}
	return lag + int64(l.in.Buffered())
}

// Acknowledge reports the replica's offset to the source with REPLCONF ACK. After a full synchronization, the first
// acknowledgement starts the stream. A negative offset sends only a keepalive.
func (l *Link) Acknowledge(offset int64) error {
	message := []byte("\n")
	if offset >= 0 {
		message = client.AppendCommand(nil, "REPLCONF", "ACK", strconv.FormatInt(offset, 10))
	}
	return l.send(message)
}

func (l *Link) send(message []byte) error {
	l.sending.Lock()
	defer l.sending.Unlock()
	if err := l.conn.SetWriteDeadline(time.Now().Add(Timeout)); err != nil {
		return err
	}
	_, err := l.conn.Write(message)
	return err
}

// SetPatience sets how long the source may be silent from now on; it is Timeout at first. Any goroutine may call it.
func (l *Link) SetPatience(d time.Duration) {
	l.waiting.Lock()
	defer l.waiting.Unlock()
	l.patience = d
	_ = l.conn.SetReadDeadline(time.Now().Add(d)) // fails only on a closed connection, which Next reports
}

func (l *Link) extendDeadline() error {
	l.waiting.Lock()
	defer l.waiting.Unlock()
	return l.conn.SetReadDeadline(time.Now().Add(l.patience))
}

// read reads from the connection, and fails if the source is silent for longer than the link's timeout.
func (l *Link) read(p []byte) (n int, err error) {
	if l.in.Buffered() == 0 {
		if err := l.extendDeadline(); err != nil {
			return 0, err
		}
	}
	n, err = l.in.Read(p)
	l.bytes.Add(int64(n))
	l.heardAt.Store(time.Now().UnixMilli())
	if n > 0 {
		return n, nil // TLS can return the last bytes together with io.EOF, which the next read returns again.
	}
	return 0, err
}

// Close ends the connection. Any goroutine may call it.
func (l *Link) Close() {
	l.conn.Close()
	if s := l.spool.Load(); s != nil {
		s.close()
	}
}

// Position is what a server reports about its replication.
type Position struct {
	ID     string // the replication ID
	Offset int64  // negative if the server refuses to report it, usually because the user may not run INFO
	// Upstream is the HOST:PORT of the server's own primary, or "" if the server is no replica.
	Upstream   string
	IsDetached bool // the server is a replica without a connection to its primary
}

// AskPosition asks a server for its position over a new connection. After an error, another attempt may succeed.
func AskPosition(ctx context.Context, o Options) (Position, error) {
	ctx = hostnames.Allow(ctx, hostnames.WithoutAnswer)
	info, err := client.Ask(ctx, o.Addr, o.TLS, append(o.login(), []string{"INFO", "replication"})...)
	if err != nil && !isLastingRefusal(info) {
		return Position{}, err
	}
	return ParsePosition(info.Str), nil
}

// plainAddr matches the addresses that are safe to show in an error reply, and in a command for the operator's shell.
var plainAddr = regexp.MustCompile(`^[\w.:%\[\]-]{1,300}$`)

// ParsePosition reads a server's reply to INFO replication.
func ParsePosition(info string) Position {
	offset, err := strconv.ParseInt(field(info, "master_repl_offset"), 10, 64)
	if err != nil {
		return Position{Offset: -1}
	}

	p := Position{ID: field(info, "master_replid"), Offset: offset}
	p.IsDetached = field(info, "master_link_status") == "down"
	if host := field(info, "master_host"); host != "" {
		p.Upstream = net.JoinHostPort(host, field(info, "master_port"))
		if !plainAddr.MatchString(p.Upstream) {
			p.Upstream = "HOST:PORT"
		}
	}
	return p
}

// isLastingRefusal reports whether a reply is an error that a retry would get too, unlike -BUSY or -LOADING.
func isLastingRefusal(reply client.Value) bool {
	code, text, _ := strings.Cut(reply.Str, " ")
	isRefusal := reply.IsError() && slices.Contains([]string{"ERR", "NOPERM", "NOAUTH", "WRONGPASS"}, code)
	return isRefusal && !strings.HasPrefix(text, "max number of clients")
}

// Settings reads the named settings from a primary with CONFIG GET, and omits unknown names. It returns nil for a
// Foxtail primary, because the effect of its stream does not depend on the settings of a replica.
func Settings(ctx context.Context, o Options, names []string) (map[string]string, error) {
	ctx = hostnames.Allow(ctx, hostnames.WithoutAnswer)
	conn, in, _, err := client.Open(ctx, o.Addr, o.TLS, o.login()...)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()

	request := client.AppendCommand(nil, "INFO", "raft")
	for _, name := range names {
		request = client.AppendCommand(request, "CONFIG", "GET", name) // before Redis 7.0, it takes one name
	}
	if _, err := conn.Write(request); err != nil {
		return nil, err
	}

	if info, err := client.ReadReply(in, 0); err != nil || field(info.Str, "raft_node_id") != "" {
		return nil, err
	}

	values := map[string]string{}
	for _, name := range names {
		v, err := client.ReadReply(in, 0)
		if err != nil {
			return nil, err
		} else if v.IsError() {
			return nil, errors.New(v.Str)
		} else if value := v.Field(name); !value.Null {
			values[name] = value.Str
		}
	}
	return values, nil
}

// field returns the value of the named field in an INFO reply, or "" if the field is missing.
func field(info, name string) string {
	_, rest, _ := strings.Cut(info, "\n"+name+":")
	value, _, _ := strings.Cut(rest, "\r")
	return value
}
