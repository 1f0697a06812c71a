package migrate

import (
	"encoding/binary"
	"fmt"
	"hash/crc64"
	"io"
	"math"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/foxtailtest"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/resp/cli/internal/transfer"
)

// state describes all that a run could change at a server.
func (p peer) state() string {
	state := fmt.Sprint(p.do("ACL LIST"), p.in(0, "FUNCTION", "LIST", "WITHCODE"), p.fence())
	state += fmt.Sprint(transfer.Info(p.do("INFO keyspace").Str).Keyspace())
	return state + fmt.Sprint(p.writeCalls())
}

// writeCalls returns the calls of the commands with which a run changes a server.
func (p peer) writeCalls() (calls []int) {
	all := parseCommandCalls(p.do("INFO commandstats").Str)
	const names = "set del restore eval swapdb flushdb config|set acl|setuser function|load ft.create"
	for name := range strings.FieldsSeq(names) {
		calls = append(calls, all[name])
	}
	return calls
}

// rewrite makes the source answer a command with the string that a script returns.
func (r *rig) rewrite(script string, words ...string) {
	r.from = startProxy(r.t, r.from, func(req *request) {
		if req.is(words...) {
			req.args = []string{"EVAL_RO", script, "0"}
		}
	})
}

// addSecondShard adds a shard that has the given databases.
func (r *rig) addSecondShard(dbs ...int) {
	foxtailtest.Start(r.t, "--shard", "2", "--join", r.fox.addr)
	for _, db := range dbs {
		await(r.t, "the move to start", func() bool {
			return !r.fox.in(0, "FOXTAIL", "MOVE", "DB", fmt.Sprint(db), "TO", "2").IsError()
		})
		await(r.t, "the move to end", func() bool {
			const script = "redis.call('SELECT', ARGV[1]) return redis.call('DBSIZE')"
			hasLeft := transfer.Code(r.fox.in(0, "EVAL_RO", script, "0", fmt.Sprint(db))) == "CROSSSLOT"
			return hasLeft && !strings.Contains(fmt.Sprint(r.fox.do("FOXTAIL SHARDS")), "from shard")
		})
	}
}

