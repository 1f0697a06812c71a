package resp

// What a client relies on must not get lost with the power, whatever appendfsync says: that it holds a lock. If the entry that has given the
// lock is not on the disks of most nodes by then (engine.OnPromise), the client's replies wait for another entry that is.
type promises struct {
	waiting  []*Conn // a connection stands here once for each promise
	underWay bool    // the entry that they wait for
	served   *Conn   // whose blocked call was served last; nil: another node's
}

// onPromise holds back the replies of the client whose call makes the promise.
func (s *Server) onPromise(served bool) {
	c := s.caller
	if served {
		c = s.promises.served
	}
	if c != nil && !c.closed {
		c.promises++
		s.promises.waiting = append(s.promises.waiting, c)
	}
}

func (s *Server) mustKeepPromises() bool {
	return len(s.promises.waiting) > 0 && !s.promises.underWay && s.now.Mono >= s.retryAt
}

// keepPromises makes the batch the entry that replies wait for.
func (s *Server) keepPromises() {
	if s.mustKeepPromises() {
		s.promises.underWay = true
		s.batch.keeps = len(s.promises.waiting)
		s.batch.enc.Sync()
	}
}

// endPromises lets the replies go that have waited for this batch. If it has failed, another one follows.
func (b *Batch) endPromises(failed bool) {
	if b.keeps == 0 {
		return
	}
	p, kept := &b.srv.promises, b.keeps
	p.underWay, b.keeps = false, 0
	if failed {
		b.srv.retryAt = b.srv.now.Mono + retryPause
		return
	}
	for _, c := range p.waiting[:kept] {
		c.promises--
		c.queueFlush()
	}
	left := copy(p.waiting, p.waiting[kept:])
	clear(p.waiting[left:])
	p.waiting = p.waiting[:left]
}
