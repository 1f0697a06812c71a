package web

import (
	"cmp"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/laurocaetano/foxtail/resp/client"
	"github.com/laurocaetano/foxtail/resp/config"
	"github.com/laurocaetano/foxtail/resp/health"
)

// details holds the console's data that changes slowly or is expensive to collect. A field is nil if the user lacks the
// permission to read it.
type details struct {
	Slow          []slowCall   `json:"slow"`
	SlowThreshold *int64       `json:"slower"` // value of slowlog-log-slower-than, in microseconds
	Clients       []clientsOf  `json:"clients"`
	Databases     []databaseOf `json:"databases"`
	Usage         *usage       `json:"usage"`

	// Clients has only the largest groups. These two fields count all groups and all their connections.
	ClientGroups int `json:"clientGroups"`
	Connections  int `json:"connections"`
	// HasTooManyClients is true if Clients is nil because there are more than clientsMax connections.
	HasTooManyClients bool `json:"hasTooManyClients"`

	// Unheard has the names of the nodes whose slow commands and clients are missing.
	Unheard []string `json:"unheard"`
	// UncountedShards has the numbers of the shards whose keys may be missing from Databases.
	UncountedShards []string `json:"uncountedShards"`
}

// clientsMax is the largest number of connections for which the console lists clients.
const clientsMax = 5000

// clientGroupsMax is the number of rows in the console's table of clients.
const clientGroupsMax = 12

// slowCall is one entry of the slow log.
type slowCall struct {
	Time    int64  `json:"time"`
	Usec    int64  `json:"usec"`
	Command string `json:"command"`
	Client  string `json:"client"`
	Node    int64  `json:"node"` // member number of the node that ran the command
}

// clientsOf summarizes the connections that share a client name, or a host if they have no name.
type clientsOf struct {
	Name        string   `json:"name"`
	Libraries   []string `json:"libraries"`
	Connections int      `json:"connections"`
	Blocked     int      `json:"blocked"`
	Memory      int64    `json:"memory"`
}

type databaseOf struct {
	Name    string `json:"name"`
	Keys    int64  `json:"keys"`
	Expires int64  `json:"expires"`
	TTL     int64  `json:"ttl"` // mean time to live, in milliseconds

	IsIncomplete bool `json:"isIncomplete,omitempty"` // an uncounted shard has a part of the database
}

// readDetails fetches the slow log, the clients, the databases and the usage of the given nodes. A part whose command
// is refused stays empty.
func (c *console) readDetails(r *http.Request, l *login, nodes []health.Node) (*details, error) {
	connections := int64(0)
	for i := range nodes {
		connections += nodes[i].ConnectedClients
	}
	d := &details{HasTooManyClients: connections > clientsMax}

	commands := [][]string{{"SLOWLOG", "GET", "8"}, {"CONFIG", "GET", config.SlowlogLogSlowerThan.Name()}}
	if !d.HasTooManyClients {
		commands = append(commands, []string{"CLIENT", "LIST"})
	}
	// The section Coverage of INFO names the nodes that did not reply. INFO comes last, so that this list includes the
	// nodes that have missed the earlier commands.
	replies, err := c.ask(r, l, append(commands, []string{"INFO", "keyspace", "coverage"})...)
	if err != nil {
		return nil, err
	}

	if slow := replies[0]; !slow.IsError() {
		d.Slow = readSlow(slow)
	}
	if nameAndValue := replies[1].Elems; len(nameAndValue) == 2 {
		usec, _ := strconv.ParseInt(nameAndValue[1].Str, 10, 64) // the node has validated the setting
		d.SlowThreshold = &usec
	}
	if !d.HasTooManyClients && !replies[2].IsError() {
		d.setClients(groupClients(replies[2].Str))
	}

	var gaps coverage
	if infoReply := replies[len(commands)]; !infoReply.IsError() {
		info := parseInfo(infoReply.Str)
		gaps = readCoverage(info)
		d.Databases = readDatabases(info, gaps)
	}
	d.UncountedShards = gaps.uncountedShards
	d.Unheard = unheardNodes(nodes, gaps)

	d.Usage, err = c.readUsage(r, l, nodes)
	return d, err
}

