// Package sets has the commands on sets, including set operations and the expiry of members.
package sets
