package lua

import "strconv"

// thread is the state of the main program or of a coroutine.
type thread struct {
	// stack holds local variables, arguments and results. The code that consumes a list of values pops the list, by
	// setting top back. A list that does not fit is on the heap.
	stack []Value
	top   int
	high  int // highest stack position requested, even if it did not fit

	frame   *frame     // of the innermost Lua function; the outermost frame is a placeholder
	calls   int        // active functions, including those of the libraries
	goCalls int        // active calls that library functions and metamethods have made
	co      *Coroutine // nil: the main program
}

// frame is a Lua function being executed.
type frame struct {
	vm    *VM
	slots []Value // locals; a captured one as a *cell
	line  int
	fn    *Function
	site  *callSite // the function's latest call, for error messages
	va    []Value
	ret   []Value
	tail  *Function // to be called in place of this function (a tail call), with ret as its arguments

	at     int // how many functions were active before this one
	tails  int // how many tail calls led to this one
	caller *frame
	callee *frame // frame that the next call from this function reuses

	registers [registerCount]float64 // locals that are always numbers
}

const (
	stackLengthMin = 512
	stackLengthMax = 32 << 10
	framesKept     = 64 // number of frames kept for reuse by the next script
)

func newThread(vm *VM, co *Coroutine) thread { return thread{frame: &frame{vm: vm, at: -1}, co: co} }

// push reserves n values on the stack, or on the heap if the stack is full, and returns them. The caller must
// initialize the values.
func (th *thread) push(n int) []Value {
	from, to := th.top, th.top+n
	th.high = max(th.high, to)
	if to > len(th.stack) {
		return make([]Value, n)
	}
	th.top = to
	return th.stack[from:to:to]
}

// list copies values onto the thread's stack and returns the copy.
func (th *thread) list(values ...Value) []Value {
	list := th.push(len(values))
	copy(list, values)
	return list
}

// prepend pushes and returns a new list that holds the value first, followed by the values in rest.
func (th *thread) prepend(first Value, rest []Value) []Value {
	list := th.push(1 + len(rest))
	list[0] = first
	copy(list[1:], rest)
	return list
}

// dropUnused clears the stack slots and frames of functions that have returned, so that their values can be garbage
// collected.
func (th *thread) dropUnused() {
	clear(th.stack[th.top:min(th.high, len(th.stack))])
	th.frame.callee = nil
}

// reset prepares the main thread for the next run.
func (th *thread) reset() {
	clear(th.stack[:min(th.high, len(th.stack))])
	if th.high > len(th.stack) && len(th.stack) < stackLengthMax {
		th.stack = make([]Value, min(stackLengthMax, max(stackLengthMin, 2*th.high)))
	}
	for th.frame.caller != nil {
		th.frame = th.frame.caller
	}
	for f, n := th.frame.callee, 1; f != nil && f.fn != nil; f, n = f.callee, n+1 {
		f.fn, f.slots, f.site, f.va = nil, nil, nil, nil
		if n == framesKept {
			f.callee = nil
		}
	}
	th.top, th.high, th.calls, th.goCalls = 0, 0, 0, 0
}

// where returns the "chunk:line: " prefix of an error message for the function at the given call stack level (0 is the
// running function). The prefix is empty for a library function.
func (vm *VM) where(level int) string {
	f := vm.frame
	for at := vm.calls - 1; at >= 0 && level >= 0; at-- {
		if f.at == at {
			if level == 0 {
				return f.fn.code.chunk + ":" + strconv.Itoa(f.line) + ": "
			}
			level, f = level-f.tails, f.caller
		}
		level--
	}
	return ""
}

// goSite returns the Lua call site of the running library function, or nil if its caller is not a Lua function.
func (vm *VM) goSite() *callSite {
	f := vm.frame
	if f.at == vm.calls-1 && f.caller != nil {
		f = f.caller
	}
	if f.at != vm.calls-2 {
		return nil
	}
	return f.site
}

// call calls a Lua function or a value with a __call metamethod, and returns the results. Lua errors propagate as
// panics. The callee may overwrite args.
func (vm *VM) call(fn Value, args []Value) []Value {
	f, ok := fn.(*Function)
	if !ok {
		h := vm.metaOf(fn, "__call")
		if f, ok = h.(*Function); !ok {
			vm.throw("attempt to call a %s value", typeName(fn))
		}
		args = vm.prepend(fn, args)
	}
	if f.goFn != nil {
		return vm.callGo(f, args)
	}
	return vm.callLua(f, args)
}

// callInner calls fn from a library function or as a metamethod. It charges extra steps, and limits the nesting of
// such calls to goCallsMax.
func (vm *VM) callInner(fn Value, args []Value) []Value {
	if vm.goCalls >= goCallsMax {
		vm.throw("C stack overflow")
	}
	vm.goCalls++
	vm.step(5)
	r := vm.call(fn, args)
	vm.goCalls--
	return r
}

