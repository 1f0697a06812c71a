package resp

import (
	"encoding/binary"
	"fmt"
	"strconv"

	"github.com/laurocaetano/foxtail/engine/binread"
)

// Nodes answer each other's questions with lists of texts. A text with several values is a record: each value is a text
// with its length, and numbers are decimal. Nodes of different versions read each other's records, so a value keeps its
// place for ever. A reader ignores further values at the end.

// record is a struct that travels so.
type record interface {
	// values returns pointers to its fields, in their order: *int64, *int, *bool, *string, and last *[]string for
	// all that follow, or addedInt.
	values() []any
}

// addedInt is a value that older versions don't send. It stays as it is then.
type addedInt struct{ *int }

func encodeRecord(r record) string {
	var b []byte
	for _, v := range r.values() {
		switch v := v.(type) {
		case *int64:
			b = appendText(b, strconv.FormatInt(*v, 10))
		case *int:
			b = appendText(b, strconv.Itoa(*v))
		case addedInt:
			b = appendText(b, strconv.Itoa(*v.int))
		case *bool:
			b = appendText(b, strconv.Itoa(b2i(*v)))
		case *string:
			b = appendText(b, *v)
		case *[]string:
			for _, text := range *v {
				b = appendText(b, text)
			}
		default:
			panic(fmt.Sprintf("resp: a record can't hold a %T", v))
		}
	}
	return string(b)
}

// decodeRecord reports whether a text is such a record. If it is not, r may be filled in part.
func decodeRecord(text string, r record) bool {
	texts, err := splitTexts([]byte(text))
	for i, v := range r.values() {
		if rest, ok := v.(*[]string); ok {
			*rest = texts[i:]
			break
		}
		if added, ok := v.(addedInt); ok {
			if v = added.int; i == len(texts) {
				break
			}
		}
		if err != nil || i == len(texts) {
			return false
		}
		switch v := v.(type) {
		case *int64:
			*v, err = strconv.ParseInt(texts[i], 10, 64)
		case *int:
			*v, err = strconv.Atoi(texts[i])
		case *bool:
			*v, err = strconv.ParseBool(texts[i])
		case *string:
			*v = texts[i]
		}
	}
	return err == nil
}

func appendText[T string | []byte](b []byte, text T) []byte {
	return append(binary.AppendUvarint(b, uint64(len(text))), text...)
}

// splitTexts decodes what appendText has encoded.
func splitTexts(data []byte) (texts []string, err error) {
	in := binread.Reader{Rest: data}
	for in.Left() > 0 {
		texts = append(texts, in.Text())
	}
	if in.Failed {
		return nil, errNotWhole
	}
	return texts, nil
}
