package core

import "github.com/laurocaetano/foxtail/engine/keyspace"

// record is a key with its value. It is valid until the next change of its database.
type record = keyspace.Record

// deadlineOf returns the time at which the key expires, in unix milliseconds; 0: never.
func deadlineOf(rec record) int64 {
	ms, _ := rec.DeadlineMs()
	return ms
}

// versionMax is the largest log index that fits the version of a key.
const versionMax = 1<<48 - 1
