package core

import (
	"encoding/binary"
	"encoding/hex"

	"github.com/zeebo/xxh3"

	"github.com/laurocaetano/foxtail/engine/value"
)

// The text of a ONCE session ID ends with a checksum of the preceding digits and the user's name. This binds the
// session to one user without storing anything before its first call.
const (
	sessionDigits = 22 // of a sessionID, whose first byte is 0
	sessionLength = sessionDigits + 8
)

// appendSession appends the text of a ONCE session ID as the client sees it: hexadecimal digits, followed by a
// checksum that binds the ID to the user.
func appendSession(dst []byte, id sessionID, user string) []byte {
	var room [64]byte
	text := hex.AppendEncode(room[:0], id[1:])
	check := binary.BigEndian.AppendUint32(make([]byte, 0, 4), uint32(xxh3.Hash(append(text, user...))))
	return hex.AppendEncode(append(dst, text...), check)
}

// parseSession decodes the text of a ONCE session ID. It does not verify the checksum.
func parseSession(text []byte) (id sessionID, ok bool) {
	if len(text) < sessionLength || len(text) > sessionLength+1 {
		return id, false
	}
	_, err := hex.Decode(id[1:], text[:sessionDigits])
	return id, err == nil
}

// CheckOnce returns an error if the session ID in the arguments of ONCE is not the user's, or if the call number is
// invalid. Otherwise it returns "".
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

// IsOnceNumber reports whether arg is valid as the sequence number in a ONCE command, which must be a positive
// integer.
func IsOnceNumber(arg []byte) bool {
	n, isInt := value.ParseInt(arg)
	return isInt && n >= 1
}

// In the log, a session ID is followed by the client's RESP version, which determines the form of the stored reply.
// ONCE NEW is followed by the user's name.

// OnceArgs converts the arguments of ONCE to their form in the log, which adds the RESP version or, for ONCE NEW, the
// user. It also accepts converted arguments. REQUIRES: args is ONCE NEW, or CheckOnce accepts args.
func OnceArgs(args [][]byte, user string, proto int) [][]byte {
	if EqualFold(args[1], "new") {
		return [][]byte{args[0], args[1], []byte(user)}
	}
	return new(OnceWrapper).Wrap(args[:3], args[3:], proto)
}

// OnceWrapper converts the arguments of ONCE to their form in the log, and reuses its buffers between calls.
type OnceWrapper struct {
	args    [][]byte
	session [sessionLength + 1]byte
}

// Wrap returns "ONCE session number" in its log form, followed by the command. The result is valid until the next
// call. REQUIRES: CheckOnce accepts the arguments in once.
func (w *OnceWrapper) Wrap(once, command [][]byte, proto int) [][]byte {
	for i, c := range once[1][:sessionLength] {
		w.session[i] = c | 0x20 // lower case, for a hexadecimal digit
	}
	w.session[sessionLength] = '0' + byte(proto)
	w.args = append(append(forget(w.args), once[0], w.session[:], once[2]), command...)
	return w.args
}

// Forget drops the references to the last wrapped command, so that its arguments can be garbage collected.
func (w *OnceWrapper) Forget() { w.args = forget(w.args) }

// IsOnce reports whether args starts with "ONCE session number". That prefix either wraps a command or stands alone at
// the start of a transaction.
func IsOnce(args [][]byte) bool { return len(args) > 2 && EqualFold(args[0], "once") }

// SplitOnce separates the prefix "ONCE session number" from the command that it wraps. Without such a prefix, it
// returns args and nil.
func SplitOnce(args [][]byte) (command, once [][]byte) {
	if len(args) > 3 && EqualFold(args[0], "once") {
		return args[3:], args[:3]
	}
	return args, nil
}
