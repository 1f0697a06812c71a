package health

import (
	"cmp"
	"net"
	"regexp"
	"slices"
	"strings"

	"github.com/laurocaetano/foxtail/resp/launch"
)

// The commands of steps fit the installation: how each node was started, and how the reader logs in.

func launchText(n *Node) string { return n.Launch }

// launchOf returns how a node was started. If that is unknown, launchOf assumes that the node is deployed like the
// other nodes. A command line without join gets that directive, because the node may have lost its directory, and would
// then bootstrap a second cluster.
func (v *view) launchOf(n *Node) launch.Launch {
	if text := n.Launch; text != "" {
		l := launch.Parse(text)
		if join := v.joinList(n.Address); l.LacksJoin && join != "" {
			return l.WithFlag("join", join)
		}
		return l
	}
	text, _ := v.firstReported(launchText)
	host, _, _ := net.SplitHostPort(n.Address)
	return launch.Parse(text).Sibling(host)
}

// start returns the steps that start the nodes. Nodes with the same start command share a step. The argument when is
// an optional prefix for the text.
func (v *view) start(when string, nodes ...*Node) (steps []Step) {
	command := func(n *Node) [3]string {
		l := v.launchOf(n)
		return [...]string{string(l.By), l.Start(), l.Look()}
	}
	for _, same := range alike(nodes, command) {
		step := startStep(v.launchOf(same[0]), same)
		if when != "" {
			step.Text = when + strings.ToLower(step.Text[:1]) + step.Text[1:]
		}
		steps = append(steps, step)
	}
	return steps
}

// alike groups the nodes that have the same key, so that each group can share a finding or a step.
func alike[K comparable](nodes []*Node, key func(*Node) K) (groups [][]*Node) {
	for _, n := range nodes {
		if i := slices.IndexFunc(groups, func(group []*Node) bool { return key(group[0]) == key(n) }); i >= 0 {
			groups[i] = append(groups[i], n)
		} else {
			groups = append(groups, []*Node{n})
		}
	}
	return groups
}

func startStep(l launch.Launch, nodes []*Node) Step {
	who := names(nodes)
	switch command := l.Start(); {
	case strings.Contains(command, `:?}"`):
		return step(StartNode, "Start "+who+" on its machine, with the secrets in these environment variables",
			command, nodes...)
	case command != "":
		return step(StartNode, "Start "+who+verb(nodes, " on its machine", " on their machines"), command, nodes...)
	case l.By == launch.Kubernetes:
		return step(StartNode, "Find out why Kubernetes does not restart "+who, l.Look(), nodes...)
	case l.IsContainer():
		return step(StartNode, "Find the container of "+who+", and start it", l.Look(), nodes...)
	}
	return step(StartNode, "Start "+who+" in the same way as before", "", nodes...)
}

// joinListMax is the number of addresses in a suggested join. One running member is enough.
const joinListMax = 3

// joinList returns the value of join for a node at the given address, or "" if no other member is known to run.
func (v *view) joinList(own string) string {
	var addresses []string
	for i := range v.cluster {
		if n := &v.cluster[i]; n.State == Up && n.Address != "" && n.Address != own && !n.isFormer() {
			addresses = append(addresses, n.Address)
		}
	}
	return strings.Join(addresses[:min(len(addresses), joinListMax)], ",")
}

// addNode returns the step that starts an additional node in the shard of v, at the active site. The flags are words
// for a shell.
func (v *view) addNode(text string, flags ...string) Step {
	if active := v.activeSites(); len(active) > 0 {
		flags = append(flags, siteFlag(active[0])...)
	}
	return v.startEmptyNode(text, flags)
}

// startEmptyNode returns the step that starts an empty node with the given flags in the shard of v.
func (v *view) startEmptyNode(text string, flags []string) Step {
	l := v.launchOf(&v.nodes[0])
	if l.HasSeed {
		return step(AddNode, text+": raise the number in cluster-size-file, and start the next node", "")
	}
	if v.nodes[0].Shard > 1 {
		flags = append(flags, "--shard", v.nodes[0].shardText())
	}
	words := slices.Concat([]string{"foxtail", "--join", launch.Quote(cmp.Or(v.joinList(""), v.host))}, flags)
	return step(AddNode, text+". Add the directives of the other nodes, such as bind, requirepass and those for TLS",
		strings.Join(words, " "))
}

