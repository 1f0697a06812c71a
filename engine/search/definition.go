package search

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/laurocaetano/foxtail/engine/search/query"
	"github.com/laurocaetano/foxtail/engine/search/words"
)

const (
	maxFields     = 1024
	maxTextFields = 128
	narrowText    = 32 // FT.ALTER adds text fields beyond this number only to an index with MAXTEXTFIELDS
	maxStopWords  = 1024
	maxPrefixes   = 1_000_000
	maxDefinition = 16 << 20 // bytes of all arguments

	// fieldsFollow stands in Args before an added field whose name would be read as an option of the field before
	// it. No field has this name, as it holds a zero byte.
	fieldsFollow = "\x00ADD"
)

// Definition holds the schema and options of an index, as given by FT.CREATE and FT.ALTER. It is immutable, so any
// goroutine can read it. Callers must not modify its fields.
type Definition struct {
	Name     string
	JSON     bool     // the documents are JSON values, not hashes
	Prefixes []string // at least one, which may be empty
	Fields   []Field

	// Paths has each field of a hash, or each path of a JSON value, that the index reads. A Document is asked for
	// them by their position.
	Paths []string

	Filter        string // an expression that a document must meet, or ""
	Language      words.Language
	LanguageField string
	Score         float64
	ScoreField    string
	PayloadField  string
	StopWords     []string // nil: the default ones

	NoOffsets, NoHighlight, NoFields, NoFreqs, MaxTextFields, IndexAll bool

	args         []string
	covered      []string // the sorted prefixes, except those that start with another prefix
	byName       map[string]int
	filter       *indexFilter
	languagePath int // the position of LanguageField in Paths, or -1
	scorePath    int
	texts        []int // the positions in Fields of the text fields that are indexed
	hasAlias     bool
	queryFields  []query.Field // by position in Fields
	schema       *words.Schema
	pathAt       map[string]int // the positions in Paths
	uses         []pathUse      // by position in Paths
	bare         any            // the []fieldIndex that all empty indexes of this definition share; see bareOf

	bytes            int64
	vectorFieldBytes int64 // the memory of the vector fields in an index that has keys but no vectors
}

// ParseCreate parses the arguments of FT.CREATE, starting with the index name. isPath reports whether a string is a
// valid JSON path. If isPath is nil, paths are not validated.
func ParseCreate(args [][]byte, isPath func(string) bool) (*Definition, error) {
	if len(args) == 0 {
		return nil, errors.New("No schema found")
	}

	c := &cursor{args: args}
	d := &Definition{Name: c.next(), Score: 1, byName: map[string]int{}}
	if err := d.keep(args); err != nil {
		return nil, err
	}
	if err := d.parseOptions(c); err != nil {
		return nil, err
	}

	switch {
	case c.left() == 0:
		return nil, errors.New("No schema found")
	case !c.take("SCHEMA"):
		return nil, fmt.Errorf("Unknown argument `%s`", shown(c.next()))
	case c.left() == 0:
		return nil, errors.New("Fields arguments are missing")
	}
	if err := d.parseFields(c, isPath); err != nil {
		return nil, err
	}

	d.MaxTextFields = d.MaxTextFields || len(d.texts) > narrowText && !d.NoFields
	d.finish()
	return d, nil
}

// Alter returns the definition with the fields that FT.ALTER adds. args are those after the name of the index.
func (d *Definition) Alter(args [][]byte, isPath func(string) bool) (*Definition, error) {
	c := &cursor{args: args}
	c.take("SKIPINITIALSCAN")
	switch {
	case !c.take("SCHEMA"):
		return nil, errors.New("ALTER must be followed by SCHEMA")
	case !c.take("ADD"):
		return nil, errors.New("Unknown action passed to ALTER SCHEMA")
	case c.left() == 0:
		return nil, errors.New("No fields provided")
	}
	added := args[c.at:]
	isOption := slices.Contains(fieldOptions, c.keyword())

	// The fields are checked on their own first: joined with the old ones, a mistake could get another meaning.
	trial, err := ParseCreate(d.Args(), nil)
	if err != nil {
		return nil, err
	}
	if err := trial.parseFields(c, isPath); err != nil {
		return nil, err
	}
	if len(trial.texts) > narrowText && !d.MaxTextFields && !d.NoFields {
		return nil, errors.New(
			"Cannot add more fields. Declare index with wide fields to allow adding unlimited fields")
	}

	all := d.Args()
	if isOption {
		// The marker keeps the first new field's name from being read as an option of the last old field.
		all = append(all, []byte(fieldsFollow))
	}
	return ParseCreate(append(all, added...), nil)
}

