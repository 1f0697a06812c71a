// Package redisfiles judges the RDB files and append-only files (AOF) that Redis or Valkey has left in a node's
// directory. It refuses a start at which the node would silently serve outdated or partial data. Only the operator
// knows which data is current, so no refusal advises deleting anything.
//
//	bootstrap.go  which files a new cluster imports
//	restart.go    whether Redis has run since the node's last start
//	record.go     the files as that start has found them
package redisfiles
