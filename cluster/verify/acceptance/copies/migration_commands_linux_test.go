package copies

import (
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/engine/transcript/writesamples"
	"github.com/laurocaetano/foxtail/resp/client"
)

// stoppingWrites has a sample of each write command after which a migration must stop, because Redis does not say which
// keys the command has changed, or because Foxtail lacks the data type. The source has the key k and the library lib.
var stoppingWrites = map[string]writesamples.Sample{
	"flushall":        "FLUSHALL ; SET k 2",
	"flushdb":         "FLUSHDB ; SET k 2",
	"swapdb":          "SWAPDB 0 1 ; SET k 2",
	"function|delete": "FUNCTION DELETE lib",
	"function|flush":  "FUNCTION FLUSH",
	"function|load":   "FUNCTION LOAD REPLACE $prefixredis.register_function('other',function()end)",
	"arinsert":        "ARINSERT array v",
	"armset":          "ARMSET array 0 v",
	"arring":          "ARRING array 2 v",
	"arset":           "ARSET array 0 v",
}

// excusedWrites gives the reason for each write command that has no sample.
var excusedWrites = map[string]string{
	"ardel":             "needs an array, whose creation stops the migration",
	"ardelrange":        "needs an array, whose creation stops the migration",
	"arseek":            "needs an array, whose creation stops the migration",
	"function|restore":  "changes only the libraries, as FUNCTION LOAD does",
	"pfdebug":           "changes only the encoding of a HyperLogLog",
	"trimslots":         "deletes only the keys of slots that the node of a Redis Cluster does not own",
	"cluster|flushslot": "works only in a cluster: see TestMigrationFollowsTheFlushOfASlot",
}

// Redis sends no invalidation for some commands, so a migration can miss their effects. The list of commands comes from
// the source, so that a new version cannot add such a command unnoticed.
//
//ci:redis8
//ci:valkey
func TestMigrationCopiesTheEffectOfEveryWriteCommand(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	from, target := startSingleRedis(t).primaries[0], startInMemory(t)
	source := dial(t, from)
	writes := prepareWrites(t, source)
	migration := migrateUntilPrompt(t, from, target.Addr())

	hasChangedKeys := map[string]bool{}
	for _, w := range writes {
		before := w.describeKeys(t, source)
		valueOf(t, source, w.args...)
		if !slices.Equal(before, w.describeKeys(t, source)) {
			hasChangedKeys[w.name] = true
		}
	}
	migration.confirm()
	migration.wantExit(exitPublished)

	for _, db := range []int{0, 1} { // MOVE writes to database 1.
		wantSameKeys(t, describeKeys(t, dialDatabaseAt(t, target.Addr(), db)), describeKeys(t, dialDatabaseAt(t, from, db)))
	}
	for _, name := range writeCommands(valueOf(t, source, "COMMAND")) {
		if !hasChangedKeys[name] && stoppingWrites[name] == "" && excusedWrites[name] == "" {
			t.Errorf("no sample of %s changes a key: add one to writesamples, stoppingWrites or excusedWrites", name)
		}
	}
	t.Logf("%d writes of %d commands have run", len(writes), len(hasChangedKeys))
}

//ci:redis8
//ci:valkey
func TestMigrationStopsAfterAWriteThatItCannotFollow(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	target := startInMemory(t)
	known := writeCommands(mustAsk(t, startSingleRedis(t).primaries[0], "COMMAND"))
	for _, name := range slices.Sorted(maps.Keys(stoppingWrites)) {
		if !slices.Contains(known, name) {
			continue
		}
		t.Run(name, func(t *testing.T) {
			source := startSingleRedis(t)
			c := dial(t, source.primaries[0])
			run := func(args []string, _ bool) string { return ask(t, c, args...) }
			writesamples.Sample("SET k 1 ; FUNCTION LOAD $prefixredis.register_function('f',function()end)").Run(run)
			do(t, target, "FUNCTION", "FLUSH")
			migration := migrateUntilPrompt(t, source.primaries[0], target.Addr())

			stoppingWrites[name].Run(run)
			migration.wantStop(source, target)
		})
	}
}