// Args returns arguments from which ParseCreate makes the same definition. The caller may change them.
func (d *Definition) Args() [][]byte {
	args := make([][]byte, len(d.args))
	for i, arg := range d.args {
		args[i] = []byte(arg)
	}
	return args
}

// HasFirstAdded reports whether the index has the first field that these arguments of FT.ALTER add.
func (d *Definition) HasFirstAdded(args [][]byte) bool {
	is := func(arg []byte, word string) bool { return len(arg) == len(word) && bytes.EqualFold(arg, []byte(word)) }
	i := slices.IndexFunc(args, func(arg []byte) bool { return is(arg, "add") }) + 1
	if i > 0 && i+2 < len(args) && is(args[i+1], "as") {
		i += 2
	}
	return i > 0 && i < len(args) && d.Field(string(args[i])) != nil
}

// Covered returns the sorted key prefixes of the index, omitting each prefix that starts with another prefix. The
// caller must not modify the result.
func (d *Definition) Covered() []string { return d.covered }

// CommonPrefix returns the longest common prefix of the index's key prefixes.
func (d *Definition) CommonPrefix() string {
	first := d.covered[0]
	last := d.covered[len(d.covered)-1]
	n := 0
	for n < min(len(first), len(last)) && first[n] == last[n] {
		n++
	}
	return first[:n]
}

// Covers reports whether the key has one of the prefixes.
func (d *Definition) Covers(key []byte) bool {
	// The prefixes are sorted and none starts with another, so only the last prefix that is not greater than the key
	// can match.
	low, high := 0, len(d.covered)
	for high-low > 1 {
		if middle := (low + high) / 2; d.covered[middle] <= string(key) {
			low = middle
		} else {
			high = middle
		}
	}
	prefix := d.covered[low]
	return len(key) >= len(prefix) && string(key[:len(prefix)]) == prefix
}

// Field returns the field that queries know by this name, or nil.
func (d *Definition) Field(name string) *Field {
	if i, ok := d.byName[name]; ok {
		return &d.Fields[i]
	}
	return nil
}

func (d *Definition) keep(args [][]byte) error {
	size := 0
	for _, arg := range args {
		size += len(arg) + 8
		if size > maxDefinition {
			return fmt.Errorf("The definition of an index is limited to %d bytes", maxDefinition)
		}
		d.args = append(d.args, string(arg))
	}
	return nil
}

// parseOptions parses the FT.CREATE options between the index name and SCHEMA. If an option is repeated, the last
// value wins.
func (d *Definition) parseOptions(c *cursor) (err error) {
	given := map[string]string{}
	temporary := int64(-1)
	for err == nil {
		option := c.keyword()
		c.at++
		switch option {
		case "NOOFFSETS":
			d.NoOffsets, d.NoHighlight = true, true
		case "NOHL":
			d.NoHighlight = true
		case "NOFIELDS":
			d.NoFields = true
		case "NOFREQS":
			d.NoFreqs = true
		case "MAXTEXTFIELDS":
			d.MaxTextFields = true
		case "SKIPINITIALSCAN", "ASYNC", "NOSCOREIDX": // an index always has all keys, and has them at once
		case "ON", "FILTER", "SCORE", "SCORE_FIELD", "LANGUAGE", "LANGUAGE_FIELD", "PAYLOAD_FIELD", "INDEXALL":
			given[option], err = c.text()
		case "PREFIX":
			d.Prefixes, err = c.list()
		case "STOPWORDS":
			d.StopWords, err = c.list()
		case "TEMPORARY":
			temporary, err = c.integer(math.MinInt64)
		default:
			// The first argument that is not an option ends the list, and is left for the caller.
			c.at--
			if temporary != -1 {
				return errors.New("TEMPORARY is not supported: an index stays until FT.DROPINDEX removes it")
			}
			return d.setOptions(given)
		}
		err = badArguments(option, err)
	}
	return err
}

