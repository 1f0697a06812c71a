// Package hybrid has FT.HYBRID, which fuses the rankings of a text query and a vector query on one index.
//
//	arguments.go, request.go   read the command; package aggregate reads the steps
//	subqueries.go              turn SEARCH and VSIM into two requests of FT.SEARCH
//	progress.go                keep the best WINDOW hits of both, with their rows, from shard to shard
//	fusion.go                  compute the scores by RRF or LINEAR
//	hybrid.go                  the handler, which passes the fused rows through the steps
//
// Ranks exist only once all shards have been visited, so only the last shard fuses. Equal scores are ordered by key in
// both rankings and in the result. The reply therefore depends neither on the shards nor on the history of an index.
package hybrid
