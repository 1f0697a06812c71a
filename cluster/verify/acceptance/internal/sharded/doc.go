// Package sharded tests that a cluster with several shards behaves like one server. It contains only tests, which run
// real processes.
//
//   - TestSessionScripts runs the session scripts at a node that forwards their commands: singly, pipelined, and while
//     their databases move.
//   - TestRandomScripts runs the same random steps of several clients on one shard and on three. It compares the
//     replies, the messages and the final data, and checks that no client-side cache stays stale. The data stays in
//     place, or moves, or starts on a single shard that the other shards join in the middle of the script.
//
// Both tests permit only the differences in differences_test.go, each of which cites its sentence in the manual.
//
// A seed determines the steps of a random script, but not their timing relative to the moves, nor which
// of several waiters is served first after a move. To look for faults, and to repeat a seed that has failed:
//
//	go test ./cluster/verify/acceptance/internal/sharded -run Random -seed 1000 -seeds 50 -realistic
//	go test ./cluster/verify/acceptance/internal/sharded -run Random/slots/moving -seed 1007 -seeds 1 -count 20
package sharded
