// Package sim keeps an import path of version 0.1. It only forwards to the package that has the code.
//
// Deprecated: Use github.com/laurocaetano/foxtail/cluster/node/sim.
package sim

import "github.com/laurocaetano/foxtail/cluster/node/sim"

// These types are described in the new package.
type (
	Mode    = sim.Mode
	Options = sim.Options
	Result  = sim.Result
	Stats   = sim.Stats
	Total   = sim.Total
)

// These constants are described in the new package.
const (
	Any      = sim.Any
	Always   = sim.Always
	EverySec = sim.EverySec
	Memory   = sim.Memory
)

// Run calls [sim.Run].
func Run(opt Options) Result { return sim.Run(opt) }

// Seeds calls [sim.Seeds].
func Seeds(opt Options, n, shrink int, each func(Options, Result) (more bool)) Total {
	return sim.Seeds(opt, n, shrink, each)
}

// Shrink calls [sim.Shrink].
func Shrink(opt Options, failed Result, runs int) (Options, Result) {
	return sim.Shrink(opt, failed, runs)
}
