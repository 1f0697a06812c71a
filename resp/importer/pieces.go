package importer

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/engine/value"
	"github.com/laurocaetano/foxtail/resp/client"
)

// errReplied ends the pieces of a key after an error reply.
var errReplied = errors.New("the node has refused a piece")

// isLong reports whether the payload of a record should be sent in pieces.
func isLong(r *value.RDBRecord) bool { return r.Long != nil || len(r.Value) >= engine.PiecesFrom }

// RestoreInPieces reads a DUMP payload of a size, and calls send with one RESTORE command for each piece, until send
// returns an error. untilMs and options are the TTL argument and the options of RESTORE.
func RestoreInPieces(key string, untilMs int64, options []string, payload io.Reader, size int,
	send func(command []string, piece []byte) error) error {
	head := []string{"RESTORE", key, strconv.FormatInt(untilMs, 10)}
	return engine.EachPiece(payload, size, rand.Int64(), func(piece []byte, position [][]byte, _ bool) error {
		command := slices.Concat(head, []string{string(piece)}, options)
		for _, word := range position {
			command = append(command, string(word))
		}
		return send(command, piece)
	})
}

// sendLong sends a key in pieces, and waits for each reply. options are those of RESTORE.
func (s *sender) sendLong(r *value.RDBRecord, options []string) error {
	payload := r.Long
	if payload == nil {
		payload = &value.LongPayload{Reader: bytes.NewReader(r.Value), Size: len(r.Value)}
	}
	name := fmt.Sprintf("key %q", r.Key)
	reply, err := s.askIn(r.DB, "PING")
	if err != nil || reply.IsError() {
		return errors.Join(err, s.direct.count("database "+strconv.Itoa(r.DB), reply))
	}
	key, sent := string(r.Key), 0
	err = RestoreInPieces(key, r.UntilMs, options, payload, payload.Size, func(args []string, piece []byte) error {
		var err error
		reply, err = s.askIn(r.DB, args...)
		if err == nil && sent == 0 && reply.IsError() && strings.HasPrefix(reply.Str, string(engine.ErrSyntax)) {
			return s.sendWhole(r, io.MultiReader(bytes.NewReader(piece), payload), options)
		}
		if sent++; err == nil && reply.IsError() {
			return errReplied
		}
		return err
	})
	switch {
	case errors.Is(err, errSentWhole):
		return nil
	case err == nil && r.Blessed:
		reply, err = s.askIn(r.DB, "EVAL", blessIfPresent, "1", string(r.Key))
	}
	if err != nil && !errors.Is(err, errReplied) {
		return fmt.Errorf("%s: %w", name, err)
	}
	return s.direct.count(name, reply)
}

// blessIfPresent is BLESS SET for a key that may have just expired.
const blessIfPresent = `if redis.call('EXISTS', KEYS[1]) == 1 then redis.call('BLESS', 'SET', KEYS[1], 'NO-EVICT') end`

// errSentWhole ends the pieces of a key that sendWhole has sent.
var errSentWhole = errors.New("the key was sent in one command")

// sendWhole is for a cluster whose feature level has no pieces.
func (s *sender) sendWhole(r *value.RDBRecord, payload io.Reader, options []string) error {
	var whole strings.Builder
	if _, err := io.Copy(&whole, payload); err != nil {
		return err
	}
	if err := s.restore(r, whole.String(), options); err != nil {
		return err
	}
	return errSentWhole
}

// askIn runs a command in a database, and waits for the reply. That of SELECT is returned if it is an error, and then
// the command has run in the former database.
func (s *sender) askIn(db int, args ...string) (client.Value, error) {
	replies, err := s.asked.ask([]string{"SELECT", strconv.Itoa(db)}, args)
	if err != nil {
		return client.Value{}, err
	}
	if replies[0].IsError() {
		return replies[0], nil
	}
	return replies[1], nil
}
