package client

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// UncertainError is the error of a write that may or may not have been applied:
// after it was sent, the connection broke, the context ended, or the server
// replied -UNCERTAIN. Without Options.Once, the client never sends such a write
// again; only the caller knows whether that would be right.
type UncertainError struct {
	Command string
	Err     error // what happened
}

func (e *UncertainError) Error() string {
	return e.Command + " may or may not have been applied: " + e.Err.Error()
}

func (e *UncertainError) Unwrap() error { return e.Err }

// ErrClosed is returned by all methods after Close.
var ErrClosed = errors.New("client is closed")

// ReplyError is an error reply of the server: "WRONGTYPE Operation against ...".
type ReplyError string

func (e ReplyError) Error() string { return string(e) }

// Code is the error's first word.
func (e ReplyError) Code() string {
	code, _, _ := strings.Cut(string(e), " ")
	return code
}

// Options of Dial. The zero value is fine.
type Options struct {
	Username, Password string
	DB                 int
	ConnsMax           int           // connections in all; 16 if 0
	DialTimeout        time.Duration // per node; 1 s if 0
	// Timeout bounds a call whose context has no deadline; 10 s if 0.
	Timeout time.Duration
	// Once sends each write with a number of its own, again and again until there is a reply. It runs once. Then an
	// UncertainError only comes when the context ends, or when the server has forgotten the reply. Commands that wait
	// for others, such as BLPOP, and those that concern no keys, are sent as without it.
	Once bool
}

func (o Options) withDefaults() Options {
	if o.ConnsMax == 0 {
		o.ConnsMax = 16
	}
	if o.DialTimeout == 0 {
		o.DialTimeout = time.Second
	}
	if o.Timeout == 0 {
		o.Timeout = 10 * time.Second
	}
	return o
}

// Client talks to a cluster through one of its nodes at a time. Its methods are
// safe for concurrent use.
type Client struct {
	pool    pool
	opt     Options
	session session
}

// Dial connects to one of the nodes at addrs ("host:port").
func Dial(ctx context.Context, addrs []string, opt Options) (*Client, error) {
	if len(addrs) == 0 {
		return nil, errors.New("no address to connect to")
	}
	opt = opt.withDefaults()
	c := &Client{opt: opt}
	c.pool.init(slices.Clone(addrs), opt)
	if _, err := c.Do(ctx, "PING"); err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

// Close closes all connections. Calls under way fail.
func (c *Client) Close() { c.pool.close() }

// Put sets a key to a value.
func (c *Client) Put(ctx context.Context, key string, value []byte) error {
	_, err := c.Do(ctx, "SET", key, value)
	return err
}

// Get returns the value of a key, nil if there is no such key.
func (c *Client) Get(ctx context.Context, key string) ([]byte, error) {
	v, err := c.Do(ctx, "GET", key)
	if err != nil || v.Null {
		return nil, err
	}
	return []byte(v.Str), nil
}

// Delete removes keys and returns how many there were.
func (c *Client) Delete(ctx context.Context, keys ...string) (int, error) {
	args := []any{"DEL"}
	for _, k := range keys {
		args = append(args, k)
	}
	v, err := c.Do(ctx, args...)
	return int(v.Int), err
}

// Do runs any command that leaves the connection as it was: not SELECT, MULTI,
// WATCH, SUBSCRIBE and the like, as calls share connections. Arguments are
// strings, byte slices, integers or floats. An error reply is returned as a
// ReplyError.
func (c *Client) Do(ctx context.Context, args ...any) (Value, error) {
	words, err := appendWords(nil, args)
	if err != nil {
		return Value{}, err
	}
	if len(words) == 0 {
		return Value{}, errors.New("no command")
	}
	name := strings.ToUpper(words[0])
	if sessionCommands[name] {
		return Value{}, fmt.Errorf("%s acts on a connection, and calls share connections", name)
	}
	if _, ok := ctx.Deadline(); !ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, c.opt.Timeout)
		defer cancel()
	}
	if c.opt.Once && !readCommands[name] && !plainCommands[name] {
		return c.runOnce(ctx, name, words)
	}
	return c.runPlain(ctx, name, words)
}

func (c *Client) runPlain(ctx context.Context, name string, words []string) (Value, error) {
	read, request := readCommands[name], AppendCommand(nil, words...)
	v, uncertain, err := c.run(ctx, name, request, read)
	switch {
	case !uncertain || read:
	case c.isRead(ctx, name):
		v, _, err = c.run(ctx, name, request, true)
	default:
		err = &UncertainError{name, err}
	}
	return v, err
}

// isRead asks a node whether a command changes nothing. It is false if that does not say so at once.
func (c *Client) isRead(ctx context.Context, name string) bool {
	ctx, cancel := context.WithTimeout(ctx, c.opt.DialTimeout)
	defer cancel()
	const flags = 2 // after name and arity
	v, _, err := c.attempt(ctx, AppendCommand(nil, "COMMAND", "INFO", name), false)
	if err != nil || len(v.Elems) != 1 || len(v.Elems[0].Elems) <= flags {
		return false
	}
	return slices.ContainsFunc(v.Elems[0].Elems[flags].Elems, func(flag Value) bool { return flag.Str == "readonly" })
}

// Pauses between attempts: long enough not to keep a core busy, short compared with an
// election.
const (
	retryPauseMin = 5 * time.Millisecond
	retryPauseMax = 100 * time.Millisecond
)

// readTimeout is how long one node may take for a read before the next node is
// asked: longer than a node delays requests during an election.
const readTimeout = 3 * time.Second

