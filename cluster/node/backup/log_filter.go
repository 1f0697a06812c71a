package backup

import (
	"crypto/sha1"
	"encoding/hex"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/laurocaetano/foxtail/engine"
)

// relevance says whether a logged command concerns the keys and the database that foxtail log lists.
type relevance uint8

const (
	unrelated      relevance = iota
	writer                   // the command names a matching key, or changes keys in bulk, as FLUSHALL does
	possibleWriter           // the command runs a script that may write undeclared keys, or to another database
)

// logFilter selects the commands that may have changed a matching key in a database. The log holds requests, and not
// their effects, so the filter omits a command only if the request proves that no such key has changed.
type logFilter struct {
	patterns patterns // an empty list selects all keys
	db       database // all databases if it is not set
	// scripts has the limits of each script that the filter has seen, by SHA-1 digest.
	scripts map[string]scriptLimits
}

// scriptLimits says what the source of a script proves. The zero value stands for a script that may write anywhere.
type scriptLimits struct {
	writesOnlyDeclaredKeys bool
	staysInDatabase        bool
}

func (f *logFilter) selectsAll() bool { return len(f.patterns) == 0 && !f.db.isSet }

// classify tells whether the command c writes, or may write, to a selected key. Call it in the order of the log,
// because EVALSHA is judged by the script's source from an earlier command.
func (f *logFilter) classify(c *engine.Change) relevance {
	switch {
	case len(c.Args) == 0:
		return unrelated
	case f.selectsAll():
		return writer
	case c.Links && len(f.patterns) == 0 && c.DB == f.db.number:
		return writer
	case c.Links: // An update of a vector set's graph changes none of the set's elements.
		return unrelated
	}

	cmd, args := clientCommand(c.Args)
	switch {
	case cmd == nil && len(f.patterns) == 0: // Users and settings concern every database.
		return writer
	case cmd == nil:
		return unrelated
	}

	limits := f.limitsOf(cmd, args)
	isInDatabase := !f.db.isSet || concernsDatabase(cmd, args, c.DB, f.db.number)
	namesKey := len(f.patterns) == 0 || f.changesMatchingKey(cmd, args)
	switch {
	case isInDatabase && namesKey:
		return writer
	case (isInDatabase || !limits.staysInDatabase) && (namesKey || !limits.writesOnlyDeclaredKeys):
		return possibleWriter
	}
	return unrelated
}

// learnScripts remembers the scripts in the data of an entry that precedes the listed ones.
func (f *logFilter) learnScripts(data []byte) {
	if f.selectsAll() {
		return
	}
	changes, _ := engine.Changes(data) // The calls of a script that cannot be decoded count as possible writers.
	for i := range changes {
		f.classify(&changes[i])
	}
}

// concernsDatabase reports whether a command that was sent in the database selected can change the database db, other
// than through a script. A command that belongs to no database, such as FLUSHALL or FUNCTION LOAD, concerns each one.
func concernsDatabase(cmd *engine.Command, args [][]byte, selected, db int) bool {
	usesSelected := cmd.DBs == nil || cmd.DBs.Key != 0 // SWAPDB uses only the databases that it names.
	isDB := func(arg []byte) bool { return string(arg) == strconv.Itoa(db) }
	return cmd.Has(engine.IgnoresDB) || usesSelected && selected == db || slices.ContainsFunc(cmd.DBsOf(args), isDB)
}

// changesMatchingKey reports whether a command names a key that matches the patterns, or changes keys in bulk.
func (f *logFilter) changesMatchingKey(cmd *engine.Command, args [][]byte) bool {
	switch cmd.Name {
	case "flushall", "flushdb", "swapdb":
		return true
	}
	keys, _ := cmd.KeysOf(args, nil)
	return cmd.DeletesDocuments(args) || slices.ContainsFunc(keys, f.patterns.match)
}

// limitsOf returns the limits of the script that a command runs, and remembers a source for later calls of EVALSHA. A
// command that runs no script has all limits.
func (f *logFilter) limitsOf(cmd *engine.Command, args [][]byte) scriptLimits {
	switch {
	case cmd.Name == "script|load":
		f.examine(args[len(args)-1])
	case cmd.Name == "eval" && len(args) > 1:
		return f.examine(args[1])
	case cmd.Name == "evalsha" && len(args) > 1:
		return f.scripts[strings.ToLower(string(args[1]))]
	case cmd.Name == "fcall":
		return scriptLimits{}
	}
	return scriptLimits{writesOnlyDeclaredKeys: true, staysInDatabase: true}
}

