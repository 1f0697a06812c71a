package importer

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/laurocaetano/foxtail/resp/client"
)

// index is the definition of a search index, as read from a running server.
type index struct {
	db       int
	name     string
	args     []string // the arguments of FT.CREATE after the index name
	aliases  []string
	synonyms client.Value // the reply to FT.SYNDUMP: each term, followed by its groups

	hidesAliases bool // the server cannot list the index's aliases
}

func (x *index) String() string { return fmt.Sprintf("index %q in database %d", x.name, x.db) }

// definition returns the arguments of FT.CREATE.
func (x *index) definition() [][]byte {
	args := [][]byte{[]byte(x.name)}
	for _, word := range x.args {
		args = append(args, []byte(word))
	}
	return args
}

// indexes passes the search index definitions of the wanted databases to the reader. On Redis it reads only database
// 0, because Redis keeps indexes only there but lists them in every database.
func (m *master) indexes(to reader, isWanted func(db int) bool) error {
	replies, err := m.ask([]string{"INFO", "raft"}, []string{"FT._LIST"})
	switch {
	case err != nil:
		return err
	case replies[1].IsError():
		if !strings.Contains(replies[1].Str, "unknown command") {
			to.note("search indexes of the source, if there are any, were skipped: " + replies[1].Str)
		}
		return nil
	}

	isFoxtail := strings.Contains(replies[0].Str, "raft_node_id")
	for db := 0; db == 0 || isFoxtail; db++ {
		replies, err := m.ask([]string{"SELECT", strconv.Itoa(db)}, []string{"FT._LIST"})
		if err != nil || replies[0].IsError() && db > 0 { // SELECT fails beyond the last database
			return err
		}
		if !isWanted(db) {
			continue
		}
		if replies[1].IsError() {
			return fmt.Errorf("FT._LIST: %s", replies[1].Str)
		}

		for _, name := range replies[1].Elems {
			x, err := m.index(db, name.Str)
			if err == nil && x != nil {
				err = to.index(x)
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// index reads the definition of one search index in the selected database. It returns nil if the index does not exist.
func (m *master) index(db int, name string) (*index, error) {
	replies, err := m.ask([]string{"FT.INFO", name}, []string{"FT.ALIASLIST", name}, []string{"FT.SYNDUMP", name})
	if err != nil {
		return nil, err
	}
	x := &index{db: db, name: name}
	info := replies[0]
	text := strings.ToLower(info.Str)
	if info.IsError() {
		if strings.Contains(text, "no such index") || strings.Contains(text, "unknown index") ||
			strings.Contains(text, "not found") {
			return nil, nil
		}
		return nil, fmt.Errorf("%s: %s", x, info.Str)
	}
	x.args = createArgs(info)
	x.aliases = wordsOf(replies[1].Elems)
	slices.Sort(x.aliases)
	x.hidesAliases = replies[1].IsError()
	x.synonyms = replies[2]
	return x, nil
}

// index creates a search index in the cluster, with its aliases and synonyms. It uses the connection for synchronous
// commands, because each step depends on the previous reply.
func (s *sender) index(x *index) error {
	ask := func(args ...string) (client.Value, error) {
		replies, err := s.asked.ask([]string{"SELECT", strconv.Itoa(x.db)}, args)
		if err == nil && replies[0].IsError() {
			err = fmt.Errorf("%s: %s", x, replies[0].Str)
		}
		if err != nil {
			return client.Value{}, err
		}
		return replies[1], nil
	}

	create := append([]string{"FT.CREATE", x.name}, x.args...)
	reply, err := ask(create...)
	exists := strings.Contains(reply.Str, "already exists")
	if exists && s.o.replace {
		if _, err = ask("FT.DROPINDEX", x.name); err == nil { // if it fails, so does the next command
			reply, err = ask(create...)
		}
		exists = false
	}
	switch {
	case err != nil:
		return err
	case exists:
		s.keptIndexes++
	case reply.IsError():
		return s.leaveOut(x.String(), reply.Str)
	}

	s.indexes++
	if x.hidesAliases && s.indexes == 1 {
		s.note("the source does not list the aliases of indexes: if it has any, add them with FT.ALIASADD")
	}

	verb := "FT.ALIASADD"
	if s.o.replace {
		verb = "FT.ALIASUPDATE"
	}
	for _, alias := range x.aliases {
		if reply, err = ask(verb, alias, x.name); err != nil {
			return err
		}
		if reply.IsError() && !strings.Contains(reply.Str, "already exists") {
			if err := s.leaveOut(fmt.Sprintf("alias %q of %s", alias, x), reply.Str); err != nil {
				return err
			}
		}
	}

	if exists { // The synonyms belong to the definition, which the import has left unchanged.
		return nil
	}
	return s.addSynonyms(x)
}

// addSynonyms copies the synonyms of an index that the import has created. REQUIRES: its database is selected.
func (s *sender) addSynonyms(x *index) error {
	if x.synonyms.IsError() && !strings.Contains(x.synonyms.Str, "unknown command") {
		s.note(fmt.Sprintf("the synonyms of %s, if there are any, were skipped: %s", x, x.synonyms.Str))
	}

	var updates [][]string
	// The reply to FT.SYNDUMP alternates between a term and the list of its synonym groups.
	for rest := x.synonyms.Elems; len(rest) >= 2; rest = rest[2:] {
		for _, group := range wordsOf(rest[1].Elems) {
			// SKIPINITIALSCAN is always given, so that a term with that spelling is not mistaken for the option.
			updates = append(updates, []string{"FT.SYNUPDATE", x.name, group, "SKIPINITIALSCAN", rest[0].Str})
		}
	}

	const pipelineMax = 1000
	for some := range slices.Chunk(updates, pipelineMax) {
		replies, err := s.asked.ask(some...)
		if err != nil {
			return err
		}
		if i := slices.IndexFunc(replies, client.Value.IsError); i >= 0 {
			return s.leaveOut(fmt.Sprintf("the synonyms of %s", x), replies[i].Str)
		}
	}
	return nil
}

// createArgs returns the arguments of the FT.CREATE that a reply to FT.INFO describes.
func createArgs(info client.Value) []string {
	definition := info.Field("index_definition")
	args := []string{"ON", wordOf(definition.Field("key_type"))}
	if prefixes := wordsOf(definition.Field("prefixes").Elems); len(prefixes) > 0 {
		args = appendCounted(args, "PREFIX", prefixes)
	}

	for _, option := range [][2]string{
		{"filter", "FILTER"}, {"default_language", "LANGUAGE"}, {"language_field", "LANGUAGE_FIELD"},
		{"score_field", "SCORE_FIELD"}, {"payload_field", "PAYLOAD_FIELD"},
	} {
		if word := wordOf(definition.Field(option[0])); word != "" {
			args = append(args, option[1], word)
		}
	}
	args = append(args, "SCORE", cmp.Or(wordOf(definition.Field("default_score")), "0")) // 0 is not shown
	if wordOf(definition.Field("indexes_all")) == "true" {
		args = append(args, "INDEXALL", "ENABLE")
	}

	args = append(args, wordsOf(info.Field("index_options").Elems)...)
	if list := info.Field("stopwords_list"); !list.Null {
		stopWords := wordsOf(list.Elems)
		slices.Sort(stopWords)
		args = appendCounted(args, "STOPWORDS", stopWords)
	}

	args = append(args, "SCHEMA")
	for _, field := range info.Field("attributes").Elems {
		args = append(args, fieldArgs(wordsOf(field.Elems))...)
	}
	return args
}

// fieldArgs converts a field's description in FT.INFO into its arguments for FT.CREATE. The description has the form
// "identifier I attribute A type T", followed by options.
func fieldArgs(words []string) []string {
	const head = 6
	if len(words) < head {
		return words // FT.CREATE will report the error
	}

	args := []string{words[1], "AS", words[3], words[5]}
	kind := words[5]
	var algorithm string
	var vector, last []string
	for i := head; i < len(words); i++ {
		name := strings.ToUpper(words[i])
		next := ""
		if i+1 < len(words) {
			next = words[i+1]
		}

		// The first two cases are flags. All other options have a value, which the increment after the switch skips.
		switch {
		case name == "SORTABLE" || name == "UNF" || name == "NOINDEX": // Redis takes these only after all others
			last = append(last, name)
			continue
		case name == "INDEXMISSING" || kind != "VECTOR" && !slices.Contains(optionsWithValue, name):
			args = append(args, name)
			continue
		case name == "ALGORITHM":
			algorithm = next
		case next == "NO_COMPRESSION":
		case kind == "VECTOR":
			vector = append(vector, cmp.Or(vectorOptions[name], name), next)
		case name == "COORD_SYSTEM":
			args = append(args, next)
		case next != "": // the tags of documents have no separator, unless one was given
			args = append(args, name, next)
		}
		i++
	}

	if kind == "VECTOR" {
		// The algorithm and its counted options must directly follow the four words "I AS A VECTOR".
		args = slices.Insert(args, 4, appendCounted(nil, algorithm, vector)...)
	}
	return append(args, last...)
}

// vectorOptions has the options that FT.INFO calls by another name.
var vectorOptions = map[string]string{"DATA_TYPE": "TYPE", "REDUCED_DIM": "REDUCE"}

var optionsWithValue = []string{"WEIGHT", "SEPARATOR", "PHONETIC", "COORD_SYSTEM"}

func appendCounted(args []string, name string, words []string) []string {
	return append(append(args, name, strconv.Itoa(len(words))), words...)
}

func wordOf(v client.Value) string {
	if v.Kind == client.Integer {
		return strconv.FormatInt(v.Int, 10)
	}
	return v.Str
}

func wordsOf(values []client.Value) (words []string) {
	for _, v := range values {
		words = append(words, wordOf(v))
	}
	return words
}
