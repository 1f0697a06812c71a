package search

import (
	"fmt"

	"github.com/laurocaetano/foxtail/engine/internal/feature"
)

// A log of feature level 4 must replay to the same results. So a definition has the rules of one level: how texts are
// cut into words, the length of a query, and the number of words that a pattern may stand for.

// AtLevel returns the definition with the rules of a feature level. ParseCreate gives those of the latest one.
func (d *Definition) AtLevel(level int) *Definition {
	if d.schema.Level4 == (level < feature.SearchTextRules) {
		return d
	}
	next, schema := *d, *d.schema
	next.schema, schema.Level4 = &schema, level < feature.SearchTextRules
	return &next
}

// HasRulesOf reports whether both definitions have the rules of the same level.
func (d *Definition) HasRulesOf(other *Definition) bool {
	return d.schema.Level4 == other.schema.Level4
}

// Adopt switches x to d, which must differ from x's definition only in its feature level. If the indexed data may be
// invalid under d's rules, Adopt returns false and leaves x unchanged, and the caller must rebuild the index.
func (x *Index) Adopt(d *Definition) bool {
	if x.def.HasRulesOf(d) {
		return true
	}

	mayHaveTexts := x.words != nil && !x.isBare
	if mayHaveTexts && (d.schema.Level4 || x.words.DependsOnLevel()) {
		return false
	}

	x.def = d
	return true
}

// CheckCatalog returns an error if a database's number of indexes, number of aliases or total size of index
// definitions exceeds the limit of the given feature level.
func CheckCatalog(level, indexes, aliases, bytes int) error {
	indexesMax, aliasesMax, mebibytesMax := 200_000, 400_000, 128
	if level < feature.LargeCatalogs {
		indexesMax, aliasesMax, mebibytesMax = 1024, 4096, 16
	}
	switch {
	case indexes > indexesMax:
		return fmt.Errorf("Maximum number of indexes (%d) reached", indexesMax)
	case aliases > aliasesMax:
		return fmt.Errorf("Maximum number of aliases (%d) reached", aliasesMax)
	case bytes > mebibytesMax<<20:
		return fmt.Errorf("The definitions of a database's indexes may have %d MiB together", mebibytesMax)
	}
	return nil
}
