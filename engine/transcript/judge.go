package transcript

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// judge says whether got is the reply that the step expects.
func (s *Step) judge(got string) (bool, error) {
	if got == s.Want {
		return true, nil
	}
	switch {
	case s.Regexp:
		return matchLines(s.Want, got)
	case s.Unordered > 0:
		return slices.Equal(sortedGroups(s.Want, s.Unordered), sortedGroups(got, s.Unordered)), nil
	case s.Approx > 0:
		return nearly(s.Want, got, s.Approx), nil
	}
	return false, nil
}

func matchLines(want, got string) (bool, error) {
	w, g := strings.SplitAfter(want, "\n"), strings.SplitAfter(got, "\n")
	if len(w) != len(g) {
		return false, nil
	}
	for i := range w {
		re, err := regexp.Compile("^(?:" + strings.TrimSuffix(w[i], "\n") + ")$")
		if err != nil {
			return false, err
		}
		if !re.MatchString(strings.TrimSuffix(g[i], "\n")) {
			return false, nil
		}
	}
	return true, nil
}

var elementLine = regexp.MustCompile(`^ *([0-9]+)([)~#]) (.*)$`)

// sortedGroups prepares a printed array for comparison in any order. It splits the text into top-level elements,
// strips their numbering, joins each n consecutive elements, and sorts these groups.
func sortedGroups(text string, n int) []string {
	var elems []string
	indent := -1
	for line := range strings.Lines(text) {
		line = strings.TrimSuffix(line, "\n")
		// m[4] is the column of the mark after the number, such as the ")" in "1) ". Numbers are right-aligned, so all
		// elements of one level have the mark in the same column.
		if m := elementLine.FindStringSubmatchIndex(line); m != nil && (indent < 0 || m[4] == indent) {
			indent = m[4]
			elems = append(elems, line[m[4]:])
			continue
		}
		if len(elems) == 0 {
			// The text is not an array.
			return []string{text}
		}
		elems[len(elems)-1] += "\n" + line
	}

	var groups []string
	for chunk := range slices.Chunk(elems, n) {
		groups = append(groups, strings.Join(chunk, "\n"))
	}
	slices.Sort(groups)
	return groups
}

var number = regexp.MustCompile(`\(integer\) [0-9]+`)

// nearly reports whether two printed replies are equal, allowing each integer to differ by the given tolerance.
// Negative integers must match exactly, because they are codes, such as TTL's -1.
func nearly(want, got string, within int64) bool {
	if number.ReplaceAllString(want, "N") != number.ReplaceAllString(got, "N") {
		return false
	}
	w, g := number.FindAllString(want, -1), number.FindAllString(got, -1)
	for i := range w {
		d := parseNumber(w[i]) - parseNumber(g[i])
		if d > within || -d > within {
			return false
		}
	}
	return true
}

func parseNumber(s string) int64 {
	n, err := strconv.ParseInt(strings.TrimPrefix(s, "(integer) "), 10, 64)
	if err != nil {
		panic(fmt.Sprintf("script: %q matched as a number: %v", s, err))
	}
	return n
}
