package backup

import (
	"errors"
	"fmt"
	"strconv"

	"github.com/laurocaetano/foxtail/resp/cli/access"
)

// keyFilter selects the keys that foxtail restore --keys writes.
type keyFilter struct {
	patterns
	db    int
	hasDB bool // only the database db is restored
}

func (f *keyFilter) setDatabase(text string) error {
	db, err := strconv.ParseUint(text, 10, 31)
	if err != nil {
		return errors.New("give the number of one database")
	}
	f.db, f.hasDB = int(db), true
	return nil
}

// complete takes the database from the addresses of --from and --to, which may be empty, and checks that the filter
// fits the target.
func (f *keyFilter) complete(reach *access.Flags, dir, from, to string) error {
	hasKeys := len(f.patterns) > 0
	if hasKeys != (to != "") || hasKeys == (dir != "") {
		return access.UsageError("give --dir to create a new cluster, " +
			"or --keys and --to to restore keys into a running cluster")
	}
	if err := f.takeDatabase(reach, from); err != nil {
		return err
	}
	if err := f.takeDatabase(reach, to); err != nil {
		return err
	}
	if f.hasDB && !hasKeys {
		return access.UsageError(fmt.Sprintf("--dir restores all databases: to restore only database %d, "+
			"give --keys and --to instead", f.db))
	}
	if from == "" && to == "" {
		return reach.CheckUnused("without --from or --to")
	}
	return nil
}

// takeDatabase limits the filter to the database that the address names, if any. It fails if the filter already has
// another database.
func (f *keyFilter) takeDatabase(reach *access.Flags, address string) error {
	if address == "" {
		return nil
	}
	node, err := reach.Node(address)
	if err != nil {
		return err
	}
	db, isNamed := node.Database()
	if isNamed && !f.hasDatabase(db) {
		return access.UsageError(fmt.Sprintf("the command line names the databases %d and %d, but each key returns "+
			"to the database that it came from: name only one database", f.db, db))
	}
	if isNamed {
		f.db, f.hasDB = db, true
	}
	return nil
}

// hasDatabase reports whether keys of a database may be restored.
func (f keyFilter) hasDatabase(db int) bool { return !f.hasDB || db == f.db }

// String completes "keys that match".
func (f keyFilter) String() string {
	if f.hasDB {
		return fmt.Sprintf("%s in database %d", f.patterns, f.db)
	}
	return f.patterns.String()
}
