// Package lint holds the rules for the module's Go sources: their form, which way imports point, what replicated code
// may not call, and which exported names must stay. The rules are tests, so that `go test ./...` is the one command to
// know. The package has no other code.
package lint
