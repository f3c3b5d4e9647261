package signin

import (
	"bytes"
	"context"
	"crypto"
	"errors"
	"fmt"
	"io"
	"net/http"
	"sync/atomic"

	"github.com/coreos/go-oidc/v3/oidc"

	"cryptoserve/engine/format/jwks"
)

// keyFilter is the transport for a provider's JWK Set in FIPS mode. It removes the weak keys, so that they never reach
// the verifier, which does not report which key it used. It is safe for concurrent use.
type keyFilter struct {
	next    http.RoundTripper
	removed atomic.Pointer[[]jwks.WeakKey] // from the latest set
}

// filterKeys returns a copy of a client whose responses pass through a new filter.
func filterKeys(client *http.Client) (*http.Client, *keyFilter) {
	filter := &keyFilter{next: client.Transport}
	filter.removed.Store(new([]jwks.WeakKey))

	filtered := *client
	filtered.Transport = filter
	return &filtered, filter
}

func (f *keyFilter) RoundTrip(r *http.Request) (*http.Response, error) {
	response, err := f.next.RoundTrip(r)
	if err != nil || response.StatusCode != http.StatusOK {
		return response, err
	}
	defer drain(response.Body)

	document, err := io.ReadAll(response.Body)
	if err != nil {
		return nil, err
	}
	rest, weak, err := jwks.RemoveWeakKeys(document)
	if err != nil {
		return nil, err
	}

	f.removed.Store(&weak)
	response.Body = io.NopCloser(bytes.NewReader(rest))
	response.ContentLength = int64(len(rest))
	return response, nil
}

// signedWithRemovedKey reports whether a weak key explains why a token was rejected. The filter may be nil.
func (f *keyFilter) signedWithRemovedKey(ctx context.Context, token string) bool {
	if f == nil {
		return false
	}

	var keys []crypto.PublicKey
	for _, weak := range *f.removed.Load() {
		keys = append(keys, weak.Key)
	}
	_, err := (&oidc.StaticKeySet{PublicKeys: keys}).VerifySignature(ctx, token)
	return err == nil
}

// WeakKeys fetches a provider's JWK Set as a login in FIPS mode does, whatever the mode is, and returns the keys that
// the login would ignore. A provider without ID tokens has none.
func (s *SignIn) WeakKeys(ctx context.Context, name string) ([]jwks.WeakKey, error) {
	p, known := s.providers[name]
	if !known {
		return nil, errors.New("identity provider not found")
	}
	d, err := p.protocol.fetchMetadata(ctx)
	if err != nil || d.openid == nil {
		return nil, err
	}

	request, err := http.NewRequestWithContext(ctx, http.MethodGet, d.openid.keysURL, nil)
	if err != nil {
		return nil, err
	}
	client, filter := filterKeys(p.protocol.httpClient())
	response, err := client.Do(request)
	if err != nil {
		return nil, unavailable(CauseKeys, err)
	}
	defer drain(response.Body)

	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("read jwks_uri: HTTP status %d", response.StatusCode)
	}
	return *filter.removed.Load(), nil
}
