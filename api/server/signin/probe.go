package signin

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"

	"cryptoserve/engine/fault"
)

// Probe reads a provider's metadata and presents the client secret with a random authorization code. A provider may
// reject the code before it looks at the secret, so verified is true only if a wrong secret gets another response.
func (s *SignIn) Probe(ctx context.Context, name string) (verified bool, err error) {
	p, known := s.providers[name]
	if !known {
		return false, errors.New("identity provider not found")
	}
	defer p.protocol.httpClient().CloseIdleConnections()
	d, err := p.protocol.fetchMetadata(ctx)
	if err == nil {
		_, err = p.exchange(ctx, d, randomToken(), randomToken())
	}
	switch cause := fault.CauseOf(err); {
	case err == nil:
		return false, errors.New("the provider accepts a random authorization code")
	case cause == CauseClient:
		return false, errors.New("the provider rejects the client ID or the client secret")
	case cause == CauseIssuer:
		return false, errors.New("the provider's discovery document names another issuer")
	case cause != CauseCode:
		return false, fmt.Errorf("%s: %w", detailUnavailable, errors.Unwrap(err))
	}
	wrong := *p
	wrong.CurrentClientSecret = rand.Text
	_, err = wrong.exchange(ctx, d, randomToken(), randomToken())
	return fault.CauseOf(err) == CauseClient, nil
}
