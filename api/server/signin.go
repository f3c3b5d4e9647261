package server

import (
	"context"
	"net/http"
	"net/url"
	"time"

	"cryptoserve/api/server/auth"
	"cryptoserve/api/server/internal/codec"
	"cryptoserve/api/server/internal/conn"
	"cryptoserve/api/server/internal/problem"
	"cryptoserve/api/server/signin"
	"cryptoserve/api/wire"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/users"
)

// SignIn authenticates users through external identity providers. signin.SignIn implements it.
type SignIn interface {
	Providers() []signin.Info
	Begin(ctx context.Context, provider string, o signin.BeginOptions) (redirectURL string, state signin.State, err error)
	Finish(ctx context.Context, provider string, query url.Values, cookie string) (who signin.Identity, redirect string, err error)
}

var (
	errUserNotFound     = fault.New(fault.NotFound, "api.user", "user not found")
	errProviderNotFound = fault.New(fault.NotFound, "api.sign-in", "identity provider not found")
	errInvalidCode      = fault.New(fault.Unauthenticated, "api.sign-in", "invalid code")
)

const (
	loginPath = conn.LoginPath
	// CallbackPath is the path prefix of the identity provider callback. The provider's name follows it.
	CallbackPath = conn.CallbackPath
)

// signInRoutes returns the routes that create sessions.
func signInRoutes(l Limits) []route {
	open := func(r route) route {
		r.access = accessPublic
		return r
	}
	browser := func(path string, action rbac.Action, handle handler) route {
		r := open(getRoute(l, path, action, handle))
		r.query = true
		// Allow time for the identity provider as well as the cluster.
		r.timeout += signin.DefaultTimeout
		return r
	}
	const v1 = "/api/v1/auth/"
	login := open(withSecretResponse(writeRoute(l, http.MethodPost, v1+"login", rbac.Login, (*Server).login)))
	login.timeout += signin.DefaultTimeout // for an LDAP directory
	return []route{
		login,
		open(withSecretResponse(writeRoute(l, http.MethodPost, v1+"invitations/accept", rbac.AcceptInvitation,
			(*Server).acceptInvitation))),
		open(getRoute(l, v1+"providers", rbac.ListProviders, (*Server).listProviders)),
		browser(loginPath+":provider", rbac.BeginSignIn, (*Server).beginSignIn),
		browser(CallbackPath+":provider", rbac.FinishSignIn, (*Server).finishSignIn),
		open(withSecretResponse(writeRoute(l, http.MethodPost, v1+"device", rbac.CreateDevice,
			withBody((*Server).createDevice)))),
		open(withSecretResponse(writeRoute(l, http.MethodPost, v1+"device/token", rbac.RedeemDevice,
			(*Server).redeemDevice))),
		writeRoute(l, http.MethodPost, v1+"device/decide", rbac.DecideDevice, withBody((*Server).decideDevice)),
		getRoute(l, "/api/v1/device-requests/:code", rbac.DecideDevice, (*Server).getDevice),
	}
}

// respondSession responds with the token of a new session.
func (x *exchange) respondSession(token string, info users.SessionInfo) error {
	x.setDiscoveryHeaders()
	return x.respond(wire.SessionResponse{
		Token: token, ExpiresAt: formatUnixMilli(info.Record.ExpiresAt), User: wireUser(info.User),
		PasskeyNeeded: string(info.Needs),
	})
}

// respondSessionWithCookie is like respondSession, and also sets the session cookie.
func (x *exchange) respondSessionWithCookie(token string, info users.SessionInfo) error {
	x.setSessionCookie(token, time.UnixMilli(info.Record.ExpiresAt))
	return x.respondSession(token, info)
}

var loginFields = codec.FieldsOf[wire.LoginRequest]([]codec.Field{
	{Name: "tenant", Kind: codec.Text},
	{Name: "username", Kind: codec.Text, Required: true},
	{Name: "password", Kind: codec.Secret, Required: true},
})

