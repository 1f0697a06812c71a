package peerrecord

import "strconv"

// Asker is the client for whom a node asks a question that the node could not judge itself. The words of an Asker come
// before the command:
//
//	asker = askerMark user born hash    born is empty unless the login is confirmed
//
// The mark is the name of no command, so a node of version 0.5 gives an empty answer.
type Asker struct {
	User        string
	IsConfirmed bool   // The login was confirmed earlier, so a later change of the password does not matter.
	Born        uint64 // of the user, if IsConfirmed
	Hash        string // of the password, unless IsConfirmed
}

const (
	askerMark  = "\x00asker"
	askerWords = 4
)

// Before returns the question for a command of the Asker.
func (a Asker) Before(args [][]byte) [][]byte {
	born, hash := "", a.Hash
	if a.IsConfirmed {
		born, hash = strconv.FormatUint(a.Born, 10), ""
	}
	return append([][]byte{[]byte(askerMark), []byte(a.User), []byte(born), []byte(hash)}, args...)
}

// SplitAsker returns the Asker and the command of a question. The Asker is nil if the question has none.
func SplitAsker(question [][]byte) (a *Asker, args [][]byte) {
	if len(question) <= askerWords || string(question[0]) != askerMark {
		return nil, question
	}
	born, err := strconv.ParseUint(string(question[2]), 10, 64)
	return &Asker{string(question[1]), err == nil, born, string(question[3])}, question[askerWords:]
}
