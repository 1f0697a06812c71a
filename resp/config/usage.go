package config

import (
	"fmt"
	"strconv"
	"strings"
)

// Usage is what `foxtail help` prints: by task, not by directive.
const Usage = `Foxtail: a distributed key-value database that speaks the Redis protocol.

Run a node:
  foxtail                                    durable, on 127.0.0.1:6379, data in ./foxtail-data
  foxtail --appendonly no                    in memory only
  foxtail --bind 0.0.0.0 --requirepass X     reachable from other machines
  foxtail --join HOST:PORT                   a further node of the cluster that HOST:PORT is in
  foxtail FILE.conf                          with the directives of a file, as in redis.conf

Try a cluster on this machine:
  foxtail demo [--nodes 3] [--port 7001]
  foxtail torture [--time 60s] [--seed N]    breaks one, and checks that it keeps its promises
  foxtail torture --sim N                    the same with N simulated clusters

Test a program of yours:
  foxtail testserver [--nodes N]             on free ports, which it prints; it ends with its parent

Look after a cluster:
  foxtail status [HOST:PORT] [--watch]       how it is, what is wrong, and what helps

  foxtail import SOURCE [--to HOST:PORT]     brings in the data of Redis: a file, or redis://HOST
  foxtail export FILE [--from HOST:PORT]     writes all data into an RDB file for Redis

Back up and restore:
  foxtail backup [--from HOST:PORT] DEST     copies a running cluster; again into DEST, only what is new
  foxtail restore SOURCE --dir DIR [--at T]  makes a directory for the first node of a new cluster
  foxtail restore SOURCE --keys PATTERN --to HOST:PORT [--at T]    puts single keys back
  foxtail log SOURCE [--since T]             what was written and when, to find the moment to restore
  foxtail check SOURCE [--max-age 26h]       verifies a backup

And with redis-cli at any node:
  RAFT INFO, RAFT SERVER LIST, RAFT SERVER REMOVE ID, RAFT TRANSFER [ID], RAFT SNAPSHOT NOW
  RAFT STATUS, FOXTAIL SHARDS; RAFT HELP and FOXTAIL HELP list all

Look after a stopped node:
  foxtail check [DIR]                        verifies its data
  foxtail refill [--directive value ...]     starts it with damaged files set aside; the others fill it
  foxtail recover [--yes] DIR                makes it the only member, if most others are gone for ever

  foxtail help directives                    all directives, a line each
  foxtail help commands                      all commands; foxtail help SET tells more of one
  foxtail help backup                        the flags of backup, or of any other word above
  foxtail --version

A wrong command line or directive ends with exit code 64.
`

// Directives is what `foxtail help directives` prints: the table, a line each.
func Directives() string {
	var b, ignored strings.Builder
	b.WriteString("Give directives as flags (--port 7000), in a file (port 7000) or in the environment\n" +
		"(FOXTAIL_PORT=7000). CONFIG SET changes those with a * on one node, and those\n" +
		"with a + on all nodes at once. [default]\n")
	width := 0
	for i := range table {
		d := &table[i]
		if d.Section != "" {
			fmt.Fprintf(&b, "\n%s\n", d.Section)
		}
		switch {
		case d.Doc != "":
			mark, doc := "*", d.Doc
			if d.is(Immutable) {
				mark = " "
			} else if d.is(Shared) {
				mark = "+"
			}
			if d.Kind == Enum {
				doc += ": " + strings.Join(d.Values, ", ")
			}
			if d.Default != "" {
				doc += " [" + d.defaultText() + "]"
			}
			fmt.Fprintf(&b, "%s %-34s %s\n", mark, d.Name, doc)
		case d.Check == nil:
			if width += len(d.Name) + 1; width > 90 {
				ignored.WriteString("\n ")
				width = len(d.Name) + 1
			}
			ignored.WriteString(" " + d.Name)
		}
	}
	fmt.Fprintf(&b, "\nAccepted and ignored, so that a redis.conf works as it is:\n %s\n", ignored.String())
	return b.String()
}

// defaultText is the default as people write it: 1gb, not 1073741824.
func (d *Directive) defaultText() string {
	text := d.Default
	if n, err := parseBytes(text); d.Kind == Bytes && err == nil && n > 0 {
		for _, u := range byteUnits[:3] {
			if n%u.factor == 0 {
				text = strconv.FormatInt(n/u.factor, 10) + u.suffix
			}
		}
	}
	return text
}
