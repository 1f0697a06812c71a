// Package aggregation has the command FT.AGGREGATE. It reads the options, finds the documents through core.Query, and
// feeds them to a pipeline of package aggregate.
//
// With several shards, the command visits one after the other, and the last one replies. With ADDSCORES it visits them
// twice, first for the counts on which scores rest.
//
// WITHCURSOR replies with all rows and the cursor 0, unless the session asks for one page of a frozen view (page.go).
package aggregation
