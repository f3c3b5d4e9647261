package console

import (
	"context"
	"crypto/sha256"
	"net/http"
	"slices"
	"strings"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
	"cryptoserve/engine/access/rights"
	"cryptoserve/engine/record/directory"
)

// sessionCookie is where the API keeps the session of a browser.
const sessionCookie = "__Host-session"

// visit is one request of a browser.
type visit struct {
	w       http.ResponseWriter
	r       *http.Request
	console *Console
	api     *client.Client
	ctx     context.Context //nolint:containedctx // of r, with the visit itself in it for inside
	who     *wire.WhoAmIResponse
}

type visitKey struct{}

func visitOf(ctx context.Context) *visit { return ctx.Value(visitKey{}).(*visit) }

func (c *Console) visit(w http.ResponseWriter, r *http.Request) *visit {
	v := &visit{w: w, r: r, console: c, api: c.api}
	v.ctx = context.WithValue(r.Context(), visitKey{}, v)
	return v
}

// token is that of the session; empty without one, and with several, of which none can be trusted.
func (v *visit) token() string {
	if cookies := v.r.CookiesNamed(sessionCookie); len(cookies) == 1 {
		return cookies[0].Value
	}
	return ""
}

func (v *visit) key() [32]byte { return sha256.Sum256([]byte(v.token())) }

// identify finds out who the person is and what they may do. The API decides all the same: this is for what they are shown.
func (v *visit) identify() error {
	if v.token() == "" {
		return client.ErrNoToken
	}
	if who, ok := v.console.people.GetIfPresent(v.key()); ok {
		v.who = who
		return nil
	}
	who, err := v.api.WhoAmI(v.ctx)
	if err != nil {
		return err
	}
	v.who = &who
	v.console.people.Set(v.key(), v.who)
	return nil
}

// may reports whether the person has a role that allows the action.
func (v *visit) may(a rights.Action) bool {
	return v.who != nil && slices.Contains(v.who.Actions, string(a))
}

func (v *visit) roles() []directory.Role { return rolesOf(v.who.User.Roles) }

// mayChange reports whether the person may change a user with these roles: one has to be able to give each of them.
func (v *visit) mayChange(roles []string) bool {
	return !slices.ContainsFunc(rolesOf(roles), func(r directory.Role) bool { return !rights.MayAssign(v.roles(), r) })
}

func rolesOf(names []string) []directory.Role {
	roles := make([]directory.Role, 0, len(names))
	for _, name := range names {
		roles = append(roles, directory.Role(name))
	}
	return roles
}

// query returns a parameter of the address.
func (v *visit) query(name string) string { return strings.TrimSpace(v.r.URL.Query().Get(name)) }

// name returns a part of the address.
func (v *visit) name(part string) string { return v.r.PathValue(part) }