// setOptions validates and stores the FT.CREATE options. given maps each option's name to its argument.
func (d *Definition) setOptions(given map[string]string) error {
	if d.MaxTextFields && d.NoFields {
		return errors.New("MAXTEXTFIELDS cannot be used with NOFIELDS")
	}

	if on, ok := given["ON"]; ok {
		if d.JSON = strings.EqualFold(on, "JSON"); !d.JSON && !strings.EqualFold(on, "HASH") {
			return fmt.Errorf("Invalid rule type: %s", shown(on))
		}
	}

	if score, ok := given["SCORE"]; ok {
		if d.Score, ok = parseNumber([]byte(score)); !ok || d.Score < 0 || d.Score > 1 {
			return errors.New("Invalid score")
		}
	}

	if language, ok := given["LANGUAGE"]; ok {
		if d.Language, ok = words.ParseLanguage(language); !ok {
			return errors.New("Invalid language")
		}
	}

	if len(d.Prefixes) > maxPrefixes {
		return fmt.Errorf("Number of prefixes (%d) exceeds maximum allowed (%d)", len(d.Prefixes), maxPrefixes)
	}
	if len(d.Prefixes) == 0 {
		d.Prefixes = []string{""}
	}

	if filter, ok := given["FILTER"]; ok {
		var err error
		if d.filter, err = parseExpression(filter); err != nil {
			return err
		}
		d.Filter = filter
	}

	if all, ok := given["INDEXALL"]; ok {
		if d.IndexAll = strings.EqualFold(all, "ENABLE"); !d.IndexAll && !strings.EqualFold(all, "DISABLE") {
			return errors.New("Invalid argument for `INDEXALL`, use ENABLE/DISABLE")
		}
	}

	d.ScoreField, d.LanguageField = given["SCORE_FIELD"], given["LANGUAGE_FIELD"]
	d.PayloadField = given["PAYLOAD_FIELD"]

	if d.StopWords != nil {
		d.StopWords = d.StopWords[:min(len(d.StopWords), maxStopWords)]
		for i, word := range d.StopWords {
			d.StopWords[i] = query.Lower(word)
		}
		slices.Sort(d.StopWords)
		d.StopWords = slices.Compact(d.StopWords)
	}
	return nil
}

// finish computes the derived fields of a parsed definition, such as its lookup tables and its memory size.
func (d *Definition) finish() {
	for _, prefix := range slices.Sorted(slices.Values(d.Prefixes)) {
		if n := len(d.covered); n == 0 || !strings.HasPrefix(prefix, d.covered[n-1]) {
			d.covered = append(d.covered, prefix)
		}
	}

	d.pathAt = map[string]int{}
	add := func(path string) int {
		if _, ok := d.pathAt[path]; !ok {
			d.pathAt[path] = len(d.Paths)
			d.Paths, d.uses = append(d.Paths, path), append(d.uses, pathUse{})
		}
		return d.pathAt[path]
	}
	for i := range d.Fields {
		at := add(d.Fields[i].Path)
		d.Fields[i].PathIndex = at
		d.uses[at].fields = append(d.uses[at].fields, i)
	}

	// position registers a path on which the whole document depends, so that a change there reindexes every field.
	position := func(path string) int {
		at := add(path)
		d.uses[at].isGlobal = true
		return at
	}
	d.languagePath, d.scorePath = -1, -1
	if d.LanguageField != "" {
		d.languagePath = position(d.LanguageField)
	}
	if d.ScoreField != "" {
		d.scorePath = position(d.ScoreField)
	}
	if d.filter != nil {
		d.filter.bind(d, position)
	}

	d.describeFields()
	d.bare = bareFields(d)
	d.measure()
}

// pathUse records which parts of an index depend on the values at one document path.
type pathUse struct {
	fields   []int // positions in Definition.Fields
	isGlobal bool  // the path is used by the FILTER, or gives the document's language or score
}

// PathAt returns the position of a path in Paths.
func (d *Definition) PathAt(path []byte) (position int, ok bool) {
	position, ok = d.pathAt[string(path)]
	return position, ok
}

var queryKinds = [...]query.FieldKind{TextField: query.TextField, TagField: query.TagField,
	NumericField: query.NumericField, GeoField: query.GeoField, VectorField: query.VectorField,
	ShapeField: query.ShapeField}

// describeFields builds the descriptions of the schema that the packages query and words use: d.queryFields and
// d.schema.
func (d *Definition) describeFields() {
	d.schema = &words.Schema{StopWords: query.DefaultStopWords, NoOffsets: d.NoOffsets, NoFreqs: d.NoFreqs}
	if d.StopWords != nil {
		d.schema.StopWords = query.NewStopWords(d.StopWords)
	}
	for i, f := range d.Fields {
		d.queryFields = append(d.queryFields, query.Field{Name: f.Name, Kind: queryKinds[f.Type], Number: i,
			CaseSensitive: f.CaseSensitive, IndexesEmpty: f.IndexEmpty, IndexesMissing: f.IndexMissing,
			NoIndex: f.NoIndex})
	}
	for number, i := range d.texts {
		f := &d.Fields[i]
		d.queryFields[i].TextNumber = number
		d.schema.Fields = append(d.schema.Fields,
			words.Field{Weight: f.Weight, NoStem: f.NoStem, IndexesEmpty: f.IndexEmpty})
	}
}
