// Package web serves by HTTP what people and monitoring ask of a node: the console, metrics for Prometheus,
// and whether the node lives and serves.
//
// The metrics have the names, labels and types of redis_exporter, so that dashboards and alerts for
// Redis work as they are. Their source is what that program reads: the replies to INFO and a few other
// commands, which the node gives to a session of its own. So the users' rights hold here, too.
//
//	web.go      paths, limits, logins
//	console.go  the data and the actions of the console, which is console.html
//	auth.go    who uses it
//	metrics.go  replies become metrics
//	table.go    which field of INFO becomes which metric
package web
