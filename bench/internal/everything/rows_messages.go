package everything

var messageFamilies = []family{{
	sizes: []size{{label: "1 subscriber", n: 1, keys: 1}, {label: "50 subscribers", n: 50, keys: 1}},
	rows: []row{
		{send: "PUBLISH news <100>", listen: "SUBSCRIBE news"},
		{name: "PUBLISH of 10 kB", send: "PUBLISH news <10000>", listen: "SUBSCRIBE news"},
		{name: "PUBLISH to a pattern", send: "PUBLISH news:%j <100>", listen: "PSUBSCRIBE news:*"},
		{send: "SPUBLISH news <100>", listen: "SSUBSCRIBE news"},
	},
}, {
	sizes: []size{{label: "1 channel", n: 1, keys: 20}, {label: "100 channels", n: 100, keys: 20}},
	rows: []row{
		{name: "SUBSCRIBE + UNSUBSCRIBE", send: "%N*( SUBSCRIBE c%k:%i ; ) %N*( UNSUBSCRIBE c%k:%i ; )"},
		{name: "PSUBSCRIBE + PUNSUBSCRIBE", send: "%N*( PSUBSCRIBE c%k:%i* ; ) %N*( PUNSUBSCRIBE c%k:%i* ; )"},
		{name: "SSUBSCRIBE + SUNSUBSCRIBE", send: "%N*( SSUBSCRIBE c%k:%i ; ) %N*( SUNSUBSCRIBE c%k:%i ; )"},
	},
}, {
	sizes: []size{{label: "100 B", n: 100, keys: 20}, {label: "10 kB", n: 10_000, keys: 20}},
	rows: []row{
		{name: "blocked BLPOP + RPUSH", waiter: "BLPOP k%k 0", send: "RPUSH k%k <%N>"},
		{name: "blocked BLMOVE + RPUSH", waiter: "BLMOVE k%k d%k LEFT RIGHT 0", send: "RPUSH k%k <%N>",
			after: "LPOP d%k"},
		{name: "blocked BZPOPMIN + ZADD", waiter: "BZPOPMIN k%k 0", send: "ZADD k%k %n <%N>"},
		{name: "blocked XREAD + XADD", waiter: "XREAD BLOCK 0 STREAMS k%k %n-0",
			send: "XADD k%k MAXLEN ~ 100 %n-1 body <%N>"},
		{name: "blocked XREADGROUP + XADD", waiter: "XREADGROUP GROUP g c BLOCK 0 STREAMS k%k >",
			send: "XADD k%k MAXLEN ~ 100 %n-1 body <%N>", setup: "XGROUP CREATE k%k g $ MKSTREAM", after: ackEntry},
	},
}}
