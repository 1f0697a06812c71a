package core

import "github.com/laurocaetano/foxtail/engine/internal/replies"

// Error is an error reply: the code, a space, the text ("WRONGTYPE Operation against a key ...").
type Error = replies.Error

// Reply writes a reply to a client.
type Reply = replies.Reply

// Discard is a Reply that drops everything. It is used when no client of this node waits for the reply.
var Discard = replies.Discard
