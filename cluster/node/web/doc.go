// Package web serves a node's HTTP port: the console, metrics for Prometheus, and the liveness and readiness checks.
//
// The metrics have the names, labels and types of redis_exporter, so that dashboards and alerts for Redis work
// unchanged. They also have the same source: the replies to INFO and a few other commands, which the node runs in an
// internal session. The users' permissions therefore apply here too.
//
//	web.go           paths, limits and credentials
//	console.go       the data and the actions of the console
//	details.go       the console's tables of slow commands, clients and keys
//	usage.go         the figures of databases and users, for the console and as metrics
//	coverage.go      which nodes and shards are missing from the replies
//	actions.go       which actions suit a member, and the state on which each depends
//	console_page.go  joining console.html, console.css and the scripts in js/ into the console's page
//	auth.go          the users of the console
//	metrics.go       translating replies into metrics
//	table.go         which field of INFO becomes which metric
package web
