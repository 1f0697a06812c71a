// Package sweep chooses the size of sweeps. A sweep is a log entry with which the leader removes a part of a backlog
// of expired keys.
//
// The time to remove a key varies by two orders of magnitude with the size of the data set and its search indexes. The
// engine must not read a clock, so the leader measures each sweep, and writes the size of the next one into its entry.
// One sweep is in flight at a time, so that a node serves its clients between two sweeps.
package sweep
