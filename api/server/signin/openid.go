package signin

import (
	"context"
	"crypto/fips140"
	"crypto/subtle"
	"errors"
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/fault"
)

const (
	// metadataLifetime is how long a discovery document is cached.
	metadataLifetime = time.Hour
	// metadataRetry is how long a stale discovery document is reused after a failed refresh.
	metadataRetry = time.Minute
)

// signingAlgorithms lists the accepted ID token algorithms: all asymmetric ones in RFC 7518 section 3.1 and RFC 8037.
// It excludes "none". It also excludes HS256, which would make the client secret a signing key (RFC 8725 sections 3.1
// and 3.2).
var signingAlgorithms = []string{
	oidc.RS256, oidc.RS384, oidc.RS512, oidc.ES256, oidc.ES384, oidc.ES512, oidc.PS256, oidc.PS384, oidc.PS512, oidc.EdDSA,
}

// openID is the OpenID Connect client for one provider. It is safe for concurrent use.
type openID struct {
	config   *ProviderConfig
	client   *http.Client
	now      func() time.Time
	loopback bool
	fips     algs.Mode

	discoveryLock chan struct{} // held while fetching the discovery document
	cached        atomic.Pointer[cachedMetadata]
}

type cachedMetadata struct {
	*metadata
	expires time.Time
}

// verifiers holds two ID token verifiers. The strict verifier decides whether a token is accepted. The signatureOnly
// verifier is used only to determine the cause of a rejection for the audit log.
type verifiers struct {
	provider              *oidc.Provider // for the UserInfo endpoint
	strict, signatureOnly *oidc.IDTokenVerifier
	keysURL               string
	filter                *keyFilter // nil unless the FIPS mode is enabled
}

func newOpenID(p *ProviderConfig, client *http.Client, c *Config) *openID {
	return &openID{config: p, client: client, now: c.Now, loopback: c.Loopback, fips: c.FIPS, discoveryLock: make(chan struct{}, 1)}
}

func (o *openID) httpClient() *http.Client { return o.client }

// fetchMetadata returns the provider's discovery metadata, cached for metadataLifetime. Concurrent callers wait for a
// single fetch. If a refresh fails, the stale metadata is used for another metadataRetry.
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

// discover fetches the discovery document (OpenID Connect Discovery 1.0 section 4). Its issuer must match the
// configured one exactly, and its endpoints must use HTTPS.
func (o *openID) discover(ctx context.Context) (*metadata, error) {
	p, err := oidc.NewProvider(oidc.ClientContext(ctx, o.client), o.config.Issuer)
	if err != nil {
		if _, ok := errors.AsType[*oidc.IssuerMismatchError](err); ok {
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
	// Set the client authentication style explicitly, because auto-detection could send the authorization code twice.
	// HTTP Basic is the standard's default.
	endpoint.AuthStyle = oauth2.AuthStyleInHeader
	if len(document.Methods) > 0 && !slices.Contains(document.Methods, "client_secret_basic") {
		endpoint.AuthStyle = oauth2.AuthStyleInParams
	}
	if info := p.UserInfoEndpoint(); info != "" && checkEndpoint(info, o.loopback) != nil {
		return nil, unavailable(CauseDiscovery, nil)
	}

	keysClient := o.client
	var filter *keyFilter
	if o.fips == algs.Enabled {
		keysClient, filter = filterKeys(o.client)
	}

	keys := remoteKeys{oidc.NewRemoteKeySet(oidc.ClientContext(context.Background(), keysClient), document.KeysURL)}
	return &metadata{
		endpoint: endpoint, issuers: []string{o.config.Issuer}, issuerRequired: document.SendIssuer,
		openid: &verifiers{
			provider: p, keysURL: document.KeysURL, filter: filter,
			strict: oidc.NewVerifier(o.config.Issuer, keys, &oidc.Config{
				ClientID: o.config.ClientID, SupportedSigningAlgs: signingAlgorithms, Now: o.now,
			}),
			signatureOnly: oidc.NewVerifier(o.config.Issuer, keys, &oidc.Config{
				SupportedSigningAlgs: signingAlgorithms, SkipClientIDCheck: true, SkipIssuerCheck: true, SkipExpiryCheck: true,
			}),
		},
	}, nil
}

// identify validates the ID token (OpenID Connect Core 1.0 section 3.1.3.7) and extracts the user's profile.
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
	// The "azp" (authorized party) claim must be this client's ID if it is present. It is required if the token has
	// multiple audiences.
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
	found.hostedDomain, _ = idClaims["hd"].(string)
	if email, _ := idClaims["email"].(string); isTrue(idClaims[o.config.emailVerifiedClaim()]) {
		if _, plain := emailDomain(email); plain {
			found.email = email
		}
	}
	if claim := o.config.GroupsClaim; claim != "" {
		groups := idClaims.lookup(claim)
		if groups == nil && idClaims.isDistributed(claim) {
			// The provider omitted the groups claim, as it does for users who are in many groups. Reject the sign-in,
			// because treating the claim as empty would strip the user's roles.
			return nil, deniedFor(o.config, found, fault.Wrap(fault.Unauthenticated, op, detailGroups, CauseGroups))
		}
		found.groups = parseGroups(groups, func(group string) bool { return len(o.config.RoleMapping[group]) > 0 })
	}
	return found, nil
}

// addUserInfo fetches claims that the ID token lacks from the UserInfo endpoint (OpenID Connect Core 1.0 section 5.3).
// Okta and Zitadel provide groups and email addresses only at that endpoint. If the request fails, the sign-in fails
// too, because without the groups the user would get too few roles. Entra ID is skipped because its endpoint adds
// nothing to the ID token.
func (o *openID) addUserInfo(ctx context.Context, d *metadata, token *oauth2.Token, subject string, idClaims claims) error {
	groups, email := o.config.missingClaims(idClaims)
	if o.config.Preset == Azure || !groups && !email || d.openid.provider.UserInfoEndpoint() == "" {
		return nil
	}
	info, err := d.openid.provider.UserInfo(oidc.ClientContext(ctx, o.client), oauth2.StaticTokenSource(token))
	if err != nil {
		return unavailable(CauseUserInfo, err)
	}
	if info.Subject != subject { // OpenID Connect Core 1.0 section 5.3.2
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
	case badSignature != nil && v.filter.signedWithRemovedKey(ctx, raw):
		return nil, denied(CauseWeakKey)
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

// fetchErrorKey is the context key under which remoteKeys stores an error from fetching the provider's signing keys.
// The error cannot simply be returned, because the ID token verifier preserves only its text.
type fetchErrorKey struct{}

// remoteKeys wraps a provider's key set to distinguish fetch failures from invalid signatures.
type remoteKeys struct{ *oidc.RemoteKeySet }

// VerifySignature implements oidc.KeySet.
func (k remoteKeys) VerifySignature(ctx context.Context, jwt string) (payload []byte, err error) {
	// Parsing a key with an x5c certificate computes its SHA-1 thumbprint, on which Go panics under fips140=only. The
	// verifier accepts only approved signature algorithms.
	fips140.WithoutEnforcement(func() { payload, err = k.RemoteKeySet.VerifySignature(ctx, jwt) })
	// RemoteKeySet returns a wrapped error only if it failed to fetch the keys. An error that wraps nothing means that
	// the signature is invalid.
	if keep, ok := ctx.Value(fetchErrorKey{}).(*error); ok && errors.Unwrap(err) != nil {
		*keep = err
	}
	return payload, err
}