// callForOne calls fn from a library function or as a metamethod, and returns only the first result, or nil if there
// is none.
func (vm *VM) callForOne(fn Value, args ...Value) Value {
	top := vm.top
	v := first(vm.callInner(fn, vm.list(args...)))
	vm.top = top
	return v
}

func goCallSteps(args int) int { return 2 + args>>3 }

// enterGo accounts for a call of a library function: it charges the steps, and checks and increments the call depth.
func (vm *VM) enterGo(args int) {
	vm.step(goCallSteps(args))
	if vm.calls >= callsMax {
		vm.throw("stack overflow")
	}
	vm.calls++
}

func (vm *VM) callGo(f *Function, args []Value) []Value {
	vm.enterGo(len(args))
	r := f.goFn(vm, args)
	vm.calls--
	return r
}

// callLua runs the Lua function fn and returns its results. Tail calls run in a loop that reuses the frame, so they do
// not deepen the stack.
func (vm *VM) callLua(fn *Function, args []Value) []Value {
	caller, depth, base := vm.frame, vm.depth, vm.top
	if n := len(args); n > 0 && n <= base && &args[0] == &vm.stack[base-n] {
		base -= n // the arguments become the first locals
	}

	f := caller.callee
	if f == nil {
		f = &frame{vm: vm, caller: caller}
		caller.callee = f
	}

	vm.calls++
	for tails := 0; ; tails++ {
		p := fn.code
		vm.depth += p.depth
		vm.step(3 + (p.slots+len(args))>>3)
		if vm.calls > callsMax || vm.depth > depthMax {
			vm.frame, vm.calls, vm.depth = caller, vm.calls-1, depth
			vm.throw("stack overflow")
		}

		f.fn, f.line, f.site, f.at, f.tails = fn, p.line, nil, vm.calls-1, tails
		vm.frame, vm.top = f, base
		if p.vararg {
			args = vm.list(args...) // they stay below the locals
		}

		slots, given := vm.push(p.slots), min(len(args), len(p.params))
		for i := range slots {
			if i < given {
				slots[i] = args[i]
			} else {
				slots[i] = nil
			}
		}
		f.slots = slots
		if p.binds {
			f.bind(args)
		}

		p.run(f)
		vm.depth = depth
		// After a tail call, f.tail is the function to run next, and f.ret holds its arguments instead of results.
		fn, args, f.ret = f.tail, f.ret, nil
		if fn == nil {
			vm.frame = caller
			vm.calls--
			return args
		}
		f.tail = nil
	}
}

// bind moves captured parameters into cells, and keeps the extra arguments of a function with "...".
func (f *frame) bind(args []Value) {
	p := f.fn.code
	for _, v := range p.params {
		f.declare(v, f.slots[v.slot])
	}
	if !p.vararg {
		return
	}

	f.va = args[min(len(args), len(p.params)):]
	// Lua 5.1 gives a vararg function the implicit local "arg", a table of the extra arguments and their count "n".
	// The table is built only if the function uses "arg" but not "...".
	if p.argTable != nil && (!p.argUsed || p.dotsUsed) {
		f.declare(p.argTable, nil)
	} else if p.argTable != nil {
		t := f.vm.newTable(len(f.va), 1)
		copy(t.array, f.va)
		t.setStr("n", f.vm.num(float64(len(f.va))))
		f.declare(p.argTable, t)
	}
}

// declare initializes the local variable v with val: in a new cell if a closure captures v, and otherwise in its
// register or stack slot.
func (f *frame) declare(v *localVar, val Value) {
	switch {
	case v.captured:
		f.vm.alloc(32)
		c := f.vm.scratch.cells.take()
		c.v, f.slots[v.slot] = val, c
	case v.numeric:
		f.registers[v.register] = val.(float64)
	default:
		f.slots[v.slot] = val
	}
}

// protect runs fn and returns the error that it raised. handler, if not nil, is called with the error before
// the stack is unwound. It catches errors of the script only.
func (vm *VM) protect(fn func() []Value, handler func(Value) Value) (ret []Value, err *luaError) {
	vm.step(10)
	frame, top, calls, goCalls, depth := vm.frame, vm.top, vm.calls, vm.goCalls, vm.depth
	defer func() {
		switch r := recover().(type) {
		case nil:
		case *luaError:
			vm.step(100)
			if handler != nil {
				r = &luaError{vm.handled(handler, r.value)}
			}
			vm.frame, vm.top, vm.calls, vm.goCalls, vm.depth = frame, top, calls, goCalls, depth
			ret, err = nil, r
		default:
			panic(r)
		}
	}()
	return fn(), nil
}

// handled runs an error handler. If the handler fails, its error is the result.
func (vm *VM) handled(handler func(Value) Value, v Value) (out Value) {
	r, err := vm.protect(func() []Value { return []Value{handler(v)} }, nil)
	if err != nil {
		return err.value
	}
	return r[0]
}
