// Package textfile reads text as editors and shells of any system save it: configuration files, ACL files,
// certificates and keys.
package textfile

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"
)

// ByteOrderMark is the Unicode byte-order mark (BOM), which Windows programs put at the start of a text file.
const ByteOrderMark = "\ufeff"

// Lines returns the lines of a file, without their ends and without byte-order marks. The file may be in UTF-16, and
// its lines may end with LF, CR LF or CR. Bytes of any other encoding stay as they are.
func Lines(data []byte) ([]string, error) {
	text, err := decode(data)
	if err != nil {
		return nil, err
	}
	var lines []string
	for line := range strings.Lines(strings.TrimRight(text, "\x00\x1a")) { // DOS ends a file with Ctrl-Z
		for part := range strings.SplitSeq(strings.TrimRight(line, "\r\n"), "\r") {
			lines = append(lines, strings.TrimLeft(part, ByteOrderMark)) // concatenated files have one mark each
		}
	}
	return lines, nil
}

func decode(data []byte) (string, error) {
	begins := func(mark string) bool { return bytes.HasPrefix(data, []byte(mark)) }
	// Without a byte order mark, the zero high bytes of the first two characters reveal UTF-16.
	looksLittleEndian := len(data) >= 4 && data[0] != 0 && data[1] == 0 && data[3] == 0
	looksBigEndian := len(data) >= 4 && data[0] == 0 && data[1] != 0 && data[2] == 0

	var order binary.ByteOrder
	switch {
	case begins("\xff\xfe\x00\x00"), begins("\x00\x00\xfe\xff"):
		return "", errors.New("the file is encoded in UTF-32: save it as UTF-8")
	case begins("\xff\xfe"), looksLittleEndian:
		order = binary.LittleEndian
	case begins("\xfe\xff"), looksBigEndian:
		order = binary.BigEndian
	default:
		return string(data), nil
	}

	units := make([]uint16, len(data)/2)
	for i := range units {
		units[i] = order.Uint16(data[2*i:])
	}
	text := string(utf16.Decode(units))

	// Detect a UTF-8 line that was appended to a UTF-16 file. Such a line makes the length odd, or leaves its newline
	// byte inside the last code unit.
	last := units[len(units)-1]
	hasStrayNewline := last > 0xff && (last>>8 == '\n' || last&0xff == '\n')
	if len(data)%2 != 0 || hasStrayNewline {
		return "", errors.New("the file begins in the encoding UTF-16, and ends in another one: save it as UTF-8")
	}
	return text, nil
}

// Oddity describes the first character in s that is invisible or easily confused with another, such as a typographic
// quote. It returns "" if there is none. The description reveals nothing else about s, which may be a secret.
func Oddity(s string) string {
	for i, r := range s {
		switch {
		case r == utf8.RuneError && !strings.HasPrefix(s[i:], "\ufffd"):
			return "a byte that is not UTF-8"
		case r == 0:
			return "a zero byte, which suggests the encoding UTF-16"
		case r == '\r' || r == '\n':
			return "a line end"
		case r == '\ufeff':
			return "a byte-order mark"
		case strings.ContainsRune("‘’‚“”„«»", r):
			return fmt.Sprintf("a typographic quote (%U)", r)
		case r >= '\u2010' && r <= '\u2015' || r == '\u2212':
			return fmt.Sprintf("a typographic dash (%U)", r)
		case r > unicode.MaxASCII && unicode.IsSpace(r):
			return fmt.Sprintf("a non-ASCII space (%U)", r)
		case r != '\t' && unicode.IsControl(r) || unicode.Is(unicode.Cf, r):
			return fmt.Sprintf("an invisible character (%U)", r)
		}
	}
	return ""
}
