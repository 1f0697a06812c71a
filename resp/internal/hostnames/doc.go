// Package hostnames connects to named hosts while the DNS is slow or down.
//
// A resolver waits 5 s for a silent name server before it asks the next one, which is longer than most dials may take.
// A lookup therefore runs in a goroutine of its own, which outlasts the dial and ends at the resolver's own timeouts.
// The process remembers the answer, and a dial uses these last known addresses if its own lookup is slow or fails.
// Every dial still starts or joins a lookup, so a host with a new address is found as soon as the DNS tells.
//
// A last known address can be of any age, and may belong to another server by now. Such an address suits only a caller
// that verifies who answers, or that returns to a server which it already uses. Other callers call Refresh first.
//
// The package replaces only the TCP dial, so TLS still verifies the name that the caller has configured. All functions
// are safe for concurrent use.
package hostnames
