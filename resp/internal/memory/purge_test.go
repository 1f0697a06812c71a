package memory

import "testing"

func TestPurgesDuringACollectionShareOneMoreCollection(t *testing.T) {
	var p purger
	began, mayEnd := make(chan bool), make(chan bool)
	free := func() {
		began <- true
		<-mayEnd
	}
	p.request(free)
	<-began
	started := 0
	for range 1000 {
		if p.request(free) {
			started++
		}
	}
	close(mayEnd)
	if started != 1 {
		t.Fatalf("1000 requests started %d goroutines, want 1", started)
	}
	<-began
}
