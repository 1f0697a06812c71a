package client

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

func TestURLsSetTheOptions(t *testing.T) {
	for addrs, want := range map[string]string{
		"a:1 b:redis":                       "[a:1 b:redis] user word 5 false",
		"redis://a":                         "[a:6379] user word 5 false",
		"redis://app:se%2Fcret@a:1/0 b:2":   "[a:1 b:2] app se/cret 0 false",
		"rediss://:x@[::1]/2 rediss://:x@b": "[[::1]:6379 b:6379] user x 2 true",
		"redis://:x@a redis://:y@b":         "the URL of b:6379 has another",
		"redis://a/0 redis://b/1":           "the URL of b:6379 has another",
		"a:1 http://b":                      "address 2: invalid address",
	} {
		o := Options{Username: "user", Password: "word", DB: 5}
		hosts, err := o.takeURLs(strings.Fields(addrs))

		got := fmt.Sprintln(hosts, o.Username, o.Password, o.DB, o.TLS != nil)
		if err != nil {
			got = err.Error()
		}
		if !strings.HasPrefix(got, want) {
			t.Errorf("%s: got %s, want %s", addrs, got, want)
		}
	}
}

func TestSingleWordInAURLIsThePasswordUnlessTheOptionsHaveOne(t *testing.T) {
	for password, want := range map[string]string{"": ":word", "option": "word:option"} {
		o := Options{Password: password}
		if _, err := o.takeURLs([]string{"redis://word@a"}); err != nil || o.Username+":"+o.Password != want {
			t.Errorf("got the login %s:%s and %v, want %s", o.Username, o.Password, err, want)
		}
	}
}

func TestRefusedLoginIsNotRetried(t *testing.T) {
	for _, once := range []bool{false, true} {
		var isChanged atomic.Bool
		peer := startPeer(t, newPeerStore(), func(name string) string {
			if name == "AUTH" && isChanged.Load() {
				return "-WRONGPASS invalid username-password pair\r\n"
			}
			return ""
		})
		opt := Options{Password: "old", Once: once}
		c := dialPeers(t, opt, peer)
		isChanged.Store(true)
		c.pool.leave(0)

		_, ofDial := Dial(t.Context(), []string{peer.addr()}, opt)
		_, ofDo := c.Do(t.Context(), "SET", "k", 1)
		_, ofPipeline := c.Pipeline(t.Context(), []any{"SET", "k", 1})
		for _, err := range []error{ofDial, ofDo, ofPipeline} {
			var reply ReplyError
			if !errors.As(err, &reply) || reply.Code() != "WRONGPASS" || errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("got %v, want WRONGPASS without a timeout", err)
			}
		}
	}
}

func TestLoginIsRetriedAfterATemporaryError(t *testing.T) {
	for _, reply := range []string{"-LOADING\r\n", "-BUSY\r\n", "-ERR max number of clients reached\r\n"} {
		var logins atomic.Int32
		dialPeers(t, Options{Password: "word"}, startPeer(t, newPeerStore(), func(name string) string {
			if name == "AUTH" && logins.Add(1) == 1 {
				return reply
			}
			return ""
		}))

		if n := logins.Load(); n < 2 {
			t.Errorf("%q: %d logins, want a second one", reply, n)
		}
	}
}

func TestPasswordIsNeverPrinted(t *testing.T) {
	opt := Options{Password: "secret"}
	c := dialPeers(t, opt, startPeer(t, newPeerStore(), nil))
	withoutAuth := startPeer(t, newPeerStore(), func(string) string {
		return "-ERR unknown command 'AUTH', with args beginning with: 'default' 'secret'\r\n"
	})

	_, err := c.Do(t.Context(), "ACL", "SETUSER", []string{">secret"})
	values := []any{opt, &opt, c, err}
	for _, addr := range []string{"redis://:secret@" + withoutAuth.addr(), "redis://app:secret", "http://:secret@a"} {
		_, err := Dial(t.Context(), []string{addr}, Options{})
		values = append(values, err)
	}

	for _, v := range values {
		var out strings.Builder
		fmt.Fprintf(&out, "%v %+v %#v", v, v, v)
		slog.New(slog.NewJSONHandler(&out, nil)).Info("", "value", v)
		if v == nil || strings.Contains(out.String(), "secret") {
			t.Errorf("%T prints as %s", v, &out)
		}
	}
}

func TestNamedByteSlicesAreArguments(t *testing.T) {
	type document []byte
	if word, ok := wordOf(document("{}")); word != "{}" || !ok {
		t.Errorf("got %q, %t", word, ok)
	}
	if word, ok := wordOf([]int{1}); ok {
		t.Errorf("a slice of numbers is sent as %q", word)
	}
}

func TestArgumentsOfAllNumericTypes(t *testing.T) {
	type userID int32
	words, err := appendWords(nil, []any{int8(-8), int16(16), userID(32), uint(1), byte(8), uint16(16), uint32(32),
		uint64(math.MaxUint64), time.March, float32(0.1)})
	if want := "-8 16 32 1 8 16 32 18446744073709551615 3 0.1"; err != nil || strings.Join(words, " ") != want {
		t.Errorf("got %v, %v; want %s", words, err, want)
	}

	for _, arg := range []any{nil, time.Second, true} {
		if words, err := appendWords(nil, []any{arg}); err == nil {
			t.Errorf("%T is sent as %q", arg, words)
		}
	}
}
