// Package elements has the code that several command families share: counts as arguments, pops from several keys,
// random picks, scans, the expiry of fields and members, and common prices. The package registers no command.
package elements
