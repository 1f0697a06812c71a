// Package strs has the commands on strings: GET, SET, counters, ranges, conditional deletion and LCS.
package strs