// replaceLost returns the step that starts an empty node in place of any of the members, which were started alike. The
// step reuses the command line of a member that was started by hand, and has a generic one if nothing is known.
func (v *view) replaceLost(nodes ...*Node) Step {
	n, who := nodes[0], strings.Replace(names(nodes), " and ", " or ", 1)
	l, name, join := v.launchOf(n), n.NodeName, cmp.Or(v.joinList(n.Address), v.host)
	text := "If " + who + " is permanently lost, start an empty node"
	if name == "" {
		text += ", which replaces the member if it has the same address"
	} else {
		text += " with the node-name " + who + ", which replaces the member at any address"
		l = l.WithFlag("node-name", name)
	}

	switch {
	case l.HasSeed:
		return step(AddNode, text+". Keep its cluster-seed, which takes the place of join", "", nodes...)
	case l.By == launch.Hand && l.Program != "":
		return step(AddNode, text+". On another machine, adapt the addresses and paths",
			l.WithFlag("join", join).Start(), nodes...)
	case l.By != launch.Hand && l.By != "": // The configuration of a service or a container is not known here.
		text += ". Its configuration must have the directive join " + join + ", or the node bootstraps a second cluster"
		if n.Site != "" {
			text += ". The node also needs the directive site " + n.Site
		}
		return step(AddNode, text, "", nodes...)
	}

	var flags []string
	if name != "" {
		flags = []string{"--node-name", launch.Quote(name)}
	}
	add := v.startEmptyNode(text, append(flags, siteFlag(n.Site)...))
	add.Nodes = ids(nodes)
	return add
}

// shellVariable returns the word for a value that only the operator knows. Unlike a placeholder such as PASSWORD, it
// does no harm in a command that runs as printed, because the shell refuses the command while the variable is not set.
func shellVariable(name string) string { return `"${` + name + `:?}"` }

// restart returns the steps that restart a node.
func (v *view) restart(action Action, text string, n *Node) []Step {
	l := v.launchOf(n)
	if l.By == launch.Hand && n.State == Up {
		return append([]Step{step(action, text, cli(n.Address, "SHUTDOWN"), n)}, v.start("Then ", n)...)
	}
	return []Step{step(action, text, l.Restart(), n)}
}

// processSteps returns the steps that show whether the processes of the nodes run.
func (v *view) processSteps(nodes []*Node) (steps []Step) {
	for _, same := range alike(nodes, func(n *Node) string { return v.launchOf(n).Look() }) {
		steps = append(steps, v.processStep(same...))
	}
	return steps
}

// processStep is like processSteps for nodes that were started alike.
func (v *view) processStep(nodes ...*Node) Step {
	text := "On the " + verb(nodes, "machine", "machines") + " of " + names(nodes) + ", check that the process " +
		"runs and is not suspended, and that the other nodes can reach its cluster-port"
	return step(CheckProcess, text, v.launchOf(nodes[0]).Look(), nodes...)
}

// log returns the step that shows the log of nodes that were started alike.
func (v *view) log(nodes ...*Node) Step {
	return step(Inspect, "Read the log of "+names(nodes), v.launchOf(nodes[0]).Log(), nodes...)
}

// namesLevel is the feature level from which all nodes accept a node-name in place of an ID.
const namesLevel = 16

// serverCommand returns the command line of a subcommand of RAFT SERVER for a member. The command has the member's
// node-name if the cluster accepts that name for this member, and the ID otherwise.
func (v *view) serverCommand(subcommand string, n *Node) string {
	cluster := view{nodes: v.cluster}
	isNamesake := func(other *Node) bool {
		host, _, _ := net.SplitHostPort(other.Address)
		return other.ID != n.ID && (other.NodeName == n.NodeName || strings.HasPrefix(host+".", n.NodeName+"."))
	}
	isUnambiguous := n.NodeName != "" && !n.isFormer() && cluster.first(isNamesake) == nil
	acceptsNames := cluster.first(func(other *Node) bool { return other.RaftLevel >= namesLevel }) != nil

	// A command that takes a vote away is refused for the name of an earlier member, so that a late command cannot hit
	// a successor. Numbers are never reused, so a gap shows that a member has left.
	earlier := cluster.where(func(other *Node) bool { return other.Number < n.Number && !other.isFormer() })
	mayBeRefused := subcommand != "PROMOTE" && int64(len(earlier)) != n.Number-1

	member := n.ID
	if isUnambiguous && acceptsNames && !mayBeRefused {
		member = launch.Quote(n.NodeName)
	}
	return cli(v.host, "RAFT SERVER "+subcommand+" "+member)
}

