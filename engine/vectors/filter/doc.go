// Package filter parses and evaluates the FILTER expressions of VSIM. It stores the JSON attributes of a vector set in
// columns, so that an expression is evaluated for many elements at once. A slot is the number of an element in its set.
//
//	var c filter.Columns
//	c.Set(slot, `{"year": 1984, "genre": "action"}`)
//	e, err := filter.Parse([]byte(`.year > 1980 and .genre == "action"`))
//	within := c.Match(e, nil)
//
// # The language
//
// Operands are numbers, strings in single or double quotes, null, lists of numbers and strings, and .name for a
// top-level field of the attributes. The operators, from highest to lowest precedence, are:
//
//	! not
//	**                    right-associative
//	* / %
//	+ -
//	> >= < <= == != in    "in" tests for a member of a list, or for a substring
//	and &&
//	or ||
//
// The details follow Redis:
//
//   - An element matches only if it has every field that the expression names, even in an operand of "or". A field
//     counts as missing if its value is an object, or a list that contains an object.
//   - true and false in attributes are 1 and 0. The language has no boolean literals.
//   - Only ==, != and "in" compare strings as strings. Other operators convert a string to a number with the rules of
//     C's strtod, or to 0 if the whole string is not a number. A list converts to 0. So does null, but null equals only
//     null.
//   - 0, the empty string and null are false.
//   - Attributes need not be valid JSON: the fields before the first syntax error are used. If a name is repeated, the
//     first field is used.
//   - The escape sequences are \n, \r and \t. A backslash before any other letter is dropped, so \u00e9 is "u00e9".
//
// # Columns
//
// Slots are grouped in blocks of 64. A block has a column for each field name that occurs in the block. A column stores
// each distinct value once, with a bitmap of the slots that have the value. Memory use is therefore proportional to the
// stored values, regardless of the number of field names. Comparing a field with a constant takes one step for each
// distinct value in a block.
//
// The attributes of one element may add only a limited amount of data to the columns. If a filter names a field that
// was omitted for this reason, [Columns.Match] parses the element's JSON text.
//
// The internal order of columns and values depends on the order of writes, but no result does. Matches, Bytes, Cost and
// the total work that Match reports depend only on the current attributes of each slot.
//
// parse.go and scan.go build an [Expr], and eval.go and value.go evaluate an Expr for one element. attributes.go parses
// JSON, columns.go and block.go store the attributes, and match.go evaluates an Expr for whole blocks.
package filter
