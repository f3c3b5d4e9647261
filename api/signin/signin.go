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
	"cryptoserve/engine/secret"
)

// MaxInvitationBytes bounds the invitation that a sign-in carries.
const MaxInvitationBytes = 256

// maxCodeBytes bounds the code in a callback. Azure's are the longest, near 2 KiB.
const maxCodeBytes = 4096

// Identity is who a person is, as a provider proved it.
type Identity struct {
	Provider string
	Tenant   string // the tenant of the provider's configuration
	// Issuer and Subject together name the person for good. All else may change.
	Issuer  string
	Subject string
	// Email is empty unless the provider verified it; then it is as the provider writes it.
	Email         string
	EmailVerified bool
	Name          string // for people to read
	Groups        []string
	// Roles are those that the mapping gives, or the default ones. None of them means that this person is known by an
	// invitation or an earlier sign-in, or is nobody here.
	Roles      []string
	Invitation string // what Begin was given
}

// Info is what a page of sign-in buttons shows of a provider.
type Info struct {
	Name        string
	Preset      Preset
	DisplayName string
}

// BeginOptions is what a sign-in carries from Begin to Finish.
type BeginOptions struct {
	// Redirect is where the person goes afterwards: a path on this node of at most MaxRedirectBytes. Anything else becomes "/".
	Redirect string
	// Invitation is printable ASCII, at most MaxInvitationBytes.
	Invitation string
}

// profile is the user's data as the provider reports it.
type profile struct {
	subject string
	email   string // empty unless verified
	name    string
	groups  []string
}

// protocol is what differs between OpenID Connect and GitHub.
type protocol interface {
	// fetchMetadata returns the provider's metadata. It may ask the provider.
	fetchMetadata(context.Context) (*metadata, error)
	// identify turns the answer of the token endpoint into a person.
	identify(ctx context.Context, d *metadata, token *oauth2.Token, nonce string) (*profile, error)
	// httpClient is for the token endpoint.
	httpClient() *http.Client
}

// metadata holds a provider's endpoints and token verifiers.
type metadata struct {
	endpoint oauth2.Endpoint
	// issuers are the values that the callback's parameter "iss" may have.
	issuers []string
	// issuerRequired says that the provider promised to send it (RFC 9207 section 3).
	issuerRequired bool
	openid         *verifiers
}

type provider struct {
	ProviderConfig
	protocol protocol
	callback string
	scopes   []string
}

// SignIn holds the providers. Goroutines share it.
type SignIn struct {
	providers map[string]*provider
	infos     []Info
	key       secret.Bytes
	now       func() time.Time
	timeout   time.Duration
	used      *usedStates
}

// New checks the configuration and asks no provider anything: one that is down does not stop a node. All problems are
// joined in the error.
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
		problems = append(problems, fmt.Errorf("signin: the key is not %d bytes long", KeyBytes))
	}
	if c.Timeout < 0 || c.UsedStates < 0 {
		problems = append(problems, errors.New("signin: a limit is negative"))
	}
	if c.Callback == nil {
		return nil, errors.Join(append(problems, errors.New("signin: the callback is missing"))...)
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
			problems = append(problems, fmt.Errorf("signin: two providers are named %q", p.Name))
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
		return nil, fmt.Errorf("signin: provider %q: the callback %w", p.Name, err)
	}
	client := newClient(p.RootCAs, c.Timeout)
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

// Providers lists the providers in the order of the configuration.
func (s *SignIn) Providers() []Info { return slices.Clone(s.infos) }

// Begin returns the provider's URL to send the browser to, and the state to set as a cookie with it. Errors are
// fault.NotFound for an unknown provider, fault.Malformed for an invitation that cannot be one, fault.Unavailable when
// the provider does not tell its addresses.
func (s *SignIn) Begin(ctx context.Context, name string, o BeginOptions) (redirectURL string, state State, err error) {
	p, known := s.providers[name]
	if !known {
		return "", State{}, fault.Wrap(fault.NotFound, op, "there is no such sign-in provider", CauseProvider)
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

// Finish takes the query with which the provider sent the browser back, and the value of the browser's cookie. It returns
// who the person is, and the path to redirect them to, always on this node. Errors are
// fault.Unauthenticated with Detail and a Cause, fault.Unavailable when the provider does not answer, and
// fault.RateLimited when too many people sign in.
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
		return Identity{}, "", err
	}
	who.Invitation = pending.Invitation
	return who, pending.Redirect, nil
}

// resume returns the sign-in that a callback belongs to, and uses it up.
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

// code returns the code in a callback, once the callback is known to come from the right issuer.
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

// singleParam returns a parameter that is there once and not empty.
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

// exchange trades the code for tokens. oauth2's errors may hold the answer, so they go no further than this.
func (p *provider) exchange(ctx context.Context, d *metadata, code, verifier string) (*oauth2.Token, error) {
	ctx = context.WithValue(ctx, oauth2.HTTPClient, p.protocol.httpClient())
	token, err := p.oauth(d).Exchange(ctx, code, oauth2.VerifierOption(verifier))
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
	// GitHub answers errors with status 200.
	if status := retrieveErr.Response.StatusCode; status < 300 || status >= 400 && status < 500 {
		return nil, denied(CauseCode)
	}
	return nil, unavailable(CauseToken, nil)
}
