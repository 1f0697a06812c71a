package jsondoc

import (
	"fmt"
	"strings"
	"testing"
)

// textsInPieces returns JSON texts that are too long to be processed in one piece, one for each way in which a text can
// be long.
func textsInPieces() map[string]string {
	var members []string
	for i := range 9000 {
		members = append(members, fmt.Sprintf(`"m%d":[%d,"\"]"]`, i*7919%9001, i))
	}
	object, long := "{"+strings.Join(members, ",")+"}", strings.Repeat(`é\u0001€\\\"\n,]😀`, 20_000)
	return map[string]string{
		"object": object, "nested": `[1,{"z":` + object + `,"a":[` + object + `]},null]`,
		"strings": `{"` + long + `":"` + long + `","b":["` + strings.Repeat("€", 100_000) + `"]}`,
		"number":  "[0." + strings.Repeat("1", 600_000) + ",2]",
	}
}

func TestStreamedParsingAndPrintingMatchOneShot(t *testing.T) {
	defer func(old int) { slotsAtOnce = old }(slotsAtOnce)
	slotsAtOnce = 100
	for name, text := range textsInPieces() {
		want, err := Parse([]byte(text))
		if err != nil {
			t.Fatal(name, err)
		}
		got, err := ParseFrom(strings.NewReader(text))
		if err != nil || got.Size() != want.Size() {
			t.Fatalf("%s: %v", name, err)
		}
		checkValue(t, got)
		var pieces []byte
		last := got.AppendTextPieces(nil, func(p []byte) []byte {
			pieces = append(pieces, p...)
			return p[:0]
		})
		if string(pieces)+string(last) != text || len(last) > 2*pieceBytes {
			t.Errorf("%s: another text, whose last piece has %d bytes", name, len(last))
		}
		for _, bad := range []string{text[:len(text)/2], text[:len(text)-1], text + "]", text[1:]} {
			if _, err := ParseFrom(strings.NewReader(bad)); err == nil {
				t.Errorf("%s: a malformed text of %d bytes is accepted", name, len(bad))
			}
		}
	}
}