// login creates a new session, even if the request already has a session cookie. It checks the origin to prevent login
// CSRF.
func (s *Server) login(x *exchange) error {
	if err := x.decoder.DecodeFields(x.body, loginFields); err != nil {
		return err
	}
	if err := x.checkSameOrigin(); err != nil {
		return err
	}
	v := &x.decoder.Values
	token, hash := auth.NewSessionToken()
	info, err := s.config.Engine.Users.Login(x.r.Context(), &x.call, &users.LoginRequest{
		Tenant: v[0].Text, Name: v[1].Text, Password: v[2].Bytes, Session: hash,
	})
	if err != nil {
		return err
	}
	return x.respondSessionWithCookie(token, info)
}

var acceptFields = codec.FieldsOf[wire.AcceptInvitationRequest]([]codec.Field{
	{Name: "code", Kind: codec.Text, Required: true},
	{Name: "name", Kind: codec.Text, Required: true},
	{Name: "password", Kind: codec.Secret, Required: true},
})

func (s *Server) acceptInvitation(x *exchange) error {
	if err := x.decoder.DecodeFields(x.body, acceptFields); err != nil {
		return err
	}
	if err := x.checkSameOrigin(); err != nil {
		return err
	}
	v := &x.decoder.Values
	code, ok := auth.HashInvite(v[0].Text)
	if !ok {
		return errInvalidCode
	}
	token, hash := auth.NewSessionToken()
	info, err := s.config.Engine.Users.AcceptInvitation(x.r.Context(), &x.call, &users.AcceptRequest{
		Invitation: code, Name: v[1].Text, Password: v[2].Bytes, Session: hash,
	})
	if err != nil {
		return err
	}
	return x.respondSessionWithCookie(token, info)
}

func (s *Server) listProviders(x *exchange) error {
	if err := s.config.Engine.Admission.AdmitAnonymous(x.r.Context(), &x.call, rbac.ListProviders, ""); err != nil {
		return err
	}
	resp := wire.ProvidersResponse{Providers: []wire.Provider{}, PasskeyAddress: s.passkeyOrigin()}
	if sso := s.signIn.Load().SignIn; sso != nil {
		for _, p := range sso.Providers() {
			resp.Providers = append(resp.Providers, wire.Provider{
				Name: p.Name, Preset: string(p.Preset), DisplayName: p.DisplayName, LoginPath: loginPath + p.Name,
			})
		}
	}
	if err := s.config.Engine.Admission.RecordOutcome(x.r.Context(), &x.call, rbac.ListProviders, "", nil); err != nil {
		return err
	}
	return x.respond(resp)
}

// beginSignIn redirects a browser to an identity provider. The query may contain a return path and an invitation code.
func (s *Server) beginSignIn(x *exchange) error {
	provider := x.params.ByName("provider")
	options, err := parseSignInOptions(x.r.URL.RawQuery)
	if err != nil {
		return err
	}
	if err := s.config.Engine.Admission.AdmitAnonymous(x.r.Context(), &x.call, rbac.BeginSignIn, provider); err != nil {
		return err
	}
	settings := s.signIn.Load()
	if settings.SignIn == nil {
		return errProviderNotFound
	}
	to, state, err := settings.SignIn.Begin(x.r.Context(), provider, options)
	if err := s.config.Engine.Admission.RecordOutcome(x.r.Context(), &x.call, rbac.BeginSignIn, provider, err); err != nil {
		return err
	}
	http.SetCookie(x.w, state.Cookie())
	return x.redirect(http.StatusFound, to)
}

func parseSignInOptions(raw string) (signin.BeginOptions, error) {
	var o signin.BeginOptions
	query, err := url.ParseQuery(raw)
	if err != nil {
		return o, &fault.Error{Kind: fault.Malformed, Op: "api.query", Detail: "invalid query string"}
	}
	for name, values := range query {
		switch {
		case len(values) != 1:
			return o, codec.InvalidField(codec.TruncateName([]byte(name)), "appears more than once")
		case name == "redirect":
			o.Redirect = values[0]
		case name == "invitation":
			if _, ok := auth.HashInvite(values[0]); !ok {
				return o, codec.InvalidField(name, "is not a valid invitation code")
			}
			o.Invitation = values[0]
		default:
			return o, codec.InvalidField(codec.TruncateName([]byte(name)), "is not recognized")
		}
	}
	return o, nil
}

