package sink

import (
	"context"
	"errors"
	"regexp"
	"time"
)

const (
	// probeTimeout limits each step of a probe whose context has no earlier deadline.
	probeTimeout = 10 * time.Second
	// probeLinger is how long a collector that acknowledges nothing gets to close the connection. With TLS 1.3, it
	// rejects a client certificate only after the handshake.
	probeLinger = 300 * time.Millisecond
)

// emptyBatch matches how Splunk, Elasticsearch and Loki reject an empty batch, which they do after authentication. The
// status alone is no evidence: a proxy may also return 400 for a missing client certificate.
var emptyBatch = regexp.MustCompile(`No data|request body is required|at least one valid stream`)

// Probe connects to a collector as a sink does, but sends no record. An HTTPS collector gets an empty batch, so that it
// checks the credentials. If its response shows neither success nor failure, verified is false and err is nil.
func Probe(ctx context.Context, t Target) (verified bool, err error) {
	to, err := t.open(ctx, options{node: "probe", started: time.Now(), timeout: probeTimeout})
	if err != nil {
		return false, err
	}
	defer to.close()
	switch c := to.(type) {
	case *httpsCollector:
		if _, err = c.send(ctx, nil); errors.As(err, new(rejectedError)) {
			return emptyBatch.MatchString(err.Error()), nil
		}
	case *syslogCollector:
		select {
		case <-c.ended():
			err = c.err
		case <-time.After(probeLinger):
		}
	}
	return err == nil, err
}
