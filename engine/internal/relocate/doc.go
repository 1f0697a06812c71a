// Package relocate defragments Go's heap, whose garbage collector never moves an allocation.
//
// The allocator keeps allocations of one size in a span of some kilobytes, and a span serves no other size until all of
// its allocations are dead. Evicting half of the keys at random therefore frees almost no span. If the new values have
// other sizes, they need new spans, and the process outgrows its memory limit.
//
// A Pass empties every sixteenth region of the address space. The owner of the data walks over its allocations, and
// replaces each one by the result of Slice, Pointer or String. These functions copy an allocation that lies in such a
// region. The copies fill the holes of spans in the other regions, and the next collection frees the emptied spans.
// Successive passes empty other regions, so they reduce the holes to about a sixteenth of the relocated memory.
//
// Only the gain depends on the allocator. A copy is an ordinary allocation, and the original stays valid for everybody
// who still refers to it, so no result can depend on an address.
package relocate