//ci:valkey
func TestMigrationFollowsTheFlushOfASlot(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	if !knowsCommand(t, dial(t, startSingleRedis(t).primaries[0]), "cluster|flushslot") {
		t.Skip("name a Valkey 9 by -server")
	}
	from, target := startRedisCluster(t).primaries[0], startInMemory(t)
	source := dial(t, from)
	// Both keys are at the first primary. With a TTL, a stale key does not show in the tool's comparison of counts.
	ask(t, source, "SET", "{b}flushed", "1", "EX", "10000")
	ask(t, source, "SET", "{f}kept", "1")
	migration := migrateUntilPrompt(t, from, target.Addr())

	slot := valueOf(t, source, "CLUSTER", "KEYSLOT", "{b}flushed").Int
	ask(t, source, "CLUSTER", "FLUSHSLOT", strconv.FormatInt(slot, 10), "SYNC")
	migration.confirm()
	migration.wantExit(exitPublished)
	wantSameKeys(t, describeKeys(t, dial(t, target.Addr())), describeKeys(t, source))
}

// writeCommands returns the names of the commands and subcommands with the flag write in a reply to COMMAND.
func writeCommands(commands client.Value) (names []string) {
	const name, flags, subcommands = 0, 2, 9 // positions in the description of a command
	isWrite := func(flag client.Value) bool { return flag.Str == "write" }
	for _, c := range commands.Elems {
		if slices.ContainsFunc(c.Elems[flags].Elems, isWrite) {
			names = append(names, strings.ToLower(c.Elems[name].Str))
		}
		names = append(names, writeCommands(c.Elems[subcommands])...)
	}
	return names
}

// isolatedWrite is a command whose keys no other command changes, so that no other invalidation hides a missing one.
type isolatedWrite struct {
	name       string // as in the reply to COMMAND
	args, keys []string
}

func (w isolatedWrite) describeKeys(t *testing.T, c *harness.Conn) (descriptions []string) {
	for _, key := range w.keys {
		descriptions = append(descriptions, describeKey(t, c, key))
	}
	return descriptions
}

// prepareWrites returns the samples that the source's version accepts, and creates their keys in the source. Each
// sample needs the state that the earlier samples have left, so all samples first run on another server.
func prepareWrites(t *testing.T, source *harness.Conn) (writes []isolatedWrite) {
	rehearsalAddr := startSingleRedis(t).primaries[0]
	rehearsal := dial(t, rehearsalAddr)
	for _, args := range writesamples.Fill() {
		replyOrError(t, rehearsal, args...) // An older version lacks some data types.
	}

	for i, sample := range writesamples.All() {
		sample.Run(func(args []string, isUnderTest bool) string {
			if !isUnderTest {
				return replyOrError(t, rehearsal, args...).Str
			}
			w := isolate(t, rehearsal, source, fmt.Sprintf("%d:%s:", i, sample.Row().Name), args)
			w.name = sample.Row().Name
			if isAccepted := !replyOrError(t, rehearsal, args...).IsError(); isAccepted && len(w.keys) > 0 {
				writes = append(writes, w)
			}
			return ""
		})
	}

	// Foxtail lacks MIGRATE, which therefore has no sample.
	host, port, _ := net.SplitHostPort(rehearsalAddr)
	ask(t, source, "SET", "emigrant", "1")
	return append(writes, isolatedWrite{
		name: "migrate", args: []string{"MIGRATE", host, port, "emigrant", "0", "60000"}, keys: []string{"emigrant"},
	})
}

// isolate copies the functions, and the keys of a command under names that start with prefix. It returns the command
// with those names.
func isolate(t *testing.T, from, to *harness.Conn, prefix string, args []string) isolatedWrite {
	w := isolatedWrite{args: slices.Clone(args)}
	// The reply is an error without elements if the command is unknown, or has no keys.
	for _, key := range replyOrError(t, from, append([]string{"COMMAND", "GETKEYS"}, args...)...).Elems {
		renamed := prefix + key.Str
		w.keys = append(w.keys, renamed)
		w.args[slices.Index(w.args, key.Str)] = renamed
		if dump := valueOf(t, from, "DUMP", key.Str); !dump.Null {
			expiryMs := max(0, valueOf(t, from, "PEXPIRETIME", key.Str).Int)
			ask(t, to, "RESTORE", renamed, strconv.FormatInt(expiryMs, 10), dump.Str, "ABSTTL", "REPLACE")
		}
	}
	if len(w.keys) > 0 {
		ask(t, to, "FUNCTION", "RESTORE", ask(t, from, "FUNCTION", "DUMP"), "REPLACE")
	}
	return w
}
