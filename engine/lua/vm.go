package lua

import (
	"fmt"
	"iter"
	"math"
)

// Limits of one run. They are never times, so that a script is stopped at the same point on every node.
const (
	// stepsMax is about the number of operations that a script may execute. Calls of the database and
	// work in the libraries cost steps, too. A script reaches it in well under a second.
	stepsMax = 10_000_000
	// bytesMax is how many bytes a script may allocate in all. Garbage counts, too: when it is
	// collected differs between nodes.
	bytesMax = 256 << 20
	// bytesWithRoom takes the place of bytesMax in a run with a Room.
	bytesWithRoom = 16 << 20
	// textMax is the longest string of a run without bounds, and then some.
	textMax = 512 << 20
	// sliceSteps is after how many steps the host may go on with other work for a while.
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

// callInfo is one active function. f is nil for a library function.
type callInfo struct {
	fn    *Function
	f     *frame
	tails int // how many tail calls led to this one
}

// thread is the state of the main program or of a coroutine.
type thread struct {
	calls   []callInfo
	goCalls int
	co      *Coroutine // nil: the main program
}

// VM executes scripts, one at a time.
type VM struct {
	refill   int // the budget of bytes, which a long run gets again whenever it is spent
	allocMax int // how far one allocation may exceed that budget

	globals    *Table
	stringMeta *Table
	level      int // of the libraries

	steps, bytes int  // what is left: of the present slice, and of the budget
	later        int  // steps of the budget after this slice
	granted      int  // steps that were spent, and those that are left
	allocated    int  // bytes of budgets that are spent
	slice        int  // steps in one
	unpaused     int  // steps that progress has counted since the host's last turn
	unbounded    bool // the run goes on when its budget is spent
	long         bool // it has done so
	ids, baseIDs uint32
	depth        int
	th           *thread
	main         thread
	running      []*Coroutine // must be ended after the run
	random       uint64
	seeded       bool // random is set
	json         jsonConfig
	// quiet is true while a command of the database runs, which must not be interrupted. If the
	// budget is used up, the script ends after it.
	quiet bool

	script  scriptState
	scratch scratch
}

// step pays for work.
func (vm *VM) step(n int) {
	if vm.steps -= n; vm.steps < 0 {
		vm.exhausted(abortSteps)
	}
}

// alloc pays for memory, and for the time to fill it.
func (vm *VM) alloc(n int) {
	vm.steps -= n >> 6
	if vm.bytes -= n; vm.bytes < 0 {
		vm.exhausted(abortMemory)
	}
}

// exhausted is called when the slice or the budget is used up.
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
	vm.beginSlice()
	if end := vm.script.host.Pause(); end != "" {
		panic(abort(end))
	}
}

// goBeyond lets a run go on that has spent its budget.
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

// beginSlice takes the next steps from the budget.
func (vm *VM) beginSlice() {
	n := min(vm.later, vm.slice-vm.steps)
	vm.steps, vm.later = vm.steps+n, vm.later-n
}

// stepsTaken returns how many steps the run has taken.
func (vm *VM) stepsTaken() int { return vm.granted - vm.steps - vm.later }

func (vm *VM) overBudget() bool { return vm.steps+vm.later < 0 || vm.bytes < 0 }

// spent reports whether the run ends as soon as it can.
func (vm *VM) spent() bool { return !vm.unbounded && vm.overBudget() }

// allocatedBytes is how much the run has allocated.
func (vm *VM) allocatedBytes() int { return vm.allocated + vm.refill - vm.bytes }

// text pays for a new string.
func (vm *VM) text(s string) string {
	vm.alloc(len(s) + 16)
	return s
}

// concatText joins two strings.
func (vm *VM) concatText(a, b string) string {
	vm.alloc(len(a) + len(b) + 16)
	return a + b
}

