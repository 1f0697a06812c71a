package load

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/torture/process"
	respclient "github.com/laurocaetano/foxtail/resp/client"
)

const (
	jobList, jobSet = "{jobs}:list", "{jobs}:set"
	jobProducers    = 2
	jobWorkers      = 12
	jobsPerPush     = 4
)

// jobs records what has become of each job (L12). A job is named by its index.
type jobs struct {
	mu  sync.Mutex
	all []job
	// abandoned counts the pops for whose replies the workers have stopped waiting. Each may have taken one job, which
	// then was written to a socket that nobody read.
	abandoned int
}

type job struct {
	isAcknowledged bool
	isReceived     bool
}

// produce runs a client that pushes its share of Options.Jobs, until Stop.
func (l *Load) produce(id int) {
	c := l.newClient(id)
	defer c.close()
	every := time.NewTicker(jobProducers * jobsPerPush * time.Second / time.Duration(l.opt.Jobs))
	defer every.Stop()
	for ; !l.stopped(); <-every.C {
		first := l.jobs.add()
		command := []string{"LPUSH", jobList}
		isSorted := c.rng.IntN(3) == 0
		if isSorted {
			command = []string{"ZADD", jobSet}
		}
		for n := first; n < first+jobsPerPush; n++ {
			// For ZADD, the job's number is both the score and the member.
			if isSorted {
				command = append(command, strconv.Itoa(n))
			}
			command = append(command, strconv.Itoa(n))
		}
		_, o := c.do(command...)
		l.count(true, o)
		if o == done {
			l.jobs.acknowledge(first)
		}
	}
}

// add adds the jobs of one push, and returns the first.
func (x *jobs) add() (first int) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.all = append(x.all, make([]job, jobsPerPush)...)
	return len(x.all) - jobsPerPush
}

func (x *jobs) acknowledge(first int) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for n := first; n < first+jobsPerPush; n++ {
		x.all[n].isAcknowledged = true
	}
}

// workOnJobs runs a worker, until Stop. The worker waits longer for a reply than a fault lasts, so that it reads each
// job that a node writes to its socket.
func (l *Load) workOnJobs(id int) {
	c := l.newClient(id)
	defer c.close()
	c.timeout = process.WaitMax
	command := []string{"BRPOP", jobList, "0.5"}
	if id%3 == 0 {
		command = []string{"BZPOPMIN", jobSet, "0.5"}
	}

	for !l.stopped() {
		began := time.Now()
		v, o := c.do(command...)
		switch {
		case o == done && !v.Null:
			l.receiveJob(v)
		case o == done:
		case time.Since(began) >= c.timeout:
			l.jobs.mu.Lock()
			l.jobs.abandoned++
			l.jobs.mu.Unlock()
		default:
			// These errors end a Celery or RQ worker, so a node closes the connection, unless another shard fails.
			code, _, _ := strings.Cut(v.Str, " ")
			if !l.opt.Moves && slices.Contains([]string{"MASTERDOWN", "UNCERTAIN", "UNBLOCKED"}, code) {
				l.problem("L12: a worker gets an error that ends its process: %s", v.Str)
			}
			c.close()
			l.pause(10 * time.Millisecond)
		}

		if c.rng.IntN(25) == 0 {
			c.close() // The next pop picks a node again, so that a restarted node gets workers.
		}
	}
}

// receiveJob records the job in a reply to BRPOP or BZPOPMIN, whose second element is the job's number. It reports
// unknown jobs and forbidden repeats (L12).
func (l *Load) receiveJob(reply respclient.Value) {
	l.jobs.mu.Lock()
	defer l.jobs.mu.Unlock()
	n, err := -1, error(nil)
	if len(reply.Elems) >= 2 {
		n, err = strconv.Atoi(reply.Elems[1].Str)
	}
	if err != nil || n < 0 || n >= len(l.jobs.all) {
		l.problem("L12: a worker gets %v, which nobody has pushed", reply)
		return
	}
	j := &l.jobs.all[n]
	if !j.isReceived {
		j.isReceived = true
		l.plus(&l.report.Jobs)
		return
	}
	l.plus(&l.report.JobsRepeated)
	if l.opt.AtMostOnce {
		l.problem("L12: job %d reaches two workers, although pop-delivery is at-most-once", n)
	}
}

// verifyJobs counts the acknowledged jobs that no worker has received and that are not in their queues. Under
// at-least-once, it waits for such jobs to return, and reports those that do not.
func (l *Load) verifyJobs(c *client) error {
	var lost []int
	for began := time.Now(); ; time.Sleep(process.PollInterval(time.Since(began))) {
		var err error
		if lost, err = l.missingJobs(c); err != nil {
			return err
		}
		// Each pop whose reply a worker has stopped waiting for can explain one missing job.
		if l.opt.AtMostOnce || len(lost) <= l.jobs.abandoned {
			break
		}
		if time.Since(began) > process.WaitMax {
			// The log's time stands still after a clock that was ahead, and so the copies stay.
			if info, _ := c.do("INFO", "stats"); !l.moved.Load() || strings.Contains(info.Str, "pop_copies:0\r") {
				l.problem("L12: %d acknowledged jobs are lost, such as %v", len(lost), lost[:min(len(lost), 10)])
			}
			break
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.report.JobsLost = len(lost)
	return nil
}

// missingJobs returns the acknowledged jobs that are neither received nor queued. REQUIRES: the workers have stopped.
func (l *Load) missingJobs(c *client) (missing []int, err error) {
	queued := map[string]bool{}
	for _, read := range [][]string{{"LRANGE", jobList, "0", "-1"}, {"ZRANGE", jobSet, "0", "-1"}} {
		v, o := c.do(read...)
		if o != done {
			return nil, fmt.Errorf("%s %s: %s", read[0], read[1], v.Str)
		}
		for _, element := range v.Elems {
			queued[element.Str] = true
		}
	}
	for n, j := range l.jobs.all {
		if j.isAcknowledged && !j.isReceived && !queued[strconv.Itoa(n)] {
			missing = append(missing, n)
		}
	}
	return missing, nil
}
