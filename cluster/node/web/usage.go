package web

import (
	"encoding/hex"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/laurocaetano/foxtail/cluster/nodestatus"
	"github.com/laurocaetano/foxtail/cluster/nodestatus/report"
	"github.com/laurocaetano/foxtail/resp/health"
	"github.com/laurocaetano/foxtail/resp/launch"
)

// usersMax is the largest number of users at one node for which the console lists users.
const usersMax = 500

// usage is the data of the console's tables of databases and users.
type usage struct {
	health.Usage
	// HasTooManyUsers is true if Users is empty because a node has figures of more than usersMax users.
	HasTooManyUsers bool `json:"hasTooManyUsers"`

	// These texts are those of foxtail status.
	PasswordsTexts      []string `json:"passwordsTexts"` // one for each element of Users
	UncountedText       string   `json:"uncountedText"`
	UncountedShardsText string   `json:"uncountedShardsText"`
	HistoryText         string   `json:"historyText"`
}

// readUsage fetches the figures of the users, unless the status of the given nodes shows that they are too many.
func (c *console) readUsage(r *http.Request, l *login, nodes []health.Node) (*usage, error) {
	if slices.ContainsFunc(nodes, func(n health.Node) bool { return n.UsageUsers.Value > usersMax }) {
		u := describeUsage(health.UsageWithoutUsers(nodes))
		u.HasTooManyUsers = true
		return u, nil
	}

	replies, err := c.ask(r, l, []string{"RAFT", "STATUS", "USAGE"})
	if err != nil {
		return nil, err
	}
	if nodes, err = health.Read(replies[0]); err != nil {
		return nil, err
	}
	return describeUsage(health.UsageOf(nodes)), nil
}

func describeUsage(figures health.Usage) *usage {
	u := &usage{
		Usage: figures, UncountedText: figures.UncountedText(), UncountedShardsText: figures.UncountedShardsText(),
		HistoryText: figures.HistoryText(),
	}
	now := time.Now()
	for _, user := range figures.Users {
		u.PasswordsTexts = append(u.PasswordsTexts, user.PasswordsText(now))
	}
	return u
}

// usage emits the metrics of a field of INFO, if the field describes a database or a user.
func (e emitter) usage(name, text string) {
	if db, isDatabase := strings.CutPrefix(name, report.InfoDatabasePrefix); isDatabase {
		if _, err := strconv.Atoi(db); err == nil {
			e.databaseUsage(db, report.Parse[nodestatus.DatabaseUsage](text))
		}
	} else if digits, isUser := strings.CutPrefix(name, report.InfoUserPrefix); isUser {
		if user, err := hex.DecodeString(digits); err == nil {
			// A label must be UTF-8. Escapes keep two names apart that differ only in invalid bytes.
			e.userUsage(launch.Printable(string(user)), nodestatus.ParseUserUsage(text))
		}
	}
}

func (e emitter) databaseUsage(db string, d nodestatus.DatabaseUsage) {
	e.emit("foxtail_database_bytes", "Bytes of the keys of a database on this node's shard.", gauge,
		float64(d.Bytes), "db", db)
	e.emit("foxtail_database_maxmemory_bytes", "The own memory limit of a database, or 0 if it has none.", gauge,
		float64(d.Maxmemory), "db", db)
	e.emit("foxtail_database_full", "1 if a database refuses writes, because it has reached its own limit.", gauge,
		truth(d.IsFull), "db", db)
	e.emit("foxtail_database_hits_total", "Reads of this node's clients that have found their key in a database.",
		counter, float64(d.Hits), "db", db)
	e.emit("foxtail_database_misses_total", "Reads of this node's clients that have not found their key in a database.",
		counter, float64(d.Misses), "db", db)
	e.emit("foxtail_database_evicted_keys_total", "Keys evicted from a database. Every node of the shard counts them.",
		counter, float64(d.Evicted), "db", db)
	if d.HasRule {
		e.emit("foxtail_database_unevictable_bytes", "Bytes that the own policy of a database cannot evict. "+
			"Absent if maxmemory-policy applies.", gauge, float64(d.Unevictable), "db", db)
	}
}

func (e emitter) userUsage(user string, u nodestatus.UserUsage) {
	e.emit("foxtail_user_connections", "Connections of a user to this node. After the first 100 users, the others "+
		"share the label \"other users\". Needs the permission +raft|status.", gauge,
		float64(u.Connections), "user", user)
	e.emit("foxtail_user_commands_total", "Commands of a user at this node, with the same labels and permission as "+
		"foxtail_user_connections.", counter, float64(u.Commands), "user", user)
}
