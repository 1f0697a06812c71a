// Package bloom implements scalable Bloom filters that are bit for bit compatible with those of Redis. The package
// knows no commands and no RDB files, and starts no goroutine.
//
// A Filter is a list of layers, which Redis calls sub-filters. Items go into the last layer. When that layer has
// reached its capacity, the filter adds a layer with half the error rate, so that the sum of all rates stays below the
// requested rate. A lookup tests every layer.
//
//	filter.go   lookups, insertion and growth
//	layer.go    the size of a layer, and the validation of layers that come from outside
//	hash.go     MurmurHash2 with 32 and 64 bits
//	bits.go     the paged bit array
//	codec.go    the header of BF.SCANDUMP, and the snapshot format
//
// # Invariants
//
//   - B1 Sizes and bit positions are the same on every processor.
//   - B2 A filter stays within BytesMax, layersMax and hashesMax, wherever the filter comes from.
//   - B3 A clone shares all pages, and a change copies only the pages that it touches. One goroutine may read a filter
//     while another goroutine changes a clone.
//   - B4 Bytes and the encoded form follow from the parameters and the bits, not from which pages are allocated.
package bloom
