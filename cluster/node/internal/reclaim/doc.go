// Package reclaim frees the disk space of large removed files gradually, in the background.
//
// A node deletes its previous snapshot and many log segments after each snapshot. On a file system that discards freed
// blocks, the log's syncs would wait behind that work for about half a second per gigabyte. FS therefore keeps a
// removed file open, and a goroutine shortens the file in steps. If the process ends, the system frees the rest.
//
// A file is shortened only if nobody can read it any more:
//
//   - The removal of the name is durable, so a crash cannot bring back a shortened file.
//   - The file has no other hard link.
//   - Nobody else has the file open, as a snapshot transfer or a backup may have. The goroutine waits for such
//     users, because their close would otherwise free the whole file at once.
//
// Only Linux can prove the last condition, and only for local file systems. Without that proof, the goroutine closes
// the file unchanged.
package reclaim
