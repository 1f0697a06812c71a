package audit

import "testing"

func TestOnlyALoadingNodeMayRefuseItsStatus(t *testing.T) {
	for text, isAccepted := range map[string]bool{"LOADING the data": true, "MASTERDOWN no leader": false} {
		refused := &Request{Reply: NotReady(text)}
		o := outcomes{nodes: []Node{{Shard: 1}}, all: []access{{shard: 1, get: refused, set: refused}}}
		err := contradiction(o, []statement{{ping: refused, readyz: refused, status: refused}})
		if (err == nil) != isAccepted {
			t.Errorf("the refusal %q gives the result %v", text, err)
		}
	}
}
