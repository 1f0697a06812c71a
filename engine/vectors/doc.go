// Package vectors finds the nearest neighbours of a vector, with the same result on every node and processor.
//
// A [Store] holds vectors in numbered slots. Its two searches, [Store.Scan] and [Store.Signs], need no maintenance,
// and their results depend only on the set of vectors, not on their slots. An [Index] adds a neighbour graph for large
// sets, which is replicated state, and chooses among the three search methods. Every search ends by reranking its
// candidates, with [Store.Refine] or with the caller's original vectors.
//
// # Steps
//
// Each component of a vector is quantized to an integer from -127 to 127, called a step, where 127 stands for the
// largest magnitude. A header stores the vector's norm (its "length") and the reciprocal norm of the steps. Dot
// products of steps are exact, and norms are float64, so no finite vector overflows. The steps represent only a
// direction: dividing by their own norm cancels the part of the rounding error that matters most for near neighbours.
// All three metrics are derived from the resulting cosine and the true norms.
//
// Quantization rotates a vector by a bounded angle, so the error of each distance is bounded too. Scan keeps every
// vector that may be among the nearest within that bound. Refine orders these by their original components, if the
// Store has them. Otherwise it uses the query's quantization residuals, so that only the error of the stored vector
// remains.
//
// # Signs
//
// The signs of a vector's own components tell little if all are positive, or most are zero, or a few outweigh the
// rest. So signs are taken after a fixed, random rotation. Then each sign of two vectors differs with a probability of
// their angle / pi, whatever they look like, and the number that differ, the level, is binomial. A search compares the
// lowest levels first. It ends at the level from which a vector would need a deviation of more than signDeviations to
// be nearer than what was found. There is no number of candidates to tune, and no mean to keep as state: vectors that
// are hard to tell apart cost time, not recall.
//
// Measured for the 10 nearest of 100,000 vectors of bench/vectors; "shared" ones have a mean cosine of 0.7:
//
//	dimensions    Signs compares    and finds of Scan's    recall by true floats: Signs    Scan
//	128                      400                  0.997                           0.991   0.993
//	128, shared             2900                  0.997                           0.984   0.986
//	768                      170                  1.000                           0.995   0.995
//	768, shared              300                  1.000                           0.990   0.990
//
// The last column is the limit of 8 bits; with the floats it is 1. With 1.5 deviations, Signs compares up to half as
// many and finds 0.991 of Scan's, which leaves no margin.
//
// # What must not change within a level of the engine
//
// Scripts can store what a search finds. So the rounding, the order of sums, the rotation and the rules of Signs are
// fixed, and no product is fused with a sum: see package kernel.
package vectors
