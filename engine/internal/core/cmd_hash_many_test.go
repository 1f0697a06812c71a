package core

import (
	"strconv"
	"testing"
)

// HSET of a new key with many fields starts with a table, which must not show if fields repeat.
func TestHsetOfRepeatedFieldsStaysPacked(t *testing.T) {
	for distinct, encoding := range map[int]string{512: "$8 listpack", 513: "$9 hashtable"} {
		line := "HSET h"
		for i := range 600 {
			line += " f" + strconv.Itoa(i%distinct) + " v"
		}
		n := newNode(t)
		n.want(line, ":"+strconv.Itoa(distinct))
		n.want("OBJECT ENCODING h", encoding)
	}
}
