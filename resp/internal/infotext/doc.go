// Package infotext formats the fields of INFO. Monitoring tools poll several hundred fields at a time on the event
// loop, so the functions append to one buffer and avoid package fmt for the usual types. Nothing is cached. The
// package also matches the patterns of CONFIG GET, which the same tools poll.
package infotext
