package everything

// keyFamilies returns the commands that work on keys of any type.
// The comment on template describes the notation, such as %k for a key's number and <100> for a value of 100 bytes.
func keyFamilies() []family {
	const expiring = "EXPIRE k%k 3600"
	all := []family{{
		fill:  "SET k%k <100>",
		sizes: []size{{label: "among 1000 keys", n: 1, keys: 1000}, {label: "among 50,000 keys", n: 1, keys: 50_000}},
		rows: []row{
			{send: expiring},
			{send: "PEXPIRE k%k 3600000"},
			{send: "EXPIREAT k%k 4%n000"},
			{send: "PEXPIREAT k%k 4%n000000"},
			{send: "PERSIST k%k", before: expiring},
			{send: "TTL k%k", setup: expiring},
			{send: "PTTL k%k", setup: expiring},
			{send: "EXPIRETIME k%k", setup: expiring},
			{send: "PEXPIRETIME k%k", setup: expiring},
			{send: "EXISTS k%k"},
			{send: "TYPE k%k"},
			{name: "GET of a missing key", send: "GET n%k", zero: true},
			{name: "OBJECT ENCODING", send: "OBJECT ENCODING k%k"},
			{send: "RENAMENX k%k n%k", after: "RENAME n%k k%k"},
			{send: "MOVE k%k 1", after: "SELECT 1; MOVE k%k 0; SELECT 0"},
			{name: "BLESS SET + CLEAR", send: "BLESS SET k%k NO-EVICT; BLESS CLEAR k%k NO-EVICT"},
			{send: "RANDOMKEY"},
			{send: "DBSIZE"},
			{send: "SCAN 0 COUNT 100"},
			{name: "SCAN MATCH", send: "SCAN 0 MATCH k*1 COUNT 100"},
			{send: "RANGE [k%k + COUNT 100 VALUES"},
		},
	}, {
		fill:  "MSET %N*( user:%i:name <10> )",
		sizes: []size{{label: "among 100 keys", n: 100, keys: 1}, {label: "among 10,000 keys", n: 10_000, keys: 1}},
		rows:  []row{{send: "KEYS user:1*"}, {name: "KEYS by suffix", send: "KEYS *1:name"}},
	}}

	for _, f := range []family{
		{fill: "SET k%k <%N>", sizes: stringFamilies[0].sizes},
		{fill: hashFill, sizes: elements("hash")},
		{fill: listFill, sizes: elements("list")},
		{fill: setFill, sizes: elements("set")},
		{fill: zsetFill, sizes: elements("sorted set")},
		{fill: streamFill, sizes: elements("stream")},
	} {
		f.rows = []row{
			{send: "DUMP k%k"},
			{send: "RESTORE k%k 0 %v REPLACE", value: "DUMP k0"},
			{send: "COPY k%k d%k REPLACE"},
			{send: "DEL d%k", before: "COPY k%k d%k"},
		}
		if f.fill == hashFill {
			f.rows = append(f.rows,
				row{send: "UNLINK d%k", before: "COPY k%k d%k"},
				row{name: "RENAME and back", send: "RENAME k%k n%k; RENAME n%k k%k"},
				row{name: "MEMORY USAGE", send: "MEMORY USAGE k%k"})
		}
		all = append(all, f)
	}
	return all
}
