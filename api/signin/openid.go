package signin

import (
	"context"
	"crypto/subtle"
	"errors"
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"

	"cryptoserve/engine/fault"
)

const (
	// metadataLifetime is how long a discovery document is used before it is read again.
	metadataLifetime = time.Hour
	// metadataRetry is how long an old one is kept when it could not be read again.
	metadataRetry = time.Minute
)

// signingAlgorithms are those that an ID token may be signed with: all of RFC 7518 section 3.1 and RFC 8037 that have a key pair. HS256,
// which would make the client secret a signing key, and none are not among them (RFC 8725 sections 3.1 and 3.2).
var signingAlgorithms = []string{
	oidc.RS256, oidc.RS384, oidc.RS512, oidc.ES256, oidc.ES384, oidc.ES512, oidc.PS256, oidc.PS384, oidc.PS512, oidc.EdDSA,
}

// openID speaks OpenID Connect with one provider. Goroutines share it.
type openID struct {
	config   *ProviderConfig
	client   *http.Client
	now      func() time.Time
	loopback bool

	discoveryLock chan struct{} // holds one value while somebody reads the discovery document
	cached        atomic.Pointer[cachedMetadata]
}

type cachedMetadata struct {
	*metadata
	expires time.Time
}

// verifiers check ID tokens. strict decides. signatureOnly checks just the signature, and only to tell the auditor what else
// strict found wrong.
type verifiers struct {
	provider              *oidc.Provider // which knows the UserInfo endpoint
	strict, signatureOnly *oidc.IDTokenVerifier
}

func newOpenID(p *ProviderConfig, client *http.Client, c *Config) *openID {
	return &openID{config: p, client: client, now: c.Now, loopback: c.Loopback, discoveryLock: make(chan struct{}, 1)}
}

func (o *openID) httpClient() *http.Client { return o.client }

// fetchMetadata returns what the discovery document says, from memory for metadataLifetime. One caller reads it, the others
// wait. When it cannot be read again the old one stays good for a while.
func (o *openID) fetchMetadata(ctx context.Context) (*metadata, error) {
	if k := o.cached.Load(); k != nil && o.now().Before(k.expires) {
		return k.metadata, nil
	}
	select {
	case o.discoveryLock <- struct{}{}:
		defer func() { <-o.discoveryLock }()
	case <-ctx.Done():
		return nil, unavailable(CauseDiscovery, nil)
	}
	k := o.cached.Load()
	if k != nil && o.now().Before(k.expires) {
		return k.metadata, nil
	}
	d, err := o.discover(ctx)
	switch {
	case err == nil:
		o.cached.Store(&cachedMetadata{metadata: d, expires: o.now().Add(metadataLifetime)})
		return d, nil
	case k != nil:
		o.cached.Store(&cachedMetadata{metadata: k.metadata, expires: o.now().Add(metadataRetry)})
		return k.metadata, nil
	default:
		return nil, err
	}
}

// discover reads the discovery document (OpenID Connect Discovery 1.0 section 4). Its issuer must be the configured one to
// the letter, and its addresses https.
func (o *openID) discover(ctx context.Context) (*metadata, error) {
	p, err := oidc.NewProvider(oidc.ClientContext(ctx, o.client), o.config.Issuer)
	if err != nil {
		var other *oidc.IssuerMismatchError
		if errors.As(err, &other) {
			return nil, unavailable(CauseIssuer, nil)
		}
		return nil, unavailable(CauseDiscovery, err)
	}
	var document struct {
		KeysURL    string   `json:"jwks_uri"`
		Methods    []string `json:"token_endpoint_auth_methods_supported"`
		SendIssuer bool     `json:"authorization_response_iss_parameter_supported"`
	}
	if err := p.Claims(&document); err != nil {
		return nil, unavailable(CauseDiscovery, nil)
	}
	endpoint := p.Endpoint()
	for _, address := range []string{endpoint.AuthURL, endpoint.TokenURL, document.KeysURL} {
		if err := checkEndpoint(address, o.loopback); err != nil {
			return nil, unavailable(CauseDiscovery, nil)
		}
	}
	// Never by trial, which would send a code twice. Basic is the default of the standard.
	endpoint.AuthStyle = oauth2.AuthStyleInHeader
	if len(document.Methods) > 0 && !slices.Contains(document.Methods, "client_secret_basic") {
		endpoint.AuthStyle = oauth2.AuthStyleInParams
	}
	if info := p.UserInfoEndpoint(); info != "" && checkEndpoint(info, o.loopback) != nil {
		return nil, unavailable(CauseDiscovery, nil)
	}
	keys := remoteKeys{oidc.NewRemoteKeySet(oidc.ClientContext(context.Background(), o.client), document.KeysURL)}
	return &metadata{
		endpoint: endpoint, issuers: []string{o.config.Issuer}, issuerRequired: document.SendIssuer,
		openid: &verifiers{
			provider: p,
			strict: oidc.NewVerifier(o.config.Issuer, keys, &oidc.Config{
				ClientID: o.config.ClientID, SupportedSigningAlgs: signingAlgorithms, Now: o.now,
			}),
			signatureOnly: oidc.NewVerifier(o.config.Issuer, keys, &oidc.Config{
				SupportedSigningAlgs: signingAlgorithms, SkipClientIDCheck: true, SkipIssuerCheck: true, SkipExpiryCheck: true,
			}),
		},
	}, nil
}

