package web

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/laurocaetano/foxtail/resp/client"
)

// Node is what the pages tell about. Any goroutine may call it.
type Node interface {
	// Ask runs commands as for a client that has connected from an address, and returns a reply to each.
	Ask(ctx context.Context, from string, commands ...[]string) ([]client.Value, error)
	// Ready returns nil if the node serves, or else why it doesn't.
	Ready(ctx context.Context) error
}

// Disk is what a Node may implement besides.
type Disk interface {
	// DiskBytes returns how many bytes the node could write to an empty disk, or 0 if that is unknown.
	DiskBytes() int64
}

// Limits for what clients may cost. Probes and Prometheus need few connections.
const (
	scrapesMax  = 4
	requestsMax = 8 // of the console
	headerMax   = 8 << 10
	sendTime    = 5 * time.Second // for a request, and for a reply
	idleTime    = 2 * time.Minute // Prometheus keeps its connection between scrapes
	readyTime   = 900 * time.Millisecond
	scrapeTime  = 3 * time.Second
)

// NewServer returns a server of all paths. Unless mayScrape is nil, it decides whether a request may
// have the metrics.
func NewServer(n Node, log *slog.Logger, mayScrape func(*http.Request) bool) *http.Server {
	p := &pages{node: n, mayScrape: mayScrape, scrapes: make(chan struct{}, scrapesMax), requests: make(chan struct{}, requestsMax)}
	mux := http.NewServeMux()
	(&console{pages: p, token: newToken()}).register(mux)
	mux.HandleFunc("GET /livez", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "ok") })
	mux.HandleFunc("GET /readyz", p.ready)
	mux.HandleFunc("GET /metrics", p.metrics)
	return &http.Server{
		Handler: mux, ReadTimeout: sendTime, WriteTimeout: sendTime, IdleTimeout: idleTime, MaxHeaderBytes: headerMax,
		ErrorLog:  slog.NewLogLogger(log.Handler(), slog.LevelDebug),
		ConnState: new(connections).track,
	}
}

type pages struct {
	node      Node
	mayScrape func(*http.Request) bool
	scrapes   chan struct{} // has an element for each scrape under way
	requests  chan struct{} // the same for the console
}

func (p *pages) ready(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithTimeout(r.Context(), readyTime)
	defer cancel()
	if err := p.node.Ready(ctx); err != nil {
		http.Error(w, reason(err), http.StatusServiceUnavailable)
		return
	}
	fmt.Fprintln(w, "ok")
}

func reason(err error) string {
	if errors.Is(err, context.DeadlineExceeded) {
		return "the node did not reply in time: its event loop or its disk is overloaded"
	}
	return err.Error()
}

func (p *pages) metrics(w http.ResponseWriter, r *http.Request) {
	select {
	case p.scrapes <- struct{}{}:
		defer func() { <-p.scrapes }()
	default:
		http.Error(w, "too many concurrent scrapes", http.StatusServiceUnavailable)
		return
	}
	if p.mayScrape != nil && !p.mayScrape(r) {
		http.Error(w, "the metrics require a client certificate, as tls-port does", http.StatusForbidden)
		return
	}
	ctx, cancel := context.WithTimeout(r.Context(), scrapeTime)
	defer cancel()
	commands := questions
	user, password, login := r.BasicAuth()
	if login {
		if user == "" {
			user = "default"
		}
		commands = append([][]string{{"AUTH", user, password}}, questions...)
	}
	replies, err := p.node.Ask(ctx, r.RemoteAddr, commands...)
	if err != nil {
		http.Error(w, reason(err), http.StatusServiceUnavailable)
		return
	}
	for _, v := range replies[:len(commands)-len(questions)+1] { // AUTH and INFO
		if v.Kind == client.ErrorKind {
			refuse(w, client.ReplyError(v.Str))
			return
		}
	}
	registry := prometheus.NewRegistry()
	registry.MustRegister(collector(replies[len(commands)-len(questions):]))
	if disk, ok := p.node.(Disk); ok && disk.DiskBytes() > 0 {
		size := prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "foxtail_disk_size_bytes",
			Help: "Size of the disk that holds the data directory, or dir-quota if that is less.",
		})
		size.Set(float64(disk.DiskBytes()))
		registry.MustRegister(size)
	}
	promhttp.HandlerFor(registry, promhttp.HandlerOpts{}).ServeHTTP(w, r)
}

// refuse passes an error reply on.
func refuse(w http.ResponseWriter, e client.ReplyError) {
	status := http.StatusServiceUnavailable
	switch e.Code() {
	case "NOAUTH", "WRONGPASS":
		w.Header().Set("WWW-Authenticate", `Basic realm="a user that may run INFO"`)
		status = http.StatusUnauthorized
	case "NOPERM", "DENIED":
		status = http.StatusForbidden
	}
	http.Error(w, e.Error(), status)
}
