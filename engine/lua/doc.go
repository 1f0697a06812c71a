// Package lua runs the scripts of EVAL and FUNCTION: Lua 5.1 as in Redis, in a sandbox that
// limits work and memory. It knows no commands and no keys: a script calls a Host, and its result
// goes to a Reply.
//
//	p, err := lua.Compile("user_script", "return redis.call('get', KEYS[1])")
//	vm := lua.New()
//	vm.Run(p, lua.Run{Name: sha, Keys: keys}, host, reply)
//
// # Where things are
//
//   - lex.go, parse.go and ast.go turn source into a syntax tree, and compile*.go the tree into Go
//     closures; weight.go prices the tree; registers.go and builtin.go save type checks and lookups.
//   - ops.go has the operators; vm.go has the limits and errors; call.go has calls and the stack;
//     coroutine.go has coroutines; table*.go is Lua's table.
//   - scratch.go and box.go have the memory of a run; library.go keeps loaded libraries for FCALL.
//   - lib_*.go, pattern.go, format.go: base, table, string, math, coroutine, os.
//   - json_*.go, msgpack.go, struct.go, bit.go: cjson, cmsgpack, struct, bit.
//   - redis.go has the functions of redis.*; reply.go converts between replies and Lua values;
//     program.go has what the engine calls.
//
// # Why not gopher-lua
//
// In yuin/gopher-lua (1.1.2), one instruction can do unbounded work: t[50000000] = 1 allocates
// that many elements, and so may .. and # take any time and memory. A script could stop every
// replica at the same entry of the log, and a caller can't prevent it: a limit on instructions does
// not help against a single one. Here each operation pays for its work before it does it.
//
// Its other faults could be repaired from outside: closures lose their shared variables after pcall
// has caught an error, and there is no limit on steps. But conversions of numbers that depend on the
// processor, addresses in texts, and the wording of errors would also have needed changes inside.
//
// # Determinism
//
// Effects and reply of a script depend on nothing but the program, its arguments and the host.
// Tables have the layout of Lua's ltable.c, so that pairs, # and cjson.encode give the same results
// as in Redis. Keys that are tables or functions are hashed by the order of their creation, not by
// address. The host seeds math.random, and os.clock counts steps. Nothing is left after a run: each
// FCALL sees the variables of a library as its code has set them, while Redis keeps their changes.
//
// math.exp, math.log and others come from package exactmath, with the same bits on every processor.
//
// # Limits
//
// A run has a budget of stepsMax steps and bytesMax bytes. Tables, strings, calls of the
// database and work inside the libraries count, too. When it is spent, the host may let the run go on
// (Host.Unbounded). Otherwise the run ends, which pcall can't catch, and its earlier writes stay, as after
// any error. Prices are part of the log's meaning: no shortcut or cache may change them, and
// TestStepAndMemoryCostsMatchRecordedValues holds them to testdata/prices.txt.
//
// The package starts no goroutine of its own. Coroutines use iter.Pull, which switches stacks, so
// that only one of them runs at a time.
package lua
