package nodestatus

import (
	"strconv"
	"strings"
)

// DatabaseUsage has one node's figures for the part of a database that its shard owns.
type DatabaseUsage struct {
	Keys        int64  `wire:"keys"`
	Bytes       int64  `wire:"bytes"`
	Maxmemory   int64  `wire:"maxmemory"` // the database's own limit, or 0
	Policy      string `wire:"policy"`    // the database's own policy, or else maxmemory-policy
	IsFull      bool   `wire:"full"`      // the database refuses commands that need memory
	Hits        int64  `wire:"hits"`      // of this node's clients, like Misses, so the values of the nodes add up
	Misses      int64  `wire:"misses"`
	Evicted     int64  `wire:"evicted"`     // every node of the shard counts the same evictions
	HasRule     bool   `wire:"rule"`        // the database has its own limit and policy
	Unevictable int64  `wire:"unevictable"` // the part of Bytes that its own policy cannot evict; 0 without a rule
}

// UserUsage has one node's figures for the clients of a user, since the start of that node. The JSON keys are those of
// foxtail status --json, which shows the sums over all nodes.
type UserUsage struct {
	Connections int64 `json:"connections"`
	Commands    int64 `json:"commands"`
	BytesIn     int64 `json:"bytesIn"`
	BytesOut    int64 `json:"bytesOut"`
	// Passwords has the order of ACL GETUSER. No report has the hashes, because a hash would allow guessing.
	Passwords []PasswordUsage `json:"passwords"`
}

// PasswordUsage says whether clients still use a password.
type PasswordUsage struct {
	Connections  int64 `json:"connections"`
	LastLoginMs  int64 `json:"lastLoginMs"`  // Unix time, or 0 if nobody has logged in
	LastLogoutMs int64 `json:"lastLogoutMs"` // Unix time of the last close or change of login, or 0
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

func appendFigure(b []byte, label string, n int64) []byte {
	return strconv.AppendInt(append(b, label...), n, 10)
}

func parseFigure(text string) int64 {
	n, _ := strconv.ParseInt(text, 10, 64) // A node has written the number.
	return n
}
