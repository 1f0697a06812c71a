package config

// Usage is the output of `foxtail help`, ordered by task.
const Usage = `Foxtail is a Redis-compatible, Raft-replicated database.

Run a node:
  foxtail                                    durable, on 127.0.0.1:6379, data in ./foxtail-data
  foxtail --appendonly no --save ""          in memory only
  foxtail --bind 0.0.0.0 --requirepass X     reachable from other machines, with a password
  foxtail --http-port 9121                   with the web console and metrics at http://127.0.0.1:9121/
  foxtail --rest-port 8079                   with the HTTP API for keys and commands
  foxtail --node-name NAME --join HOST:PORT  joins the cluster of the node at HOST:PORT
  foxtail FILE.conf                          reads directives from a file in redis.conf format
  foxtail -                                  reads that file from standard input
  foxtail check-config FILE.conf             checks a configuration without starting a node

Try a cluster on this machine:
  foxtail demo [--nodes 3] [--port 7001]     runs a local cluster until Ctrl-C
  foxtail torture [--time 60s] [--seed N]    injects faults into a cluster and checks its guarantees
  foxtail torture --sim N                    checks N simulated clusters

Test your application:
  foxtail testserver [--nodes N]             runs on free ports, prints them, and exits with its parent

Set up a production cluster:
  foxtail init DIR NODE... [--archive DEST]  generates certificates, secrets and all configuration files
  foxtail init DIR --create-users            creates the first users; see also --add and --renew

Monitor a cluster:
  foxtail status [HOST:PORT] [--watch]       shows the health of the cluster, problems and remedies

Migrate from and to Redis:
  foxtail migrate SOURCE --to HOST:PORT      moves a running Redis into the cluster, with a short pause
  foxtail import SOURCE [--to HOST:PORT]     imports an RDB file, an AOF, or a server (redis://HOST)
  foxtail export FILE [--from HOST:PORT]     exports all data to an RDB file

Back up and restore:
  foxtail backup [--from HOST:PORT] DEST     backs up a running cluster; incremental if DEST has a backup
  foxtail restore SOURCE --dir DIR [--at T]  creates the data directory of a new cluster, as of time T
  foxtail restore SOURCE --keys PATTERN --to HOST:PORT [--at T]    restores keys into a running cluster
  foxtail log SOURCE [--since T]             lists the writes, to find the point in time to restore
  foxtail check SOURCE [--max-age 26h]       verifies a backup

Send commands with the login and the TLS settings of a profile:
  foxtail cli --profile FILE -h HOST ...     runs redis-cli; FOXTAILCLI_PROFILE selects the profile for all tools

Manage members and shards with redis-cli on any node:
  RAFT INFO, RAFT SERVER LIST, RAFT SERVER REMOVE NAME, RAFT TRANSFER [NAME], RAFT SNAPSHOT NOW
  RAFT STATUS, FOXTAIL SHARDS; RAFT HELP and FOXTAIL HELP list all subcommands

Control the node on this machine:
  foxtail control may-stop                   waits until the node can stop without costing the quorum
  foxtail control recover|refill|restore     repairs a node whose process keeps running

Repair a stopped node:
  foxtail check [DIR]                        verifies a data directory
  foxtail refill [--directive value ...]     resynchronizes a node with corrupted files from its cluster
  foxtail recover [--yes] DIR                restores the quorum after a majority is permanently lost

Get help:
  foxtail help directives                    lists all directives; foxtail help maxmemory describes one
  foxtail help commands                      lists all commands; foxtail help SET describes one
  foxtail help backup                        describes a subcommand and its flags
  foxtail --version

An invalid command line or directive exits with code 64.
`
