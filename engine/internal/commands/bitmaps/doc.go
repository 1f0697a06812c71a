// Package bitmaps has the commands that treat a string as a bitmap or as bit fields.
package bitmaps
