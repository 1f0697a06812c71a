package resp

// ListenerMode is the kind of server that a listener appears to be to its clients.
type ListenerMode uint8

const (
	// Standalone is a single Redis server: every node accepts every command.
	Standalone ListenerMode = iota
	// Cluster is Redis Cluster. Clients discover the nodes and are redirected to the leader, which saves a network hop.
	Cluster
	// Sentinel is Redis Sentinel. Clients ask for the primary, and connect to it.
	Sentinel
	// Forwarded marks sessions that run commands for the clients of other nodes (forward.go). No listener has this
	// mode.
	Forwarded
	// HTTP marks a listener whose connections must be passed to AcceptHTTP. The resulting sessions have the mode
	// Standalone.
	HTTP
)

func (m ListenerMode) String() string {
	return [...]string{"standalone", "cluster", "sentinel", "far", "http"}[m]
}
