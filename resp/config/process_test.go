package config

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

func TestDaemonizeRefusesAPipe(t *testing.T) {
	for _, daemonize := range []string{"yes", "no"} {
		for _, isIncluded := range []bool{false, true} {
			r, w, err := os.Pipe()
			if err != nil {
				t.Fatal(err)
			}
			defer r.Close()
			fmt.Fprintln(w, "requirepass sesame")
			w.Close()

			path := fmt.Sprint("/dev/fd/", r.Fd())
			if isIncluded {
				path = write(t, "redis.conf", "include "+path)
			}
			_, err = Load([]string{path, "--daemonize", daemonize}, nil)

			isRefused := err != nil && strings.Contains(err.Error(), "cannot read a pipe")
			if isRefused != (daemonize == "yes") {
				t.Errorf("%s with daemonize %s: the error is %v", path, daemonize, err)
			}
		}
	}
}
