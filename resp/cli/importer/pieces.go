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

// errReplied stops the sending of a large key's pieces after an error reply.
var errReplied = errors.New("the node has refused a piece")

// isLong reports whether the payload of a record should be sent in pieces.
func isLong(r *value.RDBRecord) bool { return r.Long != nil || len(r.Value) >= engine.PiecesFrom }

// RestoreInPieces splits a DUMP payload of the given size into pieces, and calls send with a RESTORE command for each
// piece. It stops at the first error. The arguments untilMs and options are the TTL and the options of RESTORE.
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

// sendLong sends a large key as several RESTORE commands with the given options, and waits for each reply.
func (s *sender) sendLong(r *value.RDBRecord, options []string) error {
	payload := r.Long
	if payload == nil {
		payload = &value.LongPayload{Reader: bytes.NewReader(r.Value), Size: len(r.Value)}
	}
	name := fmt.Sprintf("key %q", r.Key)

	// Only the database is tested. PING would fail at a node that serves keys but still builds its search indexes.
	reply, err := s.askIn(r.DB, "SELECT", strconv.Itoa(r.DB))
	if err != nil || reply.IsError() {
		return errors.Join(err, s.direct.count("database "+strconv.Itoa(r.DB), reply))
	}

	key := string(r.Key)
	sent := 0
	err = RestoreInPieces(key, r.UntilMs, options, payload, payload.Size, func(args []string, piece []byte) error {
		var err error
		reply, err = s.askIn(r.DB, args...)
		isRefused := err == nil && reply.IsError()
		// A cluster whose feature level has no pieces rejects the first piece as a syntax error.
		if isRefused && sent == 0 && strings.HasPrefix(reply.Str, string(engine.ErrSyntax)) {
			return s.sendWhole(r, io.MultiReader(bytes.NewReader(piece), payload), options)
		}
		sent++
		if isRefused {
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

// blessIfPresent is a script that exempts a key from eviction (BLESS SET), unless the key has already expired.
const blessIfPresent = `if redis.call('EXISTS', KEYS[1]) == 1 then redis.call('BLESS', 'SET', KEYS[1], 'NO-EVICT') end`

// errSentWhole stops the sending of a key's pieces because the key was sent in a single command instead.
var errSentWhole = errors.New("the key was sent in one command")

// sendWhole sends a large key in a single RESTORE, for a cluster whose feature level does not support pieces. On
// success it returns errSentWhole.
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

// askIn runs a command in the given database and returns its reply. If SELECT fails, askIn returns that error reply
// instead, but the command has still run in the previously selected database.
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
