package lua

// Most work pays steps before it starts, and the host gets its turn after each slice of steps. The functions here are
// for the rest: one operation on a long string, and work that is free below level 5.

// pricedLevel is the first level of the engine at which surcharges count against the budget of a script.
const pricedLevel = 5

// bytesPerProgress is how many bytes a loop handles between two calls of progress.
const bytesPerProgress = 32 << 10

// progress counts work that has no price, or that is paid already. The host gets its turn after a slice of such work.
func (vm *VM) progress(steps int) {
	if vm.unpaused += steps; vm.unpaused < sliceSteps || vm.quiet {
		return
	}
	vm.unpaused = 0
	if end := vm.script.host.Pause(); end != "" {
		panic(abort(end))
	}
}

// atIndex is progress for a loop over a long string or table, at index i.
func (vm *VM) atIndex(i int) {
	if i%bytesPerProgress == bytesPerProgress-1 {
		vm.progress(bytesPerProgress / 8)
	}
}

// surcharge pays for work that was free below pricedLevel. Scripts in older logs must end at the same step as they did
// then, so they only count the work as progress.
func (vm *VM) surcharge(steps int) {
	if vm.level >= pricedLevel {
		vm.step(steps)
	} else {
		vm.progress(steps)
	}
}

// longText is the length from which reading a string costs a surcharge.
const longText = 256

// compared pays for comparing a string with another one.
func (vm *VM) compared(s string) {
	if len(s) >= longText {
		vm.surcharge(len(s) / longText)
	}
}

// scanned pays for reading so many bytes one by one.
func (vm *VM) scanned(bytes int) {
	if bytes >= longText {
		vm.surcharge(bytes / 16)
	}
}

// parsed pays for converting a value to a number, if the value is a long string.
func (vm *VM) parsed(v Value) {
	if s, ok := v.(string); ok && len(s) <= numeralMax {
		vm.scanned(len(s))
	}
}
