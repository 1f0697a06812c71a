// Package cursors keeps the rows of FT.AGGREGATE ... WITHCURSOR, and hands them out page by page.
//
// The engine has no cursors: it replies with all rows and the cursor 0. The node of the client keeps that encoded reply
// in its Store, so a cursor is a snapshot, is not replicated, and ends with its process. The last three digits of an ID
// name the node, and package resp passes FT.CURSOR on to that node. The other digits are random, so an ID from before a
// restart does not name a new cursor.
//
// # No page is lost silently
//
// A client whose connection breaks cannot know whether its FT.CURSOR READ has run, and many libraries then send the
// command again. Each page therefore comes with a new ID, and an earlier ID is an error. Redis keeps one ID, and some
// programs rely on that. So the first ID stays valid on the connection that has received the latest page.
//
// A Store belongs to the event loop. It reads no clock and starts no goroutine.
package cursors
