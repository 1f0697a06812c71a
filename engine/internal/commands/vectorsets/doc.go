// Package vectorsets has the commands on vector sets. Storage and search are in package vectors.
package vectorsets