func TestRefusalChangesNeitherSide(t *testing.T) {
	tests := map[string]struct {
		arrange func(r *rig)
		flags   string
		want    string
	}{
		"replica": {
			arrange: func(r *rig) { r.useSource(r.redis.startReplica()) },
			want:    "is a replica of 127.0.0.1:",
		},
		"Foxtail as the source": {
			arrange: func(r *rig) { r.from = r.fox.addr },
			want:    "is a Foxtail node: use foxtail import",
		},
		"Redis as the target": {
			arrange: func(r *rig) { r.to = r.redis.addr },
			want:    "is not a Foxtail node",
		},
		"resharding": {
			arrange: func(r *rig) {
				r.useSource(startClusterNode(r.t, 16383))
				other := startRedis(r.t, "cluster-enabled yes", fmt.Sprint("cluster-port ", harness.FreePort(r.t)))
				busPort := other.do("CONFIG GET cluster-port").Field("cluster-port").Str
				r.redis.do("CLUSTER MEET 127.0.0.1 " + other.port() + " " + busPort)
				await(r.t, "the migration of a slot", func() bool {
					id := other.do("CLUSTER MYID").Str
					return !r.redis.in(0, "CLUSTER", "SETSLOT", "7", "MIGRATING", id).IsError()
				})
			},
			want: "complete the resharding",
		},
		"slots without a primary": {
			arrange: func(r *rig) { r.useSource(startClusterNode(r.t, 16000)) },
			want:    "383 hash slots of the Redis Cluster have no primary",
		},
		"no tracking": {
			arrange: func(r *rig) { r.redis.do("ACL SETUSER default -client|tracking") },
			want:    "use foxtail import",
		},
		"no statistics": {
			arrange: func(r *rig) { r.rewrite("return ''", "INFO", "commandstats") },
			want:    "has no INFO commandstats",
		},
		"user without all keys": {
			arrange: func(r *rig) { r.redis.do("ACL SETUSER default resetkeys ~greet* ~foxtail*") },
			want:    "may not read all keys",
		},
		"cache without sizes": {
			arrange: func(r *rig) {
				r.redis.do("ACL SETUSER default -memory", "SETRANGE large 6000000 x",
					"CONFIG SET maxmemory 12mb maxmemory-policy allkeys-lru")
			},
			flags: "--dry-run",
			want:  "refuses MEMORY USAGE",
		},
		"one of several databases": {
			arrange: func(r *rig) {
				r.redis.do("@2 SET other 1")
				r.from = "redis://" + r.from + "/2"
			},
			want: "the fence would stop the writers of all its databases [0 2]",
		},
		"several databases into one": {
			arrange: func(r *rig) {
				r.redis.do("@2 SET other 1")
				r.intoDatabase(3)
			},
			want: "--to names database 3, but the source has data in the databases [0 2]",
		},
		"unsupported command": {
			arrange: func(r *rig) { r.redis.do("MIGRATE 127.0.0.1 " + r.redis.port() + " missing 0 1") },
			want:    "MIGRATE (calls: 1)",
		},
		"unsupported type": {
			arrange: func(r *rig) { r.fakeModuleKey("greeting") },
			want:    `key "greeting" in database 0 cannot be copied`,
		},
		"reserved key name": {
			arrange: func(r *rig) { r.redis.do("SET " + markerKey + " 1") },
			want:    "uses the names that begin with",
		},
		"source out of memory": {
			arrange: func(r *rig) { r.redis.do("CONFIG SET maxmemory 1") },
			want:    "raise its maxmemory",
		},
		"forbidden CONFIG SET": {
			arrange: func(r *rig) { r.redis.do("ACL SETUSER default -config|set") },
			want:    "or use --writers-stopped",
		},
		"disabled fence": {
			arrange: func(r *rig) { r.redis.do("CONFIG SET min-replicas-max-lag 0") },
			want:    "min-replicas-max-lag is 0",
		},
		"replica with another login": {
			arrange: func(r *rig) { r.redis.startReplica().do("CONFIG SET requirepass other") },
			want:    "cannot be fenced, and a failover could make it accept writes",
		},
		"destination with keys": {
			arrange: func(r *rig) { r.fox.do("SET greeting newer") },
			want:    "database 0 of the cluster is not empty (keys: 1, indexes: 0)",
		},
		"destination with an index": {
			arrange: func(r *rig) { r.fox.do("FT.CREATE books SCHEMA title TEXT") },
			want:    "database 0 of the cluster is not empty (keys: 0, indexes: 1)",
		},
		"destination with a change stream": {
			arrange: func(r *rig) { r.fox.do("FOXTAIL CHANGES changes MATCH *") },
			want:    "database 0 of the cluster is not empty",
		},
		"missing destination": {
			arrange: func(r *rig) { r.intoDatabase(16) },
			want:    "the cluster has no database 16",
		},
		"no empty staging database": {
			arrange: func(r *rig) {
				for db := 1; db < 16; db++ {
					r.fox.do(fmt.Sprintf("@%d SET used 1", db))
				}
			},
			want: "no unused database to stage the copy",
		},
		"no staging database on the shard": {
			arrange: func(r *rig) {
				r.addSecondShard(3)
				r.intoDatabase(3)
			},
			want: "the shard of database 3 has no unused database",
		},
		"destinations on two shards": {
			arrange: func(r *rig) {
				r.addSecondShard(3)
				r.redis.do("@3 SET other 1")
			},
			want: "the destinations are on different shards",
		},
		"partitioned database 0": {
			arrange: func(r *rig) {
				r.addSecondShard(3)
				r.fox.do("FOXTAIL BALANCE CUT")
				await(r.t, "the partitioning", func() bool { return r.fox.in(0, "MGET", "a", "b").IsError() })
			},
			want: "partition database 0 afterwards",
		},
		"missing permission at the cluster": {
			arrange: func(r *rig) { r.fox.do("ACL SETUSER default -swapdb") },
			want:    "SWAPDB: NOPERM",
		},
		"too little memory": {
			arrange: func(r *rig) {
				r.redis.do("SETRANGE large 19000000 x")
				r.fox.do("CONFIG SET maxmemory 20mb")
			},
			want: "would fill over 90 % of its maxmemory",
		},
		"small keys that do not fit": {
			arrange: func(r *rig) {
				r.redis.fill(0, "n:", 50_000)
				r.fox.do("CONFIG SET maxmemory-policy allkeys-lru maxmemory 2000000")
			},
			want: "would fill over 90 % of its maxmemory",
		},
		"rule that evicts more than the source": {
			arrange: func(r *rig) {
				r.redis.do("CONFIG SET maxmemory 20mb maxmemory-policy volatile-lru")
				r.fox.setRule(0, "1gb allkeys-lru")
			},
			want: `db0-maxmemory is "1073741824 allkeys-lru", so the cluster could evict keys that the source keeps`,
		},
		"rule that the copy exceeds": {
			arrange: func(r *rig) {
				r.redis.fill(0, "n:", 50_000)
				r.fox.setRule(0, "1mb noeviction")
			},
			want: "give db0-maxmemory a higher limit",
		},
		"rule without the permission to set it": {
			arrange: func(r *rig) {
				r.redis.do("CONFIG SET maxmemory 20mb")
				r.fox.do("ACL SETUSER default -config|set")
				r.intoDatabase(3)
			},
			want: "grant +config|set",
		},
		"replica of another Redis": {
			arrange: func(r *rig) {
				foreign := startRedis(r.t).startReplica()
				r.redis.startReplica("replica-announce-port " + foreign.port())
			},
			want: "the server at that address replicates another Redis",
		},
		"denied synonyms": {
			arrange: func(r *rig) {
				r.fakeIndex(func() string { return "title" })
				r.rewrite("return redis.error_reply('NOPERM no synonyms')", "FT.SYNDUMP")
			},
			want: "the source refuses FT.SYNDUMP",
		},
		"denial of an unknown category": {
			arrange: func(r *rig) { r.rewrite("return {'user shop on nopass +@all -@graph'}", "ACL", "LIST") },
			flags:   "--copy-users",
			want:    `user "shop" has a rule that Foxtail lacks (-@graph)`,
		},
		"different clocks": {
			arrange: func(r *rig) { r.cluster.FastForward(time.Hour) },
			want:    "synchronize the clocks",
		},
		"library with other code": {
			arrange: func(r *rig) {
				r.redis.loadLibrary("shop", "price", 1)
				r.fox.loadLibrary("shop", "price", 2)
			},
			want: `library "shop" with other code`,
		},
		"function in another library": {
			arrange: func(r *rig) {
				r.redis.loadLibrary("shop", "price", 1)
				r.fox.loadLibrary("billing", "price", 1)
			},
			want: `function "price" in library "billing"`,
		},
		"user with other rules": {
			arrange: func(r *rig) {
				r.redis.do("ACL SETUSER shop on >one ~* +@all", "ACL SETUSER new on >one")
				r.fox.do("ACL SETUSER shop on >two ~* +@all")
			},
			flags: "--copy-users",
			want:  `user "shop" exists in the cluster with other rules or passwords`,
		},
	}

	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			r := newRig(t)
			test.arrange(r)
			redisBefore, foxBefore := r.redis.state(), r.fox.state()

			r.start(append(strings.Fields(test.flags), "--cutover")...).wantExit(exitUnpublished, test.want)

			if after := r.redis.state(); after != redisBefore {
				t.Errorf("Redis has changed from\n%s\nto\n%s", redisBefore, after)
			}
			if after := r.fox.state(); after != foxBefore {
				t.Errorf("the cluster has changed from\n%s\nto\n%s", foxBefore, after)
			}
		})
	}
}

