package lua

// scratch is the memory of a run's first tables and lists, which are all that most scripts have. The next run uses it
// again: nothing that a script has made outlives it. What it costs in steps and bytes is the same as on the heap.
type scratch struct {
	tables arena[Table]
	values arena[Value]
	nodes  arena[node]
	frames []*frame // of calls that have returned, cleared
	calls  [4]callInfo
	main   Function
}

// arena hands out pieces of one array, and new memory when that is used up.
type arena[T any] struct {
	all  []T
	used int
}

// take returns n zero elements.
func (b *arena[T]) take(n int) []T {
	from := b.used
	if n > len(b.all)-from {
		return make([]T, n)
	}
	b.used += n
	return b.all[from:b.used:b.used]
}

func (b *arena[T]) reset() {
	clear(b.all[:b.used])
	b.used = 0
}

// begin must come after the libraries were made, which stay.
func (s *scratch) begin() {
	s.tables.all, s.values.all, s.nodes.all = make([]Table, 16), make([]Value, 256), make([]node, 32)
}

func (s *scratch) reset() {
	s.tables.reset()
	s.values.reset()
	s.nodes.reset()
	clear(s.calls[:])
	s.main = Function{}
}

// framesMax is how many frames are kept for later calls.
const framesMax = 32

func (vm *VM) newFrame(fn *Function) (f *frame) {
	if s := &vm.scratch; len(s.frames) > 0 {
		f, s.frames = s.frames[len(s.frames)-1], s.frames[:len(s.frames)-1]
	} else {
		f = &frame{vm: vm}
	}
	if n := fn.code.slots; n <= cap(f.slots) {
		f.slots = f.slots[:n]
	} else {
		f.slots = make([]Value, n)
	}
	f.fn, f.line = fn, fn.code.line
	return f
}

// release keeps a frame for another call. Nothing refers to it: closures have cells.
func (s *scratch) release(f *frame) {
	if len(s.frames) < framesMax {
		clear(f.slots)
		*f = frame{vm: f.vm, slots: f.slots}
		s.frames = append(s.frames, f)
	}
}
