// Package blooms has the commands for Bloom filters (BF.*). The data structure is in engine/internal/bloom.
//
// Replicas get a new filter as the header of BF.LOADCHUNK, and then only the items that were added. So the filter of a
// replica depends neither on the replica's defaults nor on its limits.
package blooms
