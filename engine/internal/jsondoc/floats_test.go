package jsondoc

import (
	"bytes"
	"math"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
)

func parseFloats(t *testing.T, text string, as FloatType) Value {
	t.Helper()
	v, err := (&Parser{Floats: as}).Parse([]byte(text))
	if err != nil {
		t.Fatal(err)
	}
	return v
}

func TestFloatsAreRounded(t *testing.T) {
	const text = `{"a":[[0.123456789,-2,0]],"mixed":[1.50,"x"],"n":1.50,"none":[]}`
	firsts := map[FloatType]string{FP16: "0.1235", BF16: "0.1235", FP32: "0.12345679", FP64: "0.123456789"}
	for as, first := range firsts {
		want := `{"a":[[` + first + `,-2.0,0.0]],"mixed":[1.50,"x"],"n":1.50,"none":[]}`
		if got := string(parseFloats(t, text, as).AppendText(nil)); got != want {
			t.Errorf("type %d: got %s", as, got)
		}
	}
	_, err := (&Parser{Floats: FP16}).Parse([]byte("[1.5,70000.0]"))
	if err != Error("value out of range for F16 at line 1 column 13") {
		t.Errorf("got %v", err)
	}
	r := rand.New(rand.NewPCG(1, 2))
	for range 5000 {
		f := math.Ldexp(r.NormFloat64(), r.IntN(300)-160)
		bits, fits := FP32.round(f)
		want := math.Float32bits(float32(f))
		if fits == math.IsInf(float64(float32(f)), 0) || fits && bits != uint64(want) {
			t.Fatalf("%g: got %x, want %x", f, bits, want)
		}
		for _, as := range []FloatType{FP16, BF16, FP32, FP64} {
			if bits, fits := as.round(f); fits {
				if back, ok := as.holds(Value{b: as.appendDecimal(nil, bits)}); !ok || back != bits {
					t.Fatalf("type %d: %x reads back as %x", as, bits, back)
				}
			}
		}
	}
}

// Stored floats must read as in the releases that wrote them, whichever version of Go has built the node.
func TestFloatBetweenTwoShortestDecimalsKeepsItsText(t *testing.T) {
	const want = "[0.00024414063,-0.00024414063]"
	if got := string(parseFloats(t, "[0.000244140625,-0.000244140625]", FP32).AppendText(nil)); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestFloatArraysKeepTheirSize(t *testing.T) {
	for _, count := range []int{1536, floatsMax / 4, floatsMax/4 + 1, floatsMax/4 + 700} {
		var numbers []string
		for i := range count {
			numbers = append(numbers, strconv.FormatFloat(math.Sin(float64(i)), 'f', -1, 64))
		}
		v := parseFloats(t, `{"v":[`+strings.Join(numbers, ",")+`],"w":[1.0]}`, FP32)
		if isPacked := v.Size() < 4*count+32; isPacked != (count <= floatsMax/4) {
			t.Errorf("%d floats take %d bytes", count, v.Size())
		}
		stored, text := v.AppendStoredPieces(nil, nil), v.AppendText(nil)
		streamed, err := ParseFrom(bytes.NewReader(stored))
		if err != nil || streamed.Size() != v.Size() || !bytes.Equal(streamed.AppendText(nil), text) {
			t.Errorf("%d floats come back differently from a snapshot: %v", count, err)
		}
		restored, err := (&Parser{PacksFloats: true}).Parse(text)
		if err != nil || restored.Size() > v.Size() || !bytes.Equal(restored.AppendText(nil), text) {
			t.Errorf("%d floats come back differently from their text: %v", count, err)
		}
		if _, err := Parse(stored); err == nil || bytes.Count(text, []byte(",")) != count {
			t.Errorf("%d floats: a client may send the stored form, or numbers are missing", count)
		}
	}
}