// waitStep returns a step that tells the operator to wait and follow progress with foxtail status --watch.
func (v *view) waitStep(text string, nodes ...*Node) Step {
	return step(Wait, text, "foxtail status --watch "+launch.Quote(v.host), nodes...)
}

// checkPeers returns the step that advises repairing the network between the nodes. Its command lists the peer
// connections of the node in the first argument.
func checkPeers(from *Node, nodes ...*Node) Step {
	text := "Repair the network or firewall at the cluster-port of " + names(nodes) + ". " + from.Name +
		" lists its peer connections"
	return step(CheckNetwork, text, cli(from.Address, "RAFT INFO 'raft_peer*'"), nodes...)
}

// whereToControl returns the end of a step's text, which says where the operator runs foxtail control.
func whereToControl(l launch.Launch) string {
	switch {
	case l.IsContainer() && l.Name == "":
		return ". Run this command in its container"
	case l.By == launch.Kubernetes:
		return ""
	case l.By == launch.Systemd:
		return ". Run this command as root on its machine"
	}
	return ". Run this command on its machine"
}

// refill returns the steps that resynchronize a node from the others. They name the command of the runbook, unless the
// node was started without the directives which that command needs.
func (v *view) refill(text string, n *Node) []Step {
	l := v.launchOf(n)
	if !l.AwaitsRefill {
		if command := l.Refill(); command != "" {
			return []Step{step(RefillNode, text, command, n)}
		}
		return []Step{step(RefillNode, text+", with its usual arguments", "foxtail refill", n)}
	}
	refill := step(RefillNode, text+whereToControl(l), l.ControlCommand("refill"), n)
	if l.By == launch.Systemd || l.By == launch.Kubernetes { // both restart the node, which then waits
		return []Step{refill}
	}
	return append(v.start("Unless "+n.Name+" has restarted, ", n), refill)
}

// recoverAt returns the step that makes a surviving node the only voter after quorum is lost. It names the command of
// the runbook, unless the node has no control socket. An in-memory node is always recovered while it runs, because
// stopping it would lose its data.
func (v *view) recoverAt(when string, n *Node) Step {
	l := v.launchOf(n)
	running := when + "force a new quorum with the data of " + n.Name + ", and do not stop that node"
	if command := l.ControlCommand("recover --yes"); command != "" {
		return step(Recover, running+whereToControl(l), command, n)
	}
	if n.mode() == inMemory {
		return step(Recover, running, cli(n.Address, "RAFT RECOVER"), n)
	}
	return step(Recover, when+"stop "+n.Name+", force a new quorum with the data in its directory, and start it again",
		cmp.Or(l.OnDir("recover"), "foxtail recover DIR"), n)
}

// cli returns the redis-cli command line that sends a command to the node at address.
func cli(address, command string) string {
	host, port, err := net.SplitHostPort(address)
	if err != nil { // A node outside a cluster reports no address, and the default port may be that of another server.
		return "redis-cli -h " + shellVariable("NODE_HOST") + " -p " + shellVariable("NODE_PORT") + " " + command
	}
	text := "redis-cli"
	if host != "127.0.0.1" {
		text += " -h " + launch.Quote(host)
	}
	if port != "6379" {
		text += " -p " + launch.Quote(port)
	}
	return text + " " + command
}

// Reader describes the environment of the operator who will run the suggested commands. The zero value assumes that
// foxtail is in the PATH and that no login is needed.
type Reader struct {
	Program      string // how the reader calls foxtail, as a word for a shell
	User         string
	PasswordFile string
	AskPassword  bool     // redis-cli must prompt, because no variable or file holds the password
	TLS          []string // flags with the files of certificates, which redis-cli and foxtail share

	// Profile is the reader's profile, if any. PasswordFile and TLS then hold only the flags that override it.
	Profile Profile
}

// Profile describes the connection settings in a profile file, which suggested commands can therefore omit.
type Profile struct {
	Path, User          string
	HasPassword, HasTLS bool
}