// setClients keeps the first clientGroupsMax groups, and counts all groups and their connections.
func (d *details) setClients(groups []clientsOf) {
	d.Clients = groups[:min(len(groups), clientGroupsMax)]
	d.ClientGroups = len(groups)
	for _, g := range groups {
		d.Connections += g.Connections
	}
}

// unheardNodes returns the names of the nodes whose slow commands and clients are missing from the replies.
func unheardNodes(nodes []health.Node, gaps coverage) (names []string) {
	for _, n := range nodes {
		isAbsent := n.State != health.Up && !n.HasLeft()
		if isAbsent || slices.Contains(gaps.unansweredNodes, strconv.FormatInt(n.Number, 10)) {
			names = append(names, n.Name)
		}
	}
	return names
}

// readSlow converts a reply to SLOWLOG GET. Each entry has an ID, a time, a duration, the arguments, the client's
// address and the client's name. The ID's last three decimal digits are the node's member number.
func readSlow(v client.Value) []slowCall {
	calls := []slowCall{}
	for _, e := range v.Elems {
		if len(e.Elems) < 6 {
			continue
		}
		id, unixTime, usec, args := e.Elems[0].Int, e.Elems[1].Int, e.Elems[2].Int, e.Elems[3].Elems
		address, name := e.Elems[4].Str, e.Elems[5].Str
		calls = append(calls, slowCall{
			Node: id % 1000, Time: unixTime, Usec: usec, Command: commandLine(args), Client: cmp.Or(name, address),
		})
	}
	return calls
}

// commandLine joins the arguments of a command, and quotes those that would be ambiguous or unprintable.
func commandLine(args []client.Value) string {
	var words []string
	for _, a := range args {
		word := a.Str
		needsEscapes := strconv.Quote(word) != `"`+word+`"`
		if word == "" || strings.ContainsAny(word, " \"'\\") || needsEscapes {
			word = strconv.Quote(word)
		}
		words = append(words, word)
	}
	return strings.Join(words, " ")
}

// readDatabases returns the databases that have keys, from the fields of INFO.
func readDatabases(info map[string]string, gaps coverage) []databaseOf {
	list := []databaseOf{}
	for i := range databasesMax {
		name := databaseName(i)
		if text, hasKeys := info[name]; hasKeys {
			p := pairs(text)
			list = append(list, databaseOf{
				Name: name, Keys: int64(p["keys"]), Expires: int64(p["expires"]), TTL: int64(p["avg_ttl"]),
				IsIncomplete: gaps.lacksKeysOf(i),
			})
		}
	}
	return list
}

// groupClients groups the lines of CLIENT LIST by name, or else by address. The console itself is left out.
func groupClients(text string) []clientsOf {
	groups := map[string]*clientsOf{}
	for line := range strings.Lines(text) {
		f := map[string]string{}
		for pair := range strings.FieldsSeq(line) {
			name, value, _ := strings.Cut(pair, "=")
			f[name] = value
		}
		if isConsole := f["laddr"] == "http"; isConsole {
			continue
		}

		name := f["name"]
		if name == "" {
			name, _, _ = net.SplitHostPort(f["addr"]) // a Unix socket has no host
			name = cmp.Or(name, "no name")
		}
		g := groups[name]
		if g == nil {
			g = &clientsOf{Name: name, Libraries: []string{}}
			groups[name] = g
		}

		g.Connections++
		if library := strings.TrimSpace(f["lib-name"] + " " + f["lib-ver"]); library != "" {
			g.Libraries = append(g.Libraries, library)
		}
		if strings.Contains(f["flags"], "b") {
			g.Blocked++
		}
		bytes, _ := strconv.ParseInt(f["tot-mem"], 10, 64) // the node writes a number
		g.Memory += bytes
	}

	list := []clientsOf{}
	for _, g := range groups {
		slices.Sort(g.Libraries)
		g.Libraries = slices.Compact(g.Libraries)
		list = append(list, *g)
	}
	slices.SortFunc(list, func(a, b clientsOf) int {
		return cmp.Or(cmp.Compare(b.Connections, a.Connections), cmp.Compare(a.Name, b.Name))
	})
	return list
}
