package cursors

import (
	"strconv"
	"strings"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/wire"
)

// A request for the cursor of another node travels as a list of words, and its reply as a list of texts:
//
//	question = FT.CURSOR version user rights connection protocol argument*
//	answer   = size piece*
//
// The link between nodes has the checksum. It may drop messages, so the size shows whether a piece is missing.

const (
	questionVersion = "1"
	questionHead    = 6
	pieceBytes      = 64 << 10
)

// Question returns the words for the node of the cursor. args are those of FT.CURSOR.
func Question(args [][]byte, from Client) [][]byte {
	var words [][]byte
	for _, word := range []string{
		"ft.cursor", questionVersion, from.User, from.Rights, from.Connection, strconv.Itoa(from.Proto),
	} {
		words = append(words, []byte(word))
	}
	return append(words, args[1:]...)
}

// IsQuestion reports whether another node's words come from Question.
func IsQuestion(words [][]byte) bool { return string(words[0]) == "ft.cursor" }

// Answer runs another node's Question, and calls send once, now or later. The answer is nil if Answer cannot read the
// question. keepAlive is Waiter.KeepAlive.
func (s *Store) Answer(words [][]byte, send func(answer []string), keepAlive func()) {
	// words[1] tells the two forms apart. A request for a view continues with a verb, an ID and a payload. A Question
	// continues with the user, the rights, the connection, the RESP version and the arguments of FT.CURSOR.
	if len(words) == 5 && string(words[1]) == viewVersion {
		s.answerPinned(words[2:], send, keepAlive)
		return
	}
	if len(words) < questionHead+3 || string(words[1]) != questionVersion {
		send(nil)
		return
	}

	from := Client{User: string(words[2]), Rights: string(words[3]), Connection: string(words[4]), IsRemote: true}
	from.Proto = 2
	if string(words[5]) == "3" {
		from.Proto = 3
	}
	// Parse ignores the command's name, so the last word of the header stands in for the name.
	r, fault := Parse(words[questionHead-1:], from)
	if fault != "" {
		send(nil)
		return
	}

	w := wire.NewWriter(nil, from.Proto)
	now, _ := s.Now()
	s.Run(&r, now, &w, func() Waiter {
		return Waiter{KeepAlive: keepAlive, Finish: func(reply func(Writer)) {
			reply(&w)
			send(s.answerOf(&w))
		}}
	})
	// If Run has written nothing, a page is being loaded, and Finish sends the answer later.
	if w.Len() > 0 {
		send(s.answerOf(&w))
	}
}

// answerOf takes the reply out of a writer.
func (s *Store) answerOf(w *wire.Writer) []string { return s.answerWith(string(Collect(w, bytesMax))) }

func splitAnswer(reply string) []string {
	answer := []string{strconv.Itoa(len(reply))}
	for len(reply) > 0 {
		n := min(len(reply), pieceBytes)
		answer, reply = append(answer, reply[:n]), reply[n:]
	}
	return answer
}

// joinAnswer reassembles a reply that splitAnswer has divided into pieces. It returns "" if a piece is missing.
func joinAnswer(answer []string) (reply string) {
	if len(answer) < 2 {
		return ""
	}
	if reply = strings.Join(answer[1:], ""); answer[0] != strconv.Itoa(len(reply)) {
		return ""
	}
	return reply
}

// Relay writes a reply that Store.Receive has delivered. It returns false, and writes nothing, if the reply was lost.
func Relay(reply string, w Writer) (isComplete bool) {
	if reply == "" {
		return false
	}
	if reply[0] == '-' {
		w.Err(engine.Error(strings.TrimSuffix(reply[1:], "\r\n")))
	} else {
		w.Raw([]byte(reply))
	}
	return true
}
