package nodestatus

import (
	"fmt"
	"strconv"
	"strings"
)

// DatabaseUsage has one node's figures for the part of a database that its shard owns.
type DatabaseUsage struct {
	Keys, Bytes  int64
	Maxmemory    int64  // the database's own limit, or 0
	Policy       string // the database's own policy, or else maxmemory-policy
	IsFull       bool   // the database refuses commands that need memory
	Hits, Misses int64  // of this node's clients, so the values of the nodes add up
	Evicted      int64  // every node of the shard counts the same evictions
	HasRule      bool   // the database has its own limit and policy
	Unevictable  int64  // the part of Bytes that the database's own policy cannot evict; 0 without a rule
}

// String returns the value of the database's field in INFO and RAFT STATUS.
func (d DatabaseUsage) String() string {
	return fmt.Sprintf("keys=%d,bytes=%d,maxmemory=%d,policy=%s,full=%s,hits=%d,misses=%d,evicted=%d,rule=%s,"+
		"unevictable=%d", d.Keys, d.Bytes, d.Maxmemory, d.Policy, formatFlag(d.IsFull), d.Hits, d.Misses, d.Evicted,
		formatFlag(d.HasRule), d.Unevictable)
}

// ParseDatabaseUsage reads a result of DatabaseUsage.String. It skips unknown figures, which later versions may add.
func ParseDatabaseUsage(text string) (d DatabaseUsage) {
	for pair := range strings.SplitSeq(text, ",") {
		switch name, value, _ := strings.Cut(pair, "="); name {
		case "keys":
			d.Keys = parseFigure(value)
		case "bytes":
			d.Bytes = parseFigure(value)
		case "maxmemory":
			d.Maxmemory = parseFigure(value)
		case "policy":
			d.Policy = value
		case "full":
			d.IsFull = value == "1"
		case "hits":
			d.Hits = parseFigure(value)
		case "misses":
			d.Misses = parseFigure(value)
		case "evicted":
			d.Evicted = parseFigure(value)
		case "rule":
			d.HasRule = value == "1"
		case "unevictable":
			d.Unevictable = parseFigure(value)
		}
	}
	return d
}

// UserUsage has one node's figures for the clients of a user, since the start of that node.
type UserUsage struct {
	Connections, Commands, BytesIn, BytesOut int64
	// Passwords has the order of ACL GETUSER. No report has the hashes, because a hash would allow guessing.
	Passwords []PasswordUsage
}

// PasswordUsage says whether clients still use a password.
type PasswordUsage struct {
	Connections  int64
	LastLoginMs  int64 // Unix time, or 0 if nobody has logged in
	LastLogoutMs int64 // Unix time at which a connection has last closed or changed its login, or 0
}

// String returns the value of the user's field in RAFT STATUS USAGE. It avoids package fmt, because the event loop may
// report thousands of users at once.
func (u UserUsage) String() string {
	b := appendFigure(make([]byte, 0, 256), "connections=", u.Connections)
	b = appendFigure(b, ",commands=", u.Commands)
	b = appendFigure(b, ",bytes_in=", u.BytesIn)
	b = appendFigure(b, ",bytes_out=", u.BytesOut)
	for _, p := range u.Passwords {
		b = appendFigure(b, ",password=", p.Connections)
		b = appendFigure(b, ":", p.LastLoginMs)
		b = appendFigure(b, ":", p.LastLogoutMs)
	}
	return string(b)
}

// ParseUserUsage reads a result of UserUsage.String. It skips unknown figures, which later versions may add.
func ParseUserUsage(text string) (u UserUsage) {
	for pair := range strings.SplitSeq(text, ",") {
		switch name, value, _ := strings.Cut(pair, "="); name {
		case "connections":
			u.Connections = parseFigure(value)
		case "commands":
			u.Commands = parseFigure(value)
		case "bytes_in":
			u.BytesIn = parseFigure(value)
		case "bytes_out":
			u.BytesOut = parseFigure(value)
		case "password":
			connections, times, _ := strings.Cut(value, ":")
			login, logout, _ := strings.Cut(times, ":")
			p := PasswordUsage{parseFigure(connections), parseFigure(login), parseFigure(logout)}
			u.Passwords = append(u.Passwords, p)
		}
	}
	return u
}

func formatFlag(isSet bool) string {
	if isSet {
		return "1"
	}
	return "0"
}

func appendFigure(b []byte, label string, n int64) []byte {
	return strconv.AppendInt(append(b, label...), n, 10)
}

func parseFigure(text string) int64 {
	n, _ := strconv.ParseInt(text, 10, 64) // A node has written the number.
	return n
}
