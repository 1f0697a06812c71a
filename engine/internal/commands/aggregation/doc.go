// Package aggregation has the command FT.AGGREGATE. It reads the options, finds the documents through core.Query, and
// feeds them to a pipeline of package aggregate.
//
// With several shards, the command visits the shards in turn, and the last shard replies. With ADDSCORES the command
// makes two passes, and the first pass collects the term statistics that scoring needs.
//
// WITHCURSOR replies with all rows and the cursor 0, unless the session asks for one page of a frozen view (page.go).
// A result that does not fit into memory is streamed (stream.go).
package aggregation
