package signin

import (
	"context"
	"crypto/subtle"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"time"

	"golang.org/x/oauth2"

	"cryptoserve/engine/fault"
	"cryptoserve/engine/sensitive"
)

// MaxInvitationBytes is the maximum length of BeginOptions.Invitation.
const MaxInvitationBytes = 256

// maxCodeBytes is the maximum length of an authorization code. Azure's are the longest, at about 2 KiB.
const maxCodeBytes = 4096

// Identity describes a user whom a provider has authenticated.
type Identity struct {
	Provider string
	Tenant   string // from the provider's configuration
	// Issuer and Subject together identify the user permanently. All other fields may change.
	Issuer  string
	Subject string
	// Email is the address as the provider sent it, or empty if it is not verified.
	Email         string
	EmailVerified bool
	Name          string // display name
	Groups        []string
	// Roles holds the roles from the provider's role mapping, or else its default roles. If it is empty, the user needs
	// an invitation or an existing account.
	Roles      []string
	Invitation string // as passed to Begin
}

// Info describes a provider for display on the sign-in page.
type Info struct {
	Name        string
	Preset      Preset
	DisplayName string
}

// BeginOptions holds the values that are carried from Begin to Finish.
type BeginOptions struct {
	// Redirect is the local path to open after sign-in, at most MaxRedirectBytes long. Any other value is replaced with
	// "/".
	Redirect string
	// Invitation is an invitation code: at most MaxInvitationBytes of printable ASCII.
	Invitation string
}

// profile is the user's data as the provider reports it.
type profile struct {
	subject string
	email   string // empty unless verified
	name    string
	groups  []string
	// hostedDomain is Google's hd claim: the domain of the organization that manages the account, or empty.
	hostedDomain string
}

// protocol abstracts the differences between OpenID Connect and GitHub.
type protocol interface {
	// fetchMetadata returns the provider's metadata. It may make a network request.
	fetchMetadata(context.Context) (*metadata, error)
	// identify returns the user's profile, given the token endpoint's response.
	identify(ctx context.Context, d *metadata, token *oauth2.Token, nonce string) (*profile, error)
	// httpClient returns the client to use for the token endpoint.
	httpClient() *http.Client
}

// metadata holds a provider's endpoints and token verifiers.
type metadata struct {
	endpoint oauth2.Endpoint
	// issuers lists the accepted values of the callback's "iss" parameter.
	issuers []string
	// issuerRequired is set if the provider advertises that it sends "iss" (RFC 9207 section 3).
	issuerRequired bool
	openid         *verifiers
}

type provider struct {
	ProviderConfig
	protocol protocol
	outage   *outageTracker
	callback string
	scopes   []string
}

// SignIn runs sign-ins against the configured providers. It is safe for concurrent use.
type SignIn struct {
	providers map[string]*provider
	infos     []Info
	key       sensitive.Bytes
	now       func() time.Time
	timeout   time.Duration
	used      *usedStates
}

// New validates the configuration and returns a SignIn. It contacts no provider, so an outage does not prevent a node
// from starting. The error joins all configuration problems.
func New(c Config) (*SignIn, error) {
	if c.Now == nil {
		c.Now = time.Now
	}
	if c.Timeout == 0 {
		c.Timeout = DefaultTimeout
	}
	if c.UsedStates == 0 {
		c.UsedStates = DefaultUsedStates
	}
	var problems []error
	if c.Key.Len() != KeyBytes {
		problems = append(problems, fmt.Errorf("the key must be %d bytes long", KeyBytes))
	}
	if c.Timeout < 0 || c.UsedStates < 0 {
		problems = append(problems, errors.New("the fields Timeout and UsedStates must not be negative"))
	}
	if c.Callback == nil {
		return nil, errors.Join(append(problems, errors.New("the callback is missing"))...)
	}
	s := &SignIn{
		providers: make(map[string]*provider, len(c.Providers)),
		key:       c.Key, now: c.Now, timeout: c.Timeout,
		used: &usedStates{limit: c.UsedStates, seen: map[string]struct{}{}},
	}
	for _, raw := range c.Providers {
		p, err := newProvider(raw, &c)
		if err != nil {
			problems = append(problems, err)
			continue
		}
		if _, twice := s.providers[p.Name]; twice {
			problems = append(problems, fmt.Errorf("two providers are named %q", p.Name))
		}
		s.providers[p.Name] = p
		s.infos = append(s.infos, Info{Name: p.Name, Preset: p.Preset, DisplayName: p.DisplayName})
	}
	if err := errors.Join(problems...); err != nil {
		return nil, err
	}
	return s, nil
}

