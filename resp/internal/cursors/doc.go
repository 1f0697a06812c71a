// Package cursors has the cursors of FT.AGGREGATE ... WITHCURSOR.
//
// A cursor is a frozen view of the data and a position in the result. For each page, the Store runs the command on that
// view again, in the background (fetch.go), and the engine continues at the position (page.go). Pages are therefore
// consistent, and only their own documents are loaded. A cursor over several shards has a view on each (shards.go).
//
// A view keeps alive whatever is overwritten in its database, even outside the index. The cursor of a small result
// therefore keeps the encoded rows instead (rows.go), which the first page loads (Page.BeginRest) unless the event loop
// has computed them. Any other cursor ends when its view retains more old data than the node can keep, so a cursor
// never slows writers down.
//
// A cursor is not replicated, and ends with its process. The last three digits of an ID name the node, and package resp
// passes FT.CURSOR on to that node (remote.go, portions.go). ids.go explains the other digits.
//
// # No page is lost silently
//
// A client whose connection breaks cannot know whether its FT.CURSOR READ has run, and many libraries then send the
// command again. Each page therefore comes with a new ID, and an earlier ID is an error. Redis keeps one ID, and some
// programs rely on that. So the first ID stays valid on the connection that has received the latest page.
//
// A Store belongs to the event loop. Its clock and its goroutines come from its Env.
package cursors
