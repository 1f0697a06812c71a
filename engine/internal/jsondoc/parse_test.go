package jsondoc

import (
	"bytes"
	"encoding/json"
	"reflect"
	"strings"
	"testing"
)

func TestParseErrors(t *testing.T) {
	for text, want := range map[string]string{
		``:           "EOF while parsing a value at line 1 column 0",
		`x`:          "expected value at line 1 column 1",
		"[1,\n 2,]":  "trailing comma at line 2 column 4",
		`{"a" 1}`:    "expected `:` at line 1 column 6",
		`{a:1}`:      "key must be a string at line 1 column 2",
		`[1 2]`:      "expected `,` or `]` at line 1 column 4",
		`1 2`:        "trailing characters at line 1 column 3",
		`01`:         "invalid number at line 1 column 2",
		`1e999`:      "number out of range at line 1 column 5",
		`nul!`:       "expected ident at line 1 column 4",
		`"\udc00"`:   "lone leading surrogate in hex escape at line 1 column 7",
		"\"\xff\"":   "Couldn't parse as UTF-8 string",
		nested(128):  "recursion limit exceeded at line 1 column 128",
		`{"a":[1,2]`: "EOF while parsing an object at line 1 column 10",
	} {
		if _, err := Parse([]byte(text)); err == nil || err.Error() != want {
			t.Errorf("%.20s: got %v, want %s", text, err, want)
		}
	}
}

func nested(n int) string { return strings.Repeat("[", n) + strings.Repeat("]", n) }

var texts = []string{
	`[0,-0,79,80,-1,127,128,-128,-129,1.50,1E+3,9223372036854775807,-9223372036854775808,9223372036854775808]`,
	`{"id":1,"":2,"camelCase9":3,"a b":4,"ü\"\u0001":"\b\t\n\f\r\u000b\\ 😀"}`,
	`[0.` + strings.Repeat("1234567890", 7) + `,"` + strings.Repeat("x", 200) + `"]`,
	nested(127),
}

func TestJSONTextRoundTrips(t *testing.T) {
	for _, text := range texts {
		if got := must(Parse([]byte(text))).AppendText(nil); string(got) != text {
			t.Errorf("\n got %s\nwant %s", got, text)
		}
	}
	if got := must(Parse([]byte(` {"a":1, "b":2, "\u0061":3} `))).AppendText(nil); string(got) != `{"a":3,"b":2}` {
		t.Errorf("a name that repeats: %s", got)
	}
}

// Snapshots store documents in the packed encoding, so its bytes must never change.
func TestPackedEncodingIsStable(t *testing.T) {
	const want = "\x04\x17\x00\x31\xaf\x03\x09\x00\x02\x01\x09\x2c\x01\x11\x1a\x5f\xb1\x33\xf0\x82hi\xd9!\x30"
	if got := must(Parse([]byte(`{"id":1,"to":[null,true,false,300,1.5],"fox":"hi","!":0}`))).b; string(got) != want {
		t.Errorf("got %q", got)
	}
}

func decoded(text []byte) (v any, err error) {
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	err = d.Decode(&v)
	return v, err
}

// Parse must agree with encoding/json, except on input that exceeds the limits of this package.
func FuzzParse(f *testing.F) {
	smallTrees(f, 32, 3)
	for _, text := range append(texts, `{"a":[1,2,3,4,5,6,7,8,9,"0123456789012345678901234"],"b":0,"a":{}}`) {
		f.Add([]byte(text))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		v, err := Parse(text)
		if err != nil {
			limits := []string{"UTF-8", "recursion", "out of range", "hex escape"}
			for _, limit := range limits {
				if strings.Contains(err.Error(), limit) {
					return
				}
			}
		}
		if (err == nil) != json.Valid(text) {
			t.Fatalf("error %v", err)
		} else if err != nil {
			return
		}
		checkValue(t, v)
		if got := v.AppendText(nil); !reflect.DeepEqual(must(decoded(got)), must(decoded(text))) {
			t.Fatalf("comes back as %s", got)
		}
	})
}
