// Package rdbmodule identifies the data types of Redis modules in RDB files and DUMP payloads.
//
// The value of a module starts with the ID of its type, which has nine letters of six bits each for the name, and ten
// bits for the version of the encoding.
package rdbmodule
