package resp

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"
)

func TestClientFilters(t *testing.T) {
	h := newHarness(t)
	a := h.dial()
	a.sendPipeline("CLIENT SETNAME a|CLIENT SETINFO lib-name fox|CLIENT SETINFO lib-ver 1|SELECT 2|CLIENT CAPA redirect")
	h.runUntilIdle(a)
	h.now.Mono += 10 * time.Second
	b, me := h.dial(), h.dial()
	b.sock.remote = "[::1]:5"
	b.sendPipeline("CLIENT SETNAME b|SUBSCRIBE news")
	h.runUntilIdle(b)
	me.do("CLIENT", "SETNAME", "me")
	names := regexp.MustCompile(` name=(\w+)`)
	for filter, want := range map[string]string{
		"NAME a": "a", "NOT-NAME a": "b me", "LIB-NAME fox LIB-VER 1": "a", "LIB-NAME fox LIB-VER 2": "",
		"DB 2": "a", "NOT-DB 2 SKIPME yes": "b", "CAPA r": "a", "NOT-CAPA r": "b me", "IP ::1": "b",
		"NOT-IP 127.0.0.1": "b", "FLAGS P": "b", "FLAGS PN": "", "NOT-FLAGS N": "b", "IDLE 10": "a", "MAXAGE 11": "",
		"TYPE primary": "", "NOT-TYPE normal": "b", "USER default": "a b me", "NOT-USER default": "",
		"NAME a NAME b": "b", "ADDR [::1]:5": "b", "NOT-LADDR 127.0.0.1:6379": "",
		fmt.Sprint("ID ", a.id, " ", b.id, " DB 0"): "b", fmt.Sprint("NOT-ID ", a.id, " ", b.id): "me",
	} {
		var got []string
		for _, m := range names.FindAllStringSubmatch(me.do(strings.Fields("CLIENT LIST "+filter)...), -1) {
			got = append(got, m[1])
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%s: got %v, want %s", filter, got, want)
		}
	}
	for filter, want := range map[string]string{
		"NAME a DB": "syntax error", "NOT-IDLE 1": "syntax error", "SKIPME x": "syntax error",
		"IDLE 0": "idle should be greater than 0", "NOT-DB 99": "NOT-DB number should be between 0 and 15",
		"FLAGS Z": "Unknown flags found in the provided filter: Z", "NOT-USER x": "No such user 'x'",
	} {
		me.expect("-ERR "+want+"\r\n", strings.Fields("CLIENT LIST "+filter)...)
		me.expect("-ERR "+want+"\r\n", strings.Fields("CLIENT KILL "+filter)...)
	}
	me.expect(":1\r\n", "CLIENT", "KILL", "NOT-NAME", "a")
	if a.sock.closed || !b.sock.closed || me.sock.closed {
		t.Errorf("closed: a %v, b %v, the one that asks %v", a.sock.closed, b.sock.closed, me.sock.closed)
	}
}
