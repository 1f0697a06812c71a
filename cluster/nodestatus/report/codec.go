package report

import (
	"cmp"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"
)

// The tag wire gives the name of a field. With the option omitzero, a zero value is not sent, but an empty slice that
// is not nil is. An Optional is sent if it is set.
//
//   - A boolean is 1 or 0.
//   - The tag sep separates the elements of a slice. The default is a space.
//   - Each entry of a map is a field of its own, with the key in place of the * in the name.
//   - A struct without a name contributes its fields. With omitzero, it does so only if one of them is not zero.
//   - A struct with a name has the form "name=value,name=value", unless it has methods for another form.
//
// Decoding never fails. A value that this version cannot read stays zero, because a later version may have written it.

// Fields returns the member's map in the reply to RAFT STATUS, as alternating names and values.
func (m *Member) Fields() []string {
	fields := encode(nil, reflect.ValueOf(m.Identity))
	if m.Address != "" {
		fields = encode(fields, reflect.ValueOf(m.Sighting))
	}
	if m.State != Up {
		return encode(fields, reflect.ValueOf(m.Deployment))
	}
	return append(encode(fields, reflect.ValueOf(&m.Own).Elem()), m.Users.fields...)
}

// ParseMember is the inverse of Member.Fields.
func ParseMember(fields []string) (m Member) {
	decode(m.Users.take(fields), reflect.ValueOf(&m).Elem())
	return m
}

// Fields returns the report as alternating names and values.
func (n *Node) Fields() []string {
	return append(encode(nil, reflect.ValueOf(n).Elem()), n.Users.fields...)
}

// ParseNode is the inverse of Node.Fields.
func ParseNode(fields []string) *Node {
	n := new(Node)
	decode(n.Users.take(fields), reflect.ValueOf(n).Elem())
	// A field with this prefix describes another member in every version, so it must not pass for the node's own.
	maps.DeleteFunc(n.Unknown, func(name, _ string) bool { return strings.HasPrefix(name, "raft_peer") })
	return n
}

// Format returns the text of a value, for the fields that INFO shares with a report.
func Format(value any) string { return format(reflect.ValueOf(value), "") }

// Parse is the inverse of Format.
func Parse[T any](text string) (value T) {
	parse(text, reflect.ValueOf(&value).Elem(), "")
	return value
}

// slot is a field of a struct, with its tags.
type slot struct {
	name, separator string
	index           []int
	gate            []int // the index of the value that must not be zero for the field to be sent, or nil
}

// layout lists the fields that a struct sends. The fields of a nested struct without a wire name are in the same list.
type layout struct {
	slots  []slot
	byName map[string]slot // without the maps
	maps   []slot          // those with longer names come first, so that the most specific name matches
}

var layouts sync.Map // from reflect.Type to *layout

func layoutOf(t reflect.Type) *layout {
	if l, ok := layouts.Load(t); ok {
		return l.(*layout)
	}
	l := &layout{byName: map[string]slot{}}
	l.add(t, nil, nil)
	slices.SortStableFunc(l.maps, func(a, b slot) int { return len(b.name) - len(a.name) })
	layouts.Store(t, l)
	return l
}

// add adds the fields of the struct t, which has the index parent. Its fields inherit the gate.
func (l *layout) add(t reflect.Type, parent, gate []int) {
	for f := range t.Fields() {
		name, option, _ := strings.Cut(f.Tag.Get("wire"), ",")
		s := slot{name, cmp.Or(f.Tag.Get("sep"), " "), slices.Concat(parent, f.Index), gate}
		if option == "omitzero" || strings.HasPrefix(f.Type.Name(), "Optional[") {
			s.gate = s.index
		}

		switch {
		case name == "-":
			continue
		case name == "":
			l.add(f.Type, s.index, s.gate)
			continue
		case f.Type.Kind() == reflect.Map:
			l.maps = append(l.maps, s)
		default:
			l.byName[name] = s
		}
		l.slots = append(l.slots, s)
	}
}