// clientCommand returns the command or subcommand that a client has sent, and its arguments. In the log, that command
// may follow the prefix "ONCE session number", or the three words of a relay between shards. The command is nil if the
// engine does not have it, as for ACL SETUSER.
func clientCommand(logged [][]byte) (*engine.Command, [][]byte) {
	args, _ := engine.SplitOnce(logged)
	cmd := engine.Lookup(args[0])
	if cmd != nil && cmd.Has(engine.Relays) && len(args) > 3 {
		args, _ = engine.Relayed(args)
		cmd = engine.Lookup(args[0])
	}
	if cmd != nil && len(cmd.Sub) > 0 && len(args) > 1 {
		cmd = engine.LookupSub(cmd, args[1])
	}
	return cmd, args
}

// examine returns the limits of a script, and remembers them for later calls of the script.
func (f *logFilter) examine(source []byte) scriptLimits {
	sum := sha1.Sum(source)
	digest := hex.EncodeToString(sum[:])
	limits, isKnown := f.scripts[digest]
	if !isKnown {
		if f.scripts == nil {
			f.scripts = map[string]scriptLimits{}
		}
		limits = scriptLimits{writesOnlyDeclaredKeys(string(source)), staysInDatabase(string(source))}
		f.scripts[digest] = limits
	}
	return limits
}

var (
	// literalCall matches the start of a call such as redis.call('set', KEYS[1], value). The groups are the quoted
	// command, the optional first key, and the comma or parenthesis that follows. A match stays on one line, so that it
	// cannot begin in a comment and end in code.
	literalCall = regexp.MustCompile(`\b(?:redis|server)\.p?call\( *('[\w.]+'|"[\w.]+") *(, *KEYS\[\d+\] *)?([,)])`)
	// commandAccess matches every global through which Lua code can run a command, or change the declared keys.
	commandAccess = regexp.MustCompile(`\b(redis|server|KEYS|_G|load|loadstring)\b`)
	// helperAccess matches the Lua expressions that cannot run a command, such as KEYS and redis.log.
	helperAccess = regexp.MustCompile(
		`\b(?:KEYS|(?:redis|server)\.(?:error_reply|status_reply|sha1hex|setresp|log|LOG_[A-Z]+))\b`)
)

// staysInDatabase reports whether the text of a Lua script proves that the script changes only the database in which
// it starts. The proof holds if every call names its command literally, and no such command reaches another database.
func staysInDatabase(source string) bool {
	rest := literalCall.ReplaceAllStringFunc(source, func(call string) string {
		name := []byte(strings.Trim(literalCall.FindStringSubmatch(call)[1], `'"`))
		cmd := engine.Lookup(name) // The engine's table lacks SELECT.
		if engine.EqualFold(name, "select") || cmd != nil && (cmd.DBs != nil || cmd.Has(engine.AllDBs)) {
			return call
		}
		return " "
	})
	return !commandAccess.MatchString(helperAccess.ReplaceAllString(rest, " "))
}

// writesOnlyDeclaredKeys reports whether the text of a Lua script proves that the script writes only to its declared
// keys. The proof holds if every call names its command literally, and every write has one element of KEYS as its only
// key. The result is false for any other script, including many that are harmless.
func writesOnlyDeclaredKeys(source string) bool {
	// Once the harmless calls are blanked out, the script must have no other way to run a command.
	rest := literalCall.ReplaceAllStringFunc(source, func(call string) string {
		if isHarmlessCall(call) {
			return " "
		}
		return call
	})
	return !commandAccess.MatchString(rest)
}

// isHarmlessCall reports whether a match of literalCall writes nothing, or only to one declared key.
func isHarmlessCall(call string) bool {
	groups := literalCall.FindStringSubmatch(call)
	quotedName, declaredKey, nextToken := groups[1], groups[2], groups[3]
	cmd := engine.Lookup([]byte(strings.Trim(quotedName, `'"`)))
	if cmd == nil || len(cmd.Sub) > 0 { // The match does not show which subcommand runs.
		return false
	}
	mayWrite := cmd.Flags.Logged()
	hasMoreArguments := nextToken == ","
	return !mayWrite || declaredKey != "" && hasOnlyFirstKey(cmd, hasMoreArguments)
}

// hasOnlyFirstKey reports whether the first argument of a call is the only key of that call.
func hasOnlyFirstKey(cmd *engine.Command, hasMoreArguments bool) bool {
	if len(cmd.Keys) != 1 || cmd.Flags&engine.MovableKeys != 0 {
		return false
	}
	return cmd.Keys[0].Index == 1 && (cmd.Keys[0].Last == 0 || !hasMoreArguments)
}
