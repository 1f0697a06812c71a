package startup

import (
	"encoding/json"
	"strconv"
	"strings"
	"unicode/utf8"
)

// texts maps the names of lines to texts. Names of users and patterns may have any bytes, but JSON would replace
// invalid UTF-8, so such a string is stored with the quotes and escapes of Go. No name or text begins with a quote.
type texts map[string]string

// MarshalJSON implements json.Marshaler.
func (t texts) MarshalJSON() ([]byte, error) {
	return json.Marshal(t.converted(func(s string) string {
		if utf8.ValidString(s) {
			return s
		}
		return strconv.Quote(s)
	}))
}

// UnmarshalJSON implements json.Unmarshaler.
func (t *texts) UnmarshalJSON(b []byte) error {
	var stored map[string]string
	err := json.Unmarshal(b, &stored)
	*t = texts(stored).converted(func(s string) string {
		if unquoted, err := strconv.Unquote(s); err == nil && strings.HasPrefix(s, `"`) {
			return unquoted
		}
		return s
	})
	return err
}

// converted returns a copy in which convert has replaced all names and texts. The copy of nil is nil.
func (t texts) converted(convert func(string) string) map[string]string {
	if t == nil {
		return nil
	}
	result := make(map[string]string, len(t))
	for name, text := range t {
		result[convert(name)] = convert(text)
	}
	return result
}
