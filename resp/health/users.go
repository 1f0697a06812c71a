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
	for _, directive := range []string{"requirepass", "aclfile", "user"} {
		nodes := v.where(func(n *Node) bool { return n.UsersDifferFrom == directive })
		if len(nodes) == 0 {
			continue
		}

		// The finding is worded for requirepass. The other two directives replace parts of it below.
		f := finding{
			Kind: "requirepass-differs", Nodes: ids(nodes),
			Headline: "The " + directive + " of " + names(nodes) + " differs from the users of the cluster",
			Detail: "The users of the cluster stay in effect. But the outdated directive counts while a node loads " +
				"its data, when a node joins again, and after a restore.",
			Steps: []Step{step(FixConfig, "On "+names(nodes)+", set requirepass to the current password. A "+
				"corrected file needs no restart", "", nodes...)},
		}

		if directive != "requirepass" {
			f.Detail = "The users of the cluster stay in effect."
			if differing := nodes[0].UsersDiffering; differing != "" {
				f.Detail += " These users differ on " + nodes[0].Name + ": " + differing + "."
			}
		}

		switch directive {
		case "user":
			f.Kind = "user-differs"
			f.Headline = "The user lines of " + names(nodes) + " differ from the users of the cluster"
			f.Steps = []Step{
				step(FixConfig, "If the lines of "+nodes[0].Name+" are right, give each of these users the rules of "+
					"its line with ACL SETUSER, after the rule reset. Delete a user without a line with ACL DELUSER",
					"", nodes[0]),
				step(FixConfig, "If the cluster is right, copy the lines of these users into the configuration. A "+
					"corrected file needs no restart, but a flag does", cli(v.host, "ACL LIST"), nodes...),
			}
		case "aclfile":
			f.Kind = "aclfile-differs"
			f.Steps = []Step{
				step(FixConfig, "If the file of "+nodes[0].Name+" is right, apply it to all nodes. This deletes the "+
					"users that the file lacks", cli(nodes[0].Address, "ACL LOAD"), nodes[0]),
				step(FixConfig, "If the cluster is right, copy the lines of these users into the file. A corrected "+
					"file needs no restart", cli(v.host, "ACL LIST"), nodes...),
			}
		}
		found = append(found, f)
	}
	return found
}
