package status

import (
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/resp/config"
)

func TestReadyNamesTheVariableIfNoPortAnswers(t *testing.T) {
	closed := httptest.NewServer(nil)
	closed.Close()
	_, port, err := net.SplitHostPort(closed.Listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	cfg, err := config.Load(nil, []string{"FOXTAIL_DEFAULT_HTTP_PORT=" + port, "FOXTAIL_PORT=" + port})
	if err != nil {
		t.Fatal(err)
	}

	if err := askHere(t.Context(), cfg); err == nil || !strings.Contains(err.Error(), "set FOXTAIL_HTTP_PORT") {
		t.Errorf("got %v, want an error that names FOXTAIL_HTTP_PORT", err)
	}
}

func TestReadyQueriesEndpointFromEnvironment(t *testing.T) {
	for _, serve := range []func(http.Handler) *httptest.Server{httptest.NewServer, httptest.NewTLSServer} {
		for status, want := range map[int]int{http.StatusOK: exitWell, http.StatusServiceUnavailable: exitFailure} {
			s := serve(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if r.URL.Path != "/readyz" {
					t.Errorf("it asks for %s", r.URL)
				}
				w.WriteHeader(status)
			}))
			defer s.Close()
			_, port, err := net.SplitHostPort(s.Listener.Addr().String())
			if err != nil {
				t.Fatal(err)
			}
			t.Setenv("FOXTAIL_HTTP_PORT", port)
			t.Setenv("FOXTAIL_PORT", port)
			t.Setenv("FOXTAIL_HTTP_BIND", "* -::*")
			if got := Command([]string{"--ready"}); got != want {
				t.Errorf("%s replies %d: exit code %d, want %d", s.URL, status, got, want)
			}
		}
	}
}
