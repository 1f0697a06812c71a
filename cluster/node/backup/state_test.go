package backup

import (
	"bufio"
	"bytes"
	"errors"

	"github.com/laurocaetano/foxtail/resp/client"
	"github.com/laurocaetano/foxtail/resp/wire"
)

// ask runs a read-only command, and returns its reply.
func (s *state) ask(db int, words ...string) (v client.Value, err error) {
	v, err = client.ReadReply(bufio.NewReader(bytes.NewReader(wire.Ask(s.engine, db, words...))), replyMax)
	if err == nil && v.IsError() {
		err = errors.New(v.Str)
	}
	return v, err
}
