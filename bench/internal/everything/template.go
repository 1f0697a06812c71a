package everything

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"strconv"
	"strings"
)

// template is a sequence of commands, ready to be encoded for any operation. In its notation, spaces separate words
// and semicolons separate commands:
//
//	'a b'        a literal word
//	<100>        a value of 100 bytes
//	10*( a b )   the words ten times; repetitions may be nested
//	%N %M %L     the size, half of the size, and the size minus one
//	%T %v        the text of the size, and the value of the row
//	%i %o %p     the index in the repetition: from 0, from half of the count, and permuted
//	%x %y %f     in a repetition, a seeded longitude, latitude and vector component
//	%k %e        the number of the operation's key, and of an element below the size
//	%j %n        the number of the operation: in its pass, and among all operations of the workload
type template struct {
	pieces   []piece
	commands []string // name of each command, in order
}

// piece is a segment of a request template: fixed RESP bytes, followed by an optional argument whose placeholders are
// filled in for each operation.
type piece struct {
	fixed []byte
	word  string
}

// operation holds one operation's values for the template placeholders %k, %e, %j and %n.
type operation struct{ key, element, inPass, serial int }

var tokenPattern = regexp.MustCompile(`(?s)'[^']*'|;|[^\s;]+`)

// compile parses text, which uses the notation described at the type template. It panics if text is malformed, because
// all templates come from this package's own tables.
func compile(text string, s size, value string) template {
	sized := strings.NewReplacer("%N", strconv.Itoa(s.n), "%M", strconv.Itoa(s.n/2), "%L", strconv.Itoa(s.n-1))
	tokens := tokenPattern.FindAllString(text, -1)
	for i, token := range tokens {
		if token[0] != '\'' {
			tokens[i] = sized.Replace(token)
		}
	}
	random := rand.New(rand.NewPCG(1, 2))
	t := template{pieces: []piece{{}}}
	var words []string
	for _, token := range append(repeat(tokens, random), ";") {
		if token != ";" {
			words = append(words, token)
		} else if len(words) > 0 {
			t.add(words, s.text, value, random)
			words = words[:0]
		}
	}
	return t
}

// add encodes the command in words and appends it to the template. The arguments text and value replace the
// placeholders %T and %v.
func (t *template) add(words []string, text, value string, random *rand.Rand) {
	t.commands = append(t.commands, words[0])
	last := &t.pieces[len(t.pieces)-1]
	last.fixed = fmt.Appendf(last.fixed, "*%d\r\n", len(words))

	for _, word := range words {
		switch {
		case word[0] == '\'':
			word = word[1 : len(word)-1]
		case word[0] == '<':
			// The word <N> stands for N random letters.
			letters := make([]byte, number(word[1:len(word)-1]))
			for i := range letters {
				letters[i] = 'a' + byte(random.IntN(26))
			}
			word = string(letters)
		case word == "%T":
			word = text
		case word == "%v":
			word = value
		case strings.Contains(word, "%"):
			// The word differs for each operation, so it ends the current piece and is encoded later, by append.
			last.word = word
			t.pieces = append(t.pieces, piece{})
			last = &t.pieces[len(t.pieces)-1]
			continue
		}
		last.fixed = appendBulk(last.fixed, word)
	}
}

// repeat replaces each group "N*( ... )" in tokens with N copies of the group's contents.
func repeat(tokens []string, random *rand.Rand) (out []string) {
	for at := 0; at < len(tokens); at++ {
		count, ok := strings.CutSuffix(tokens[at], "*(")
		if !ok {
			out = append(out, tokens[at])
			continue
		}

		// This loop advances at to the group's matching parenthesis, after which the outer loop continues.
		start := at + 1
		for depth := 1; depth > 0; {
			at++
			if tokens[at] == ")" {
				depth--
			} else if strings.HasSuffix(tokens[at], "*(") {
				depth++
			}
		}

		for i, n := 0, number(count); i < n; i++ {
			for _, token := range repeat(tokens[start:at], random) {
				out = append(out, indexed(token, i, n, random))
			}
		}
	}
	return out
}

// indexed returns word with its last placeholder filled in for repetition i of n. A placeholder that does not depend
// on the repetition is left unchanged.
func indexed(word string, i, n int, random *rand.Rand) string {
	at := strings.LastIndexByte(word, '%')
	if at < 0 || word[0] == '\'' {
		return word
	}
	head, tail := word[:at], word[at+1:]
	// The placeholders %x, %y and %f are a random longitude, latitude and vector component, each in [from, from+1).
	if from, ok := map[byte]float64{'x': 13, 'y': 52, 'f': -0.5}[tail[0]]; ok {
		return head + strconv.FormatFloat(from+random.Float64(), 'f', 5, 64) + tail[1:]
	}

	// The placeholder %i is the index itself, %o is offset by half of the count, and %p is permuted.
	switch tail[0] {
	case 'i':
	case 'o':
		i += n / 2
	case 'p':
		i = i * stride % n
	default:
		return word
	}
	return head + strconv.Itoa(i) + tail[1:]
}

// stride is a prime, so its multiples visit all keys or elements in a scattered order.
const stride = 7919

func number(digits string) int {
	n, err := strconv.Atoi(digits)
	if err != nil {
		panic(err)
	}
	return n
}

// append encodes the commands of one operation.
func (t template) append(b []byte, op operation) []byte {
	var scratch [64]byte
	for _, p := range t.pieces {
		b = append(b, p.fixed...)
		if p.word == "" {
			continue
		}
		word := scratch[:0]
		for i := 0; i < len(p.word); i++ {
			if p.word[i] != '%' {
				word = append(word, p.word[i])
				continue
			}
			i++
			// The numbers are in the order of their placeholders: %k, %e, %j and %n.
			numbers := [...]int{op.key, op.element, op.inPass, op.serial}
			word = strconv.AppendInt(word, int64(numbers[strings.IndexByte("kejn", p.word[i])]), 10)
		}
		b = appendBulk(b, word)
	}
	return b
}

func appendBulk[T string | []byte](b []byte, word T) []byte {
	b = strconv.AppendInt(append(b, '$'), int64(len(word)), 10)
	return append(append(append(b, '\r', '\n'), word...), '\r', '\n')
}