// where returns the position of the function at a level, for the beginning of an error message; empty for
// a library function.
func (vm *VM) where(level int) string {
	calls := vm.th.calls
	for i := len(calls) - 1; i >= 0; i-- {
		c := &calls[i]
		if level == 0 {
			if c.f == nil {
				return ""
			}
			return fmt.Sprintf("%s:%d: ", c.fn.code.chunk, c.f.line)
		}
		if level--; level < c.tails {
			return ""
		}
		level -= c.tails
	}
	return ""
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
	name := vm.goName()
	if vm.goMethod() {
		if i--; i == 0 {
			vm.fail("calling '%s' on bad self (%s)", name, msg)
		}
	}
	vm.fail("bad argument #%d to '%s' (%s)", i, name, msg)
}

// goName returns the name by which the current library function was called.
func (vm *VM) goName() string {
	calls := vm.th.calls
	if n := len(calls); n > 1 && calls[n-2].f != nil {
		if name := calls[n-2].f.callee; name != "" {
			return name
		}
	}
	return "?"
}

func (vm *VM) goMethod() bool {
	calls := vm.th.calls
	n := len(calls)
	return n > 1 && calls[n-2].f != nil && calls[n-2].f.calleeMethod
}

// frame is a Lua function being executed.
type frame struct {
	vm    *VM
	fn    *Function
	slots []Value // locals; a captured one as a *cell
	va    []Value
	ret   []Value
	line  int

	// tail is the function to call in place of this one (a tail call), with ret as its arguments.
	tail *Function
	// callee is the name of the called function, for error messages.
	callee       string
	calleeMethod bool
}

// call calls a value. It panics for errors.
func (vm *VM) call(fn Value, args []Value) []Value {
	f, ok := fn.(*Function)
	if !ok {
		h := vm.metaOf(fn, "__call")
		if f, ok = h.(*Function); !ok {
			vm.throw("attempt to call a %s value", typeName(fn))
		}
		args = append([]Value{fn}, args...)
	}
	if f.goFn != nil {
		return vm.callGo(f, args)
	}
	return vm.callLua(f, args)
}

// callInner is call for library functions and metamethods.
func (vm *VM) callInner(fn Value, args ...Value) []Value {
	th := vm.th
	if th.goCalls >= goCallsMax {
		vm.throw("C stack overflow")
	}
	th.goCalls++
	vm.step(5)
	r := vm.call(fn, args)
	th.goCalls--
	return r
}

func (vm *VM) callGo(f *Function, args []Value) []Value {
	vm.step(2 + len(args)>>3)
	th := vm.th
	if len(th.calls) >= callsMax {
		vm.throw("stack overflow")
	}
	th.calls = append(th.calls, callInfo{fn: f})
	r := f.goFn(vm, args)
	th.calls = th.calls[:len(th.calls)-1]
	return r
}

func (vm *VM) callLua(fn *Function, args []Value) []Value {
	th := vm.th
	at := len(th.calls)
	depth := vm.depth
	th.calls = append(th.calls, callInfo{})
	for tails := 0; ; tails++ {
		p := fn.code
		vm.depth += p.depth
		vm.step(3 + (p.slots+len(args))>>3)
		f := vm.newFrame(fn)
		th.calls[at] = callInfo{fn: fn, f: f, tails: tails}
		if len(th.calls) > callsMax || vm.depth > depthMax {
			th.calls = th.calls[:at]
			vm.depth = depth
			vm.throw("stack overflow")
		}
		f.bind(args)
		p.run(f)
		vm.depth = depth
		if fn, args = f.tail, f.ret; fn == nil {
			th.calls = th.calls[:at]
			vm.scratch.release(f)
			return args
		}
	}
}

// bind stores the arguments in the parameters.
func (f *frame) bind(args []Value) {
	p := f.fn.code
	for i, v := range p.params {
		var arg Value
		if i < len(args) {
			arg = args[i]
		}
		f.declare(v, arg)
	}
	if !p.vararg {
		return
	}
	if len(args) > len(p.params) {
		f.va = args[len(p.params):]
	}
	if p.argTable != nil && (!p.argUsed || p.dotsUsed) {
		f.declare(p.argTable, nil)
	} else if p.argTable != nil {
		t := f.vm.newTable(len(f.va), 1)
		copy(t.array, f.va)
		t.setStr("n", num(float64(len(f.va))))
		f.declare(p.argTable, t)
	}
}

