package everything

import (
	"fmt"
	"strings"
)

// document returns a JSON object with a few scalars, and an array and an object of n elements each.
func document(n int) string {
	var items, fields []string
	for i := range n {
		items = append(items, fmt.Sprint(i))
		fields = append(fields, fmt.Sprintf(`"field%d":"value %[1]d"`, i))
	}
	return fmt.Sprintf(`{"name":"a name","count":1,"active":true,"items":[%s],"fields":{%s}}`,
		strings.Join(items, ","), strings.Join(fields, ","))
}

const (
	vector    = "VALUES 32 32*( %f )"
	addVector = "VADD k%k " + vector + " new:%j"
	addPath   = "JSON.SET k%k $.new%j 1"
	product   = "title <8> color c%p price %i"
)

var documentFamilies = []family{{
	fill: "JSON.SET k%k $ %T", other: "JSON.SET o%k $ %T",
	sizes: []size{
		{label: "document of 10", n: 10, keys: 1000, text: document(10)},
		{label: "document of 1000", n: 1000, keys: 20, text: document(1000)},
	},
	rows: []row{
		{send: "JSON.SET k%k $ %T"},
		{name: "JSON.SET of a field", send: "JSON.SET k%k $.fields.field%e %n"},
		{send: "JSON.GET k%k"},
		{name: "JSON.GET of a field", send: "JSON.GET k%k $.fields.field%e"},
		{send: "JSON.MGET k%k o%k $.name"},
		{send: "JSON.MSET k%k $.count %n o%k $.count %n"},
		{send: `JSON.MERGE k%k $ {"count":%n}`},
		{send: "JSON.DEL k%k $.new%j", before: addPath},
		{send: "JSON.FORGET k%k $.new%j", before: addPath},
		{send: "JSON.CLEAR k%k $.items", before: refill},
		{send: "JSON.TYPE k%k $.items"},
		{send: "JSON.RESP k%k"},
		{send: "JSON.TOGGLE k%k $.active"},
		{send: "JSON.NUMINCRBY k%k $.count 1"},
		{send: "JSON.NUMMULTBY k%k $.count -1"},
		{send: "JSON.NUMPOWBY k%k $.count 2"},
		{send: "JSON.STRLEN k%k $.name"},
		{send: `JSON.STRAPPEND k%k $.name "more"`, after: `JSON.SET k%k $.name "%j"`},
		{send: "JSON.OBJLEN k%k $.fields"},
		{send: "JSON.OBJKEYS k%k $.fields"},
		{send: "JSON.ARRLEN k%k $.items"},
		{send: "JSON.ARRINDEX k%k $.items %e"},
		{send: "JSON.ARRAPPEND k%k $.items %j", after: "JSON.ARRPOP k%k $.items"},
		{send: "JSON.ARRINSERT k%k $.items %M %j", after: "JSON.ARRPOP k%k $.items"},
		{send: "JSON.ARRPOP k%k $.items", before: "JSON.ARRAPPEND k%k $.items %j"},
		{send: "JSON.ARRTRIM k%k $.items 0 %M", before: refill},
	},
}, {
	fill:  "%N*( VADD k%k " + vector + ` element:%i SETATTR {"year":%i} ; )`,
	sizes: []size{{label: "10 vectors", n: 10, keys: 200}, {label: "500 vectors", n: 500, keys: 1}},
	rows: []row{
		{name: "VADD + VREM", send: addVector + "; VREM k%k new:%j"},
		{send: "VSIM k%k " + vector + " COUNT 10"},
		{name: "VSIM FILTER", send: "VSIM k%k ELE element:%e COUNT 10 FILTER '.year > 4'"},
		{send: "VEMB k%k element:%e"},
		{send: "VLINKS k%k element:%e"},
		{send: "VGETATTR k%k element:%e"},
		{send: `VSETATTR k%k element:%e {"year":%n}`},
		{send: "VISMEMBER k%k element:%e"},
		{send: "VRANDMEMBER k%k 5"},
		{send: "VRANGE k%k - + 100"},
		{send: "VCARD k%k"},
		{send: "VDIM k%k"},
		{send: "VINFO k%k"},
	},
}, {
	fill:  "BF.RESERVE k%k 0.01 %N00; %N*( BF.ADD k%k item:%i ; )",
	sizes: []size{{label: "10 items", n: 10, keys: 200}, {label: "5,000 items", n: 5000, keys: 1}},
	rows: []row{
		{name: "BF.RESERVE + DEL", send: "BF.RESERVE new:%j 0.01 %N; DEL new:%j"},
		{send: "BF.ADD k%k new:%n", zero: true}, // a false positive replies 0
		{send: "BF.MADD k%k item:%e new:%n other:%n"},
		{send: "BF.INSERT k%k NOCREATE ITEMS item:%e new:%n"},
		{send: "BF.EXISTS k%k item:%e"},
		{send: "BF.MEXISTS k%k item:%e absent:%n"},
		{send: "BF.CARD k%k"},
		{send: "BF.INFO k%k"},
		{send: "BF.DEBUG k%k"},
		{send: "BF.SCANDUMP k%k 1"},
		{send: "BF.LOADCHUNK k%k 9 abcdefgh"},
	},
}, {
	fill:  "%N*( FT.SUGADD k%k item:%i %i PAYLOAD p%i ; )",
	sizes: []size{{label: "10 items", n: 10, keys: 200}, {label: "5,000 items", n: 5000, keys: 1}},
	rows: []row{
		{send: "FT.SUGADD k%k item:%e 1 INCR"},
		{name: "FT.SUGDEL after FT.SUGADD", send: "FT.SUGADD k%k new:%n 1; FT.SUGDEL k%k new:%n"},
		{send: "FT.SUGGET k%k item:%e WITHPAYLOADS"},
		{name: "FT.SUGGET FUZZY", send: "FT.SUGGET k%k itam:%e FUZZY"},
		{send: "FT.SUGLEN k%k"},
	},
}, {
	fill: "FT.CREATE articles PREFIX 1 article: SCHEMA title TEXT; " +
		"%N*( HSET article:%i title word%i ; FT.SYNUPDATE articles g%i word%i other%i ; )",
	sizes: []size{{label: "10 documents", n: 10, keys: 1}, {label: "5,000 documents", n: 5000, keys: 1}},
	rows: []row{
		{name: "FT.SEARCH of a synonym", send: "FT.SEARCH articles other%e"},
		{send: "FT.SYNDUMP articles"},
		{send: "FT.SYNUPDATE articles g%e third%e"},
		{send: "FT.ADD articles article:%e 1 REPLACE FIELDS title word%n"},
		{name: "FT.DEL after FT.ADD",
			send: "FT.ADD articles article:new%n 1 REPLACE FIELDS title new; FT.DEL articles article:new%n"},
	},
}, {
	fill: "FT.CREATE products PREFIX 1 product: SCHEMA title TEXT color TAG price NUMERIC SORTABLE; " +
		"%N*( HSET product:%i " + product + " ; ) HSET product:0 title needle",
	sizes: []size{{label: "index of 10", n: 10, keys: 1}, {label: "index of 5000", n: 5000, keys: 1}},
	rows: []row{
		{name: "FT.SEARCH of a word", send: "FT.SEARCH products needle"},
		{name: "FT.SEARCH of a tag", send: "FT.SEARCH products @color:{c%e}"},
		{name: "FT.SEARCH of a range, sorted", send: "FT.SEARCH products '@price:[2 1000]' SORTBY price DESC"},
		{name: "FT.AGGREGATE by a tag", send: "FT.AGGREGATE products * GROUPBY 1 @color REDUCE AVG 1 @price"},
		{send: "FT.TAGVALS products color"},
		{name: "FT: HSET of an indexed hash", send: "HSET product:%e title word%n price %j", zero: true},
	},
}, {
	fill: "FT.CREATE notes PREFIX 1 note: SCHEMA text TEXT v VECTOR FLAT 6 TYPE INT8 DIM 8 DISTANCE_METRIC L2; " +
		"%N*( HSET note:%i text word%i v <8> ; )",
	sizes: []size{{label: "index of 10", n: 10, keys: 1}, {label: "index of 5000", n: 5000, keys: 1}},
	rows: []row{
		{send: "FT.HYBRID notes SEARCH word%e VSIM @v $q PARAMS 2 q abcdefgh"},
		{name: "FT.CURSOR GC after WITHCURSOR", zero: true,
			send: "FT.AGGREGATE notes * LOAD 1 __key WITHCURSOR COUNT 5 MAXIDLE 1; FT.CURSOR GC notes 0"},
	},
}}
