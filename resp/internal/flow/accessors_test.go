package flow

// Refuses reports whether a condition that Gate.Check has returned refuses the request. Otherwise it holds the request.
func (c Conditions) Refuses() bool { return c&refusing != 0 }