// declare begins the life of a local.
func (f *frame) declare(v *localVar, val Value) {
	if v.captured {
		f.vm.alloc(32)
		f.slots[v.slot] = &cell{val}
		return
	}
	f.slots[v.slot] = val
}

// protect runs fn and returns the error that it raised. handler, if not nil, is called with the error before
// the stack is unwound. It catches errors of the script only.
func (vm *VM) protect(fn func() []Value, handler func(Value) Value) (ret []Value, err *luaError) {
	vm.step(10)
	th := vm.th
	calls, goCalls, depth := len(th.calls), th.goCalls, vm.depth
	defer func() {
		switch r := recover().(type) {
		case nil:
		case *luaError:
			vm.step(100)
			if handler != nil {
				r = &luaError{vm.handled(handler, r.value)}
			}
			th.calls, th.goCalls, vm.depth = th.calls[:calls], goCalls, depth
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

// metaOf returns a metamethod of a value; nil if it has none.
func (vm *VM) metaOf(v Value, event string) Value {
	var mt *Table
	switch v := v.(type) {
	case *Table:
		mt = v.meta
	case string:
		mt = vm.stringMeta
	}
	if mt == nil {
		return nil
	}
	return mt.getStr(event)
}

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
	status string // suspended, running, normal, dead
	in     []Value
	next   func() ([]Value, bool)
	stop   func()
	err    any // what ended it: *luaError, or a panic to pass on
	yield  func([]Value) bool
	base   int // goCalls of its thread when it was resumed
}

// killed is the panic that unwinds a coroutine of endCoroutines.
type killed struct{}

func (vm *VM) newCoroutine(fn *Function) *Coroutine {
	vm.alloc(4096)
	vm.step(400)
	vm.ids++
	co := &Coroutine{id: vm.ids, fn: fn, status: "suspended"}
	co.th.co = co
	co.next, co.stop = iter.Pull(iter.Seq[[]Value](func(yield func([]Value) bool) {
		defer func() {
			if r := recover(); r != nil {
				if _, isKill := r.(killed); !isKill {
					co.err = r
				}
			}
		}()
		co.yield = yield
		out := vm.call(co.fn, co.in)
		co.status = "dead"
		yield(out)
	}))
	vm.running = append(vm.running, co)
	return co
}

// resume continues a coroutine. ok false: ret is the error value.
func (vm *VM) resume(co *Coroutine, args []Value) (ret []Value, ok bool) {
	if co.status != "suspended" {
		return []Value{"cannot resume " + adjective(co.status) + " coroutine"}, false
	}
	before, depth := vm.th, vm.depth
	if before.goCalls >= goCallsMax {
		return []Value{"C stack overflow"}, false
	}
	if before.co != nil {
		before.co.status = "normal"
	}
	vm.step(50)
	co.status, co.in = "running", args
	co.th.goCalls = before.goCalls + 1
	co.base = co.th.goCalls
	vm.th = &co.th
	ret, more := co.next()
	vm.th, vm.depth = before, depth
	if before.co != nil {
		before.co.status = "running"
	}
	if !more || co.err != nil {
		co.status = "dead"
		if e, isError := co.err.(*luaError); isError {
			return []Value{e.value}, false
		}
		if co.err != nil {
			panic(co.err)
		}
	}
	if co.status == "running" {
		co.status = "suspended"
	}
	return ret, true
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
	co := vm.th.co
	if co == nil {
		vm.throw("attempt to yield from outside a coroutine")
	}
	if vm.th.goCalls > co.base {
		vm.throw("attempt to yield across metamethod/C-call boundary")
	}
	if !co.yield(values) {
		panic(killed{})
	}
	return co.in
}
