package core

import (
	"github.com/laurocaetano/foxtail/engine/keyspace"
)

// Record is a key with its value. A Record is valid until the next change of its database.
type Record = keyspace.Record

// DeadlineOf returns the time at which a key expires in Unix milliseconds, or 0 if the key never expires.
func DeadlineOf(rec Record) int64 {
	ms, _ := rec.DeadlineMs()
	return ms
}

// versionMax is the largest log index that fits the version of a key.
const versionMax = 1<<48 - 1
