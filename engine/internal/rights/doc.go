// Package rights has the selectors of ACL users: it parses and prints their rules, and matches the names of commands,
// keys and channels against those rules. The package does not know the command table. Package core finds what a request
// uses, and asks this package about each name.
//
// Other modules can reach the methods of Selector through package engine, so everything else here is a function.
package rights
