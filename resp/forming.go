package resp

import (
	"errors"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/internal/flow"
)

const formingText = "the new cluster waits for its other nodes to become voters; run foxtail status for details"

// errForming is the reply to clients while a new cluster waits, and errAwaitsVoters is the result of Server.Ready.
const errForming engine.Error = "LOADING " + formingText

var errAwaitsVoters = errors.New(formingText)

// SetForming tells the server whether its new cluster still waits for voters. Meanwhile data commands and PING get
// -LOADING. Unlike SetLoading, SetForming refuses no logins and administrative commands, because the other nodes need
// them to join.
func (s *Server) SetForming(on bool) {
	if on == s.gate.Has(flow.Forming) {
		return
	}

	s.gate.Set(flow.Forming, on)
	s.serving.bell.Ring() // The peers must learn at once that this node serves.
}

// loadingError returns the -LOADING reply that names the reason.
func (e *env) loadingError() engine.Error {
	if e.gate.Has(flow.Forming) {
		return errForming
	}
	return errLoading
}
