// Package zsets has the commands on sorted sets, including ranges, set operations and the blocking ones.
package zsets
