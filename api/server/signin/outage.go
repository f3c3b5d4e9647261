package signin

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"sync/atomic"
)

// outageTracker is a transport that remembers whether its latest request has failed.
type outageTracker struct {
	*http.Transport
	failed atomic.Pointer[url.URL]
}

// RoundTrip implements http.RoundTripper.
func (o *outageTracker) RoundTrip(r *http.Request) (*http.Response, error) {
	resp, err := o.Transport.RoundTrip(r)
	switch {
	case err == nil && resp.StatusCode < http.StatusInternalServerError:
		o.failed.Store(nil)
	case !errors.Is(r.Context().Err(), context.Canceled): // otherwise, the user has left
		o.failed.Store(new(*r.URL))
	}
	return resp, err
}

// recheck ends the outage if the URL that failed responds to a request without credentials.
func (o *outageTracker) recheck(ctx context.Context) {
	failed := o.failed.Load()
	if failed == nil {
		return
	}
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, failed.String(), http.NoBody)
	if err != nil {
		return
	}
	resp, err := o.Transport.RoundTrip(r)
	if err != nil {
		return
	}
	_ = resp.Body.Close() // only the status matters
	if resp.StatusCode < http.StatusInternalServerError {
		o.failed.CompareAndSwap(failed, nil)
	}
}

// Unavailable returns the names of the providers whose latest request got no response or a server error.
func (s *SignIn) Unavailable() (names []string) {
	for _, info := range s.infos {
		if s.providers[info.Name].outage.failed.Load() != nil {
			names = append(names, info.Name)
		}
	}
	return names
}

// Recheck contacts the unavailable providers, so that an outage ends even if no user logs in.
func (s *SignIn) Recheck(ctx context.Context) {
	for _, p := range s.providers {
		ctx, cancel := context.WithTimeout(ctx, s.timeout)
		p.outage.recheck(ctx)
		cancel()
	}
}
