package resp

import (
	"slices"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/internal/flow"
)

// Every request is judged by engine.Permit.Check, and a verdict holds for one revision of the users (S7).
//
//   - The node may trust its own users to allow a command of the engine, because that verdict is renewed where the
//     command takes effect: in the log for a write (admission.go), and by authorizer.renew for a read.
//   - Any other verdict is final. So before it, the node proves that its users are current (recency.go).

// authorize checks that the session is authenticated and that its user may make the request. It returns the zero
// decision if the request may proceed, and otherwise a decision to hold, refuse or drop the request.
func (a *authorizer) authorize(c *Conn, cmd *command, args [][]byte) decision {
	if c.refusedSetup != nil && !c.passesRefusedSetup(cmd) {
		return refuse(c.refusedSetup.reply)
	}
	isOpen := c.isOpen(cmd)
	// Clients ask a Sentinel for the master during an election, so only a login waits there.
	mayLogIn := cmd.row.Flags&engine.NoAuth != 0 && (c.mode != Sentinel || cmd.sentinel != forAll || len(args) > 2)
	if isOpen && (cmd.clearance.skipsRead || !mayLogIn) || c.actsForNode() ||
		c.mode == Forwarded && c.multi == nil && cmd.setsUpForwarding() && c.standing != stranger {
		return decision{}
	}
	db, context := c.db, "toplevel"
	if c.multi != nil {
		db, context = engine.AnyDB, "multi"
	}
	rule := c.clearanceOf(cmd, args)
	refusal := c.permit.Check(db, cmd.row, args)
	if c.standing == confirmed && rule.skipsRead && refusal.Err == "" {
		return decision{}
	}
	isReached := rule.unconfirmed == reachAnybody ||
		rule.unconfirmed == reachThisMachine && isLoopback(c.sock)
	isDelegated := c.standing == unconfirmed && a.isJudgedElsewhere(c, cmd, args)
	proof := a.prove(&c.recency, isReached || isDelegated || c.standing == stranger)
	if proof == proven && c.standing != confirmed {
		a.confirm(c)
		refusal = c.permit.Check(db, cmd.row, args)
	}
	switch {
	case proof == awaited:
		return holdFor(flow.Users)
	case c.life.Reached(flow.Closing):
		return decision{action: actionDrop}
	case isOpen, isDelegated && proof == unproven:
	case c.standing == stranger:
		return refuse(errNoAuth)
	case proof == unproven && (!isReached || a.gate.Has(flow.Loading) && !a.mayAdministerWhileLoading(c, cmd)):
		return refuse(a.unprovenError(c))
	case refusal.Err != "":
		a.noteDenial(c, refusal.Denial.String(), context, refusal.Object, c.userName)
		return refuse(refusal.Err)
	}
	return decision{}
}

// isJudgedElsewhere reports whether a request can only take effect at another shard. That shard checks the credentials
// itself if this node could not verify them, so a node whose own shard has lost its quorum can still forward requests
// to healthy shards.
func (a *authorizer) isJudgedElsewhere(c *Conn, cmd *command, args [][]byte) bool {
	if !a.mayDelegate(c) {
		return false
	}
	switch {
	case cmd.once && len(args) > 3, c.multi != nil && cmd.row.Flags&notQueued == 0:
		return true // The inner command is authorized when it is dispatched, and a queued one with its EXEC.
	case c.multi == nil || cmd.row.Flags&runsQueued == 0:
		return !cmd.shared && !c.runsHere(cmd, args)
	}
	return runElsewhere(c, c.multi.steps)
}

// mayDelegate reports whether another shard would check the credentials of this session.
func (a *authorizer) mayDelegate(c *Conn) bool {
	// Nodes of earlier versions would assume that this node has verified the login.
	return c.srv.topology.places.Shards && c.mode == Standalone && a.engine().Level() >= credentialsLevel
}

// runElsewhere reports whether the commands of a transaction can only run at another shard.
func runElsewhere(c *Conn, steps []queuedCommand) bool {
	// A transaction runs on one shard as a whole, or is refused. SELECT could change which shard that is.
	isElsewhere := func(st queuedCommand) bool { return !c.runsHere(st.cmd, st.args) }
	isOfSession := func(st queuedCommand) bool { return st.cmd.kind == kindSession }
	return slices.ContainsFunc(steps, isElsewhere) && !slices.ContainsFunc(steps, isOfSession)
}

