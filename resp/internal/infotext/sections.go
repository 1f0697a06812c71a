package infotext

import (
	"bytes"
	"slices"
)

// Selection is the set of sections that the arguments of INFO ask for.
type Selection struct {
	names              [][]byte
	hasAll, hasDefault bool
}

// Select returns the Selection for the arguments of INFO. The result refers to args.
func Select(args [][]byte) Selection {
	hasAll := contains(args, "all") || contains(args, "everything")
	return Selection{args, hasAll, len(args) == 0 || contains(args, "default")}
}

// Has reports whether a section is selected. isDefault is true if INFO without arguments shows the section.
func (s Selection) Has(title string, isDefault bool) bool {
	isImplied := s.hasAll || s.hasDefault && isDefault
	return isImplied || contains(s.names, title)
}

func contains(args [][]byte, name string) bool {
	return slices.ContainsFunc(args, func(a []byte) bool {
		return len(a) == len(name) && bytes.EqualFold(a, []byte(name))
	})
}

// AppendTitle appends the title of a section, after an empty line if b already has a section.
func AppendTitle(b []byte, title string) []byte {
	if len(b) > 0 {
		b = append(b, "\r\n"...)
	}
	return append(append(append(b, "# "...), title...), "\r\n"...)
}