// run sends the request until there is a reply, until the context ends, or, if it
// must not be sent again, until it may have been applied. After an error, uncertain
// says whether it may have been.
func (c *Client) run(ctx context.Context, name string, request []byte, again bool) (v Value, uncertain bool, err error) {
	for pause := retryPauseMin; ; pause = min(2*pause, retryPauseMax) {
		v, sent, err := c.attempt(ctx, request, again)
		reply := ReplyError(v.Str)
		switch {
		case err == nil && !v.IsError():
			return v, false, nil
		case err != nil:
			uncertain = uncertain || sent
		case notServed(reply) || uncertain && refusals[reply.Code()]: // which says nothing of the attempts before
			err, uncertain = reply, uncertain || reply.Code() == "UNCERTAIN"
		default: // what the first attempt that was applied has got, unless the server has forgotten that
			return v, uncertain && silent[reply.Code()], reply
		}
		if uncertain && !again || errors.Is(err, ErrClosed) {
			return v, uncertain, err
		}
		select {
		case <-ctx.Done():
			return v, uncertain, fmt.Errorf("%s: %w, last: %w", name, ctx.Err(), err)
		case <-time.After(pause):
		}
	}
}

// refusals are the codes of replies to a write that can't run now. silent ones don't say either whether an earlier
// attempt has run: the server has forgotten that, or does not tell this user.
var (
	refusals = set(`BUSY OOM NOSPACE READONLY`)
	silent   = set(`NOSESSION NOREPLY NOPERM NOAUTH`)
)

// notServed reports whether an error reply is about the cluster's state rather
// than the command. Only UNCERTAIN leaves open whether a write was applied.
func notServed(e ReplyError) bool {
	switch e.Code() {
	case "LOADING", "MASTERDOWN", "CLUSTERDOWN", "TRYAGAIN", "UNCERTAIN":
		return true
	}
	return false
}

// attempt sends the request on one connection. sent reports whether any part of
// it may have reached the server.
func (c *Client) attempt(ctx context.Context, request []byte, read bool) (v Value, sent bool, err error) {
	if read && len(c.pool.addrs) > 1 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, readTimeout)
		defer cancel()
	}
	conn, err := c.pool.take(ctx)
	if err != nil {
		return v, false, err
	}
	v, sent, err = conn.roundTrip(ctx, request)
	c.pool.put(conn, err == nil && !(v.IsError() && notServed(ReplyError(v.Str))))
	return v, sent, err
}

func set(names string) map[string]bool {
	m := map[string]bool{}
	for _, name := range strings.Fields(names) {
		m[name] = true
	}
	return m
}

// sessionCommands change what later commands of the connection mean, or how many
// replies come.
var sessionCommands = set(`SELECT MULTI EXEC DISCARD WATCH UNWATCH SUBSCRIBE PSUBSCRIBE SSUBSCRIBE
	UNSUBSCRIBE PUNSUBSCRIBE SUNSUBSCRIBE MONITOR HELLO AUTH RESET QUIT CLIENT READONLY READWRITE ASKING SYNC PSYNC`)

// readCommands change nothing, so that they may be sent again. The list need not grow: isRead asks the server about
// any other command. These do not depend on that, as a user may lack the right to ask.
var readCommands = set(`PING ECHO
	DUMP EXISTS EXPIRETIME KEYS OBJECT PEXPIRETIME PTTL RANDOMKEY SCAN SORT_RO TOUCH TTL TYPE DBSIZE MEMORY
	GET GETRANGE LCS MGET STRLEN SUBSTR BITCOUNT BITFIELD_RO BITPOS GETBIT PFCOUNT
	HEXISTS HGET HGETALL HKEYS HLEN HMGET HRANDFIELD HSCAN HSTRLEN HVALS HTTL HPTTL HEXPIRETIME HPEXPIRETIME
	RANGE DIGEST LINDEX LLEN LPOS LRANGE
	SCARD SDIFF SDIFFCARD SINTER SINTERCARD SISMEMBER SMEMBERS SMISMEMBER SRANDMEMBER SSCAN SUNION SUNIONCARD
	ZCARD ZCOUNT ZDIFF ZINTER ZINTERCARD ZLEXCOUNT ZMSCORE ZRANDMEMBER ZRANGE ZRANGEBYLEX ZRANGEBYSCORE ZRANK
	ZREVRANGE ZREVRANGEBYLEX ZREVRANGEBYSCORE ZREVRANK ZSCAN ZSCORE ZUNION
	GEODIST GEOHASH GEOPOS GEORADIUSBYMEMBER_RO GEORADIUS_RO GEOSEARCH
	XINFO XLEN XPENDING XRANGE XREAD XREVRANGE EVALSHA_RO EVAL_RO FCALL_RO`)

// plainCommands are sent as they are, also with Options.Once: they wait, and inside ONCE they would not.
var plainCommands = set(`ONCE BLPOP BRPOP BLMOVE BLMPOP BRPOPLPUSH BZPOPMIN BZPOPMAX BZMPOP LOCK XREADGROUP WAIT WAITAOF`)

func appendWords(words []string, args []any) ([]string, error) {
	for _, a := range args {
		switch a := a.(type) {
		case string:
			words = append(words, a)
		case []byte:
			words = append(words, string(a))
		case int, int64, uint64:
			words = append(words, fmt.Sprint(a))
		case float64:
			words = append(words, strconv.FormatFloat(a, 'g', -1, 64))
		default:
			return nil, fmt.Errorf("argument %v of type %T: want a string, bytes or a number", a, a)
		}
	}
	return words, nil
}
