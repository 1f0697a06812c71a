package core

import "testing"

func TestXreadLimitsComeAtLevel4(t *testing.T) {
	n := newNode(t)
	for _, line := range []string{"XREAD MAXCOUNT 1 STREAMS s 0", "XREAD MAXSIZE 1 STREAMS s 0"} {
		n.reply.out = nil
		n.batch.Command(0, args(line))
		n.batch.SetLevel(3)
		n.apply()
		if string(n.reply.out) != "-ERR syntax error\r\n" {
			t.Errorf("level 3: %s: %q", line, n.reply.out)
		}
	}
}
