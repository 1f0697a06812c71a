package search

// A log of feature level 4 must replay to the same results. So a definition has the rules of one level: how texts are
// cut into words, the length of a query, and the number of words that a pattern may stand for.

// AtLevel returns the definition with the rules of a feature level. ParseCreate gives those of the latest one.
func (d *Definition) AtLevel(level int) *Definition {
	if d.schema.Level4 == (level < 5) {
		return d
	}
	next, schema := *d, *d.schema
	next.schema, schema.Level4 = &schema, level < 5
	return &next
}

// HasRulesOf reports whether both definitions have the rules of the same level.
func (d *Definition) HasRulesOf(other *Definition) bool {
	return d.schema.Level4 == other.schema.Level4
}

// Adopt gives x a definition with the same arguments, and reports whether x is still the index of its documents. If
// not, x is unchanged, and must be built again.
func (x *Index) Adopt(d *Definition) bool {
	if x.def.HasRulesOf(d) {
		return true
	}
	if x.words != nil && !x.isBare && (d.schema.Level4 || x.words.DependsOnLevel()) {
		return false
	}
	x.def = d
	return true
}
