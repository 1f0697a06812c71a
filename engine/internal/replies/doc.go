// Package replies defines Reply, through which a command answers its client, and two implementations that need no
// connection: Discard drops a reply, and Recorder keeps a reply so that Play can repeat it later.
//
// ONCE stores recorded replies in snapshots, so the recorded form must never change. No type is safe for concurrent
// use, except Discard.
package replies
