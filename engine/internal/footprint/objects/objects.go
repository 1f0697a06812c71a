// Package objects has the footprints of the values that are kept as Go objects. The constants were fitted to the live
// heap, and TestAccountedMemoryApproximatesLiveHeap in package core checks them.
package objects

import (
	"github.com/laurocaetano/foxtail/engine/jsondoc"
	"github.com/laurocaetano/foxtail/engine/value"
)

// Footprint implements footprint.OfObject. The private types of package value state their own footprint. Its exported
// types have their formulas here, because a new method would become a part of the module's API.
func Footprint(obj any, bytes int) int {
	switch obj := obj.(type) {
	case interface{ Footprint() int }:
		return obj.Footprint()
	case *value.List:
		const endRoomMax = 512 // The blocks at the ends have room for more elements.
		return bytes + bytes/16 + min(bytes/4, endRoomMax)
	case *value.Stream:
		const endRoomMax, groupTrees = 512, 96 // The last node has room for more entries.
		return bytes + bytes/16 + min(bytes/4, endRoomMax) + groupTrees*obj.Groups.Len()
	case *value.LargeJSON:
		const memberBytes = 4 // Only the members of the root can be counted in constant time.
		if root := obj.Value(); root.Packed() == nil && root.Kind() == jsondoc.Object {
			return bytes + memberBytes*root.Len()
		}
	case *value.VectorSet:
		return bytes + bytes/16
	}
	return bytes
}
