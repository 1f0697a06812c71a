package core

import (
	"github.com/laurocaetano/foxtail/engine/internal/feature"
	"github.com/laurocaetano/foxtail/engine/value"
)

// BLESS sets the flag NO-EVICT, which protects a key from eviction (evict.go). The flag is stored in the key's record.
// It survives a replacement of the value, follows the key through RENAME, MOVE and COPY, and is removed with the key.

const noEvict = "NO-EVICT"

var _ = Register("bless", -2, 0, nil).SinceLevel(feature.Bless)
var _ = Register("bless|help", 2, Loading|Stale|CatKeyspace, HandleHelp).SinceLevel(feature.Bless)
var _ = Register("bless|set", 4, Write|DenyOOM|Fast|CatDangerous, cmdBlessSet,
	KeyAt(2, KeyRW|KeyUpdate)).SinceLevel(feature.Bless).Verbatim()
var _ = Register("bless|clear", 4, Write|Fast|CatDangerous, cmdBlessClear,
	KeyAt(2, KeyRW|KeyUpdate)).SinceLevel(feature.Bless).Verbatim()

func cmdBlessSet(c *Call)   { c.changeBlessing(true, "bless") }
func cmdBlessClear(c *Call) { c.changeBlessing(false, "unbless") }

// changeBlessing implements BLESS SET and BLESS CLEAR, which add and remove a key's protection from eviction. It
// replies with 1 if the protection has changed, and with 0 otherwise.
func (c *Call) changeBlessing(isBlessed bool, event string) {
	switch key := c.Args[2]; {
	case !c.ArgIs(3, "no-evict"):
		c.Err(ErrSyntax)
	case !c.Exists(key):
		c.Err(ErrNoSuchKey)
	case c.spaceForWrite().Bless(key, isBlessed, c.e.entry.index):
		c.Notify(NotifyGeneric, event, key)
		c.Int(1)
	default:
		c.Int(0)
	}
}

var _ = Register("bless|get", 3, ReadOnly|Fast|CatKeyspace, cmdBlessGet, KeyAt(2, KeyRO)).SinceLevel(feature.Bless)

// cmdBlessGet implements BLESS GET. The reply lists the flag NO-EVICT if the key is protected from eviction, and is
// empty otherwise.
func cmdBlessGet(c *Call) {
	switch rec, found := c.findIn(c.db, c.Args[2]); {
	case !found:
		c.Err(ErrNoSuchKey)
	case rec.Blessed():
		c.Array(1)
		c.BulkString(noEvict)
	default:
		c.Array(0)
	}
}

var _ = Register("bless|scan", -4, ReadOnly|CatKeyspace, cmdBlessScan).SinceLevel(feature.Bless).Priced(blessScanPrice).
	ForWholeDB(JoinNone, replyEndOfScan).With(ByCursor)

// cmdBlessScan implements BLESS SCAN, which lists the keys that are protected from eviction. It scans all keys,
// because protected keys have no index. COUNT refers to the keys returned, not the keys examined.
func cmdBlessScan(c *Call) {
	cursor, isInt := value.ParseCursor(c.Args[2])
	count := int64(blessScanCount)
	switch {
	case !isInt:
		c.Err(ErrInvalidCursor)
		return
	case !c.ArgIs(3, "no-evict"):
		c.Err(ErrSyntax)
		return
	case len(c.Args) > 4:
		if len(c.Args) != 6 || !c.ArgIs(4, "count") {
			c.Err(ErrSyntax)
			return
		}
		if count, isInt = c.ArgInt(5); !isInt {
			return
		}
	}
	if count < 1 {
		c.Err(ErrSyntax)
		return
	}

	blessed := c.e.data.blessedCount(c.db)
	// A frozen view does not know the number of blessed keys, so a view must be scanned even if the count is 0.
	hasNoneOnShard := blessed == 0 && !c.e.data.isView
	// The scan must go on if other shards hold slots of database 0, because those shards may have protected keys.
	if hasNoneOnShard && (c.db != 0 || !c.e.data.hasUnownedPart()) {
		replyEndOfScan(c)
		return
	}

	// Examine enough keys to expect COUNT protected keys among them, but at most scanStepKeysMax keys.
	keysPerBlessed := int64(c.e.data.keyCount(c.db)/max(blessed, 1) + 1)
	keysMax := int(min(min(count, scanStepKeysMax)*keysPerBlessed, scanStepKeysMax))
	c.replyScan(c.scanStep(nil, cursor, keysMax, new(Tally),
		func(_ []byte, rec Record) bool { return rec.Blessed() }))
}

// blessScanCount is the default COUNT of BLESS SCAN.
const blessScanCount = 1024

// blessScanPrice returns the maximum number of keys that one BLESS SCAN examines.
func blessScanPrice(pricer *Pricer, _ *Command, _ [][]byte) int {
	return min(pricer.caller.e.data.keyCount(pricer.db), scanStepKeysMax)
}

// blessedCount returns the number of keys in a database that are protected from eviction.
func (ds *dataset) blessedCount(db int) (n int) {
	for _, space := range ds.spaces(db) {
		n += space.Blessed()
	}
	return n
}

// IsBlessed reports whether key is protected from eviction (BLESS). A command that replaces a value by deleting the key
// first keeps that protection:
//
//	defer c.BlessAgain(key, c.IsBlessed(key))
func (c *Call) IsBlessed(key []byte) bool {
	if space := c.e.data.dbs[c.db].space; space == nil || space.Blessed() == 0 {
		return false
	}
	rec, found := c.findIn(c.db, key)
	return found && rec.Blessed()
}

// BlessAgain protects key from eviction again after its value was replaced, if wasBlessed is true and the key exists.
func (c *Call) BlessAgain(key []byte, wasBlessed bool) {
	if wasBlessed {
		c.spaceForWrite().Bless(key, true, c.e.entry.index)
	}
}

// sendEvictionProtection sends BLESS SET to replicas if key is protected from eviction. It is called after the key's
// whole value was sent.
func (f *replicationFeed) sendEvictionProtection(db int, key []byte) {
	if space := f.data.dbs[db].space; space != nil && space.Blessed() > 0 {
		if rec, found := space.Get(key); found && rec.Blessed() {
			f.send(db, "BLESS", []byte("SET"), key, []byte(noEvict))
		}
	}
}

// sendDelete sends DEL to replicas for a removed key that was protected from eviction. A replica that received only a
// new value for the key would keep the protection.
func (f *replicationFeed) sendDelete(db int, key []byte) {
	if f.on {
		f.send(db, "DEL", key)
	}
}

// CommandsFor returns the commands that recreate the key or the function library in an RDB record.
func CommandsFor(r *value.RDBRecord) [][][]byte {
	if r.Function != nil {
		return [][][]byte{{[]byte("FUNCTION"), []byte("LOAD"), r.Function}}
	}
	restore := [][]byte{[]byte("RESTORE"), r.Key, appendInt(nil, r.UntilMs), r.Value, []byte("ABSTTL")}
	if r.Blessed {
		return [][][]byte{restore, {[]byte("BLESS"), []byte("SET"), r.Key, []byte(noEvict)}}
	}
	return [][][]byte{restore}
}