// encode appends the names and values of the struct v to fields.
func encode(fields []string, v reflect.Value) []string {
	for _, s := range layoutOf(v.Type()).slots {
		switch value := v.FieldByIndex(s.index); {
		case s.gate != nil && v.FieldByIndex(s.gate).IsZero():
		case value.Kind() == reflect.Map:
			fields = encodeMap(fields, s.name, value)
		default:
			fields = append(fields, s.name, format(value, s.separator))
		}
	}
	return fields
}

// encodeMap appends the entries of a map in the order of their names, so that equal reports are equal on the wire.
func encodeMap(fields []string, pattern string, m reflect.Value) []string {
	entries := make([][2]string, 0, m.Len())
	for key, value := range m.Seq2() {
		entries = append(entries, [2]string{strings.Replace(pattern, "*", format(key, ""), 1), format(value, "")})
	}
	slices.SortFunc(entries, func(a, b [2]string) int { return strings.Compare(a[0], b[0]) })
	for _, entry := range entries {
		fields = append(fields, entry[:]...)
	}
	return fields
}

func format(v reflect.Value, separator string) string {
	var parts []string
	switch v.Kind() {
	case reflect.String:
		return v.String()
	case reflect.Bool:
		if v.Bool() {
			return "1"
		}
		return "0"
	case reflect.Slice:
		for _, element := range v.Seq2() {
			parts = append(parts, format(element, ""))
		}
		return strings.Join(parts, separator)
	case reflect.Struct:
		if value, ok := reflect.TypeAssert[fmt.Stringer](v); ok {
			return value.String()
		}
		for pair := range slices.Chunk(encode(nil, v), 2) {
			parts = append(parts, pair[0]+"="+pair[1])
		}
		return strings.Join(parts, ",")
	}
	return strconv.FormatInt(v.Int(), 10)
}

// decode stores alternating names and values in the struct v.
func decode(fields []string, v reflect.Value) {
	l := layoutOf(v.Type())
	for i := 0; i+1 < len(fields); i += 2 {
		name, text := fields[i], fields[i+1]
		if s, ok := l.byName[name]; ok {
			value := v.FieldByIndex(s.index)
			value.SetZero()
			parse(text, value, s.separator)
			continue
		}
		for _, s := range l.maps {
			if decodeEntry(name, text, s.name, v.FieldByIndex(s.index)) {
				break
			}
		}
	}
}

// decodeEntry stores a field in the map m, and reports whether the field belongs there.
func decodeEntry(name, text, pattern string, m reflect.Value) bool {
	prefix, suffix, _ := strings.Cut(pattern, "*")
	name, hasPrefix := strings.CutPrefix(name, prefix)
	name, hasSuffix := strings.CutSuffix(name, suffix)
	if !hasPrefix || !hasSuffix {
		return false
	}

	key, value := reflect.New(m.Type().Key()).Elem(), reflect.New(m.Type().Elem()).Elem()
	if !parse(name, key, "") || !parse(text, value, "") {
		return false
	}
	if m.IsNil() {
		m.Set(reflect.MakeMap(m.Type()))
	}
	m.SetMapIndex(key, value)
	return true
}

// parse stores a text in the zero value v, and reports whether the text is valid.
func parse(text string, v reflect.Value, separator string) bool {
	switch v.Kind() {
	case reflect.String:
		v.SetString(text)
	case reflect.Bool:
		v.SetBool(text == "1")
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 0, 0))
		for part := range strings.SplitSeq(text, separator) {
			if element := reflect.New(v.Type().Elem()).Elem(); part != "" && parse(part, element, "") {
				v.Set(reflect.Append(v, element))
			}
		}
	case reflect.Struct:
		if p, ok := reflect.TypeAssert[interface{ parse(text string) bool }](v.Addr()); ok {
			return p.parse(text)
		}
		parsePairs(text, v)
	default:
		n, err := strconv.ParseInt(text, 10, 64)
		if err != nil {
			return false
		}
		v.SetInt(n)
	}
	return true
}

// parsePairs stores a text of the form "name=value,name=value" in the struct v.
func parsePairs(text string, v reflect.Value) {
	var fields []string
	for pair := range strings.SplitSeq(text, ",") {
		name, value, _ := strings.Cut(pair, "=")
		fields = append(fields, name, value)
	}
	decode(fields, v)
}
