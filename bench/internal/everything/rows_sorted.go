package everything

const (
	zsetFill   = "ZADD k%k %N*( %p.5 member:%i )"
	streamFill = "%N*( XADD k%k %i-1 user <10> body <50> ; )"

	addScored = "ZADD k%k %e.25 new:%j"
	addEntry  = "XADD k%k %n-1 user <10> body <50>"
	trimBack  = "XTRIM k%k MAXLEN %N"
	readEntry = "XREADGROUP GROUP g c COUNT 1 STREAMS k%k >"
	ackEntry  = "XACK k%k g %n-1"
	pending   = "XGROUP CREATE k%k p 0; XREADGROUP GROUP p c STREAMS k%k >"
)

var sortedFamilies = []family{{
	fill: zsetFill, other: "ZADD o%k %N*( %p.5 member:%o )", sizes: elements("sorted set"),
	rows: []row{
		{name: "ZADD of a new member", send: addScored, after: "ZREM k%k new:%j"},
		{name: "ZADD of a new score", send: "ZADD k%k CH %n member:%e"},
		{name: "ZADD of a new key", send: zsetFill, before: "DEL k%k"},
		{send: "ZINCRBY k%k 1.5 member:%e"},
		{send: "ZREM k%k new:%j", before: addScored},
		{send: "ZCARD k%k"},
		{send: "ZSCORE k%k member:%e"},
		{send: "ZMSCORE k%k %M*( member:%o )"},
		{send: "ZRANK k%k member:%e", zero: true},
		{send: "ZREVRANK k%k member:%e", zero: true},
		{send: "ZCOUNT k%k 2 %M"},
		{send: "ZRANGE k%k 0 -1"},
		{name: "ZRANGE WITHSCORES", send: "ZRANGE k%k 0 -1 WITHSCORES"},
		{send: "ZREVRANGE k%k 0 9 WITHSCORES"},
		{send: "ZRANGEBYSCORE k%k %M +inf LIMIT 0 10"},
		{send: "ZREVRANGEBYSCORE k%k %M -inf"},
		{send: "ZRANGESTORE d%k k%k 0 -1"},
		{name: "ZRANGESTORE of up to 100", send: "ZRANGESTORE d%k k%k %M +inf BYSCORE LIMIT 0 100"},
		{send: "ZRANDMEMBER k%k"},
		{name: "ZRANDMEMBER of half", send: "ZRANDMEMBER k%k %M WITHSCORES"},
		{send: "ZSCAN k%k 0 COUNT 100"},
		{send: "ZPOPMIN k%k", before: "ZADD k%k %e.25 new:%n"},
		{send: "ZPOPMAX k%k", before: "ZADD k%k %e.25 new:%n"},
		{name: "ZMPOP of half", send: "ZMPOP 1 k%k MIN COUNT %M", before: refill},
		{name: "BZPOPMIN without waiting", send: "BZPOPMIN k%k 1", before: "ZADD k%k %n new:%n"},
		{name: "BZPOPMAX without waiting", send: "BZPOPMAX k%k 1", before: "ZADD k%k %n new:%n"},
		{name: "BZMPOP without waiting", send: "BZMPOP 1 1 k%k MIN", before: "ZADD k%k %n new:%n"},
		{send: "ZMOVE k%k d%k MIN COUNT %M", before: refill, after: "DEL d%k"},
		{name: "BZMOVE without waiting", send: "BZMOVE k%k d%k MIN 1 COUNT %M", before: refill, after: "DEL d%k"},
		{send: "ZMOVEMEMBER k%k o%k MEMBERS 1 new:%j", before: addScored, after: "ZREM o%k new:%j"},
		{send: "ZREMRANGEBYRANK k%k 0 %M", before: refill},
		{send: "ZREMRANGEBYSCORE k%k 0 %M", before: refill},
		{send: "ZUNION 2 k%k o%k WITHSCORES"},
		{send: "ZINTER 2 k%k o%k WITHSCORES"},
		{send: "ZDIFF 2 k%k o%k WITHSCORES"},
		{send: "ZUNIONSTORE d%k 2 k%k o%k WEIGHTS 1 2"},
		{send: "ZINTERSTORE d%k 2 k%k o%k"},
		{send: "ZDIFFSTORE d%k 2 k%k o%k"},
		{send: "ZINTERCARD 2 k%k o%k"},
	},
}, {
	fill: "ZADD k%k %N*( 0 member:%p )", sizes: elements("sorted set"),
	rows: []row{
		{send: "ZLEXCOUNT k%k [member:2 (member:7"},
		{send: "ZRANGEBYLEX k%k [member:2 (member:7"},
		{send: "ZREVRANGEBYLEX k%k (member:7 - LIMIT 0 10"},
		{send: "ZREMRANGEBYLEX k%k [member:2 (member:7", before: refill},
	},
}, {
	fill:  "GEOADD k%k %N*( %x %y place:%i )",
	sizes: []size{{label: "10 places", n: 10, keys: 1000}, {label: "2000 places", n: 2000, keys: 20}},
	rows: []row{
		{send: "GEOADD k%k 13.5 52.5 new:%j", after: "ZREM k%k new:%j"},
		{send: "GEOPOS k%k place:%e"},
		{send: "GEOHASH k%k place:%e"},
		{send: "GEODIST k%k place:0 place:%e km"},
		{name: "GEOSEARCH BYRADIUS", send: "GEOSEARCH k%k FROMMEMBER place:%e BYRADIUS 15 km ASC"},
		{name: "GEOSEARCH BYBOX COUNT", send: "GEOSEARCH k%k FROMLONLAT 13.5 52.5 BYBOX 50 50 km ASC COUNT 10"},
		{send: "GEOSEARCHSTORE d%k k%k FROMMEMBER place:%e BYRADIUS 15 km"},
		{send: "GEORADIUS k%k 13.5 52.5 35 km WITHDIST"},
		{send: "GEORADIUS_RO k%k 13.5 52.5 35 km COUNT 10"},
		{send: "GEORADIUSBYMEMBER k%k place:%e 15 km WITHCOORD"},
		{send: "GEORADIUSBYMEMBER_RO k%k place:%e 15 km"},
	},
}, {
	fill:  streamFill + " XGROUP CREATE k%k g $",
	sizes: []size{{label: "stream of 10", n: 10, keys: 1000}, {label: "stream of 1000", n: 1000, keys: 20}},
	rows: []row{
		{send: "XADD k%k * user %n body <50>", after: trimBack},
		{name: "XADD MAXLEN", send: "XADD k%k MAXLEN %N * user <10> body <50>"},
		{name: "XADD MAXLEN ~", send: "XADD k%k MAXLEN ~ %N * user <10> body <50>"},
		{send: "XLEN k%k"},
		{send: "XRANGE k%k - +"},
		{send: "XREVRANGE k%k + - COUNT 10"},
		{send: "XREAD COUNT 100 STREAMS k%k %M"},
		{send: "XDEL k%k %n-1", before: addEntry},
		{send: "XDELEX k%k DELREF IDS 1 %n-1", before: addEntry},
		{name: "XTRIM of half", send: "XTRIM k%k MAXLEN %M", before: "DEL k%k; RESTORE k%k 0 %v", value: "DUMP k0"},
		{send: "XSETID k%k %n-1"},
		{send: "XCFGSET k%k IDMP-MAXSIZE 100"},
		{send: "XIDMPRECORD k%k p i%n %n-1", before: addEntry, after: trimBack},
		{send: readEntry, before: addEntry, after: ackEntry + "; " + trimBack},
		{send: ackEntry, before: addEntry + "; " + readEntry, after: trimBack},
		{send: "XACKDEL k%k g IDS 1 %n-1", before: addEntry + "; " + readEntry},
		{send: "XNACK k%k g FAIL IDS 1 %n-1", before: addEntry + "; " + readEntry, after: ackEntry + "; " + trimBack},
		{name: "XADD + XREADGROUP + XACK", send: addEntry + "; " + readEntry + "; " + ackEntry, after: trimBack},
		{name: "XREADGROUP of all", send: "XREADGROUP GROUP p c STREAMS k%k >", before: "XGROUP CREATE k%k p 0",
			after: "XGROUP DESTROY k%k p"},
		{send: "XPENDING k%k p - + 100", setup: pending},
		{name: "XPENDING summary", send: "XPENDING k%k p", setup: pending},
		{send: "XCLAIM k%k p other 0 %e-1", setup: pending},
		{send: "XAUTOCLAIM k%k p other 0 0 COUNT 100", setup: pending},
		{name: "XGROUP CREATE + DESTROY", send: "XGROUP CREATE k%k p $; XGROUP DESTROY k%k p"},
		{name: "XINFO STREAM", send: "XINFO STREAM k%k"},
		{name: "XINFO GROUPS", send: "XINFO GROUPS k%k", setup: pending},
	},
}}
