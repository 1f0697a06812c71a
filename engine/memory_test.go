package engine

// testLimit has a ceiling of 33.125 MiB.
var testLimit = MemoryLimit{Bytes: 1 << 20}

// limited applies one entry with a memory limit.
func (n *node) limited(limit MemoryLimit, fill func(b *BatchWriter)) string {
	n.t.Helper()
	return n.entry(func(b *BatchWriter) {
		b.LimitMemory(limit)
		fill(b)
	})
}

func pipelineOf(lines ...string) func(b *BatchWriter) {
	return func(b *BatchWriter) {
		for _, line := range lines {
			b.Command(0, args(line))
		}
	}
}

func transactionOf(lines ...string) func(b *BatchWriter) {
	return func(b *BatchWriter) { b.Exec(0, nil, queuedOf(lines...)) }
}
