// Package stats counts what a node does and measures how long it takes: the figures of INFO,
// COMMANDLOG, LATENCY and MEMORY.
//
// The package knows neither connections nor the command table, and reads no clock. Callers increment plain counters,
// and pass times and arguments as values. Nothing here is safe for concurrent use: all of it belongs to the event loop.
package stats
