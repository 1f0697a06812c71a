package process

import (
	"fmt"
	"net"
	"runtime"
	"testing"
)

func TestPortStaysReservedWhileItsNodeIsDown(t *testing.T) {
	port, err := FreePort()
	if err != nil {
		t.Fatal(err)
	}
	l, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", port))
	if err != nil {
		t.Fatal(err)
	}
	l.Close()
	runtime.GC()
	if Reserve(port) == nil {
		t.Errorf("port %d is handed out again", port)
	}
}