func newProvider(raw ProviderConfig, c *Config) (*provider, error) {
	settled, err := raw.normalize(c.Loopback)
	if err != nil {
		return nil, err
	}
	p := &provider{ProviderConfig: settled, callback: c.Callback(settled.Name)}
	if err := checkURL(p.callback, c.Loopback); err != nil {
		return nil, &ProviderError{p.Name, fmt.Errorf("the callback %w", err)}
	}
	p.outage = newTransport(p.RootCAs, c.Timeout)
	client := newClient(p.outage, p.Ready, c.Timeout)
	if p.Preset == GitHub {
		g := newGitHub(&p.ProviderConfig, client)
		p.protocol, p.scopes = g, g.scopes()
	} else {
		p.protocol = newOpenID(&p.ProviderConfig, client, c)
		p.scopes = []string{"openid", "profile", "email"}
	}
	for _, scope := range p.Scopes {
		if !slices.Contains(p.scopes, scope) {
			p.scopes = append(p.scopes, scope)
		}
	}
	return p, nil
}

// Replace makes s share the used states of the SignIn that it replaces, so that no callback is accepted by both. Call
// it before s is used.
func (s *SignIn) Replace(previous *SignIn) { s.used = previous.used }

// Providers returns the providers in configuration order.
func (s *SignIn) Providers() []Info { return slices.Clone(s.infos) }

// Begin starts a sign-in. It returns the provider URL to redirect the browser to and the state to set as a cookie. It
// returns fault.NotFound for an unknown provider, fault.Malformed for an invalid invitation, and fault.Unavailable if
// discovery fails.
func (s *SignIn) Begin(ctx context.Context, name string, o BeginOptions) (redirectURL string, state State, err error) {
	p, known := s.providers[name]
	if !known {
		return "", State{}, fault.Wrap(fault.NotFound, op, "identity provider not found", CauseProvider)
	}
	if !isPrintable(o.Invitation, MaxInvitationBytes) {
		return "", State{}, fault.New(fault.Malformed, op, "the invitation is malformed")
	}
	ctx, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	d, err := p.protocol.fetchMetadata(ctx)
	if err != nil {
		return "", State{}, err
	}
	pending := &pendingSignIn{
		Provider: name, State: randomToken(), Nonce: randomToken(), Verifier: randomToken(), IssuedAt: s.now().UnixMilli(),
		Redirect: localPath(o.Redirect), Invitation: o.Invitation,
	}
	state, err = pending.seal(s.key)
	if err != nil {
		return "", State{}, fault.Wrap(fault.Internal, op, "", err)
	}
	options := []oauth2.AuthCodeOption{oauth2.S256ChallengeOption(pending.Verifier)}
	if d.openid != nil {
		options = append(options, oauth2.SetAuthURLParam("nonce", pending.Nonce))
	}
	return p.oauth(d).AuthCodeURL(pending.State, options...), state, nil
}

