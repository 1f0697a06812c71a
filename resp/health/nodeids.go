package health

import (
	"encoding/json"
	"strings"
)

// NodeIDs is an immutable list of node IDs, which is an array in JSON. It is not a slice, because programs written
// against released versions may compare a Step with ==.
type NodeIDs struct {
	lines string // each ID is followed by a line feed
}

func joinIDs(ids []string) (n NodeIDs) {
	for _, id := range ids {
		n.lines += id + "\n"
	}
	return n
}

// List returns the IDs in their order.
func (n NodeIDs) List() []string {
	ids := strings.Split(n.lines, "\n")
	return ids[:len(ids)-1]
}

// MarshalJSON implements json.Marshaler.
func (n NodeIDs) MarshalJSON() ([]byte, error) { return json.Marshal(n.List()) }

// UnmarshalJSON implements json.Unmarshaler.
func (n *NodeIDs) UnmarshalJSON(data []byte) error {
	var ids []string
	err := json.Unmarshal(data, &ids)
	*n = joinIDs(ids)
	return err
}
