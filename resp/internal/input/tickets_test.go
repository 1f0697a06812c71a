package input

import "testing"

func TestBulkyUploadsOfAShardAreReceivedOneAtATime(t *testing.T) {
	c := Conditions{Free: 60 << 20, LargestMax: 1 << 30}
	var nodes [4]Uploads // The last node belongs to another shard.
	var uploads [4]Upload
	for i := range nodes {
		nodes[i].Self = func() (uint64, uint64, bool) { return uint64(i / 3), uint64(i), false }
		nodes[i].Send = func(message []byte) {
			for j := 1; j < len(nodes); j++ {
				if err := nodes[(i+j)%len(nodes)].Learn(message, c.Now); err != nil {
					t.Fatal(err)
				}
			}
		}
		uploads[i].Memory = 40 << 20
		nodes[i].Begin(&uploads[i], nil, false)
	}
	expect := func(when string, want ...bool) {
		t.Helper()
		for i := range nodes {
			if got := nodes[i].Admits(&uploads[i], c); got != want[i] {
				t.Errorf("%s: node %d admits its upload: %v", when, i, got)
			}
		}
	}
	expect("before the tickets have settled", false, false, false, false)
	c.Now += ticketSettle
	expect("at first", true, false, false, true)
	nodes[0].End(&uploads[0])
	uploads[0] = Upload{Request: uploads[0].Request}
	nodes[0].Begin(&uploads[0], nil, false)
	expect("after the first upload", false, true, false, true)
	c.Now += ticketLife
	expect("when the second upload never ends", true, true, true, true)
}
