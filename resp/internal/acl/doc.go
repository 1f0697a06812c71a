// Package acl has the node-local part of access control: the default user from this node's configuration, the password
// check at login, the ACL file, and ACL LOG.
//
// The package knows neither connections nor the Raft log. The users, their rules and the permission check of a command
// are in package engine (ACLUser), which replicates them and checks scripts too. Nothing here is safe for concurrent
// use.
package acl
