package cluster

import "github.com/laurocaetano/foxtail/cluster/nodestatus"

// Addr is the address of a node. Package nodestatus defines the type, because the status reports addresses, and must
// not depend on this package.
type Addr = nodestatus.Addr
