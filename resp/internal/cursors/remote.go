package cursors

import (
	"strconv"
	"strings"
	"time"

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

// Answer runs another node's Question. It returns nil if it cannot read the question.
func (s *Store) Answer(words [][]byte, now time.Duration) []string {
	if len(words) < questionHead+3 || string(words[1]) != questionVersion {
		return nil
	}
	from := Client{User: string(words[2]), Rights: string(words[3]), Connection: string(words[4]), IsRemote: true}
	if from.Proto = 2; string(words[5]) == "3" {
		from.Proto = 3
	}
	r, fault := Parse(words[questionHead-1:], from)
	if fault != "" {
		return nil
	}
	w := wire.NewWriter(nil, from.Proto)
	s.Run(&r, now, &w)
	reply := string(Collect(&w, bytesMax))
	answer := []string{strconv.Itoa(len(reply))}
	for len(reply) > 0 {
		n := min(len(reply), pieceBytes)
		answer, reply = append(answer, reply[:n]), reply[n:]
	}
	return answer
}

// Relay writes another node's Answer. It returns false, and writes nothing, if the answer is not complete.
func Relay(answer []string, w Writer) (isComplete bool) {
	if len(answer) < 2 {
		return false
	}
	reply := strings.Join(answer[1:], "")
	if answer[0] != strconv.Itoa(len(reply)) {
		return false
	}
	if reply[0] == '-' {
		w.Err(engine.Error(strings.TrimSuffix(reply[1:], "\r\n")))
	} else {
		w.Raw([]byte(reply))
	}
	return true
}
