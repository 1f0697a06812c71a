// Package elements has the code that several command families share: counts and key lists as arguments, random picks,
// scans, the expiry of fields and members, and common prices. The package registers no command.
package elements
