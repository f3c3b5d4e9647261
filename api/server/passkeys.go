package server

import (
	"net/http"

	"cryptoserve/api/server/auth"
	"cryptoserve/api/server/internal/codec"
	"cryptoserve/api/server/passkey"
	"cryptoserve/api/wire"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/users"
)

const passkeysPath = "/api/v1/passkeys" // #nosec G101 -- a URL path

func passkeyRoutes(l Limits) []route {
	begin := writeRoute(l, http.MethodPost, "/api/v1/auth/passkey/begin", rbac.BeginPasskeyLogin,
		withBody((*Server).beginPasskeySignIn))
	signIn := withSecretResponse(writeRoute(l, http.MethodPost, "/api/v1/auth/passkey", rbac.FinishPasskeyLogin,
		(*Server).signInWithPasskey))
	begin.access, signIn.access = accessPublic, accessPublic
	return []route{
		begin, signIn,
		listRoute(l, passkeysPath, rbac.ListPasskeys, (*Server).listPasskeys),
		writeRoute(l, http.MethodPost, passkeysPath+"/begin", rbac.AddPasskey, (*Server).beginPasskey),
		writeRoute(l, http.MethodPost, passkeysPath, rbac.AddPasskey, (*Server).addPasskey),
		deleteRoute(l, passkeysPath+"/:passkey", rbac.RemovePasskey, (*Server).removePasskey),
		writeRoute(l, http.MethodPost, usersPath+"/:user/remove-passkeys", rbac.RemovePasskeys,
			withoutBody((*Server).removePasskeys)),
	}
}

// relyingParty returns the WebAuthn relying party, or an error if passkeys are disabled.
func (s *Server) relyingParty() (*passkey.RelyingParty, error) {
	party := s.signIn.Load().Passkeys
	if party == nil {
		return nil, users.ErrNoPasskeys
	}
	return party, nil
}

// passkeyOrigin returns the origin for which passkeys are valid, or the empty string if they are disabled.
func (s *Server) passkeyOrigin() string {
	party := s.signIn.Load().Passkeys
	if party == nil {
		return ""
	}
	return party.Origin()
}

// respondCeremony starts a WebAuthn ceremony by calling the "begin" callback, and responds with the ceremony's options
// and state. The "allowed" and "err" arguments are the results of the engine's authorization check. If that check
// failed, respondCeremony returns err instead.
func respondCeremony[T any](
	x *exchange, allowed T, err error, begin func(*passkey.RelyingParty, T) (passkey.Ceremony, error),
) error {
	if err != nil {
		return err
	}
	party, err := x.server.relyingParty()
	if err != nil {
		return err
	}
	c, err := begin(party, allowed)
	if err != nil {
		return err
	}
	return x.respond(wire.PasskeyCeremony{Options: string(c.Options), State: c.State})
}

func (s *Server) beginPasskeySignIn(x *exchange, in *wire.BeginPasskeySignInRequest) (err error) {
	if in.Confirm {
		if x.call.Subject, err = s.authenticate(x.r.Context(), &x.call, x); err != nil {
			return err
		}
	}
	u, err := s.config.Engine.Users.BeginPasskeyLogin(x.r.Context(), &x.call)
	return respondCeremony(x, u, err, (*passkey.RelyingParty).BeginAuthentication)
}

var passkeyResponseFields = codec.FieldsOf[wire.PasskeyAnswer]([]codec.Field{
	{Name: "state", Kind: codec.Text, Required: true},
	{Name: "answer", Kind: codec.Text, Required: true},
})

// signInWithPasskey verifies a passkey response and creates a session. If a logged-in user is confirming their identity
// with the passkey, the new session replaces the current one.
func (s *Server) signInWithPasskey(x *exchange) error {
	if err := x.decoder.DecodeFields(x.body, passkeyResponseFields); err != nil {
		return err
	}
	if err := x.checkSameOrigin(); err != nil {
		return err
	}
	party, err := s.relyingParty()
	if err != nil {
		return err
	}
	proof, err := party.FinishAuthentication(x.decoder.Values[0].Text, []byte(x.decoder.Values[1].Text))
	if err != nil {
		return err
	}
	if proof.RequiredUser != "" {
		if x.call.Subject, err = s.authenticate(x.r.Context(), &x.call, x); err != nil {
			return err
		}
	}
	token, hash := auth.NewSessionToken()
	info, err := s.config.Engine.Users.FinishPasskeyLogin(x.r.Context(), &x.call, proof, hash)
	if err != nil {
		return err
	}
	return x.respondSessionWithCookie(token, info)
}

func (s *Server) listPasskeys(x *exchange) error {
	return respondList(x, "passkeys", s.config.Engine.Users.Passkeys, wirePasskey)
}

func wirePasskey(k *entity.Passkey) wire.Passkey {
	out := wire.Passkey{
		ID: k.ID, Name: k.Name, Site: k.RelyingParty, Synced: k.Synced, CreatedAt: formatUnixMilli(k.CreatedAt),
	}
	if k.UsedAt != 0 {
		out.UsedAt = formatUnixMilli(k.UsedAt)
	}
	return out
}

var beginPasskeyFields = codec.FieldsOf[wire.BeginPasskeyRequest]([]codec.Field{{Name: "password", Kind: codec.Secret}})

func (s *Server) beginPasskey(x *exchange) error {
	if err := x.decoder.DecodeFields(x.body, beginPasskeyFields); err != nil {
		return err
	}
	owner, err := s.config.Engine.Users.BeginPasskey(x.r.Context(), &x.call, x.decoder.Values[0].Bytes)
	return respondCeremony(x, owner, err, func(p *passkey.RelyingParty, owner users.PasskeyOwner) (passkey.Ceremony, error) {
		return p.BeginRegistration(owner, x.call.Subject.Session)
	})
}

var addPasskeyFields = codec.FieldsOf[wire.AddPasskeyRequest](append([]codec.Field{
	{Name: "name", Kind: codec.Text, Required: true},
}, passkeyResponseFields...))

func (s *Server) addPasskey(x *exchange) error {
	if err := x.decoder.DecodeFields(x.body, addPasskeyFields); err != nil {
		return err
	}
	v, caller := &x.decoder.Values, x.call.Subject
	k, err := s.config.Engine.Users.AddPasskey(x.r.Context(), &x.call, v[0].Text, func() (entity.Passkey, error) {
		party, err := s.relyingParty()
		if err != nil {
			return entity.Passkey{}, err
		}
		return party.FinishRegistration(v[1].Text, []byte(v[2].Text), caller.ID, caller.Session)
	})
	if err != nil {
		return err
	}
	x.setCreated(passkeysPath + "/" + k.ID)
	return x.respond(wirePasskey(k))
}

func (s *Server) removePasskey(x *exchange) error {
	return x.respondEmpty(s.config.Engine.Users.RemovePasskey(x.r.Context(), &x.call, x.params.ByName("passkey")))
}

func (s *Server) removePasskeys(x *exchange) error {
	return x.respondEmpty(s.config.Engine.Users.RemovePasskeys(x.r.Context(), &x.call, x.params.ByName("user")))
}
