package liveness

import (
	"io"
	"strings"
	"testing"
	"time"
)

func TestOnlyNormalServicePasses(t *testing.T) {
	const ms = time.Millisecond
	for _, c := range []struct {
		usual, fifth time.Duration // the latency of most requests, and of every fifth request
		err          error         // the result of every fifth request
		want         string        // a part of the expected error; empty if the service is normal
	}{
		{10 * ms, 90 * ms, nil, ""},
		{60 * ms, 60 * ms, nil, "on average"},
		{ms, 110 * ms, nil, "took 110ms"},
		{ms, ms, io.EOF, "failed"},
	} {
		w := Watch{Bounds: Bounds{Window: time.Second, Mean: 50 * ms, Worst: 100 * ms}}
		client, now := w.Add(0, "a client"), time.Duration(0)
		err := w.Check(now)
		for i := 1; err != nil && now < 5*time.Second; i++ {
			took, failure := c.usual, error(nil)
			if i%5 == 0 {
				took, failure = c.fifth, c.err
			}
			client.Sent(now)
			now += took
			client.Done(now, failure)
			err = w.Check(now)
		}
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%+v: got %v", c, err)
		}
		client.Sent(now)
		if w.Check(now+time.Minute) == nil {
			t.Errorf("%+v: a request without a reply passes", c)
		}
	}
}
