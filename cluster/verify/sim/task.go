package sim

import (
	"iter"
	"slices"
	"sync"
	"time"
)

// task is a coroutine that stands in for a goroutine of a node. It is resumed after each turn of the event loop, and
// when its input arrives.
type task struct {
	resume func() (struct{}, bool)
	yield  func(struct{}) bool
}

// tasks holds the coroutines of one simulated process.
type tasks struct {
	all     []*task
	running *task
	due     bool // an event that resumes the tasks is scheduled
}

// Go implements node.Sources.
func (p *proc) Go(f func()) {
	t := &task{}
	t.resume, _ = iter.Pull(func(yield func(struct{}) bool) {
		t.yield = yield
		f()
	})
	p.tasks.all = append(p.tasks.all, t)
	p.wakeTasks()
}

// inTask runs work in a new coroutine, and then posts done to the event loop.
func (p *proc) inTask(work, done func()) {
	p.Go(func() {
		work()
		p.post(done)
	})
}

// Wait implements node.Sources.
func (p *proc) Wait(c *sync.Cond) {
	c.L.Unlock()
	p.wait()
	c.L.Lock()
}

// wait suspends the calling coroutine until the process's tasks are next resumed.
func (p *proc) wait() { p.tasks.running.yield(struct{}{}) }

// sleep suspends the calling coroutine for the duration d, or until the given condition holds.
func (p *proc) sleep(d time.Duration, over func() bool) {
	end := p.w.now + d
	p.w.at(end, p.wakeTasks)
	for p.w.now < end && !over() {
		p.wait()
	}
}

// wakeTasks resumes the tasks soon.
func (p *proc) wakeTasks() {
	if p.tasks.due || len(p.tasks.all) == 0 {
		return
	}
	p.tasks.due = true
	p.w.after(10*time.Microsecond, func() {
		p.tasks.due = false
		if p.paused == 0 {
			p.runTasks()
		}
	})
}

func (p *proc) runTasks() {
	for _, t := range slices.Clone(p.tasks.all) {
		p.tasks.running = t
		if _, goesOn := t.resume(); !goesOn {
			p.tasks.all = slices.DeleteFunc(p.tasks.all, func(o *task) bool { return o == t })
		}
	}
}

// endTasks resumes the process's coroutines until all have returned, and fails the run if some never do. The caller
// must first close everything that they wait for.
func (p *proc) endTasks() {
	for range 100 {
		if len(p.tasks.all) == 0 {
			return
		}
		p.runTasks()
	}
	p.w.failf("node %d: %d tasks do not end with the process", p.i, len(p.tasks.all))
}