// finishSignIn handles the identity provider's callback and creates a session. Unknown query parameters are ignored,
// because providers add their own.
func (s *Server) finishSignIn(x *exchange) error {
	http.SetCookie(x.w, signin.ClearCookie())
	query, err := url.ParseQuery(x.r.URL.RawQuery)
	if err != nil {
		return &fault.Error{Kind: fault.Malformed, Op: "api.query", Detail: "invalid query string"}
	}
	settings := s.signIn.Load()
	if settings.SignIn == nil {
		return errInvalidCode
	}
	cookie := ""
	if list := x.r.CookiesNamed(signin.CookieName); len(list) == 1 {
		cookie = list[0].Value
	}
	found, to, err := settings.SignIn.Finish(x.r.Context(), x.params.ByName("provider"), query, cookie)
	unmanaged := err != nil && fault.CauseOf(err) == signin.CauseUnmanaged
	if err != nil && !unmanaged {
		return err
	}
	identity := &users.Identity{
		Provider: found.Provider, Tenant: found.Tenant, Issuer: found.Issuer, Subject: found.Subject,
		Email: found.Email, Name: found.Name, Roles: parseRoles(found.Roles), Rules: settings.Rules[found.Provider],
		Groups: found.Groups, Unmanaged: unmanaged,
	}
	if hash, ok := auth.HashInvite(found.Invitation); ok {
		identity.Invitation = &hash
	}
	token, hash := auth.NewSessionToken()
	info, err := s.config.Engine.Users.SignIn(x.r.Context(), &x.call, identity, hash)
	if err != nil {
		return err
	}
	x.setSessionCookie(token, time.UnixMilli(info.Record.ExpiresAt))
	return x.redirect(http.StatusSeeOther, to)
}

func (s *Server) createDevice(x *exchange, in *wire.DeviceRequest) error {
	code, hash := auth.NewDeviceCode()
	d, err := s.config.Engine.Users.CreateDevice(x.r.Context(), &x.call, hash, in.Client)
	if err != nil {
		return err
	}
	base := s.signIn.Load().BaseURL
	if base == "" {
		base = "https://" + s.publicHost(x.r)
	}
	return x.respond(wire.DeviceResponse{
		DeviceCode: code, UserCode: d.UserCode, VerificationURI: base + conn.DevicePath,
		ExpiresIn: int(users.DeviceLifetime / time.Second), Interval: int(users.DeviceInterval / time.Second),
	})
}

var deviceTokenFields = codec.FieldsOf[wire.DeviceTokenRequest]([]codec.Field{
	{Name: "device_code", Kind: codec.Text, Required: true},
})

func (s *Server) redeemDevice(x *exchange) error {
	if err := x.decoder.DecodeFields(x.body, deviceTokenFields); err != nil {
		return err
	}
	code, ok := auth.HashDevice(x.decoder.Values[0].Text)
	if !ok {
		return problem.DeviceLoginError(users.ErrDeviceExpired)
	}
	token, hash := auth.NewSessionToken()
	info, err := s.config.Engine.Users.RedeemDevice(x.r.Context(), &x.call, code, hash)
	if err != nil {
		return problem.DeviceLoginError(err)
	}
	return x.respondSession(token, info)
}

func wireDevice(d *entity.Device, state string) wire.Device {
	return wire.Device{
		UserCode: d.UserCode, Client: d.Client, Source: d.Source, State: state, CreatedAt: formatUnixMilli(d.CreatedAt),
		ExpiresAt: formatUnixMilli(d.ExpiresAt),
	}
}

func (s *Server) getDevice(x *exchange) error {
	d, err := s.config.Engine.Users.Device(x.r.Context(), &x.call, x.params.ByName("code"))
	if err != nil {
		return err
	}
	return x.respond(wireDevice(d, "pending"))
}

func (s *Server) decideDevice(x *exchange, in *wire.DecideDeviceRequest) error {
	d, err := s.config.Engine.Users.DecideDevice(x.r.Context(), &x.call, in.UserCode, in.Approve)
	if err != nil {
		return err
	}
	state := "denied"
	if in.Approve {
		state = "approved"
	}
	return x.respond(wireDevice(d, state))
}
