package resp

import (
	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/acl"
)

// replySelector writes the fields of a selector for ACL GETUSER.
func replySelector(r engine.Reply, s *engine.ACLSelector) {
	r.BulkString("commands")
	r.BulkString(s.CommandsText())
	r.BulkString("keys")
	r.BulkString(s.KeysText())
	r.BulkString("channels")
	r.BulkString(s.ChannelsText())
	if s.OnlyDBs {
		r.BulkString("databases")
		r.BulkString(s.DBsText())
	}
}

// replyDenial writes one entry of ACL LOG.
func replyDenial(r engine.Reply, d *acl.Denial, nowMs int64) {
	text := func(name, value string) { r.BulkString(name); r.BulkString(value) }
	number := func(name string, n int64) { r.BulkString(name); r.Int(n) }
	r.Map(10)
	number("count", d.Count)
	text("reason", d.Reason)
	text("context", d.Context)
	text("object", d.Object)
	text("username", d.User)
	r.BulkString("age-seconds")
	r.Double(float64(nowMs-d.CreatedMs) / 1000)
	text("client-info", d.Client)
	number("entry-id", d.ID)
	number("timestamp-created", d.CreatedMs)
	number("timestamp-last-updated", d.UpdatedMs)
}
