package access

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/laurocaetano/foxtail/resp/internal/address"
)

// SeveralUsage is the help text of a command that accepts several addresses.
const SeveralUsage = "With several addresses, separated by commas, the command asks all at once, and prefers a node " +
	"that has a leader.\n"

// Nodes returns the nodes of a comma-separated list of addresses, each of which has a form that Node accepts.
func (f *Flags) Nodes(list string) (nodes []*Node, err error) {
	addresses := splitAddresses(list)
	for _, addr := range addresses {
		if addr = strings.TrimSpace(addr); addr == "" && len(addresses) > 1 {
			return nil, UsageError("the list of addresses has an empty element")
		}
		node, err := f.Node(addr)
		if err != nil {
			return nil, err
		}
		nodes = append(nodes, node)
	}
	return nodes, nil
}

// splitAddresses splits a list at its commas. A comma before an @ is a part of a password, unless a URL starts there.
func splitAddresses(list string) (addresses []string) {
	for parts := strings.Split(list, ","); len(parts) > 0; {
		end := 1
		for i := 1; i < len(parts) && !address.IsURL(strings.TrimSpace(parts[i])); i++ {
			if strings.Contains(parts[i], "@") {
				end = i + 1
			}
		}
		addresses = append(addresses, strings.Join(parts[:end], ","))
		parts = parts[end:]
	}
	return addresses
}

// AskAll calls ask for all nodes at once. As soon as ask reports a result as good enough, AskAll cancels the other
// calls and returns only that result, so a frozen node delays nobody. Otherwise it returns all results, in order.
func AskAll[T any](ctx context.Context, nodes []*Node, ask func(context.Context, *Node) (result T, isEnough bool)) []T {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type answer struct {
		index    int
		result   T
		isEnough bool
	}
	answers := make(chan answer, len(nodes)) // the buffer lets the canceled calls end
	for i, node := range nodes {
		go func() {
			result, isEnough := ask(ctx, node)
			answers <- answer{i, result, isEnough}
		}()
	}

	results := make([]T, len(nodes))
	for range nodes {
		a := <-answers
		if a.isEnough {
			return []T{a.result}
		}
		results[a.index] = a.result
	}
	return results
}

// Choose returns the node that a command reads from: the first node that check reports to have a leader, or else the
// first node for which check returns no error. The order matters because an isolated node answers too. A single node
// is returned without a check.
func Choose(
	ctx context.Context, nodes []*Node, check func(context.Context, *Node) (hasLeader bool, err error),
) (*Node, error) {
	if len(nodes) == 1 {
		return nodes[0], nil
	}

	type candidate struct {
		node *Node
		err  error
	}
	var failures error
	for _, c := range AskAll(ctx, nodes, func(ctx context.Context, node *Node) (candidate, bool) {
		hasLeader, err := check(ctx, node)
		return candidate{node, err}, hasLeader && err == nil
	}) {
		if c.err == nil {
			return c.node, nil
		}
		failures = errors.Join(failures, c.err)
	}
	return nil, fmt.Errorf("none of the %d addresses can be used:\n%w", len(nodes), failures)
}
