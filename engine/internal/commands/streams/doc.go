// Package streams has the commands on streams, including consumer groups and blocking reads.
package streams
