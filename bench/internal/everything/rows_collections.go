package everything

const (
	hashFill   = "HSET k%k %N*( field:%i <10> )"
	listFill   = "RPUSH k%k %N*( member:%i )"
	setFill    = "SADD k%k %N*( member:%i )"
	intsetFill = "SADD k%k %N*( %p )"

	oneField  = " FIELDS 1 field:%e"
	oneMember = " MEMBERS 1 member:%e"
	addField  = "HSET k%k new:%j <10>"
	addMember = "SADD k%k new:%j"
	pushOne   = "RPUSH k%k new:%j"
	popOne    = "LREM k%k -1 new:%j"
)

var collectionFamilies = []family{{
	fill: hashFill, sizes: elements("hash"),
	rows: []row{
		{name: "HSET of an existing field", send: "HSET k%k field:%e <10>", zero: true},
		{name: "HSET of a new field", send: addField, after: "HDEL k%k new:%j"},
		{name: "HSET of a new key", send: hashFill, before: "DEL k%k"},
		{send: "HMSET k%k %M*( field:%i <10> )"},
		{send: "HSETNX k%k new:%j <10>", after: "HDEL k%k new:%j"},
		{send: "HIMPORT SET k%k fields %N*( <10> )", connect: "HIMPORT PREPARE fields %N*( field:%i )"},
		{send: "HGET k%k field:%e"},
		{send: "HMGET k%k %M*( field:%o )"},
		{send: "HGETALL k%k"},
		{send: "HKEYS k%k"},
		{send: "HVALS k%k"},
		{send: "HLEN k%k"},
		{send: "HEXISTS k%k field:%e"},
		{send: "HSTRLEN k%k field:%e"},
		{send: "HINCRBY k%k counter 1"},
		{send: "HINCRBYFLOAT k%k counter 1.5"},
		{send: "HDEL k%k new:%j", before: addField},
		{send: "HGETDEL k%k FIELDS 1 new:%j", before: addField},
		{send: "HRANDFIELD k%k"},
		{name: "HRANDFIELD of half", send: "HRANDFIELD k%k %M WITHVALUES"},
		{send: "HSCAN k%k 0 COUNT 100"},
	},
}, {
	fill: hashFill + "; HEXPIRE k%k 3600 FIELDS %N %N*( field:%i )", sizes: elements("expiring hash"),
	rows: []row{
		{send: "HEXPIRE k%k 3600" + oneField},
		{send: "HPEXPIRE k%k 3600000" + oneField},
		{send: "HEXPIREAT k%k " + farSeconds + oneField},
		{send: "HPEXPIREAT k%k " + farMilliseconds + oneField},
		{send: "HTTL k%k" + oneField},
		{send: "HPTTL k%k" + oneField},
		{send: "HEXPIRETIME k%k" + oneField},
		{send: "HPEXPIRETIME k%k" + oneField},
		{send: "HPERSIST k%k FIELDS 1 new:%j", before: "HSETEX k%k EX 3600 FIELDS 1 new:%j <10>",
			after: "HDEL k%k new:%j"},
		{send: "HGETEX k%k EX 3600" + oneField},
		{send: "HSETEX k%k EX 3600" + oneField + " <10>"},
		{send: "HGETALL k%k"},
	},
}, {
	fill: listFill, sizes: elements("list"),
	rows: []row{
		{send: "LPUSH k%k new:%j", after: "LPOP k%k"},
		{send: "LPUSHX k%k new:%j", after: "LPOP k%k"},
		{send: pushOne, after: popOne},
		{send: "RPUSHX k%k new:%j", after: popOne},
		{name: "RPUSH of a new key", send: listFill, before: "DEL k%k"},
		{send: "LPOP k%k", before: pushOne},
		{send: "RPOP k%k", before: pushOne},
		{name: "LPOP of half", send: "LPOP k%k %M", before: refill},
		{send: "LMPOP 1 k%k LEFT", before: pushOne},
		{name: "BLPOP without waiting", send: "BLPOP k%k 1", before: pushOne},
		{name: "BRPOP without waiting", send: "BRPOP k%k 1", before: pushOne},
		{name: "BLMPOP without waiting", send: "BLMPOP 1 1 k%k LEFT", before: pushOne},
		{send: "LMOVE k%k k%k LEFT RIGHT"},
		{send: "RPOPLPUSH k%k k%k"},
		{name: "BLMOVE without waiting", send: "BLMOVE k%k k%k LEFT RIGHT 1"},
		{name: "BRPOPLPUSH without waiting", send: "BRPOPLPUSH k%k k%k 1"},
		{send: "LMOVEM k%k k%k LEFT RIGHT COUNT %M BULK"},
		{name: "BLMOVEM without waiting", send: "BLMOVEM k%k k%k LEFT RIGHT 1 COUNT %M BULK"},
		{send: "LLEN k%k"},
		{send: "LINDEX k%k %e"},
		{send: "LSET k%k %e <10>"},
		{send: "LRANGE k%k 0 -1"},
		{send: "LPOS k%k member:%M"},
		{send: "LINSERT k%k BEFORE member:%M new:%j", after: popOne},
		{send: "LREM k%k 0 new:%j", before: pushOne},
		{name: "LPUSH + LTRIM", send: "LPUSH k%k new:%j; LTRIM k%k 0 %L"},
		{name: "LTRIM of half", send: "LTRIM k%k %M -1", before: refill},
		{name: "SORT ALPHA", send: "SORT k%k ALPHA"},
	},
}, {
	fill: "RPUSH k%k %N*( %p )", sizes: elements("numeric list"),
	rows: []row{
		{send: "SORT k%k"},
		{name: "SORT STORE", send: "SORT k%k DESC STORE d%k"},
		{name: "SORT BY GET", send: "SORT k%k BY weight:* GET weight:*",
			setup: "MSET %N*( weight:%i %p )"},
		{name: "SORT_RO LIMIT", send: "SORT_RO k%k LIMIT 0 10"},
	},
}, {
	fill: setFill, other: "SADD o%k %N*( member:%o )", sizes: elements("set"),
	rows: []row{
		{name: "SADD of a new member", send: addMember, after: "SREM k%k new:%j"},
		{name: "SADD of a new key", send: setFill, before: "DEL k%k"},
		{send: "SREM k%k new:%j", before: addMember},
		{send: "SPOP k%k", before: "SADD k%k new:%n"},
		{name: "SPOP of half", send: "SPOP k%k %M", before: refill},
		{send: "SMOVE k%k o%k new:%j", before: addMember, after: "SREM o%k new:%j"},
		{send: "SCARD k%k"},
		{send: "SISMEMBER k%k member:%e"},
		{send: "SMISMEMBER k%k %M*( member:%o )"},
		{send: "SMEMBERS k%k"},
		{send: "SRANDMEMBER k%k"},
		{name: "SRANDMEMBER of half", send: "SRANDMEMBER k%k %M"},
		{send: "SSCAN k%k 0 COUNT 100"},
		{send: "SINTER k%k o%k"},
		{send: "SUNION k%k o%k"},
		{send: "SDIFF k%k o%k"},
		{send: "SINTERSTORE d%k k%k o%k"},
		{send: "SUNIONSTORE d%k k%k o%k"},
		{send: "SDIFFSTORE d%k k%k o%k"},
		{send: "SINTERCARD 2 k%k o%k"},
		{send: "SUNIONCARD 2 k%k o%k"},
		{send: "SDIFFCARD 2 k%k o%k"},
	},
}, {
	fill: intsetFill, other: "SADD o%k %N*( %o )",
	sizes: []size{{label: "integer set of 10", n: 10, keys: 2000}, {label: "integer set of 300", n: 300, keys: 100}},
	rows: []row{
		{name: "SADD of a new key", send: intsetFill, before: "DEL k%k"},
		{send: "SISMEMBER k%k %e"},
		{send: "SMEMBERS k%k"},
		{send: "SINTER k%k o%k"},
		{send: "SUNIONSTORE d%k k%k o%k"},
	},
}, {
	fill: "SADDEX k%k EX 3600 MEMBERS %N %N*( member:%i )", sizes: elements("expiring set"),
	rows: []row{
		{send: "SADDEX k%k EX 3600 MEMBERS 1 new:%j", after: "SREM k%k new:%j"},
		{send: "SEXPIRE k%k 3600" + oneMember},
		{send: "SPEXPIRE k%k 3600000" + oneMember},
		{send: "SEXPIREAT k%k " + farSeconds + oneMember},
		{send: "SPEXPIREAT k%k " + farMilliseconds + oneMember},
		{send: "STTL k%k" + oneMember},
		{send: "SPTTL k%k" + oneMember},
		{send: "SEXPIRETIME k%k" + oneMember},
		{send: "SPEXPIRETIME k%k" + oneMember},
		{send: "SPERSIST k%k MEMBERS 1 new:%j", before: "SADDEX k%k EX 3600 MEMBERS 1 new:%j",
			after: "SREM k%k new:%j"},
	},
}}
