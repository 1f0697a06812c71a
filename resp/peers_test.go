package resp

import (
	"reflect"
	"testing"
)

// Released versions send and read exactly these bytes, so the encoding must not change.
func TestPeerRecordEncodingIsStable(t *testing.T) {
	for text, want := range map[string]record{
		"\x013\x012\x011\x0240\x0250\x011": &nodeRecord{number: 3, shard: 2, leads: true, commandsPerSec: 40,
			uptimeSec: 50, isPartitioned: 1},
		"\x017": &hashSeedRecord{digest: 7},
		"\x011\x012\x013\x014\x015\x016": &databaseRecord{
			DB: 1, Keys: 2, Bytes: 3, Expires: 4, AvgTTLMs: 5, SubExpiry: 6,
		},
		"\x011\x012\x013\x014\x016": &arrivingRecord{db: 1, keys: 2, bytes: 3, expires: 4, ageMs: 6},
		"\x04MGET\x03a:1":           &crossSlotUse{command: "MGET", client: "a:1"},
		"\x011\x012\x013\x01a\x01n\x03GET\x01k": &callRecord{
			ID: 1, UnixSec: 2, Value: 3, Addr: "a", Name: "n", Args: []string{"GET", "k"},
		},
		"\x011\x012\x013\x014\x01r\x01x\x01o\x01u\x01c": &denialRecord{
			ID: 1, Count: 2, CreatedMs: 3, UpdatedMs: 4, Reason: "r", Context: "x", Object: "o", User: "u", Client: "c",
		},
	} {
		if got := encodeRecord(want); got != text {
			t.Errorf("%+v is encoded as %q, want %q", want, got, text)
		}
		got := reflect.New(reflect.TypeOf(want).Elem()).Interface().(record)
		if !decodeRecord(text, got) || !reflect.DeepEqual(got, want) {
			t.Errorf("%q is decoded as %+v, want %+v", text, got, want)
		}
		if !decodeRecord(text+"\x03new", got) {
			t.Errorf("%T: a further value of a later version is refused", got)
		}
		if decodeRecord(text[:len(text)-1], got) || decodeRecord("", got) {
			t.Errorf("%T: a record that is not whole is taken", got)
		}
	}
}
