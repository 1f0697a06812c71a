package sim

import (
	"testing"

	respclient "github.com/laurocaetano/foxtail/resp/client"
)

// In the simulator, even an ordinary command can count as a long script, so SCRIPT KILL can end a large XREAD of the
// change stream's consumer. The consumer must then keep its position and read again.
func TestConsumerRepeatsAKilledRead(t *testing.T) {
	c := consumer{asked: []string{"XREAD"}, after: "1-1"}
	killed := respclient.Value{Kind: respclient.ErrorKind, Str: "ERR Command " + killedScript + "."}
	if isTaken := c.take(killed); isTaken || c.after != "1-1" {
		t.Errorf("the reply was taken: %v, and the position is %q; want false and 1-1", isTaken, c.after)
	}
}
