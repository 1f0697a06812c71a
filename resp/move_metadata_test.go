package resp

import (
	"testing"

	"github.com/laurocaetano/foxtail/engine"
)

func TestMoveIgnoresMetadataOfAMoveWithALongerNumber(t *testing.T) {
	ping := [][]byte{[]byte("PING"), []byte("has 23 \x01data")}
	if _, ok := engine.ReadBelongings(ping, 2); ok {
		t.Error("move 2 has taken the metadata of move 23")
	}
	if packed, ok := engine.ReadBelongings(ping, 23); !ok || string(packed) != " \x01data" {
		t.Errorf("move 23 gets %q, %v", packed, ok)
	}
}