// clearanceOf returns the rule that says whether the node must prove that its users are up to date before it runs the
// request, and who may make the request if the node cannot. The rule comes from the command table, adjusted for
// transactions and for the arguments of a few commands.
func (c *Conn) clearanceOf(cmd *command, args [][]byte) clearance {
	rule := cmd.clearance
	switch {
	case c.multi != nil && cmd.row.Flags&notQueued == 0:
		rule.skipsRead = true // The command is only queued now, and is authorized again at EXEC.
	case c.multi != nil && cmd.row.Flags&runsQueued != 0:
		rule.skipsRead = !slices.ContainsFunc(c.multi.steps, func(st queuedCommand) bool {
			return !st.cmd.clearance.skipsRead || c.permit.Check(engine.AnyDB, st.cmd.row, st.args).Err != ""
		})
		for _, st := range c.multi.steps {
			rule.unconfirmed = min(rule.unconfirmed, c.srv.authorizer.reachOf(st.cmd, st.args))
		}
		return rule
	}
	rule.unconfirmed = c.srv.authorizer.reachOf(cmd, args)
	return rule
}

// reachOf returns which clients may make the request while the node cannot verify logins against up-to-date users.
// This exception exists to diagnose and repair the node, so it never covers a request that changes the cluster's
// settings or members, even if the request also changes this node.
func (a *authorizer) reachOf(cmd *command, args [][]byte) reach {
	changesCluster := cmd.shared
	switch cmd.name {
	case "config|set":
		_, changesCluster, _ = splitSettings(a.cfg, args)
	case "raft|server":
		changesCluster = !engine.EqualFold(args[2], "list")
	}
	if changesCluster {
		return reachNobody
	}
	return cmd.clearance.unconfirmed
}

// mayAdministerWhileLoading reports whether a command may run before the cluster's users are loaded. The local
// configuration may lack the cluster's password, so administrative commands are refused for a default user who has not
// given a password. RAFT STATUS, which explains why loading does not finish, needs no password from a local client or
// while the node belongs to no cluster.
func (a *authorizer) mayAdministerWhileLoading(c *Conn, cmd *command) bool {
	return cmd.row.Flags&engine.Admin == 0 || c.userName != "default" || a.hasProof(&c.identity) ||
		cmd.name == "raft|status" && (isLoopback(c.sock) || a.replica.Status().Number == 0)
}

// unprovenError returns the error for a request that cannot be authorized because the node cannot prove that its users
// are up to date.
func (a *authorizer) unprovenError(c *Conn) engine.Error {
	switch {
	case a.gate.Has(flow.Loading):
		return errLoading
	case a.gate.Has(flow.Overdue):
		return a.serving.busy.err()
	}
	return c.translate(errMasterDown)
}

// refresh updates a session's permissions from the node's current users. A session whose login is not yet confirmed
// stays open even if the node does not know its user, because the node may only be lagging. The later confirmation
// decides whether the login is valid.
func (a *authorizer) refresh(c *Conn) {
	if c.standing == confirmed {
		c.bind(a.engine().Gate.Permit(c.permit.Identity))
	} else {
		c.bind(a.permitOf(c.credentials.user))
	}
}

// isOutdated reports whether the users have changed since a read was admitted.
func (a *authorizer) isOutdated(op *operation) bool {
	return op.permit != nil && op.permit.Revision != a.engine().UsersChanged()
}

// renew checks the permissions of a queued read again just before the read runs, and returns the error if the user has
// lost them. args is nil for a transaction.
func (a *authorizer) renew(c *Conn, op *operation, args [][]byte) engine.Error {
	a.refresh(c)
	op.permit = c.permit
	if op.exec == nil {
		return a.denies(c, int(op.db), op.cmd, args, "toplevel")
	}
	return a.deniesAny(c, op.exec)
}

// deniesAny checks each command of a transaction against the user's ACL, for the database in which the command runs.
// It logs the first denial and returns its error, or "" if all commands are allowed.
func (a *authorizer) deniesAny(c *Conn, ex *exec) engine.Error {
	for i := 0; c.user != nil && i < len(ex.steps); i++ {
		st := &ex.steps[i]
		if ex.single {
			return a.denies(c, st.db, st.cmd, st.args, "toplevel")
		} else if problem := a.denies(c, st.db, st.cmd, st.args, "multi"); problem != "" {
			return errDiscarded + problem
		}
	}
	return ""
}

// denies returns the error of a command that the session's user may not run, and notes the denial in ACL LOG.
func (a *authorizer) denies(c *Conn, db int, cmd *command, args [][]byte, context string) engine.Error {
	refusal := c.permit.Check(db, cmd.row, args)
	if refusal.Err != "" {
		a.noteDenial(c, refusal.Denial.String(), context, refusal.Object, c.userName)
	}
	return refusal.Err
}