// fakeModuleKey makes the source show a key as a time series, for which the tests' Redis has no module.
func (r *rig) fakeModuleKey(key string) {
	const timeSeries = "\x07\x81\x4d\x20\xc1\xf9\x35\x8f\x10\x06\x00" // the module's ID, and the end of its data
	const version, checksumPolynomial = "\x09\x00", 0x95ac9329ac4bc9b5
	body := []byte(timeSeries + version)
	checksum := ^crc64.Update(math.MaxUint64, crc64.MakeTable(checksumPolynomial), body)
	payload := string(binary.LittleEndian.AppendUint64(body, checksum))
	r.from = startProxy(r.t, r.from, func(req *request) {
		switch {
		case req.is("TYPE", key):
			req.args = []string{"ECHO", "TSDB-TYPE"}
		case req.is("DUMP", key):
			req.args = []string{"ECHO", payload}
		}
	})
}

func TestSentinelNamesThePrimary(t *testing.T) {
	r := newRig(t)
	r.from = startRedis(t, "--sentinel", "sentinel monitor shop 127.0.0.1 "+r.redis.port()+" 1").addr
	r.start("--cutover").wantExit(exitUnpublished, r.redis.addr+` for "shop"`)
	r.wantUntouched()
}

func TestDryRunEndsWithTheSettingsAndHidesPasswords(t *testing.T) {
	r := newRig(t, "maxmemory-policy allkeys-lru", "notify-keyspace-events KEA")
	r.redis.do("ACL SETUSER mover on >source-secret ~* &* +@all", "ACL SETUSER sh\x1bop on >shop-secret")
	r.fox.do("ACL SETUSER it's on >target-secret ~* &* +@all", "CONFIG SET notify-keyspace-events KEA")
	passwordFile := filepath.Join(t.TempDir(), "my password")
	if err := os.WriteFile(passwordFile, []byte("target-secret\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	r.from = "redis://mover:source-secret@" + r.from
	before := r.redis.state() + r.fox.state()

	printed := r.start("--dry-run", "--user", "it's", "--password-file", passwordFile).wantExit(exitDone,
		"plan: 1 key into database 0, staged in database 15;",
		`user "sh\x1bop" is missing in the cluster: --copy-users`,
		fmt.Sprintf("cluster:\n    foxtail cli -h 127.0.0.1 -p %s --user 'it'\\''s' --password-file '%s' "+
			"CONFIG SET maxmemory-policy allkeys-lru\nNothing was changed", r.fox.port(), passwordFile))

	if strings.Contains(printed, "secret") || strings.Contains(printed, "#") {
		t.Errorf("the plan shows a password or its hash:\n%s", printed)
	}
	if r.redis.state()+r.fox.state() != before {
		t.Error("a dry run has changed a server")
	}
}

func TestPlanCountsOnlyApplicationsAsClientsOfDefault(t *testing.T) {
	r := newRig(t)
	if printed := r.start("--dry-run").wantExit(exitDone); strings.Contains(printed, "log in as default") {
		t.Errorf("the plan counts its own connections:\n%s", printed)
	}
	r.redis.connect(0)
	r.start("--dry-run").wantExit(exitDone, "log in as default (connections: 1)", "AUTH user:password")
}

func TestRunningWorkersPreventAnUnattendedCutover(t *testing.T) {
	t.Parallel()
	r := newRigOf(t, foxtailtest.Start(t))
	r.redis.do("RPUSH jobs first")
	idle, busy, listener := r.redis.connect(0), r.redis.connect(0), r.redis.connect(0)
	for conn, line := range map[net.Conn]string{
		idle: "BRPOP other 0", busy: "BRPOP jobs 0", listener: "XREAD BLOCK 0 STREAMS news $",
	} {
		if _, err := io.WriteString(conn, line+"\r\n"); err != nil {
			t.Fatal(err)
		}
	}
	await(t, "the clients", func() bool {
		return r.redis.info("blocked_clients") == "2" && r.redis.do("LLEN jobs").Int == 0
	})

	const finding = "job workers use the source (connections: 2, such as 127.0.0.1:"
	r.start("--dry-run").wantExit(exitDone, finding, "before you confirm the cutover")
	r.start("--cutover").wantExit(exitUnpublished, finding, "omit --cutover")
	r.wantUntouched()

	idle.Close()
	await(t, "the idle worker to leave", func() bool { return r.redis.info("blocked_clients") == "1" })
	// The other connection now looks like one that a pool keeps after a pop.
	kill := "CLIENT KILL " + busy.LocalAddr().String()
	r.start("--cutover").wantExit(exitUnpublished, kill)
	r.redis.do(kill)
	r.start("--cutover").wantExit(exitDone)
}

func TestWorkerWhoseLastCommandIsNoPopPreventsAnUnattendedCutover(t *testing.T) {
	tier.Medium(t)
	t.Parallel()
	r := newRigOf(t, foxtailtest.Start(t))
	work := func() { r.redis.do("RPUSH jobs job", "BRPOP jobs 0", "SADD finished job") }
	work()
	r.from = startProxy(t, r.from, func(req *request) {
		if req.is("INFO", "commandstats") {
			work()
		}
	})

	r.start("--cutover").wantExit(exitUnpublished, "requests for a job within 500ms: 1", "omit --cutover")
	r.wantUntouched()
}

func TestStagingAvoidsDatabasesThatApplicationsHaveChosen(t *testing.T) {
	r := newRig(t)
	r.fox.connect(15)
	r.fox.do("ACL SETUSER reports on >secret db=14", "@13 FT.CREATE books SCHEMA title TEXT", "@12 SET used 1")
	r.start("--dry-run").wantExit(exitDone, "staged in database 11")
}

func TestUsersAreCopiedForTheDestinationExceptDefaultAndTheNodesUser(t *testing.T) {
	tier.Medium(t)
	t.Parallel()
	r := newRigOf(t, foxtailtest.Start(t, "--join-user", "node", "--join-password", "node-secret"))
	r.redis.do("ACL SETUSER shop on >shop-secret ~shop:* +@all (~log:* +get)", "ACL SETUSER node on >other ~* +@all",
		"ACL SETUSER default -keys")
	r.intoDatabase(3)
	defaultBefore := fmt.Sprint(r.fox.do("ACL GETUSER default"))

	r.start("--cutover", "--copy-users").wantExit(exitDone, `user "node" is never copied`)

	users, _ := parseUsers(r.fox.do("ACL LIST"))
	if len(users) != 2 || fmt.Sprint(r.fox.do("ACL GETUSER default")) != defaultBefore {
		t.Fatalf("the cluster has the users %v", r.fox.do("ACL LIST"))
	}
	if rules := users["shop"].Describe(); strings.Count(rules, "db=3") != 2 || !strings.Contains(rules, "~log:*") {
		t.Errorf("the rules are %s", rules)
	}
	r.fox.want("AUTH shop shop-secret", "OK")
}

func TestPlanNamesSubscribersButNotItsOwnTracking(t *testing.T) {
	r := newRig(t)
	if printed := r.start("--dry-run").wantExit(exitDone); strings.Contains(printed, "subscribe") {
		t.Errorf("the plan counts its own connections:\n%s", printed)
	}
	if _, err := io.WriteString(r.redis.connect(0), "SUBSCRIBE news\r\n"); err != nil {
		t.Fatal(err)
	}
	await(t, "the subscriber", func() bool { return len(r.redis.do("PUBSUB CHANNELS news").Elems) == 1 })
	r.start("--dry-run").wantExit(exitDone, "clients subscribe to channels (connections: 1)")
}

func TestCopyOfUsersSkipsTheOwnUserRolesAndUnknownCommands(t *testing.T) {
	r := newRig(t)
	r.fox.do("ACL SETUSER admin on >cluster-secret ~* &* +@all")
	r.to = "redis://admin:cluster-secret@" + r.to
	r.rewrite("return {'role reader ~* +get', 'user admin on nopass ~* +@all', "+
		"'user shop on nopass ~a\u00a0b +@all -graph.query -replconf'}", "ACL", "LIST")

	r.start("--cutover", "--copy-users").wantExit(exitDone, `user "admin" is not copied`, "left out: -graph.query\n")

	users, _ := parseUsers(r.fox.do("ACL LIST"))
	rules := users["shop"].Describe()
	if !strings.Contains(rules, " ~a\u00a0b ") || !strings.HasSuffix(rules, " -replconf") {
		t.Errorf("the rules are %s", rules)
	}
	if users["admin"].NoPass || len(users) != 3 {
		t.Errorf("the cluster has the users %v", r.fox.do("ACL LIST"))
	}
}

// The first run shows what the copy takes. The plan must then accept 80 % of maxmemory, and refuse all of it.
func TestEstimateOfMemoryFollowsTheRealKeys(t *testing.T) {
	for name, loop := range map[string]string{
		"strings":  "for i = 1, 40000 do redis.call('SET', 'n:' .. i, string.rep('x', 20)) end",
		"sessions": "for i = 1, 40000 do redis.call('SET', 'n:' .. i, i, 'EX', 1000) end",
		"hashes":   "for i = 1, 30000 do redis.call('HSET', 'n:' .. i, 'name', i, 'city', 'Porto') end",
		"one large key among small ones": "for i = 1, 20000 do redis.call('SET', 'n:' .. i, i) end " +
			"redis.call('SET', 'large', string.rep('x', 4e6))",
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t)
			if reply := r.redis.in(0, "EVAL", loop, "0"); reply.IsError() {
				t.Fatal(reply.Str)
			}
			r.start("--cutover").wantExit(exitDone)
			needed := transfer.Number(r.fox.info("used_memory"))
			r.redis.do("CONFIG SET min-replicas-to-write 0")

			r.fox.do("FLUSHALL", fmt.Sprint("CONFIG SET maxmemory ", needed/4*5))
			r.start("--dry-run").wantExit(exitDone)
			r.fox.do(fmt.Sprint("CONFIG SET maxmemory ", needed))
			r.start("--dry-run").wantExit(exitUnpublished, "raise maxmemory")
		})
	}
}
