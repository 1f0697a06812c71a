package value

import (
	"encoding/binary"
	"encoding/hex"
	"math"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/engine/internal/jsondoc"
)

// moduleValue returns a RedisJSON value in the given encoding version: the JSON text, the bytes in more, and the end
// marker.
func moduleValue(encoding byte, text string, more ...byte) []byte {
	// These bytes encode the module type ReJSON-RL.
	p := []byte{7, 0x81, 0x45, 0xe2, 0x52, 0x38, 0xdf, 0x91, 0x2c, encoding, 5}
	return append(append(appendRDBRaw(p, []byte(text)), more...), 0)
}

func documentOf(p []byte, bytesMax int64) (text string, ok bool) {
	d := rdbReader{decoder: decoderIn(p[1:]), room: bytesMax}
	v, ok := d.document(bytesMax)
	if !ok || d.done() != nil {
		return "", false
	}
	if large, is := v.Object.(*LargeJSON); is {
		return string(large.Value().AppendText(nil)), true
	}
	return string(jsondoc.FromPacked(v.Blob).AppendText(nil)), true
}

func unhex(text string) string {
	p, err := hex.DecodeString(strings.ReplaceAll(text, " ", ""))
	if err != nil {
		panic(err)
	}
	return string(p)
}

func TestRedisJSONPayloadsAreDecoded(t *testing.T) {
	cbor := func(text string) []byte { return moduleValue(4, unhex(text)) }
	for _, tc := range []struct {
		value []byte
		want  string // empty if the value must be rejected
	}{
		{moduleValue(3, `{"a":[1,2.5]}`), `{"a":[1,2.5]}`},
		{append(moduleValue(3, "")[:11], 0xc0, 42, 0), "42"}, // RDB stores a numeric string as an integer.
		{moduleValue(2, "[]", 2, 0), "[]"},
		{moduleValue(2, "[]", 2, 1, 5, 1, 'i', 5, 1, 'f'), "[]"},
		{moduleValue(3, `{"a":`), ""},
		{moduleValue(3, "[]", 2, 0), ""},
		{moduleValue(5, "[]"), ""},
		{cbor("a3 6161 01 6162 83 f4 f5 f6 60 a0"), `{"a":1,"b":[false,true,null],"":{}}`},
		{cbor("84 1903e8 3863 1bffffffffffffffff 3b7fffffffffffffff"),
			"[1000,-100,18446744073709551615,-9223372036854775808]"},
		{cbor("85 f93e00 f98000 fa47c35000 fb3ff199999999999a fb7e37e43c8800759c"), "[1.5,-0.0,100000.0,1.1,1e300]"},
		{cbor("82 f90001 f97c00"), "[5.960464477539063e-8,null]"},
		{cbor("66 22 5c 0a 01 c3bc"), `"\"\\\n\u0001ü"`},
		{cbor("83 d848 42 ff01 d845 44 0100 ffff d84f 48 feffffffffffffff"), "[[-1,1],[1,65535],[-2]]"},
		{cbor("d855 48 9a99993e 0000803f"), "[0.3,1.0]"},
		{cbor("d854 48 cd34 cdb4 ff7b 0100"), "[0.3,-0.3,65500.0,6e-8]"},
		{cbor("da00010000 42 9a3e"), "[0.3]"},
		{cbor("d855 43 000000"), ""},
		{cbor("c1 41 00"), ""},
		{cbor("a1 01 01"), ""},
		{cbor("9b ffffffffffffffff 01"), ""},
		{cbor("01 01"), ""},
		{cbor("61 ff"), ""},
		{cbor(strings.Repeat("81", 100_000) + "01"), ""},
	} {
		if got, _ := documentOf(tc.value, 1<<20); got != tc.want {
			t.Errorf("%.60x: got %.80s, want %s", tc.value[9:], got, tc.want)
		}
	}
	if _, ok := documentOf(cbor("d840 44 ffffffff"), 16); ok {
		t.Error("a text of 17 bytes is taken, and the limit is 16")
	}
}

func TestFileWithDocuments(t *testing.T) {
	key := func(b []byte, name string, value []byte) []byte {
		return append(appendRDBRaw(append(b, value[0]), []byte(name)), value[1:]...)
	}
	// This is the ID of the module type ft_index0.
	b := binary.BigEndian.AppendUint64([]byte("REDIS0012\xf7\x81"), 0x7edfe29dd7b1d018)
	b = append(b, 2, 1, 2, 3, 5, 1, 'i', 0)
	b = key(key(key(b, "good", moduleValue(3, "[1]")), "bad", moduleValue(3, "[")), "new", moduleValue(9, "?"))
	b = append(b, rdbEnd)
	f, err := NewRDBFile(binary.LittleEndian.AppendUint64(b, rdbChecksum(b)))
	if err != nil {
		t.Fatal(err)
	}
	got := ""
	err = f.Each(func(r *RDBRecord) error {
		got += string(r.Key) + ": " + r.Missing
		if r.Missing == "" {
			text, _ := documentOf(r.Value[:len(r.Value)-rdbFooter], math.MaxInt32)
			got += text
		}
		got += "; "
		return nil
	})
	const want = "good: [1]; bad: malformed values (type 7); new: JSON documents of encoding 9; "
	if err != nil || got != want {
		t.Errorf("got %q, %v", got, err)
	}
	if !strings.Contains(f.Unread(), "indexes (3) were not read") {
		t.Errorf("of the indexes, it says %q", f.Unread())
	}
}

func FuzzCBOR(f *testing.F) {
	f.Add([]byte(unhex("a2 6161 d854 42 cd34 6162 83 f93e00 3863 f6")))
	f.Fuzz(func(t *testing.T, p []byte) {
		if text, ok := documentOf(moduleValue(4, string(p)), 1<<16); ok {
			if again, _ := documentOf(moduleValue(3, text), 1<<16); again != text {
				t.Errorf("%s has become %s", text, again)
			}
		}
	})
}
