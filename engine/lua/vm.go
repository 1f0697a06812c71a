package lua

import (
	"fmt"
	"math"
)

// These limits apply to one script execution. None is based on time, so that a script stops at the same point on every
// node.
const (
	// stepsMax is about the number of operations that a script may execute. Calls of the database and
	// work in the libraries cost steps, too. A script reaches it in well under a second.
	stepsMax = 10_000_000
	// bytesMax is how many bytes a script may allocate in all. Garbage counts, too: when it is
	// collected differs between nodes.
	bytesMax = 256 << 20
	// bytesWithRoom replaces bytesMax as the allocation budget when the server has a memory limit (Run.Room) and the
	// script may exceed its budget.
	bytesWithRoom = 16 << 20
	// textMax is the approximate limit, in bytes, on one string of a script that may exceed its budget.
	textMax = 512 << 20
	// sliceSteps is the number of steps between calls of Host.Pause, in which the host can do other work.
	sliceSteps = 20_000

	callsMax   = 20_000  // depth of Lua calls (LUAI_MAXCALLS)
	goCallsMax = 200     // depth of calls through library functions (LUAI_MAXCCALLS)
	depthMax   = 300_000 // nesting of syntax in all active calls together
	stackMax   = 8000    // LUAI_MAXCSTACK
	unpackMax  = 7997    // values on the stack at a time (LUAI_MAXCSTACK)
)

// abort is a panic that ends a run. pcall does not catch it.
type abort string

const (
	abortSteps  abort = "Script exceeded its instruction budget"
	abortMemory abort = "Script exceeded its memory budget"
)

// luaError is an error that a script has raised.
type luaError struct{ value Value }

// VM executes scripts, one at a time.
type VM struct {
	thread // the running thread: the main program or a coroutine

	refill   int // allocation budget in bytes, which is renewed if the script may exceed it
	allocMax int // most bytes by which one allocation may exceed the allocation budget

	globals    *Table
	stringMeta *Table
	level      int // feature level for which the libraries were built

	steps, bytes int  // steps left until the next Host.Pause, and bytes left in the budget
	later        int  // steps left in the budget in addition to the field steps
	granted      int  // total step budget, both spent and remaining
	allocated    int  // bytes allocated before the latest renewal of the budget
	slice        int  // steps between calls of Host.Pause
	unpaused     int  // uncharged steps since the method progress last called Host.Pause
	unbounded    bool // the script may continue beyond its budget
	long         bool // the script has exceeded its budget and continued
	ids, baseIDs uint32
	depth        int
	running      []*Coroutine // must be ended after the run
	random       uint64
	seeded       bool // random is set
	json         jsonConfig
	// quiet is true while a command of the database runs, which must not be interrupted. If the
	// budget is used up, the script ends after it.
	quiet bool

	script    scriptState
	scratch   scratch
	block     []byte // the rest of the block for short strings
	libraries libraryCache
	builtins  [256]Value // by builtinNumber; nil: not looked up yet
}

// step charges n steps to the script's budget. It may yield to the host, or abort the script if the budget is
// exhausted.
func (vm *VM) step(n int) {
	vm.steps -= n
	if vm.steps < 0 {
		vm.exhausted(abortSteps)
	}
}

// alloc charges n bytes to the script's memory budget, and one step per 64 bytes for the time to fill them.
func (vm *VM) alloc(n int) {
	vm.steps -= n >> 6
	vm.bytes -= n
	if vm.bytes < 0 {
		vm.exhausted(abortMemory)
	}
}

// exhausted runs when the step or byte counter falls below zero. It aborts a script that has exceeded a binding
// budget, and otherwise refills the counters and calls Host.Pause. It does nothing during a database command.
func (vm *VM) exhausted(why abort) {
	if vm.quiet {
		return
	}
	if vm.overBudget() {
		if !vm.unbounded {
			panic(why)
		}
		vm.goBeyond()
	}
	if vm.long || vm.allocatedBytes() > scratchBytesMax {
		vm.dropGarbage()
	}
	vm.beginSlice()
	if end := vm.script.host.Pause(); end != "" {
		panic(abort(end))
	}
}

// goBeyond lets a script continue beyond its budget: it lifts the step limit, renews a spent memory budget, and calls
// Host.Long the first time. An oversized allocation still raises an error.
func (vm *VM) goBeyond() {
	tooLarge := vm.bytes < -vm.allocMax
	vm.granted, vm.steps, vm.later = vm.stepsTaken()+math.MaxInt/2, 0, math.MaxInt/2
	if vm.bytes < 0 {
		vm.allocated += vm.refill - vm.bytes
		vm.bytes = vm.refill
	}
	if !vm.long {
		vm.long = true
		vm.script.host.Long()
	}
	if tooLarge {
		vm.throw("not enough memory")
	}
}

// beginSlice refills vm.steps from the remaining budget with the steps that may run before the next Host.Pause.
func (vm *VM) beginSlice() {
	n := min(vm.later, vm.slice-vm.steps)
	vm.steps, vm.later = vm.steps+n, vm.later-n
}

// stepsTaken returns how many steps the run has taken.
func (vm *VM) stepsTaken() int { return vm.granted - vm.steps - vm.later }

func (vm *VM) overBudget() bool { return vm.steps+vm.later < 0 || vm.bytes < 0 }

// spent reports whether the script has exhausted its budget and may not continue beyond it.
func (vm *VM) spent() bool { return !vm.unbounded && vm.overBudget() }

// allocatedBytes is how much the run has allocated.
func (vm *VM) allocatedBytes() int { return vm.allocated + vm.refill - vm.bytes }

// text charges the script's memory budget for the new string s, and returns s.
func (vm *VM) text(s string) string {
	vm.alloc(len(s) + 16)
	return s
}

// concatText joins two strings.
func (vm *VM) concatText(a, b string) string {
	vm.alloc(len(a) + len(b) + 16)
	return a + b
}

func (vm *VM) throwValue(v Value) { panic(&luaError{v}) }

// throw raises an error of the VM, with the position if a Lua function is running (luaG_runerror).
func (vm *VM) throw(format string, args ...any) {
	vm.throwValue(vm.text(vm.where(0) + fmt.Sprintf(format, args...)))
}

// fail raises an error of a library function, with the position of its caller
// (luaL_error).
func (vm *VM) fail(format string, args ...any) {
	vm.throwValue(vm.text(vm.where(1) + fmt.Sprintf(format, args...)))
}

// argFail raises "bad argument" (luaL_argerror). i counts from 1.
func (vm *VM) argFail(i int, msg string) {
	name, site := "?", vm.goSite()
	if site != nil && site.short != "" {
		name = site.short
	}
	if site != nil && site.method != nil {
		i--
		if i == 0 {
			vm.fail("calling '%s' on bad self (%s)", name, msg)
		}
	}
	vm.fail("bad argument #%d to '%s' (%s)", i, name, msg)
}

// metaOf returns a metamethod of a value; nil if it has none.
func (vm *VM) metaOf(v Value, event string) Value {
	mt := vm.metatable(v)
	if mt == nil {
		return nil
	}
	return mt.getStr(event)
}

func (vm *VM) metatable(v Value) *Table {
	switch v := v.(type) {
	case *Table:
		return v.meta
	case string:
		return vm.stringMeta
	}
	return nil
}
