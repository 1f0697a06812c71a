// Package documents has the JSON commands. Documents and paths are in package jsondoc.
package documents
