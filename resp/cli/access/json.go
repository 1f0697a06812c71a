package access

import (
	"encoding/json/jsontext"
	"encoding/json/v2"
	"io"
)

// WriteJSON writes the result of a command with --json, as one line. An empty list is [] and never null, so that
// scripts can iterate over it. Bytes that are not UTF-8, as in a file name, become U+FFFD.
func WriteJSON(to io.Writer, result any) error {
	text, err := json.Marshal(result, jsontext.AllowInvalidUTF8(true))
	if err == nil {
		_, err = to.Write(append(text, '\n'))
	}
	return err
}