// Adapt adds the operator's program path, credentials and TLS flags to the commands in a report. Pass the same nodes
// as to Judge.
func (rd Reader) Adapt(r *Report, nodes []Node) {
	for _, t := range r.Troubles {
		for i := range t.Steps {
			t.Steps[i].Command = rd.adapt(t.Steps[i].Command, nodes)
		}
	}
}

// CLI returns the redis-cli command line that sends a command to address, with the operator's credentials and TLS
// flags.
func (rd Reader) CLI(nodes []Node, address, command string) string {
	return rd.adapt(cli(address, command), nodes)
}

// adapt rewrites a suggested redis-cli or foxtail command with the operator's program path, profile, login and TLS
// flags. Other commands are returned unchanged.
func (rd Reader) adapt(command string, nodes []Node) string {
	program, rest, _ := strings.Cut(command, " ")
	sub, args, _ := strings.Cut(rest, " ")
	foxtail := cmp.Or(rd.Program, "foxtail")
	if program != "redis-cli" && program != "foxtail" {
		return command
	}

	var profile []string
	if rd.Profile.Path != "" {
		profile = []string{"--profile", launch.Quote(rd.Profile.Path)}
	}
	if program == "foxtail" && sub == "restore" { // The profile has the key of the backup that a step has taken.
		return strings.Join(slices.Concat([]string{foxtail, sub}, profile, []string{args}), " ")
	}
	if connectsToNode := program == "redis-cli" || sub == "status" || sub == "backup"; !connectsToNode {
		return foxtail + " " + rest
	}

	all := &view{nodes: nodes}
	isWatching := program == "foxtail" && sub == "status"
	userFlags, passwordFile, asksPassword := rd.login(all, isWatching)
	flags := slices.Concat(profile, userFlags, rd.tlsFlags(all))
	if program == "redis-cli" && passwordFile == "" && asksPassword {
		flags = append(flags, "--askpass")
	}

	switch {
	case program == "foxtail":
		program, rest = foxtail+" "+sub, args
	case profile != nil: // redis-cli cannot read a profile, so foxtail cli runs it.
		program, rest = foxtail+" cli", withHostAndPort(rest)
	case passwordFile != "": // redis-cli has no flag for a password file.
		program = `REDISCLI_AUTH="$(head -n 1 ` + launch.Quote(passwordFile) + `)" redis-cli`
		passwordFile = ""
	}
	if passwordFile != "" {
		flags = append(flags, "--password-file", launch.Quote(passwordFile))
	}
	return strings.Join(slices.Concat([]string{program}, flags, []string{rest}), " ")
}

// login returns the flag --user for a suggested command, unless the profile or the default names the user, and the
// source of the password. isWatching is true for a command that only shows the status.
func (rd Reader) login(all *view, isWatching bool) (userFlags []string, passwordFile string, asksPassword bool) {
	denier := all.first(func(n *Node) bool { return len(n.UserDenied) > 0 })
	if isAdministrator := denier == nil; !isAdministrator && !isWatching {
		return []string{"--user", shellVariable("ADMIN_USER")}, "", true
	}
	if user := cmp.Or(rd.User, "default"); user != cmp.Or(rd.Profile.User, "default") {
		return []string{"--user", launch.Quote(user)}, rd.PasswordFile, rd.AskPassword
	}
	return nil, rd.PasswordFile, rd.AskPassword && !rd.Profile.HasPassword
}

// tlsFlags returns the TLS flags that a suggested command needs beside the profile, if the nodes use TLS.
func (rd Reader) tlsFlags(all *view) (flags []string) {
	if text, _ := all.firstReported(launchText); !launch.Parse(text).TLS {
		return nil
	}
	if !rd.Profile.HasTLS {
		flags = append(flags, "--tls")
	}
	for _, word := range rd.TLS {
		flags = append(flags, launch.Quote(word))
	}
	return flags
}

// cliTarget matches the options with which cli starts the arguments of redis-cli.
var cliTarget = regexp.MustCompile(`^(-h (?:'[^']*'|\S)+ )?(-p \S+ )?`)

// withHostAndPort spells out the defaults that cli omits, because foxtail cli would look for them in the profile.
func withHostAndPort(args string) string {
	m := cliTarget.FindStringSubmatch(args)
	return cmp.Or(m[1], "-h 127.0.0.1 ") + cmp.Or(m[2], "-p 6379 ") + args[len(m[0]):]
}
