package migrate

import (
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"strings"

	"github.com/laurocaetano/foxtail/resp/cli/access"
	"github.com/laurocaetano/foxtail/resp/cli/internal/transfer"
	"github.com/laurocaetano/foxtail/resp/config"
)

// target is the cluster that receives the data, with the connection for everything but batches.
type target struct {
	*link
	run       string // the ID of this run
	databases int    // the value of the directive databases
	level     int    // the feature level when the run began
}

// applicationsLevel is the feature level that has rules for databases, INFO databases, and AUTH user:password.
const applicationsLevel = 16

func (t *target) servesManyApplications() bool { return t.level >= applicationsLevel }

// openTarget connects to one of the nodes. Unlike later requests, it fails at once, because a failure is probably a
// mistake in the command line.
func openTarget(ctx context.Context, nodes []*access.Node, con *console) (*target, error) {
	chosen, err := access.Choose(ctx, nodes, func(ctx context.Context, node *access.Node) (bool, error) {
		reply, err := node.Ask(ctx, "INFO", "raft")
		return transfer.Info(reply.Str).Field("serving_writes") == "ok", err
	})
	if err != nil {
		return nil, err
	}

	t := &target{run: rand.Text()}
	t.link = &link{nodes: nodes, name: clientPrefix + t.run, console: con, current: slices.Index(nodes, chosen)}
	return t, t.try(ctx, func(conn *transfer.Conn) error {
		info, err := askInfo(conn, "raft")
		if err != nil {
			return err
		}
		if !info.IsFoxtail() {
			return fmt.Errorf("%s is not a Foxtail node: give the source first, and the cluster in --to", chosen.Addr)
		}
		t.level = transfer.Number(info.Field("raft_level"))
		databases, err := askConfig(conn, config.Databases.Name())
		t.databases = transfer.Number(databases)
		return err
	})
}

// contents describes one database of the cluster.
type contents struct {
	keys, indexes int
	marker        string // the value of markerKey, or ""
	hasChanges    bool   // changesKey exists
}

func (c contents) isEmpty() bool { return c.keys == 0 && c.indexes == 0 }

// revealsIntruders reports whether a staging database would show the writes of other clients. Once its change stream
// has expired, their keys look like staged keys.
func (c contents) revealsIntruders() bool {
	hasOnlyMarker := c.keys == 1
	return c.hasChanges || hasOnlyMarker
}

// contentsOf reads the contents of several databases at one instant. It fails with CROSSSLOT if the databases are on
// different shards.
func (t *target) contentsOf(ctx context.Context, dbs ...int) ([]contents, error) {
	const commandsPerDB = 5
	var commands [][]string
	for _, db := range dbs {
		// Unlike GET, MGET does not fail on a key of another type.
		commands = append(commands, selectCommand(db),
			[]string{"DBSIZE"}, []string{"FT._LIST"}, []string{"MGET", markerKey}, []string{"EXISTS", changesKey})
	}
	replies, err := t.read(ctx, commands...)
	if err != nil {
		return nil, err
	}

	var all []contents
	for r := range slices.Chunk(replies, commandsPerDB) { // in the order of the commands above, from SELECT on
		all = append(all, contents{
			keys: int(r[1].Int), indexes: len(r[2].Elems), marker: r[3].Elems[0].Str, hasChanges: r[4].Int == 1,
		})
	}
	return all, nil
}

// infoOfShard returns sections of INFO from a node of the shard that has the database.
func (t *target) infoOfShard(ctx context.Context, db int, sections ...string) (transfer.Info, error) {
	replies, err := t.read(ctx, selectCommand(db), []string{"DBSIZE"}, append([]string{"INFO"}, sections...))
	if err != nil {
		return "", err
	}
	return transfer.Info(replies[2].Str), nil
}

// clientsOf returns the connections that have selected a database, on all nodes.
func (t *target) clientsOf(ctx context.Context, db int) ([]map[string]string, error) {
	replies, err := t.ask(ctx, []string{"CLIENT", "LIST", "DB", fmt.Sprint(db)})
	if err != nil {
		return nil, err
	}
	return parseClients(replies[0]), nil
}

// isApplication reports whether a connection belongs to no run of this command.
func isApplication(client map[string]string) bool {
	return !strings.HasPrefix(client["name"], clientPrefix)
}

// checkUnpartitioned refuses a partitioned database 0, which SWAPDB cannot replace.
func (t *target) checkUnpartitioned(ctx context.Context) error {
	replies, err := t.ask(ctx, []string{"FOXTAIL", "SHARDS"})
	if err != nil {
		return err
	}
	for _, shard := range replies[0].Elems {
		if slots := shard.Field("slots"); slots.Str != "" || len(slots.Elems) > 0 {
			return finalErrorf("database 0 of the cluster is partitioned: name another database in --to, " +
				"or migrate into a new cluster and partition database 0 afterwards")
		}
	}
	return nil
}

// discard flushes a staging database if it still belongs to the run. With keepsKeys, or if another client has
// written, discard keeps the keys, and tells the user.
func (t *target) discard(ctx context.Context, db int, run string, keepsKeys bool) error {
	mode := "flush"
	if keepsKeys {
		mode = "keep"
	}
	replies, err := t.askIn(ctx, db, scriptCommand(discardScript, run, mode))
	if err == nil && replies[0].Int == 0 {
		t.console.say("database %d was not flushed, because another client has written among the staged keys", db)
	}
	return err
}
