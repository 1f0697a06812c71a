// Package sizing relates the size of a node's data to the memory of its process. The server derives its limit from that
// relation, and package health checks a configured limit against it.
package sizing

// spare is the fixed memory, in bytes, that a node reserves for the log's tail, buffers and garbage. A fifth of the
// remaining memory is reserved too.
const spare = 128 << 20

// DataWithin returns how many bytes of data a node can hold in the given bytes of memory. For 0, which means no limit,
// it returns 0.
func DataWithin(memory int64) int64 { return max((memory-spare)/5*4, memory/4) }

// MemoryFor returns the bytes of memory that a node needs for the given bytes of data.
func MemoryFor(data int64) int64 { return min(data+data/4+spare, data*4) }
