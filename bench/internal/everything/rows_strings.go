package everything

const (
	farSeconds      = "4000000000" // a Unix time that no run reaches
	farMilliseconds = farSeconds + "000"
)

var stringFamilies = []family{{
	fill: "SET k%k <%N>", other: "SET o%k <%N>",
	sizes: []size{{label: "string of 100 B", n: 100, keys: 10_000}, {label: "string of 100 kB", n: 100_000, keys: 100}},
	rows: []row{
		{send: "GET k%k"},
		{send: "SET k%k <%N>"},
		{name: "SET EX", send: "SET k%k <%N> EX 3600"},
		{name: "SET GET", send: "SET k%k <%N> GET"},
		{name: "SET NX PX of a new key", send: "SET n%k <%N> NX PX 60000", after: "DEL n%k"},
		{send: "SETNX n%k <%N>", after: "DEL n%k"},
		{send: "SETEX k%k 3600 <%N>"},
		{send: "PSETEX k%k 3600000 <%N>"},
		{send: "GETSET k%k <%N>"},
		{send: "GETEX k%k EX 3600"},
		{send: "GETDEL k%k", before: refill},
		{send: "GETMETA k%k"},
		{send: "STRLEN k%k"},
		{send: "APPEND k%k <20>", before: refill},
		{send: "GETRANGE k%k 10 %M"},
		{send: "SUBSTR k%k 10 %M"},
		{send: "SETRANGE k%k %M <20>"},
		{send: "DIGEST k%k"},
		{name: "DELEX IFEQ", send: "DELEX k%k IFEQ <%N>", before: refill},
		{send: "DELIFEQ k%k <%N>", before: refill},
		{name: "SET inside ONCE", send: "ONCE %v %n SET k%k <%N>", value: "ONCE NEW", plain: "SET k%k <%N>"},
	},
}, {
	fill:  "MSET %N*( k%k:%i <100> )",
	sizes: []size{{label: "10 keys", n: 10, keys: 1000}, {label: "1000 keys", n: 1000, keys: 20}},
	rows: []row{
		{send: "MGET %N*( k%k:%i )"},
		{send: "MSET %N*( k%k:%i <100> )"},
		{send: "MSETNX %N*( n%k:%i <100> )", after: "DEL %N*( n%k:%i )"},
		{send: "MSETEX %N %N*( k%k:%i <100> ) EX 3600"},
		{send: "EXISTS %N*( k%k:%i )"},
		{send: "TOUCH %N*( k%k:%i )"},
		{send: "DEL %N*( k%k:%i )", before: refill},
		{name: "MULTI + SETs + EXEC", send: "MULTI; %N*( SET k%k:%i <100> ; ) EXEC"},
		{name: "MULTI + GETs + EXEC", send: "MULTI; %N*( GET k%k:%i ; ) EXEC"},
		{name: "MULTI + SETs + DISCARD", send: "MULTI; %N*( SET k%k:%i <100> ; ) DISCARD"},
		{name: "WATCH + MULTI + SET + EXEC", send: "WATCH %N*( k%k:%i ); MULTI; SET k%k:0 <100>; EXEC"},
		{name: "WATCH + UNWATCH", send: "WATCH %N*( k%k:%i ); UNWATCH"},
	},
}, {
	fill:  "SET k%k 1000000000",
	sizes: []size{{label: "1000 counters", n: 1, keys: 1000}, {label: "50,000 counters", n: 1, keys: 50_000}},
	rows: []row{
		{send: "INCR k%k"},
		{send: "DECR k%k"},
		{send: "INCRBY k%k 5"},
		{send: "DECRBY k%k 5"},
		{send: "INCRBYFLOAT k%k 1.5"},
		{send: "INCREX k%k BYINT 5 EX 3600"},
		{name: "MULTI + INCR + EXPIRE + EXEC", send: "MULTI; INCR k%k; EXPIRE k%k 60; EXEC"},
		{send: "LOCK n%k 60000", after: "DEL n%k"},
	},
}, {
	fill: "SET k%k <%N>", other: "MSET unused <%N> o%k <%N>",
	sizes: []size{{label: "strings of 20 B", n: 20, keys: 1000}, {label: "strings of 300 B", n: 300, keys: 20}},
	rows:  []row{{send: "LCS k%k o%k"}, {name: "LCS IDX", send: "LCS k%k o%k IDX MINMATCHLEN 2"}},
}, {
	fill: "SET k%k <%N>", other: "MSET unused <%N> o%k <%N>",
	sizes: []size{{label: "bitmap of 100 B", n: 100, keys: 2000}, {label: "bitmap of 100 kB", n: 100_000, keys: 20}},
	rows: []row{
		{send: "SETBIT k%k %e 1", zero: true},
		{send: "GETBIT k%k %e", zero: true},
		{send: "BITCOUNT k%k"},
		{name: "BITCOUNT BIT", send: "BITCOUNT k%k 3 %N BIT"},
		{send: "BITPOS z%k 1", setup: "SETRANGE z%k %L x"},
		{send: "BITRANGEINTARRAY z%k 0 -1", setup: "SETRANGE z%k %L x"},
		{name: "BITOP AND", send: "BITOP AND d%k k%k o%k"},
		{name: "BITOP OR", send: "BITOP OR d%k k%k o%k"},
		{name: "BITOP XOR", send: "BITOP XOR d%k k%k o%k"},
		{name: "BITOP NOT", send: "BITOP NOT d%k k%k"},
		{name: "BITOP DIFF", send: "BITOP DIFF d%k k%k o%k"},
		{send: "BITFIELD k%k INCRBY u16 %e 1 GET u8 0"},
		{send: "BITFIELD_RO k%k GET u16 %e GET u8 0"},
	},
}, {
	fill: "PFADD k%k %N*( member:%i )", other: "PFADD o%k %N*( member:%o )",
	sizes: []size{{label: "sparse HyperLogLog", n: 100, keys: 200}, {label: "dense HyperLogLog", n: 5000, keys: 20}},
	rows: []row{
		{name: "PFADD of a known element", send: "PFADD k%k member:%e", zero: true},
		{name: "PFADD of 10 new elements", send: "PFADD k%k 10*( new:%i )", before: "SET k%k %v", value: "GET k0",
			zero: true},
		{name: "PFCOUNT cached", send: "PFCOUNT k%k"},
		{name: "PFCOUNT after a change", send: "PFCOUNT k%k", before: "SET k%k %v", value: "GET k0"},
		{name: "PFCOUNT of two", send: "PFCOUNT k%k o%k"},
		{send: "PFMERGE d%k k%k o%k"},
	},
}}