// identify checks the ID token as OpenID Connect Core 1.0 section 3.1.3.7 asks, and reads the claims.
func (o *openID) identify(ctx context.Context, d *metadata, token *oauth2.Token, nonce string) (*profile, error) {
	raw, ok := token.Extra("id_token").(string)
	if !ok || raw == "" {
		return nil, denied(CauseSignature)
	}
	id, err := d.openid.verify(ctx, raw, o.config)
	if err != nil {
		return nil, err
	}
	if subtle.ConstantTimeCompare([]byte(id.Nonce), []byte(nonce)) != 1 {
		return nil, denied(CauseNonce)
	}
	var idClaims claims
	if err := id.Claims(&idClaims); err != nil {
		return nil, denied(CauseClaims)
	}
	// The party that the token was issued to: it must be named when there are several audiences.
	if azp, named := idClaims["azp"]; named && azp != o.config.ClientID || !named && len(id.Audience) > 1 {
		return nil, denied(CauseAudience)
	}
	if o.config.Preset == Azure && idClaims["tid"] != o.config.TenantID {
		return nil, denied(CauseTenant)
	}
	if err := o.addUserInfo(ctx, d, token, id.Subject, idClaims); err != nil {
		return nil, err
	}
	found := &profile{subject: id.Subject, name: idClaims.displayName()}
	if claim := o.config.GroupsClaim; claim != "" {
		groups := idClaims.lookup(claim)
		if groups == nil && idClaims.isDistributed(claim) {
			// Not the same as no groups: nobody must lose roles by being in many.
			return nil, fault.Wrap(fault.Unauthenticated, op, detailGroups, CauseGroups)
		}
		found.groups = parseGroups(groups, func(group string) bool { return len(o.config.RoleMapping[group]) > 0 })
	}
	if email, _ := idClaims["email"].(string); isTrue(idClaims[o.config.emailVerifiedClaim()]) {
		if _, plain := emailDomain(email); plain {
			found.email = email
		}
	}
	return found, nil
}

// addUserInfo asks the UserInfo endpoint (OpenID Connect Core 1.0 section 5.3) for claims that the ID token lacks: Okta and Zitadel put
// groups and addresses only there. If it does not answer, a person who needs them is refused, since they would get too few roles.
// Entra ID has nothing there that its tokens lack.
func (o *openID) addUserInfo(ctx context.Context, d *metadata, token *oauth2.Token, subject string, idClaims claims) error {
	groups, email := o.config.missingClaims(idClaims)
	if o.config.Preset == Azure || !groups && !email || d.openid.provider.UserInfoEndpoint() == "" {
		return nil
	}
	info, err := d.openid.provider.UserInfo(oidc.ClientContext(ctx, o.client), oauth2.StaticTokenSource(token))
	if err != nil {
		return unavailable(CauseUserInfo, err)
	}
	if info.Subject != subject { // section 5.3.2: else it is about somebody else
		return denied(CauseUserInfo)
	}
	var more claims
	if err := info.Claims(&more); err != nil {
		return unavailable(CauseUserInfo, nil)
	}
	idClaims.merge(more, o.config.emailVerifiedClaim())
	return nil
}

// verify checks signature, issuer, audience and expiry.
func (v *verifiers) verify(ctx context.Context, raw string, p *ProviderConfig) (*oidc.IDToken, error) {
	var fetch error
	ctx = context.WithValue(ctx, fetchErrorKey{}, &fetch)
	id, err := v.strict.Verify(ctx, raw)
	if err == nil {
		return id, nil
	}
	if fetch != nil {
		return nil, unavailable(CauseKeys, fetch)
	}
	signed, badSignature := v.signatureOnly.Verify(ctx, raw)
	var expired *oidc.TokenExpiredError
	switch {
	case fetch != nil:
		return nil, unavailable(CauseKeys, fetch)
	case badSignature != nil:
		return nil, denied(CauseSignature)
	case signed.Issuer != p.Issuer:
		return nil, denied(CauseIssuer)
	case !slices.Contains(signed.Audience, p.ClientID):
		return nil, denied(CauseAudience)
	case errors.As(err, &expired):
		return nil, denied(CauseExpired)
	default:
		return nil, denied(CauseClaims)
	}
}

// fetchErrorKey is where remoteKeys leaves its error: the verifier keeps the text of it alone.
type fetchErrorKey struct{}

// remoteKeys is a provider's published keys. It tells keys that could not be fetched from a signature that is wrong.
type remoteKeys struct{ *oidc.RemoteKeySet }

// VerifySignature is for the verifiers.
func (k remoteKeys) VerifySignature(ctx context.Context, jwt string) ([]byte, error) {
	payload, err := k.RemoteKeySet.VerifySignature(ctx, jwt)
	// The key set wraps what went wrong while fetching, and nothing else.
	if keep, ok := ctx.Value(fetchErrorKey{}).(*error); ok && errors.Unwrap(err) != nil {
		*keep = err
	}
	return payload, err
}
