package wire

import "github.com/laurocaetano/foxtail/engine"

// Ask runs a read-only command directly on the engine e, without a server, and returns the reply encoded in RESP2.
func Ask(e *engine.Engine, db int, words ...string) (reply []byte) {
	args := make([][]byte, len(words))
	for i, w := range words {
		args[i] = []byte(w)
	}
	w := NewWriter(nil, 2)
	cmd, fault := e.Resolve(args)
	if fault != "" {
		w.Err(fault)
	} else {
		e.View(db, cmd, args, 0, &w, 0)
	}
	for w.Len() > 0 {
		p := w.Pending() // Large values are returned as separate pieces.
		reply = append(reply, p...)
		w.Sent(len(p))
	}
	return reply
}
