package core

import (
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/engine/internal/feature"
)

const (
	excessiveField = "$..*..*..x AS x TAG"
	excessiveError = "with the path '$..*..*..x', the paths of the index exceed the limit of 2048 "
)

func TestSchemaWhosePathsMultiplyIsRefused(t *testing.T) {
	n := newSearchNode(t)
	n.wantPrefix("FT.CREATE i ON JSON SCHEMA $.a AS a TAG "+excessiveField+" $.b AS b TAG", "-ERR "+excessiveError)
	n.wantPrefix("FT.CREATE i ON JSON SCORE_FIELD $..*..*..x SCHEMA $.a AS a TAG", "-ERR "+excessiveError)
	n.want("FT._LIST", "*0")
	n.want("FT.CREATE hashes SCHEMA "+excessiveField, "+OK")

	const atLimit = "$..a..[0,1,2,3][0,1,2,3]"
	n.want("FT.CREATE i ON JSON SCHEMA "+atLimit+" AS a TAG", "+OK")
	n.wantPrefix("FT.ALTER i SCHEMA ADD $.b AS b TAG", "-ERR with the path '"+atLimit+"'")
}

func TestStoredIndexAboveThePathLimitKeepsWorking(t *testing.T) {
	n := newNode(t)
	n.atLevel(feature.IndexedPathLimit-1, strings.Fields("FT.CREATE i ON JSON SCHEMA "+excessiveField)...)
	n.want(`JSON.SET d $ [[{"x":"v"}]]`, "+OK")
	n.restore()

	n.want("FT.SEARCH i @x:{v} NOCONTENT", "*2 :1 $1 d")
	n.wantPrefix("FT.ALTER i SCHEMA ADD $.b AS b TAG", "-ERR "+excessiveError)
	n.want("FT.DROPINDEX i", "+OK")
}

func TestMigrationNamesAnIndexAboveThePathLimit(t *testing.T) {
	for command, want := range map[string]string{
		"FT._CREATEIFNX i ON JSON SCHEMA ":            `index "i" can't be made here: `,
		"FT._ALTERIFNX i SKIPINITIALSCAN SCHEMA ADD ": `index "i" can't be altered here: `,
	} {
		_, err := IndexCommandFor(args(command + excessiveField))
		if err == nil || !strings.HasPrefix(err.Error(), want+excessiveError) {
			t.Errorf("%s: the error is %v", command, err)
		}
		if _, err := IndexCommandFor(args(command + "$..x AS x TAG")); err != nil {
			t.Errorf("%s: %v", command, err)
		}
	}
}
