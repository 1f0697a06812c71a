package value

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"strings"
	"testing"
)

// fileWith returns an RDB file with the key "odd", which has the given value, followed by the string key "after". The
// bytes in before precede the first key.
func fileWith(version, before string, value []byte) []byte {
	b := append(append([]byte(version+before), value[0], 3), "odd"...)
	b = append(append(b, value[1:]...), "\x00\x05after\x011\xff"...)
	if version < "REDIS0005" {
		return b
	}
	return binary.LittleEndian.AppendUint64(b, rdbChecksum(b))
}

// keysOf describes the result of reading each key of an RDB file. It checks that RESTORE would accept each value that
// was read.
func keysOf(t *testing.T, data []byte) string {
	t.Helper()
	f, err := NewRDBFile(data)
	if err != nil {
		t.Fatal(err)
	}
	var keys []string
	for {
		r, err := f.Next()
		if err == io.EOF {
			return strings.Join(keys, "; ")
		} else if err != nil {
			return err.Error()
		}
		what := r.Missing
		if what == "" {
			p, version, _ := OpenRDB(r.Value, RDBVersionMax, false)
			v, ok := (&Workspace{Config: &Config{Limits: DefaultLimits()}}).ReadRDB(p, version, 1<<20)
			if s, isStream := v.Object.(*Stream); isStream && ok {
				v.Len = s.Length
			}
			what = fmt.Sprint(ok, v.Len)
		}
		keys = append(keys, strings.TrimSpace(fmt.Sprint(string(r.Key), " ", what, " ", r.Note)))
	}
}

// oneEntry returns a stream in the RDB format of Redis 5 with the single entry 1-1. The arguments set the node's count
// of live entries, the stream's length, and the time of its last ID.
func oneEntry(live, length, lastMs byte) []byte {
	pack := []byte{live, 1, 0, 1, 1, 1, 0x81, 'f', 2, 0, 1, flagSameFields, 1, 0, 1, 0, 1, 0x81, 'v', 2, 4, 1}
	b := appendRDBString([]byte{rdbStream, 1}, appendRawStreamID(nil, StreamID{1, 1}))
	return append(appendRDBPack(b, pack, 10), length, lastMs, 1, 0)
}

func TestMalformedKeyDoesNotBlockOtherKeys(t *testing.T) {
	const after, mended = "after true 1", "odd true 1 " + noteMended + "; after true 1"
	removed := oneEntry(1, 1, 1)
	removed[bytes.Index(removed, []byte{flagSameFields, 1, 0})] |= flagRemoved
	for _, c := range []struct {
		name, version, before, value, want string
	}{
		{"a stream", "REDIS0009", "", string(oneEntry(1, 1, 1)), "odd true 1; " + after},
		{"its length is wrong", "REDIS0009", "", string(oneEntry(1, 3, 1)), mended},
		{"its node counts wrongly", "REDIS0009", "", string(oneEntry(2, 1, 1)), mended},
		{"its last ID is too low", "REDIS0009", "", string(oneEntry(1, 1, 0)), mended},
		{"its node is empty", "REDIS0009", "", string(removed), "odd true 0 " + noteMended + "; " + after},
		{"an empty set", "REDIS0009", "\xfc12345678", "\x02\x00", after},
		{"an empty list", "REDIS0010", "", "\x12\x01\x02\x07\x07\x00\x00\x00\x00\x00\xff", after},
		{"a member twice", "REDIS0009", "", "\x02\x03\x01a\x01a\x01b", "odd malformed values (type 2); " + after},
		{"no number", "REDIS0006", "", "\x03\x02\x01a\xfd\x01b\x011", "odd malformed values (type 3); " + after},
		{"no listpack", "REDIS0010", "", "\x10\x03abc", "odd malformed values (type 16); " + after},
		{"Redis 2.2", "REDIS0002", "", "\x01\x02\x01a\x01b", "odd true 2; " + after},
		{"an early hash of 7.4", "REDIS0012", "", "\x16\x02\x00\x01a\x011\x3f\x01b\x012", "odd true 2; " + after},
		{"Redis Enterprise", "REDIS0011", "\x6b\x05", "\x00\x01v", "odd true 1; " + after},
		{"Valkey imports slots", "VALKEY080", "\xf3\x03job\x01\x00\x05", "\x00\x01v", "odd true 1; " + after},
		{"data of a module", "REDIS0013", "\xf3\x01name\x02\x05\x00", "\x00\x01v",
			"odd true 1 lacks what a module kept beside its value; " + after},
		{"an unknown type", "REDIS0020", "", "\x63\x01v", `offset 14: the value of key "odd" can't be read ` +
			"(type 99 in a file of version 20), nor what follows. " + byKeys},
	} {
		if got := keysOf(t, fileWith(c.version, c.before, []byte(c.value))); got != c.want {
			t.Errorf("%s:\n got %s\nwant %s", c.name, got, c.want)
		}
	}
}

