// Package hashes has the commands on hashes, including the expiry of fields.
package hashes
