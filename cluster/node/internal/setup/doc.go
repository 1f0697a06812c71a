// Package setup implements foxtail init, which generates the certificates, secrets and configuration files of a
// production cluster in one directory, and creates the cluster's first users.
//
// The directory has three kinds of files. The secrets and the CA certificate are created once and never overwritten.
// The specification, init.json, records the arguments. All other files are derived from those two kinds and from the
// examples in cluster/deploy, so any run can write them again.
//
// A run computes all files in memory before it writes the first one, replaces each file atomically, and writes the
// three kinds in the order above. An interrupted run can therefore be repeated. Once the specification exists, a
// missing secret is an error, because a new secret would not fit the running cluster.
//
//	command.go       the command line
//	spec.go          the specification, and how --add and a repeated command change it
//	names.go         the syntax of nodes, hosts, archives and the directory
//	sites.go         the sites of the nodes
//	directives.go    a node's configuration, with the directives of --config
//	secrets.go       the passwords and the backup key
//	certificates.go  the CA and the certificates of the nodes
//	generate.go      which files a run produces
//	examples.go      the profiles, and the files for HAProxy and Prometheus
//	directory.go     locking the directory, and writing files
//	steps.go         the commands that the user runs next
//	users.go         --create-users, the only step that uses the network
package setup
