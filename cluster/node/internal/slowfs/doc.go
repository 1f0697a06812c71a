// Package slowfs makes the fsyncs of a file system slower, so that tests and benchmarks can imitate a network disk or
// a stalled disk on any machine. It implements the directives debug-sync-delay and stall-fsync-file.
package slowfs
