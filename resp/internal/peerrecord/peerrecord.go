// Package peerrecord encodes the answers that nodes send to each other's queries.
//
// An answer is a list of texts, and a text that holds several values is a record. Each value of a record is a text with
// its length, and numbers are decimal. Nodes of different versions read each other's records, so a value never changes
// its position, new values go at the end, and a reader ignores values after those that it knows.
//
// Encode and Decode take pointers to the fields of a struct, in the order of the record: *int64, *int, *bool or
// *string. The last field may also be a *[]string for all remaining values.
package peerrecord

import (
	"encoding/binary"
	"errors"
	"fmt"
	"strconv"

	"github.com/laurocaetano/foxtail/engine/binread"
)

// ErrTruncated reports a message from another node that ends too early.
var ErrTruncated = errors.New("the message is truncated")

// Encode serializes the values to which fields point as a sequence of length-prefixed strings. It panics on an
// unsupported type.
func Encode(fields []any) string {
	var b []byte
	for _, v := range fields {
		switch v := v.(type) {
		case *int64:
			b = AppendText(b, strconv.FormatInt(*v, 10))
		case *int:
			b = AppendText(b, strconv.Itoa(*v))
		case *bool:
			text := "0"
			if *v {
				text = "1"
			}
			b = AppendText(b, text)
		case *string:
			b = AppendText(b, *v)
		case *[]string:
			for _, text := range *v {
				b = AppendText(b, text)
			}
		default:
			panic(fmt.Sprintf("peerrecord: a record can't hold a %T", v))
		}
	}
	return string(b)
}

// Decode stores the values of a record in the fields, and reports whether the text is a valid record for them. If the
// text is not, some fields may have been changed.
func Decode(text string, fields []any) bool {
	texts, err := SplitTexts([]byte(text))
	for i, v := range fields {
		if rest, ok := v.(*[]string); ok {
			*rest = texts[i:]
			break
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

// AppendText appends a text with its length.
func AppendText[T string | []byte](b []byte, text T) []byte {
	return append(binary.AppendUvarint(b, uint64(len(text))), text...)
}

// SplitTexts decodes a sequence of texts that AppendText has encoded. The only error is ErrTruncated.
func SplitTexts(data []byte) (texts []string, err error) {
	in := binread.Reader{Rest: data}
	for in.Left() > 0 {
		texts = append(texts, in.Text())
	}
	if in.Failed {
		return nil, ErrTruncated
	}
	return texts, nil
}
