package signin

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
)

// keySetTimeout limits each HTTP request of a KeySet.
const keySetTimeout = 5 * time.Second

// KeySet fetches the JWK Set of an issuer of workload tokens, with the same limits as requests to identity providers.
// It does not cache. It is safe for concurrent use.
type KeySet struct {
	issuer string
	client *http.Client
}

// NewKeySet returns the KeySet of an issuer. If roots is nil, the system roots verify the issuer's certificate.
func NewKeySet(issuer string, roots *x509.CertPool) (*KeySet, error) {
	if err := checkEndpoint(issuer, false); err != nil {
		return nil, err
	}
	if strings.Contains(issuer, "?") {
		return nil, errors.New("must not have a query")
	}
	return &KeySet{issuer: issuer, client: newClient(newTransport(roots, keySetTimeout), nil, keySetTimeout)}, nil
}

// Fetch reads the issuer's discovery document (OpenID Connect Discovery 1.0 section 4) and returns the document at its
// jwks_uri.
func (k *KeySet) Fetch(ctx context.Context) ([]byte, error) {
	defer k.client.CloseIdleConnections() // fetches are minutes apart
	provider, err := oidc.NewProvider(oidc.ClientContext(ctx, k.client), k.issuer)
	if err != nil {
		// The library's error may quote the entire response body.
		return nil, fmt.Errorf("read the discovery document: %.300s", err.Error())
	}
	var document struct {
		KeysURL string `json:"jwks_uri"`
	}
	if err := provider.Claims(&document); err != nil {
		return nil, fmt.Errorf("read the discovery document: %w", err)
	}
	if err := checkEndpoint(document.KeysURL, false); err != nil {
		return nil, fmt.Errorf("jwks_uri %w", err)
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, document.KeysURL, nil)
	if err != nil {
		return nil, err
	}
	response, err := k.client.Do(request)
	if err != nil {
		return nil, err
	}
	defer func() { _ = response.Body.Close() }()
	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("read jwks_uri: HTTP status %d", response.StatusCode)
	}
	return io.ReadAll(response.Body)
}
