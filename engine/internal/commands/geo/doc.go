// Package geo has the geospatial commands, which store a position as the score of a sorted set member.
package geo
