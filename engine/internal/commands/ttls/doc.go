// Package ttls has the commands that set and show the expiry time of a key of any type. A relative expiry time is added
// to the log entry's time. A remaining TTL is computed from the clock of the node that replies.
package ttls
