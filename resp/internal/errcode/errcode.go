// Package errcode defines which error replies are temporary, for the server, the Go client and the tools. An error's
// code is the first word of the reply. docs/reference/errors.md describes the codes for users.
package errcode

// Cause is a set of reasons why a request has failed although a later attempt can succeed.
type Cause uint8

// These are the causes of temporary errors. Only Uncertain leaves open whether a write was applied.
const (
	Unavailable Cause = 1 << iota // the node is starting, or the request's shard has no leader that the node reaches
	Busy                          // a script or another long command is running
	Moving                        // the data is changing shards or still arriving, or a long read was canceled
	Unwritable                    // memory or disk space is exhausted, or the cluster replicates from Redis
	Uncertain                     // the outcome of a write is unknown

	// Refused has the causes for which the request has certainly not run.
	Refused = Unavailable | Busy | Moving | Unwritable
)

// Has reports whether an error code is temporary for one of the given causes.
func Has(code string, causes Cause) bool { return causeOf(code)&causes != 0 }

func causeOf(code string) Cause {
	switch code {
	case "LOADING", "MASTERDOWN", "CLUSTERDOWN":
		return Unavailable
	case "BUSY":
		return Busy
	case "TRYAGAIN":
		return Moving
	case "OOM", "NOSPACE", "READONLY":
		return Unwritable
	case "UNCERTAIN":
		return Uncertain
	}
	return 0
}
