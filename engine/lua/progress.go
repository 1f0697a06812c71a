package lua

import "github.com/laurocaetano/foxtail/engine/internal/feature"

// Most operations charge steps before they start, and the VM calls Host.Pause after a fixed number of steps. The
// functions in this file cover the remaining work: single operations on long strings, and work that is free below
// feature level 5.

// bytesPerProgress is how many bytes a loop handles between two calls of progress.
const bytesPerProgress = 32 << 10

// progress counts work without charging the script's budget, and calls Host.Pause after every sliceSteps steps of such
// work. It is for work that is free or already charged.
func (vm *VM) progress(steps int) {
	vm.unpaused += steps
	if vm.unpaused < sliceSteps || vm.quiet {
		return
	}
	vm.unpaused = 0
	if end := vm.script.host.Pause(); end != "" {
		panic(abort(end))
	}
}

// atIndex lets a long loop yield to the host. The loop passes its index i, and atIndex records progress once every
// bytesPerProgress iterations.
func (vm *VM) atIndex(i int) {
	if i%bytesPerProgress == bytesPerProgress-1 {
		vm.progress(bytesPerProgress / 8)
	}
}

// surcharge charges steps for work that is free below feature.PricedLua. At lower levels it only records
// progress, because scripts replayed from older logs must stop at the same step as they originally did.
func (vm *VM) surcharge(steps int) {
	if vm.level >= feature.PricedLua {
		vm.step(steps)
	} else {
		vm.progress(steps)
	}
}

// longText is the string length in bytes from which scanning or comparing a string costs extra steps.
const longText = 256

// compared charges the script's step budget for a comparison with s. Short strings are free.
func (vm *VM) compared(s string) {
	if len(s) >= longText {
		vm.surcharge(len(s) / longText)
	}
}

// scanned charges the script's step budget for scanning the given number of bytes. Short scans are free.
func (vm *VM) scanned(bytes int) {
	if bytes >= longText {
		vm.surcharge(bytes / 16)
	}
}

// parsed charges the script's step budget for converting v to a number, if v is a long string.
func (vm *VM) parsed(v Value) {
	if s, ok := v.(string); ok && len(s) <= numeralMax {
		vm.scanned(len(s))
	}
}
