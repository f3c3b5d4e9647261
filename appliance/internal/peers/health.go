package peers

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"time"

	"cryptoserve/api/wire"
	"cryptoserve/appliance/finding"
)

const (
	sealedProbeTimeout = 750 * time.Millisecond
	maxStateBytes      = 16 << 10
)

// ServeHealth registers the RPC through which other members fetch this node's state and findings. The "local" function
// supplies them, and must not call other members.
func (s *Service) ServeHealth(local func(context.Context) (wire.NodeHealth, error)) {
	methodHealth.Handle(s, func(ctx context.Context, _ string, _ None) (wire.NodeHealth, error) { return local(ctx) })
}

// Health returns the state and findings of every other active member, including those that do not respond.
func (s *Service) Health(ctx context.Context) []wire.NodeHealth {
	return fanOut(s.Others(), func(m Member) wire.NodeHealth {
		health, err := query(ctx, s, methodHealth, m)
		api := ""
		if record := s.record(m.ID); record != nil {
			m.Name, api = record.Name, record.APIAddress()
		}
		if err != nil {
			health = explainSilence(ctx, m.ID, api)
		}
		health.ID, health.Name = m.ID, m.Name
		if health.Name == "" {
			health.Name = m.ID
		}
		return health
	})
}

// explainSilence returns the entry of a member whose health RPC failed. api is its API address, or empty if unknown.
func explainSilence(ctx context.Context, id, api string) wire.NodeHealth {
	if api != "" && claimsSealed(ctx, id, api) {
		return finding.Sealed()
	}
	return finding.Unreachable()
}

// claimsSealed asks a member's API whether it is sealed. A sealed node cannot use its node key, so it has no cluster
// port and only a temporary certificate. The request therefore carries no credential, and the unauthenticated response
// only selects which of two findings is reported.
func claimsSealed(ctx context.Context, id, api string) bool {
	ctx, cancel := context.WithTimeout(ctx, sealedProbeTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+api+"/health/state", http.NoBody)
	if err != nil {
		return false
	}
	transport := &http.Transport{
		DisableKeepAlives: true, TLSHandshakeTimeout: sealedProbeTimeout, MaxResponseHeaderBytes: maxStateBytes,
		DialContext:     (&net.Dialer{Timeout: sealedProbeTimeout}).DialContext,
		TLSClientConfig: &tls.Config{MinVersion: tls.VersionTLS12, InsecureSkipVerify: true}, // #nosec G402 -- see above
	}
	response, err := transport.RoundTrip(request) // follows no redirect
	if err != nil {
		return false
	}
	defer func() { _ = response.Body.Close() }() // the body was only read
	var state wire.State
	err = json.NewDecoder(io.LimitReader(response.Body, maxStateBytes)).Decode(&state)
	return err == nil && state.State == wire.StateSealed && state.Node == id
}
