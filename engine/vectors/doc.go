// Package vectors finds the nearest neighbours of a vector, with the same result on every node and processor.
package vectors
