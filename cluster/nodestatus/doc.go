// Package nodestatus defines what a node knows about itself and its cluster. Package cluster fills the structs, package
// resp writes them into INFO and RAFT STATUS, and package health chooses advice from that reply. The package imports
// nothing else of the module, so that all layers share one definition. Package report defines the fields of
// that reply.
//
// Each error text that can affect the advice has a cause code beside it. Texts are for people, and may change freely.
// The codes travel between versions, so they never change, and readers must expect codes that they do not know.
//
//	node.go     a node, its Raft groups, the members and the shards
//	serving.go  whether a node serves, and the progress of its replication
//	usage.go    the figures of databases and users
//	causes.go   the cause codes
package nodestatus
