package core

import (
	"strconv"
	"testing"
)

func TestScriptTakesTheNumberOfReceiversFromTheLog(t *testing.T) {
	n := newNode(t)
	var receivers Receivers
	receivers.Add([]byte("news"), 3, 2)
	for i := range 2 * receiversMax {
		receivers.Add([]byte(strconv.Itoa(i)), 1, 0)
	}
	script := args("EVAL return{redis.call('publish',KEYS[1],1),redis.call('spublish',KEYS[1],1)," +
		"redis.call('publish','other',1)} 1 news")
	n.batch.NoteReceivers(&receivers)
	n.batch.Command(0, script)
	n.batch.Command(0, script) // The noted number of receivers applies only to the first command.
	if changes, err := Changes(n.batch.Bytes()); err != nil || len(changes) != 2 || changes[0].User != "" {
		t.Errorf("the entry is described as %v, with the error %v", changes, err)
	}
	if size := n.batch.Size(); size > receiversMax*receiversSize+300 {
		t.Errorf("the batch has %d bytes", size)
	}
	n.apply()
	if got, want := string(n.reply.out), "*3\r\n:3\r\n:2\r\n:0\r\n*3\r\n:0\r\n:0\r\n:0\r\n"; got != want {
		t.Errorf("the replies are %q, want %q", got, want)
	}
	n.batch.NoteReceivers(&receivers)
	if n.batch.Size() != 0 {
		t.Error("a script without subscribers has a note")
	}
}
