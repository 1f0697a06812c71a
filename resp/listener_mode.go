package resp

// Face is what a listener looks like to its clients.
type Face uint8

const (
	Standalone Face = iota // a single Redis: every node takes every command
	Cluster                // Redis Cluster: its clients ask for all nodes, and are sent to the leader, which spares them the way through another one
	Sentinel               // Redis Sentinel: its clients ask where the master is, and go there
	Far                    // no listener: sessions that act for clients of other nodes (forward.go)
	HTTP                   // of a listener only: its clients go to AcceptHTTP, and have sessions that are Standalone
)

func (f Face) String() string {
	return [...]string{"standalone", "cluster", "sentinel", "far", "http"}[f]
}