// Finish completes a sign-in, given the callback's query and the cookie value. It returns the user's identity and the
// local path to redirect to.
//
// A rejected sign-in returns fault.Unauthenticated, with the generic message in Detail and a fault.Cause. Finish
// returns fault.Unavailable if the provider is unavailable, and fault.RateLimited if there are too many sign-ins.
// With the cause CauseUnmanaged, it also returns its other results, so that the caller can admit an existing user.
func (s *SignIn) Finish(
	ctx context.Context, name string, query url.Values, cookie string,
) (who Identity, redirect string, err error) {
	p, known := s.providers[name]
	if !known {
		return Identity{}, "", denied(CauseProvider)
	}
	pending, err := s.resume(name, query, cookie)
	if err != nil {
		return Identity{}, "", err
	}
	ctx, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	d, err := p.protocol.fetchMetadata(ctx)
	if err != nil {
		return Identity{}, "", err
	}
	code, err := d.code(query)
	if err != nil {
		return Identity{}, "", err
	}
	token, err := p.exchange(ctx, d, code, pending.Verifier)
	if err != nil {
		return Identity{}, "", err
	}
	found, err := p.protocol.identify(ctx, d, token, pending.Nonce)
	if err != nil {
		return Identity{}, "", err
	}
	who, err = p.admit(found)
	if err != nil {
		return Identity{}, "", deniedFor(&p.ProviderConfig, found, err)
	}
	who.Invitation = pending.Invitation
	if p.isUnmanaged(found) {
		return who, pending.Redirect, deniedFor(&p.ProviderConfig, found, denied(CauseUnmanaged))
	}
	return who, pending.Redirect, nil
}

// resume returns the pending sign-in for a callback and marks its state as used.
func (s *SignIn) resume(name string, query url.Values, cookie string) (*pendingSignIn, error) {
	pending, ok := openCookie(cookie, s.key)
	if !ok {
		return nil, denied(CauseCookie)
	}
	state, ok := singleParam(query, "state")
	if !ok || subtle.ConstantTimeCompare([]byte(state), []byte(pending.State)) != 1 {
		return nil, denied(CauseState)
	}
	now := s.now()
	switch {
	case pending.expired(now):
		return nil, denied(CauseExpired)
	case pending.Provider != name:
		return nil, denied(CauseProvider)
	}
	return pending, s.used.use(pending.State, now)
}

// code checks a callback's issuer and returns its authorization code.
func (d *metadata) code(query url.Values) (string, error) {
	if issuer, ok := singleParam(query, "iss"); ok {
		if !slices.Contains(d.issuers, issuer) {
			return "", denied(CauseIssuer)
		}
	} else if d.issuerRequired || query.Has("iss") {
		return "", denied(CauseIssuer)
	}
	if query.Has("error") {
		switch query.Get("error") {
		case "server_error", "temporarily_unavailable": // RFC 6749 section 4.1.2.1
			return "", unavailable(CauseProvider, nil)
		default:
			return "", denied(CauseDenied)
		}
	}
	code, ok := singleParam(query, "code")
	if !ok || !isPrintable(code, maxCodeBytes) {
		return "", denied(CauseCode)
	}
	return code, nil
}

// singleParam returns a query parameter's value if it appears exactly once and is not empty.
func singleParam(query url.Values, name string) (string, bool) {
	values := query[name]
	if len(values) != 1 || values[0] == "" {
		return "", false
	}
	return values[0], true
}

func (p *provider) oauth(d *metadata) *oauth2.Config {
	return &oauth2.Config{
		ClientID: p.ClientID, ClientSecret: string(p.ClientSecret.Reveal()), Endpoint: d.endpoint,
		RedirectURL: p.callback, Scopes: p.scopes,
	}
}

// exchange exchanges the authorization code for tokens. Errors from package oauth2 may quote the response, so they are
// not propagated.
func (p *provider) exchange(ctx context.Context, d *metadata, code, verifier string) (*oauth2.Token, error) {
	ctx = context.WithValue(ctx, oauth2.HTTPClient, p.protocol.httpClient())
	client := p.oauth(d)
	if p.CurrentClientSecret != nil {
		client.ClientSecret = p.CurrentClientSecret()
	}
	token, err := client.Exchange(ctx, code, oauth2.VerifierOption(verifier))
	if err == nil {
		return token, nil
	}
	var retrieveErr *oauth2.RetrieveError
	if !errors.As(err, &retrieveErr) {
		return nil, unavailable(CauseToken, err)
	}
	switch retrieveErr.ErrorCode {
	case "invalid_client", "unauthorized_client", "incorrect_client_credentials":
		return nil, denied(CauseClient)
	}
	// GitHub returns errors with status 200.
	if status := retrieveErr.Response.StatusCode; status < 300 || status >= 400 && status < 500 {
		return nil, denied(CauseCode)
	}
	return nil, unavailable(CauseToken, nil)
}
