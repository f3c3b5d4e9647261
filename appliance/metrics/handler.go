package metrics

import (
	"crypto/sha256"
	"crypto/subtle"
	"log/slog"
	"net/http"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"cryptoserve/engine/sensitive"
)

// maxConcurrentScrapes limits concurrent scrapes; further ones get status 503.
const maxConcurrentScrapes = 2

// Config configures a Handler.
type Config struct {
	Read func() *Snapshot
	// Token returns the bearer token that scrapers must present. If nil, no authentication is required.
	Token func() (sensitive.Bytes, error)
	Log   *slog.Logger
}

// Handler serves GET /metrics.
func Handler(c Config) http.Handler {
	registry := prometheus.NewRegistry()
	registry.MustRegister(newCollector(c.Read), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{Namespace: strings.TrimSuffix(Prefix, "_")}))
	show := promhttp.HandlerFor(registry, promhttp.HandlerOpts{
		ErrorLog: errorLogger{c.Log}, MaxRequestsInFlight: maxConcurrentScrapes, Timeout: 10 * time.Second,
		DisableCompression: true, // compression would dominate the cost of a scrape
	})
	mux := http.NewServeMux()
	mux.HandleFunc("GET /metrics", func(w http.ResponseWriter, r *http.Request) {
		if c.Token != nil {
			token, err := c.Token()
			if err != nil {
				c.Log.Error("failed to read metrics token file; rejecting scrapes", "error", err)
				http.Error(w, "cannot read metrics.token_file; see the node's log", http.StatusServiceUnavailable)
				return
			}
			good := hasToken(r, token)
			token.Destroy()
			if !good {
				w.Header().Set("WWW-Authenticate", `Bearer realm="cryptoserve metrics"`)
				http.Error(w, "send the token from metrics.token_file in the header Authorization: Bearer TOKEN", http.StatusUnauthorized)
				return
			}
		}
		show.ServeHTTP(w, r)
	})
	return mux
}

// hasToken reports whether r presents the bearer token. The comparison takes constant time.
func hasToken(r *http.Request, token sensitive.Bytes) bool {
	scheme, presented, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	want, got := sha256.Sum256(token.Reveal()), sha256.Sum256([]byte(strings.TrimLeft(presented, " ")))
	return strings.EqualFold(scheme, "Bearer") && subtle.ConstantTimeCompare(want[:], got[:]) == 1
}

type errorLogger struct{ log *slog.Logger }

// Println implements promhttp.Logger.
func (f errorLogger) Println(v ...any) { f.log.Error("failed to serve metrics", "error", v) }
