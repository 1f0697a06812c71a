// Package lint holds the rules for the module's Go sources: their form, which way imports point, and what
// replicated code may not call. The rules are tests, so that `go test ./...` is the one command to know. The package
// has no other code.
package lint
