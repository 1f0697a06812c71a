package health

// noPassword finds nodes that clients on other machines can use without a password.
func noPassword(v *view) []finding {
	nodes := v.where(func(n *Node) bool { return n.UsersWithoutPassword != "" })
	if len(nodes) == 0 {
		return nil
	}
	users := nodes[0].UsersWithoutPassword
	const prepare = "Applications without the new password will be locked out. When they are ready, put that " +
		"password into the variable PASSWORD, and set it "
	fix := step(FixConfig, prepare+"for each of these users, with the user's name in ACL_USER",
		cli(v.host, "ACL SETUSER "+shellVariable("ACL_USER")+" resetpass '>'"+shellVariable("PASSWORD")))
	if users == "default" {
		fix = step(FixConfig, prepare+"for all nodes", cli(v.host, "CONFIG SET requirepass "+shellVariable("PASSWORD")))
	}
	return []finding{{
		Kind: "no-password", Headline: "Remote clients can use the cluster without a password", Nodes: ids(nodes),
		Detail: "Anyone who can reach " + names(nodes) + " can log in as: " + users + ".", Steps: []Step{fix},
	}}
}

// usersFileDiffers finds nodes whose requirepass, aclfile or user lines contradict the users of the cluster.
func usersFileDiffers(v *view) (found []finding) {
	differing := v.where(func(n *Node) bool { return n.UsersDifferFrom != "" })
	for _, nodes := range alike(differing, func(n *Node) string { return n.UsersDifferFrom }) {
		first := nodes[0]
		f := finding{
			Headline: "The " + first.UsersDifferFrom + " of " + names(nodes) + " differs from the users of the cluster",
			Detail: "The users of the cluster stay in effect. These users differ on " + first.Name + ": " +
				first.UsersDiffering + ".",
			Nodes: ids(nodes),
		}
		copyLines := step(FixConfig, "If the cluster is right, copy the lines of these users into the node's file. "+
			"A corrected file needs no restart, but a flag does", cli(v.host, "ACL LIST"), nodes...)

		switch first.UsersDifferFrom {
		case "user":
			f.Kind = "user-differs"
			f.Headline = "The user lines of " + names(nodes) + " differ from the users of the cluster"
			f.Steps = []Step{step(FixConfig, "If the lines of "+first.Name+" are right, give each of these users the "+
				"rules of its line with ACL SETUSER, after the rule reset. Delete a user without a line with "+
				"ACL DELUSER", "", first), copyLines}
		case "aclfile":
			f.Kind = "aclfile-differs"
			f.Steps = []Step{step(FixConfig, "If the file of "+first.Name+" is right, apply it to all nodes. This "+
				"deletes the users that the file lacks", cli(first.Address, "ACL LOAD"), first), copyLines}
		default:
			f.Kind = "requirepass-differs"
			f.Detail = "The users of the cluster stay in effect. But the outdated directive counts while a node " +
				"loads its data, when a node joins again, and after a restore."
			f.Steps = []Step{step(FixConfig, "On "+names(nodes)+", set requirepass to the current password. A "+
				"corrected file needs no restart", "", nodes...)}
		}
		found = append(found, f)
	}
	return found
}
