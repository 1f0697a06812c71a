package sim

import (
	"math/rand/v2"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/sim/internal/accounts"
	"github.com/laurocaetano/foxtail/engine"
	respclient "github.com/laurocaetano/foxtail/resp/client"
)

// In some runs an administrator keeps changing a user, and tenants log in as that user at any node. Package accounts
// has those clients and their checker, and this file connects the clients to the simulated cluster.

func init() {
	actorFactories = append(actorFactories, func(w *world) actor {
		if !w.sessions || w.source != nil || w.rng("users", 0).IntN(2) == 0 {
			return nil
		}
		x := &users{w: w}
		x.admin = accounts.NewAdministrator(x, tagsMax)
		return x
	})
}

// users implements actor, witness and accounts.Cluster.
type users struct {
	w     *world
	admin *accounts.Administrator
}

func (x *users) start()                           { x.admin.Start() }
func (x *users) end()                             { x.admin.Stop() }
func (x *users) check()                           { x.w.trace.add(0, "users", "%d verdicts", x.admin.Check()) }
func (x *users) cut(uint32, uint64)               { x.admin.DoubtChanges() }
func (x *users) Now() time.Duration               { return x.w.now }
func (x *users) Failf(format string, args ...any) { x.w.failf(format, args...) }

func (x *users) Level() (level int) {
	for _, p := range x.w.procs {
		if p.node != nil {
			level = max(level, p.node.Level())
		}
	}
	return level
}

func (x *users) List(key string) (elements string) {
	for _, p := range x.w.load.procs() {
		elements += " " + view(p.core.State(), "LRANGE", key, "0", "-1")
	}
	return elements
}

func (x *users) NewConn(number int, received func(respclient.Value), dropped func()) (accounts.Conn, *rand.Rand) {
	c := &userConn{asyncClient{w: x.w, rand: x.w.rng("user", number)}, received, dropped}
	c.of = c
	return c, c.rand
}

// userConn implements replyHandler and accounts.Conn.
type userConn struct {
	asyncClient
	onReply func(respclient.Value)
	onDrop  func()
}

func (c *userConn) received(v respclient.Value)    { c.onReply(v) }
func (c *userConn) dropped()                       { c.onDrop() }
func (c *userConn) Connect(next func())            { c.connect(next) }
func (c *userConn) HangUp()                        { c.hangUp() }
func (c *userConn) Send(commands ...[]string)      { c.send(commands...) }
func (c *userConn) Then(d time.Duration, f func()) { c.then(d, f) }

func (c *userConn) Node() (number int, state *engine.Engine) {
	if c.sock == nil {
		return 0, nil
	} else if c.p.core == nil {
		return c.p.i, nil
	}
	return c.p.i, c.p.core.State()
}
