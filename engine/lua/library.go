package lua

import "slices"

// Each FCALL behaves, and is charged, as if it first ran its library's top-level code. That code cannot see keys,
// arguments or the host, so its result is always the same. A VM therefore runs the code once, caches the resulting
// state as an image, and undoes each call's changes to the image.

// image is the cached result of running a function library's top-level code: the registered functions, the log output
// and the budget consumed.
type image struct {
	before, after meters
	callbacks     map[string]*Function // registered functions; nil if the library cannot be cached
	logged        []logLine
	bytes         int
}

type logLine struct {
	level int
	text  string
}

// meters is a snapshot of the VM's budget and ID counters, which loading a function library depends on or changes.
type meters struct {
	steps, later, slice, bytes, unpaused, level int
	ids                                         uint32
}

func (vm *VM) meters() meters {
	return meters{vm.steps, vm.later, vm.slice, vm.bytes, vm.unpaused, vm.script.level, vm.ids}
}

const (
	imageBytesMax  = scratchBytesMax // largest cached library, in metered bytes
	imagesBytesMax = 2 * imageBytesMax
	imageOverhead  = 1 << 10
	entryOverhead  = 64 // of a registered function or a log line
)

// libraryCache holds a VM's loaded function libraries, and an undo log of the current script's changes to their tables
// and upvalues.
type libraryCache struct {
	images   map[*Program]*image
	bytes    int
	building *image

	tables []saved[Table]
	cells  []saved[cell]
}

// saved is an undo log entry: an object of a cached function library, and the original contents to restore when the
// script ends.
type saved[T any] struct {
	object   *T
	contents T
}

// ForgetPrograms drops the VM's references to programs. It changes no result, and may be called during a run.
func (vm *VM) ForgetPrograms() { vm.libraries.images, vm.libraries.bytes = nil, 0 }

// callback loads a library, and returns the function that it registers under a name; nil if there is none.
func (vm *VM) callback(p *Program, name string) *Function {
	im := vm.libraries.images[p]
	var functions []FunctionInfo
	switch {
	case im == nil || im.before != vm.meters():
		// An image is the cached result of the library's top-level code, and is valid only for the same initial budget.
		functions = vm.buildImage(p)
	case im.callbacks == nil:
		// The library is known not to be cacheable.
		functions = vm.load(p)
	default:
		// Replay the cost and the log lines of loading, so that a cache hit has the same effects as a miss.
		m := &im.after
		vm.steps, vm.later, vm.bytes, vm.unpaused, vm.ids = m.steps, m.later, m.bytes, m.unpaused, m.ids
		for _, line := range im.logged {
			vm.script.host.Log(line.level, line.text)
		}
		return im.callbacks[name]
	}

	for i := range functions {
		if functions[i].Name == name {
			return functions[i].callback
		}
	}
	return nil
}

// buildImage runs the top-level code of the function library p, caches the resulting state if possible, and returns
// the registered functions.
func (vm *VM) buildImage(p *Program) []FunctionInfo {
	cache := &vm.libraries
	im := &image{before: vm.meters()}
	memory := vm.scratch
	cache.building, vm.scratch = im, scratch{} // the image outlives the run
	defer func() { cache.building, vm.scratch = nil, memory }()

	functions := vm.load(p)
	im.after = vm.meters()
	im.bytes += vm.allocatedBytes() + len(functions)*entryOverhead

	if vm.long || im.bytes > imageBytesMax || !vm.share(functions) {
		// An image without callbacks records that the library cannot be cached.
		im.logged, im.bytes = nil, 0
	} else {
		im.callbacks = make(map[string]*Function, len(functions))
		for _, fn := range functions {
			im.callbacks[fn.Name] = fn.callback
		}
	}

	if cache.images == nil || cache.bytes+im.bytes > imagesBytesMax {
		cache.images, cache.bytes = map[*Program]*image{}, 0
	}
	cache.images[p] = im
	cache.bytes += im.bytes + imageOverhead
	return functions
}

// noteLog records a redis.log line while a function library is being cached, so that later calls can replay the line.
// At other times it does nothing.
func (c *libraryCache) noteLog(level int, text string) {
	if im := c.building; im != nil {
		im.bytes += len(text) + entryOverhead
		if im.bytes <= imageBytesMax {
			im.logged = append(im.logged, logLine{level, text})
		}
	}
}

// share marks all tables and cells that the functions can reach, so that a run saves each before changing it. It
// returns false if they reach an object that has state elsewhere, such as an iterator of string.gmatch.
func (vm *VM) share(functions []FunctionInfo) bool {
	var todo []Value
	for _, fn := range functions {
		todo = append(todo, fn.callback)
	}

	for len(todo) > 0 {
		v := todo[len(todo)-1]
		todo = todo[:len(todo)-1]
		switch v := v.(type) {
		case *Table:
			if v != nil && v.access == writable {
				v.access = shared
				todo = append(append(todo, v.meta), v.array...)
				for _, n := range v.nodes {
					todo = append(todo, n.key, n.val)
				}
			}
		case *Function:
			// A Go function with an ID above baseIDs was created during the run, so its closure may hold state.
			if v.goFn != nil && v.id > vm.baseIDs {
				return false
			}
			for _, c := range v.up {
				if !c.shared {
					c.shared, todo = true, append(todo, c.v)
				}
			}
		case *Coroutine:
			return false
		}
	}
	return true
}

// beforeWrite must be called before a script changes a table whose access is not writable. It raises an error for a
// read-only table. For a table of a cached function library, it saves the contents in the undo log and makes the table
// writable.
func (vm *VM) beforeWrite(t *Table) {
	if t.access == readOnly {
		vm.throw("Attempt to modify a readonly table")
	}
	vm.libraries.tables = append(vm.libraries.tables, saved[Table]{t, *t})
	array := vm.scratch.arrays.take(len(t.array))
	copy(array, t.array)
	t.access, t.array = writable, array
	if t.nodes != nil {
		nodes := vm.scratch.nodes.take(len(t.nodes))
		copy(nodes, t.nodes)
		t.nodes = nodes
	}
}

// saveCell records an upvalue of a cached function library in the undo log. It must be called before a script changes
// a cell that is marked as shared.
func (c *libraryCache) saveCell(up *cell) {
	c.cells = append(c.cells, saved[cell]{up, *up})
	up.shared = false
}

// restore undoes the script's changes to the tables and upvalues of a cached function library.
func (c *libraryCache) restore() { c.tables, c.cells = undo(c.tables), undo(c.cells) }

// undo restores the objects of a journal, and returns an empty journal.
func undo[T any](journal []saved[T]) []saved[T] {
	for _, s := range journal {
		*s.object = s.contents
	}
	if len(journal) > poolMax {
		return nil
	}
	return slices.Delete(journal, 0, len(journal))
}
