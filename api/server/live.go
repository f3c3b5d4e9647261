package server

import (
	"context"
	"crypto/tls"
	"net/http"
	"slices"
	"time"

	"cryptoserve/api/server/internal/conn"
	"cryptoserve/api/server/passkey"
	"cryptoserve/engine/access/quota"
	"cryptoserve/engine/service/users"
)

// The methods in this file replace parts of Config while the server runs. Requests in progress may finish with the
// previous settings. Calls must not overlap each other or Shutdown.

// recheckKey is the context key for the result of Config.AwaitSettings.
type recheckKey struct{}

// withCurrentSettings calls Config.AwaitSettings, and stores a result in the request's context. It skips probes.
func (s *Server) withCurrentSettings(q *http.Request) *http.Request {
	if s.config.AwaitSettings == nil || q.URL.Path == "/health/live" || q.URL.Path == "/health/ready" {
		return q
	}
	if recheck := s.config.AwaitSettings(q.Context()); recheck != nil {
		return q.WithContext(context.WithValue(q.Context(), recheckKey{}, recheck))
	}
	return q
}

// SetVault replaces Config.Vault.
func (s *Server) SetVault(c *VaultConfig) {
	switch current := s.vault.Load(); {
	case c == nil:
		s.vault.Store(nil)
	case current == nil || !slices.Equal(current.TransitMounts, c.TransitMounts):
		s.vault.Store(s.newVaultAPI(c, current))
	}
}

// kmipDisableTimeout is how long the requests in progress may take after KMIP has been disabled.
const kmipDisableTimeout = time.Second

// SetKMIP enables KMIP, unless it is enabled already. If c is nil, it closes the KMIP listeners and connections.
func (s *Server) SetKMIP(c *KMIPConfig) {
	switch current := s.kmip.Load(); {
	case c != nil && current == nil:
		s.kmip.Store(newKMIPPort(s, c))
	case c == nil && current != nil:
		s.kmip.Store(nil)
		ctx, cancel := context.WithTimeout(context.Background(), kmipDisableTimeout)
		defer cancel()
		if err := current.transport.Shutdown(ctx); err != nil {
			s.config.Log.Warn("KMIP was disabled; aborted requests in progress", "error", err)
		}
	}
}

// SignInConfig holds the fields of Config that configure user logins.
type SignInConfig struct {
	SignIn   SignIn
	Rules    map[string]users.ProviderRules
	Passkeys *passkey.RelyingParty
	BaseURL  string
}

// SetSignIn replaces the fields of Config that have the same names as those of c.
func (s *Server) SetSignIn(c SignInConfig) { s.signIn.Store(&c) }

// PrepareLimits validates Connections, Streams and RequestMemory in l, and returns a function that applies them. The
// other limits cannot change.
func (s *Server) PrepareLimits(l Limits) (commit func(), err error) {
	next := s.config.Limits
	next.Connections, next.Streams, next.RequestMemory = l.Connections, l.Streams, l.RequestMemory
	next = next.withDefaults()
	if err := next.validate(); err != nil {
		return nil, err
	}
	return func() {
		s.connections.Resize(quota.Connections().WithCapacity(int64(next.Connections)))
		s.streams.Resize(quota.Streams().WithCapacity(int64(next.Streams)))
		s.memory.Resize(quota.RequestMemory().WithCapacity(next.RequestMemory))
	}, nil
}

// SetTLS replaces Config.TLS. Open connections close after their next response. c should come from NewTLSSessions.
func (s *Server) SetTLS(c *tls.Config) { s.tls.Store(c) }

// NewTLSSessions gives c its own session ticket keys and returns it. Clients could otherwise resume a session that was
// negotiated under the previous settings, such as one without their certificate.
func NewTLSSessions(c *tls.Config) *tls.Config {
	c.WrapSession, c.UnwrapSession = c.EncryptTicket, c.DecryptTicket
	return c
}

// replaceableTLS returns a copy of Config.TLS that defers to the settings from SetTLS.
func (s *Server) replaceableTLS() *tls.Config {
	initial := s.config.TLS
	base := initial.Clone()
	base.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		if s.config.AwaitSettings != nil {
			_ = s.config.AwaitSettings(hello.Context()) // each request gets its own result
		}
		replaced := s.tls.Load()
		current := replaced
		if current == nil {
			current = initial
		}
		if current.GetConfigForClient != nil {
			if c, err := current.GetConfigForClient(hello); c != nil || err != nil {
				return c, err
			}
		}
		return replaced, nil // nil selects base
	}
	return base
}

// hasPreviousTLS reports whether a request's connection was accepted before the last call of SetTLS.
func (s *Server) hasPreviousTLS(r *http.Request) bool {
	current := s.tls.Load()
	if current == nil {
		return false
	}
	c := conn.FromContext(r.Context())
	return c != nil && c.TLS != current
}
