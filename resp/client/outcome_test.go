package client

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
)

// writeInBothWays returns the errors of one write through Do and through Pipeline, each by a new client with
// Options.Once. The function peers starts that client's nodes.
func writeInBothWays(t *testing.T, peers func() []*peerNode) map[string]error {
	_, single := dialPeers(t, Options{Once: true}, peers()...).Do(t.Context(), "SET", "k", 1)
	_, pipelined := dialPeers(t, Options{Once: true}, peers()...).Pipeline(t.Context(), []any{"SET", "k", 1})
	return map[string]error{"Do": single, "Pipeline": pipelined}
}

// repliesInTurn returns a function that starts one node, which injects the given faults at its first writes.
func repliesInTurn(t *testing.T, faults ...string) func() []*peerNode {
	return func() []*peerNode {
		var writes atomic.Int32
		return []*peerNode{startPeer(t, newPeerStore(), func(name string) string {
			if name != "SET" {
				return ""
			}
			return faults[writes.Add(1)-1]
		})}
	}
}

// ONCE does not store these errors, so they are the result of one attempt only.
func TestRefusedRetryLeavesTheOutcomeUnknown(t *testing.T) {
	for refusal, isUnknown := range map[ReplyError]bool{
		"CROSSSLOT Keys in request don't hash to the same slot":                true,
		"ERR Script killed by user with SCRIPT KILL.":                          true,
		"ERR Script killed: it took too much memory.":                          true,
		"ERR Command killed by user with SCRIPT KILL. It has changed nothing.": true,
		"ERR Function not found":                                               true,
		"ERR value is not an integer or out of range":                          false,
	} {
		reply := "-" + string(refusal) + "\r\n"
		for way, err := range writeInBothWays(t, repliesInTurn(t, "apply+close", reply)) {
			if errors.As(err, new(*UncertainError)) != isUnknown || !errors.Is(err, refusal) {
				t.Errorf("%s after a lost reply: got %q, want an unknown outcome: %v", way, err, isUnknown)
			}
		}
		for way, err := range writeInBothWays(t, repliesInTurn(t, reply)) {
			if err != refusal {
				t.Errorf("%s at the first attempt: got %q, want %q", way, err, refusal)
			}
		}
	}
}

// A node resends a write to another shard by itself, so the client's first attempt can find that the write has run.
func TestMissingStoredReplyIsNoFailure(t *testing.T) {
	const missing ReplyError = "NOREPLY The command has run, but its reply was too large to store. It did not run again"
	for way, err := range writeInBothWays(t, repliesInTurn(t, "-"+string(missing)+"\r\n")) {
		if !errors.As(err, new(*UncertainError)) || !errors.Is(err, missing) {
			t.Errorf("%s: got %q, want an UncertainError", way, err)
		}
	}
}

// A node in protected mode sends two errors to a new connection. Neither is the reply to a command.
func TestClientLeavesANodeInProtectedMode(t *testing.T) {
	const denied ReplyError = "DENIED This node is in protected mode: it has no password"
	const loading ReplyError = "LOADING This node is in protected mode, and has not loaded its users yet"
	protected := func(refusal ReplyError) *peerNode {
		return startPeer(t, newPeerStore(), func(string) string { return "-" + string(refusal) + "\r\n-NODE 1\r\n" })
	}

	for _, refusal := range []ReplyError{denied, loading} {
		peers := func() []*peerNode {
			return []*peerNode{startPeer(t, newPeerStore(), failsAt("SET", 1, "apply+close")), protected(refusal)}
		}
		for way, err := range writeInBothWays(t, peers) {
			if err != nil {
				t.Errorf("%s, %s: the write was applied, but the error is %q", way, refusal.Code(), err)
			}
		}
	}

	_, err := Dial(t.Context(), []string{protected(denied).addr()}, Options{})
	if !errors.Is(err, denied) || errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("Dial: got %q, want %q at once", err, denied)
	}
}