// If the file's checksum is wrong, a malformed key must be reported as corruption of the file, and not as a key that
// the user could skip.
func TestMalformedKeyWithBadChecksumIsCorruption(t *testing.T) {
	file := bytes.Replace(fileWith("REDIS0009", "", []byte("\x02\x02\x01a\x01b")), []byte("\x01b"), []byte("\x01a"), 1)
	if got := keysOf(t, file); !strings.HasSuffix(got, "the file is corrupted or truncated") {
		t.Error(got)
	}
}

// A Redis server can have a stream with wrong counters, which then appear in its DUMP payload. RESTORE accepts the
// payload only after Inspect has repaired them.
func TestInspectRepairsWrongCounters(t *testing.T) {
	r := RDBRecord{Value: appendRDBFooter(oneEntry(1, 3, 1), 0, nil)}
	restores := func() bool {
		p, version, _ := OpenRDB(r.Value, RDBVersionMax, false)
		_, ok := (&Workspace{Config: &Config{Limits: DefaultLimits()}}).ReadRDB(p, version, 1<<20)
		return ok
	}
	before := restores()
	r.Inspect()
	if before || !restores() || r.Note != noteMended {
		t.Errorf("before: %v, after: %v, with the note %q", before, restores(), r.Note)
	}
}

func TestSkippingStreamConsumesSameBytesAsReading(t *testing.T) {
	s, _ := (&rdbReader{decoder: decoderIn(oneEntry(1, 1, 1)[1:])}).stream(rdbStream)
	g := s.AddGroup([]byte("g"), StreamID{}, 0)
	s.Deliver(g, s.AddConsumer(g, []byte("c"), 5), PendingEntry{ID: StreamID{1, 1}, DeliveredMs: 5, Deliveries: 1})
	s.Sent = newSentIDs()
	s.Sent.add([]byte("producer"), []byte("id"), StreamID{1, 1})
	for _, kind := range []byte{rdbStream2, rdbStream3, rdbStream4, rdbStream5} {
		f := RDBFile{Version: rdbVersion88}
		f.d.Rest = append(appendRDBStreamAs(nil, s, kind, rdbOutput{})[1:], "rest"...)
		if _, known := f.skipValue(kind); !known || f.d.Failed || string(f.d.Rest) != "rest" {
			t.Errorf("type %d leaves %q", kind, f.d.Rest)
		}
	}
}

func TestInspectRemovesOnlyTheTimestampOfKeyDB(t *testing.T) {
	const field = "\xfa\x0bmvcc-tstamp\x1418446744073709551615"
	for name, encoded := range map[string]string{
		"empty string":          "\x00\x00",
		"number":                "\x00\xc0\x07",
		"compressed string":     "\x00\xc3\x05\x1e\x00a\xe0\x14\x00",
		"string with the field": "\x00\x22" + field,
		"set":                   "\x02\x02\x01a\x01b",
		"hash":                  "\x04\x01\x01a\x01b",
		"ziplist":               "\x0e\x01\x0e\x0e\x00\x00\x00\x0a\x00\x00\x00\x01\x00\x00\x01a\xff",
		"stream":                string(oneEntry(1, 1, 1)),
	} {
		want := appendRDBFooter([]byte(encoded), 0, nil)
		for _, suffix := range []string{"", field, "\xfa\x0bmvcc-tstamp\xc0\x00"} {
			r := RDBRecord{Value: appendRDBFooter([]byte(encoded+suffix), 0, nil)}
			r.Inspect()
			if !bytes.Equal(r.Value, want) {
				t.Errorf("%s with %q: got %q, want %q", name, suffix, r.Value, want)
			}
		}
	}
}

// Redis compresses the nodes of all but the smallest streams.
func TestInspectReadsCompressedStreams(t *testing.T) {
	const packLengthAt = 19 // after the type, the number of nodes and the node's ID
	plain := oneEntry(1, 3, 1)
	size := plain[packLengthAt]
	asOneLiteralRun := []byte{rdbSpecial | rdbLZF, size + 1, size, size - 1}
	compressed := bytes.Join([][]byte{plain[:packLengthAt], plain[packLengthAt+1:]}, asOneLiteralRun)

	r := RDBRecord{Value: appendRDBFooter(compressed, 0, nil)}
	r.Inspect()

	if r.Note != noteMended {
		t.Errorf("the wrong length was not found: the note is %q", r.Note)
	}
}
