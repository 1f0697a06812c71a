// Package lists has the commands on lists, including the blocking ones.
package lists
