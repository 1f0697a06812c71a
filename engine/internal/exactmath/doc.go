// Package exactmath has the functions of package math whose results are rounded, with the same bits on
// every processor and with every version of Go. All replicas compute with them, so that a script or a
// distance gives the same state everywhere.
//
//	exactmath.Exp(1)
//
// Functions that package math computes exactly, such as Sqrt, Floor and Mod, are used from there.
//
// # How
//
// Go's math.Exp and others are written in assembler for some processors, use fused multiply-add on
// others, and may change. Here, only operations are used whose result IEEE 754 defines: + - * / and
// square root, each rounded on its own, and math.FMA. A product is converted to float64 before it is added
// to something: otherwise the compiler may fuse the two.
//
// Numbers are pairs of floats, which hold twice the digits (pair.go). An argument is moved close to an entry
// of a table, and a short series does the rest (series.go). The error before the last rounding is below 2^-16
// units in the last place, so nearly all results are correctly rounded, and no result is off by more than one unit.
//
// Special cases are those of C99. The package starts no goroutine.
package exactmath
