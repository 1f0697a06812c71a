package search

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// FieldType says how the values of a field are indexed.
type FieldType uint8

// These are the field types. GEOSHAPE fields are validated and listed by FT.INFO, but cannot be queried.
const (
	TextField FieldType = iota
	TagField
	NumericField
	GeoField
	VectorField
	ShapeField
)

var typeNames = []string{"TEXT", "TAG", "NUMERIC", "GEO", "VECTOR", "GEOSHAPE"}

// String returns the word for the type in FT.CREATE.
func (t FieldType) String() string { return typeNames[t] }

// Field is one attribute of a schema.
type Field struct {
	Name      string // the name used in queries
	Path      string // the field of a hash, or the path in a JSON value
	PathIndex int    // the position of Path in Definition.Paths
	Type      FieldType

	Sortable     bool
	Unnormalized bool // UNF: values are sorted without being lowercased
	NoIndex      bool
	IndexEmpty   bool
	IndexMissing bool
	SuffixTrie   bool

	Weight float64 // the scoring weight of a TEXT field
	NoStem bool

	Separator     byte // separates the tags in a value; 0 means that a value is one tag
	CaseSensitive bool

	Flat   bool    // a GEOSHAPE field uses planar instead of spherical coordinates
	Vector *Vector // nil for other types

	position   int  // in Definition.Fields, or in Request.Distances
	isDistance bool // this is a pseudo-field for a vector distance in SORTBY, not a schema field
}

// fieldOptions are the words that can continue the description of a field.
var fieldOptions = strings.Fields(`NOSTEM WEIGHT PHONETIC WITHSUFFIXTRIE INDEXEMPTY INDEXMISSING SEPARATOR CASESENSITIVE
	FLAT SPHERICAL SORTABLE UNF NOINDEX`)

// parseFields adds the fields that the rest of the arguments describe.
// Each field has the form "path [AS name] type [option ...]".
func (d *Definition) parseFields(c *cursor, isPath func(string) bool) error {
	for c.left() > 0 {
		if c.left() > 1 && len(d.Fields) > 0 {
			// Alter inserts this marker before a field whose name looks like an option.
			c.take(fieldsFollow)
		}
		if len(d.Fields) == maxFields {
			return fmt.Errorf("Schema is limited to %d fields", maxFields)
		}

		f := Field{Path: c.next(), position: len(d.Fields)}
		f.Name = f.Path
		if c.take("AS") {
			if c.left() == 0 {
				return errors.New("AS requires an argument")
			}
			f.Name, d.hasAlias = c.next(), true
		}

		switch {
		case f.Name == "":
			return errors.New("Field name cannot be empty")
		case strings.Contains(f.Name, "\x00"):
			return errors.New("Field name cannot contain null bytes")
		case strings.Contains(f.Path, "\x00"):
			return errors.New("Field path cannot contain null bytes")
		case d.Field(f.Name) != nil:
			return fmt.Errorf("Duplicate field in schema - %s", shown(f.Name))
		}

		if err := f.parse(c, d.JSON); err != nil {
			return err
		}

		isText := f.Type == TextField && !f.NoIndex
		if isText {
			if d.texts = append(d.texts, f.position); len(d.texts) > maxTextFields {
				return fmt.Errorf("Schema is limited to %d TEXT fields", maxTextFields)
			}
		}

		// Redis validates only these paths. Any other invalid path is accepted and matches nothing.
		isCheckedText := isText && d.hasAlias && !d.NoOffsets
		isChecked := d.JSON && (f.Type == VectorField || isCheckedText)
		if isChecked && isPath != nil && !isPath(f.Path) {
			return fmt.Errorf("Invalid JSONPath '%s' in attribute '%s' in index '%s'",
				shown(f.Path), shown(f.Name), shown(d.Name))
		}

		d.byName[f.Name] = f.position
		d.Fields = append(d.Fields, f)
	}
	return nil
}

// parse reads the type of a field and its options.
func (f *Field) parse(c *cursor, isJSON bool) (err error) {
	if c.left() == 0 {
		return fmt.Errorf("Field `%s` does not have a type", shown(f.Name))
	}
	t := slices.Index(typeNames, c.keyword())
	if t < 0 {
		return fmt.Errorf("Invalid field type for field `%s`", shown(f.Name))
	}
	c.at++

	switch f.Type = FieldType(t); f.Type {
	case TextField:
		err = f.parseText(c)
	case TagField:
		if !isJSON {
			f.Separator = ','
		}
		err = f.parseTag(c)
	case VectorField:
		f.Vector, err = parseVector(c)
		f.IndexMissing = c.take("INDEXMISSING")
		return err
	case ShapeField:
		if f.Flat = c.take("FLAT"); !f.Flat {
			c.take("SPHERICAL")
		}
		fallthrough
	default:
		f.IndexMissing = c.take("INDEXMISSING")
	}

	for err == nil {
		switch {
		case c.take("SORTABLE"):
			f.Sortable = true
			impliesUnnormalized := f.Type == NumericField || f.CaseSensitive || isJSON
			f.Unnormalized = c.take("UNF") || f.Unnormalized || impliesUnnormalized
		case c.take("NOINDEX"):
			f.NoIndex = true
		case f.NoIndex && f.IndexMissing:
			return fmt.Errorf("'Field cannot be defined with both `NOINDEX` and `INDEXMISSING` `%s` '", shown(f.Name))
		default:
			return nil
		}
	}
	return err
}

// parseText parses the options of a TEXT field, up to the first argument that is not such an option.
func (f *Field) parseText(c *cursor) (err error) {
	f.Weight = 1
	for err == nil {
		switch {
		case c.take("NOSTEM"):
			f.NoStem = true
		case c.take("WEIGHT"):
			f.Weight, err = c.number()
			err = badArguments("weight", err)
		case c.take("PHONETIC"):
			if c.left() == 0 {
				return errors.New("PHONETIC requires an argument")
			}
			if !slices.Contains([]string{"dm:en", "dm:fr", "dm:pt", "dm:es"}, c.next()) {
				return errors.New("Matcher Format: <2 chars algorithm>:<2 chars language>. Support algorithms: " +
					"double metaphone (dm). Supported languages: English (en), French (fr), " +
					"Portuguese (pt) and Spanish (es)")
			}
			return errors.New("PHONETIC is not supported: words are not matched by their sound")
		case !f.takeStringOption(c):
			return nil
		}
	}
	return err
}

func (f *Field) parseTag(c *cursor) error {
	for {
		switch {
		case c.take("SEPARATOR"):
			if c.left() == 0 {
				return errors.New("SEPARATOR requires an argument")
			}
			separator := c.next()
			if len(separator) != 1 || separator[0] == 0 {
				return fmt.Errorf("Tag separator must be a single character. Got `%s`", shown(separator))
			}
			f.Separator = separator[0]
		case c.take("CASESENSITIVE"):
			f.CaseSensitive = true
		case !f.takeStringOption(c):
			return nil
		}
	}
}

// takeStringOption reads one of the options that texts and tags share.
func (f *Field) takeStringOption(c *cursor) bool {
	switch {
	case c.take("WITHSUFFIXTRIE"):
		f.SuffixTrie = true
	case c.take("INDEXEMPTY"):
		f.IndexEmpty = true
	case c.take("INDEXMISSING"):
		f.IndexMissing = true
	default:
		return false
	}
	return true
}
