// Package filter is the language of VSIM's FILTER, and the attributes of a vector set in a form that it can be run on
// all at once.
//
//	var c filter.Columns
//	c.Set(slot, `{"year": 1984, "genre": "action"}`)
//	e, err := filter.Parse([]byte(`.year > 1980 and .genre == "action"`))
//	within := c.Match(e, nil)
//
// # The language
//
// Operands are numbers, strings in either kind of quotes, null, lists of numbers and strings, and .name for a field at
// the top level of the attributes. Operators, those first that bind most tightly:
//
//	! not
//	**                    groups from the right
//	* / %
//	+ -
//	> >= < <= == != in    in looks for a member of a list, or for a part of a string
//	and &&
//	or ||
//
// The finer rules are those of Redis:
//
//   - An element matches only if it has every field that the expression names, even behind an or. An object counts as
//     absent, and so does a list with an object in it.
//   - true and false in attributes are 1 and 0. The language has no words for them.
//   - Only == and != and in compare strings as strings. Elsewhere a string is the number that C's strtod reads from all
//     of it, or 0. A list is 0. So is null, but it equals only null.
//   - 0, the empty string and null are false.
//   - Attributes need not be valid JSON: the fields before the first mistake count. Of two with one name, the first.
//   - \n, \r and \t are the escapes. Before any other letter a backslash is left out, so \u00e9 is "u00e9".
//
// # Columns
//
// Slots are kept in blocks of 64. A block has a column for each name that its own attributes use, and a column has each
// distinct value once, with a bit for each slot that has it. So memory follows the values that there are, however many
// names they have, and comparing a field with a constant takes one step for each distinct value of a block.
//
// What one text may add to columns is limited. Where a filter names a field that was left out, Match reads the text.
//
// The order of columns and of values depends on the order of writes. Nothing that is returned does: results, Bytes,
// Cost and the sum of the work that Match reports are functions of which slot has which text.
//
// parse.go and scan.go make an Expr, eval.go and value.go say what it means for one element, attributes.go reads JSON,
// columns.go and block.go keep it, and match.go runs an Expr on blocks.
package filter
