package console

import (
	"context"
	"crypto/sha256"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/record/entity"
)

// sessionCookie is the name of the cookie in which the API stores the session token.
const sessionCookie = "__Host-session"

// request holds the state of one console request.
type request struct {
	w       http.ResponseWriter
	r       *http.Request
	console *Console
	api     *client.Client
	ctx     context.Context //nolint:containedctx // r's context, which carries this request for localTransport
	user    *wire.WhoAmIResponse
	// permission is the action that the requested view or operation requires, if any.
	permission rbac.Action
	// references and nodeNames cache the lookups in references.go.
	references map[referenceQuery]referenceList
	nodeNames  map[string]string
	// masterKeys lists the master keys at most once per request, because the node visits every key version to do so.
	masterKeys func() (wire.MasterKeys, error)
	// edited is the record that the form of an operation edits. See readEdited.
	edited any
	// freeSlot stops counting the request against the limit on concurrent pages. buildPage sets it.
	freeSlot func()
	// sentWrite is set once the page has sent a write to the API.
	sentWrite atomic.Bool
	// mayHaveWritten is set once a write has succeeded or has an unknown outcome.
	mayHaveWritten atomic.Bool
	// result is what became of the submitted form. If the handler leaves it empty, failureState applies.
	result entity.SubmissionState
	// showsOutage is set if the page reports that the node is sealed or has failed.
	showsOutage bool
}

type requestKey struct{}

func requestFrom(ctx context.Context) *request { return ctx.Value(requestKey{}).(*request) }

func (c *Console) newRequest(w http.ResponseWriter, r *http.Request) *request {
	v := &request{w: w, r: r, console: c, api: c.api}
	v.ctx = context.WithValue(r.Context(), requestKey{}, v)
	v.masterKeys = sync.OnceValues(func() (wire.MasterKeys, error) { return v.api.MasterKeys(v.ctx) })
	return v
}

// token returns the session token from the request's session cookie. It returns "" if there is no such cookie. It also
// returns "" if there are several session cookies, because the console cannot tell which one to trust.
func (v *request) token() string {
	if cookies := v.r.CookiesNamed(sessionCookie); len(cookies) == 1 {
		return cookies[0].Value
	}
	return ""
}

func (v *request) sessionHash() [32]byte { return sha256.Sum256([]byte(v.token())) }

// identify loads the signed-in user and their permissions. The result controls only what is displayed; the API
// authorizes each call.
func (v *request) identify() error {
	if v.token() == "" {
		return client.ErrNoToken
	}
	if who, ok := v.console.sessions.GetIfPresent(v.sessionHash()); ok {
		v.user = who
		return nil
	}
	who, err := v.api.WhoAmI(v.ctx)
	if err != nil {
		return err
	}
	v.user = &who
	v.console.sessions.Set(v.sessionHash(), v.user)
	return nil
}

// can reports whether one of the user's roles allows the action.
func (v *request) can(a rbac.Action) bool {
	return v.user != nil && slices.Contains(v.user.Actions, string(a))
}

func (v *request) roles() []entity.Role { return parseRoles(v.user.User.Roles) }

// canManage reports whether the signed-in user may change another user who has the given roles. That requires
// permission to assign each of those roles.
func (v *request) canManage(roles []string) bool {
	return !slices.ContainsFunc(parseRoles(roles),
		func(r entity.Role) bool { return !rbac.MayAssign(v.roles(), r) })
}

func parseRoles(names []string) []entity.Role {
	roles := make([]entity.Role, 0, len(names))
	for _, name := range names {
		roles = append(roles, entity.Role(name))
	}
	return roles
}

// query returns a query parameter without surrounding whitespace.
func (v *request) query(name string) string { return strings.TrimSpace(v.r.URL.Query().Get(name)) }

func (v *request) pathValue(part string) string { return v.r.PathValue(part) }
