package lua

import "iter"

// endCoroutines ends the coroutines that are still suspended after a run.
func (vm *VM) endCoroutines() {
	for _, co := range vm.running {
		if co.stop != nil {
			co.stop()
		}
	}
	vm.running = nil
}

// Coroutine is a coroutine of Lua, by means of iter.Pull: only one runs at a time.
type Coroutine struct {
	id     uint32
	fn     *Function
	th     thread
	status string  // suspended, running, normal, dead
	in     []Value // arguments of resume; the coroutine copies them from the resumer's stack
	next   func() ([]Value, bool)
	stop   func()
	err    any // the *luaError that ended the coroutine, or another panic to re-raise
	yield  func([]Value) bool
	base   int // th.goCalls at the latest resume; a yield from a deeper call is an error
}

// coroutineStackLength is the number of values in a coroutine's stack. It is small because a script may have many
// coroutines.
const coroutineStackLength = 48

// killed is the panic value that unwinds a coroutine that is still suspended when its script ends.
type killed struct{}

// newCoroutine returns a suspended coroutine that will run fn, and charges the script for its memory and setup.
func (vm *VM) newCoroutine(fn *Function) *Coroutine {
	vm.alloc(4096)
	vm.step(400)
	vm.ids++
	co := &Coroutine{id: vm.ids, fn: fn, status: "suspended"}
	co.th = newThread(vm, co)
	co.th.stack = make([]Value, coroutineStackLength)

	co.next, co.stop = iter.Pull(iter.Seq[[]Value](func(yield func([]Value) bool) {
		// A panic is saved for resume to handle, except for the panic value killed, which is not an error.
		defer func() {
			if r := recover(); r != nil {
				if _, isKill := r.(killed); !isKill {
					co.err = r
				}
			}
		}()
		co.yield = yield
		out := vm.call(co.fn, vm.list(co.in...))
		co.status = "dead"
		yield(out)
	}))
	vm.running = append(vm.running, co)
	return co
}

// resume runs co until it yields or ends, and returns the yielded or returned values. On failure, ok is false and ret
// holds the error value.
func (vm *VM) resume(co *Coroutine, args []Value) (ret []Value, ok bool) {
	if co.status != "suspended" {
		return []Value{"cannot resume " + adjective(co.status) + " coroutine"}, false
	}
	before, depth := vm.thread, vm.depth
	if before.goCalls >= goCallsMax {
		return []Value{"C stack overflow"}, false
	}

	if before.co != nil {
		// "normal" is Lua's status for a coroutine that has resumed another coroutine.
		before.co.status = "normal"
	}
	vm.step(50)
	co.status, co.in = "running", args
	co.th.goCalls = before.goCalls + 1
	// A yield is an error while the depth of Go calls exceeds co.base.
	co.base = co.th.goCalls
	vm.thread = co.th

	ret, more := co.next()
	if !vm.scratch.open {
		vm.thread.dropUnused()
	}

	co.th, vm.thread, vm.depth = vm.thread, before, depth
	if before.co != nil {
		before.co.status = "running"
	}

	if !more || co.err != nil {
		co.status, co.th = "dead", thread{}
		if e, isError := co.err.(*luaError); isError {
			return []Value{e.value}, false
		}
		if co.err != nil {
			panic(co.err)
		}
	}

	// A coroutine that has returned has set its status to "dead". Otherwise it has yielded.
	if co.status == "running" {
		co.status = "suspended"
	}
	return vm.list(ret...), true
}

func adjective(status string) string {
	if status == "normal" {
		return "normal"
	}
	if status == "running" {
		return "running"
	}
	return "dead"
}

// suspend yields from the running coroutine until it is resumed.
func (vm *VM) suspend(values []Value) []Value {
	co := vm.co
	if co == nil {
		vm.throw("attempt to yield from outside a coroutine")
	}
	if vm.goCalls > co.base {
		vm.throw("attempt to yield across metamethod/C-call boundary")
	}
	if !co.yield(values) {
		panic(killed{})
	}
	return vm.list(co.in...)
}
