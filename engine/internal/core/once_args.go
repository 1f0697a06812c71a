package core

import (
	"encoding/binary"
	"encoding/hex"

	"github.com/zeebo/xxh3"

	"github.com/laurocaetano/foxtail/engine/value"
)

// A session's ID is for one user: its last digits are a checksum of that and the others. So no state is needed until it
// is used.
const (
	sessionDigits = 22 // of a sessionID, whose first byte is 0
	sessionLength = sessionDigits + 8
)

// appendSession appends the ID of a session as a user gets it.
func appendSession(dst []byte, id sessionID, user string) []byte {
	var room [64]byte
	text := hex.AppendEncode(room[:0], id[1:])
	check := binary.BigEndian.AppendUint32(make([]byte, 0, 4), uint32(xxh3.Hash(append(text, user...))))
	return hex.AppendEncode(append(dst, text...), check)
}

// parseSession reads an ID.
func parseSession(text []byte) (id sessionID, ok bool) {
	if len(text) < sessionLength || len(text) > sessionLength+1 {
		return id, false
	}
	_, err := hex.Decode(id[1:], text[:sessionDigits])
	return id, err == nil
}

// CheckOnce returns why a user can't call ONCE with these arguments; "": it can.
func CheckOnce(args [][]byte, user string) Error {
	var room [sessionLength]byte
	id, ok := parseSession(args[1])
	if !ok || !EqualFold(args[1][:sessionLength], string(appendSession(room[:0], id, user))) {
		return errNoSession
	}
	if !IsOnceNumber(args[2]) {
		return errOnceNumber
	}
	return ""
}

// IsOnceNumber reports whether an argument can be the number of a call.
func IsOnceNumber(arg []byte) bool {
	n, isInt := value.ParseInt(arg)
	return isInt && n >= 1
}

// In the log, the ID of a session is followed by the version of the client's protocol, as a kept reply has its form.
// After NEW comes the user.

// OnceArgs returns the arguments of ONCE for the log. What was in a log may be given, too.
// REQUIRES: they are ONCE NEW, or CheckOnce accepts them.
func OnceArgs(args [][]byte, user string, proto int) [][]byte {
	if EqualFold(args[1], "new") {
		return [][]byte{args[0], args[1], []byte(user)}
	}
	return new(OnceWrapper).Wrap(args[:3], args[3:], proto)
}

// OnceWrapper makes the arguments of ONCE for the log in memory that it uses again.
type OnceWrapper struct {
	args    [][]byte
	session [sessionLength + 1]byte
}

// Wrap returns the three words of ONCE, as the log has them, and a command behind them. The result is valid until the
// next call. REQUIRES: CheckOnce accepts the words.
func (w *OnceWrapper) Wrap(once, command [][]byte, proto int) [][]byte {
	for i, c := range once[1][:sessionLength] {
		w.session[i] = c | 0x20 // lower case, for a hexadecimal digit
	}
	w.session[sessionLength] = '0' + byte(proto)
	w.args = append(append(forget(w.args), once[0], w.session[:], once[2]), command...)
	return w.args
}

// Forget lets go of the last arguments.
func (w *OnceWrapper) Forget() { w.args = forget(w.args) }

// IsOnce reports whether a command has the form ONCE session number, with which a transaction begins, or a command
// follows.
func IsOnce(args [][]byte) bool { return len(args) > 2 && EqualFold(args[0], "once") }

// SplitOnce returns the command inside ONCE, and the words before it, if there are any.
func SplitOnce(args [][]byte) (command, once [][]byte) {
	if len(args) > 3 && EqualFold(args[0], "once") {
		return args[3:], args[:3]
	}
	return args, nil
}
