// Package hll has the HyperLogLog commands. The registers and the estimate are in package value.
package hll
