package peerrecord

import "strconv"

// Asker identifies the client on whose behalf a node queries other nodes. A node whose users may be out of date sends
// the Asker, so that the receivers check the client's permissions. It is encoded as arguments before the command:
//
//	asker = askerMark user born hash    born is empty unless the login is confirmed
//
// The mark is the name of no command, so a receiver cannot mistake it for one.
type Asker struct {
	User        string
	IsConfirmed bool   // The login was confirmed earlier, so a later change of the password does not matter.
	Born        uint64 // Born is the user's engine.Identity.Born. It is used only if IsConfirmed.
	Hash        string // Hash is the hash of the client's password. It is used only if the login is not confirmed.
}

const (
	askerMark  = "\x00asker"
	askerWords = 4
)

// Before returns the command args with the encoded Asker prepended.
func (a Asker) Before(args [][]byte) [][]byte {
	born, hash := "", a.Hash
	if a.IsConfirmed {
		born, hash = strconv.FormatUint(a.Born, 10), ""
	}
	return append([][]byte{[]byte(askerMark), []byte(a.User), []byte(born), []byte(hash)}, args...)
}

// SplitAsker splits another node's query into the client's identity and the command. The Asker is nil if the query
// names no client.
func SplitAsker(question [][]byte) (a *Asker, args [][]byte) {
	if len(question) <= askerWords || string(question[0]) != askerMark {
		return nil, question
	}
	born, err := strconv.ParseUint(string(question[2]), 10, 64)
	return &Asker{string(question[1]), err == nil, born, string(question[3])}, question[askerWords:]
}
