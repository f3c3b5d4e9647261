package server_test

import (
	"context"
	"crypto/ed25519"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"fmt"
	"log/slog"
	"math/big"
	"net"
	"net/http"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"github.com/ovh/kmip-go"
	"github.com/ovh/kmip-go/payloads"
	"github.com/ovh/kmip-go/ttlv"

	"cryptoserve/api/credentials"
	"cryptoserve/api/server"
	"cryptoserve/api/server/auth"
	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/applications"
	"cryptoserve/engine/service/users"
	"cryptoserve/engine/sys/certfile"
)

// The users of the matrix in credentials_test.go. All are owners and operators.
const (
	eve = "user_eve"
	ivy = "user_ivy" // invited by eve
	uma = "user_uma" // unrelated to eve

	evePath          = "/api/v1/users/" + eve
	deleteEve        = "DELETE " + evePath + ` {"force":true}` // a provider's user needs forcing
	discoveredIssuer = "https://discovered.example.org"
)

// held is a credential in the hands of its holder.
type held struct {
	works       func() bool
	singleUse   bool   // presenting it changes the state
	revoke      func() // revokes only this credential
	label       string // identifies it in a plan
	application string
	login       func() response // exchanges it for a Vault token
}

type credentialWorld struct {
	*fixture
	cells    []*credentialCell
	kmipPort string
	serial   int
}

// newCredentialWorld starts a server with all protocols, and adds eve, ivy and uma.
func newCredentialWorld(t *testing.T, recovered, federated bool) *credentialWorld {
	w := &credentialWorld{fixture: newUnstartedFixture(t), serial: 10}
	workloads := &auth.WorkloadConfig{
		Directory: w.Engine.Authn, Log: slog.New(slog.DiscardHandler), Discovery: map[string]auth.FetchKeys{
			discoveredIssuer: func(context.Context) ([]byte, error) {
				keys, err := strconv.Unquote(quotedJWKS(1))
				return []byte(keys), err
			},
		},
	}
	verifier, err := auth.NewVerifier(auth.VerifierConfig{
		Directory: w.Engine.Authn, Now: w.Clock.Now, Revived: w.Guard.Revived, Workloads: workloads,
	})
	w.Check(err)
	w.listen(func(c *server.Config) {
		c.Auth, c.Vault, c.TLS = verifier, &server.VaultConfig{}, server.TLSConfig(false, true, c.TLS.GetCertificate)
		c.KMIP = &server.KMIPConfig{TLS: server.KMIPTLSConfig(c.TLS.GetCertificate)}
	})
	w.client = w.rawClient(t, true) // the OpenAPI document lacks Vault's routes
	l, err := net.Listen("tcp", "127.0.0.1:0")
	w.Check(err)
	w.kmipPort = l.Addr().String()
	go func() { _ = w.server.ServeKMIP(l) }()

	inviter := alice
	if recovered {
		inviter = ""
	}
	w.admit(eve, inviter, federated)
	w.admit(ivy, eve, federated)
	w.admit(uma, alice, federated)
	if federated { // an invitation leaves no trace in such an account, but an assignment of roles does
		w.as(eve, "PUT /api/v1/users/"+ivy+`/roles {"roles":["owner","operator"]}`)
	}
	return w
}

// admit adds a user with a session through an invitation. It supplies the password hash, to save the time of hashing.
func (w *credentialWorld) admit(id, inviter string, federated bool) {
	now, hash := enginetest.Start, sha256.Sum256([]byte(id))
	u := entity.User{ID: id, Name: id[len("user_"):], CreatedAt: int64(now), Password: w.tenant().User(alice).Password}
	if federated {
		u.Password, u.Issuer, u.Subject = "", "https://id.example.org", id
	}
	w.Apply(command.CreateInvitation{Invitation: entity.Invitation{
		ID: "invitation_" + u.Name, Tenant: enginetest.TenantID, Hash: hash, Roles: []entity.Role{entity.Owner, entity.Operator},
		CreatedBy: inviter, CreatedAt: u.CreatedAt, ExpiresAt: u.CreatedAt + 1,
	}}, command.AcceptInvitation{Hash: hash, User: u, At: u.CreatedAt})
	w.addSession(id, id)
}

func (w *credentialWorld) addSession(user, name string) {
	w.Apply(command.CreateSession{Session: entity.Session{
		Hash: enginetest.SessionHash(name), User: user, Tenant: enginetest.TenantID, CreatedAt: enginetest.Start,
		ExpiresAt: enginetest.Start + time.Hour.Milliseconds(),
	}})
}

func (w *credentialWorld) issue(row *credentialRow) {
	for _, o := range row.origins() {
		users := map[origin][2]string{own: {eve, eve}, issued: {eve, alice}, invited: {ivy, ivy}, unrelated: {uma, uma}}[o]
		w.cells = append(w.cells, &credentialCell{held: row.issue(w, users[0], users[1]), row: row, origin: o})
	}
}

// present presents either the single-use credentials, without using them up, or the others.
func (w *credentialWorld) present(singleUse bool, report func(c *credentialCell, works bool)) {
	for _, c := range w.cells {
		if c.singleUse != singleUse {
			continue
		}
		before := w.State.Snapshot()
		if report(c, c.works()); singleUse {
			w.State.Rollback(before)
		}
	}
}

// as runs a request that must succeed as a user.
func (w *credentialWorld) as(user, request string) response {
	w.tb.Helper()
	a := w.run(request, withToken(sessionToken(user)))
	if a.StatusCode >= http.StatusBadRequest {
		w.tb.Fatalf("%s: got %s: %s, want a status below 400", request, a.Status, a.body)
	}
	return a
}

// later expands a request now, and returns a function that runs it as alice.
func (w *credentialWorld) later(request string) func() {
	request = w.expand(request)
	return func() { w.as(alice, request) }
}

// succeeded reports whether a credential was accepted. A refusal that says nothing about the credential fails the test.
func (w *credentialWorld) succeeded(a response) bool {
	w.tb.Helper()
	if a.StatusCode == http.StatusTooManyRequests || a.StatusCode >= http.StatusInternalServerError {
		w.tb.Fatalf("%s: got %s: %s, want neither 429 nor 5xx", a.Request.URL.Path, a.Status, a.body)
	}
	return a.StatusCode < http.StatusBadRequest
}

func (w *credentialWorld) accepts(c command.Command) bool {
	_, err := w.State.Propose(w.tb.Context(), c)
	return err == nil
}

func (w *credentialWorld) bearer(path, token string) func() bool {
	return func() bool { return w.succeeded(w.run("GET "+path, withToken(token))) }
}

// agree combines presentations of one credential that must have the same result.
func (w *credentialWorld) agree(presentations ...func() bool) func() bool {
	return func() bool {
		works := presentations[0]()
		for i, present := range presentations[1:] {
			if present() != works {
				w.tb.Errorf("presentation %d of a credential has the result %v, unlike the first", i+2, !works)
			}
		}
		return works
	}
}

func (w *credentialWorld) next() int {
	w.serial++
	return w.serial
}

func (w *credentialWorld) disableTenant() {
	w.Apply(command.CreateTenant{Tenant: entity.Tenant{ID: "tenant_other", Name: "other", Status: entity.Enabled}},
		command.CreateUser{User: entity.User{
			ID: "user_other", Tenant: "tenant_other", Name: "other", Status: entity.Enabled, Roles: []entity.Role{entity.Operator},
		}}, command.SetTenantStatus{Tenant: enginetest.TenantID, Status: entity.Disabled})
}

func (w *credentialWorld) password(by, _ string) held {
	request := login(w.tenant().User(by).Name, userPassword)
	return held{
		works: func() bool { return w.succeeded(w.run(request, anonymously)) }, singleUse: true, label: by,
		revoke: func() { // without SetPassword's side effects, which would hide those of the other revocations
			old := w.tenant().User(by).Password
			w.Apply(command.SetPassword{Tenant: enginetest.TenantID, User: by, Password: old[:len(old)-8] + "AAAAAAAA", RehashOf: old})
		},
	}
}

func (w *credentialWorld) passkey(by, _ string) held {
	w.addSession(by, by+" passkey") // removing a passkey also revokes the session that added it
	authenticator := w.registerPasskey(by + " passkey")
	return held{singleUse: true, label: by, revoke: w.later("POST /api/v1/users/" + by + "/remove-passkeys"), works: func() bool {
		w.run("POST /api/v1/auth/passkey/begin {}", anonymously)
		w.vars["assertion"] = toJSON(w.tb, authenticator.Show(w.tb, w.vars[".options"]))
		return w.succeeded(w.run(signInWithPasskey, anonymously))
	}}
}

func (w *credentialWorld) providerAccount(by, _ string) held {
	return held{singleUse: true, label: by, works: func() bool {
		before := len(w.tenant().Sessions(by))
		w.run("GET /auth/callback/corp?state=s&code="+by, anonymously)
		return len(w.tenant().Sessions(by)) > before
	}}
}

func (w *credentialWorld) session(by, _ string) held {
	token := sessionToken(by)
	return held{
		works: w.bearer("/api/v1/session", token), label: users.SessionID(enginetest.SessionHash(by)),
		revoke: w.later(`POST /api/v1/auth/revoke {"token":"` + token + `"}`),
	}
}

func (w *credentialWorld) deviceLogin(by, _ string) held {
	w.mustRun(createDevice)
	redeem := w.expand(redeemDevice)
	w.as(by, approveDevice)
	return held{
		works: func() bool { return w.succeeded(w.run(redeem, anonymously)) }, singleUse: true, label: by,
		revoke: func() {}, // it ends with the session that approved it, which the previous row revokes
	}
}

func (w *credentialWorld) serviceCredential(by, _ string) held {
	w.as(alice, fmt.Sprintf(`POST /api/v1/users {"name":"service-%d","roles":["viewer"],"service":true}`, w.next()))
	path := w.expand("POST /api/v1/users/<.id>/credentials")
	w.as(by, path+" {}")
	return held{
		works: w.bearer("/api/v1/session", w.vars[".token"]), label: w.vars[".id"],
		revoke: w.later(path + `/revoke {"credential_id":"<.id>"}`),
	}
}

// The next three are presented to the state machine, because the API would hash a password or needs a second node.

func (w *credentialWorld) invitation(by, _ string) held {
	w.as(by, createInvitation)
	accept := command.AcceptInvitation{User: entity.User{ID: "user_guest", Name: "guest"}, At: enginetest.Start}
	for _, i := range w.tenant().Invitations() {
		if i.ID == w.vars[".id"] {
			accept.Hash = i.Hash
		}
	}
	return held{
		works: func() bool { return w.accepts(accept) }, singleUse: true, label: w.vars[".id"],
		revoke: w.later("DELETE /api/v1/invitations/<.id>"),
	}
}

func (w *credentialWorld) joinCode(by, _ string) held {
	before := w.State.Snapshot()
	join := w.RequestJoin(w.next(), [32]byte{1}, entity.JoinShared)
	w.State.Rollback(before)
	w.as(by, inviteMember)
	for _, i := range w.State.View().JoinInvitations() {
		if i.ID == w.vars[".id"] {
			join.Invitation, join.Hash, join.ExpiresAt = i.ID, i.Hash, i.ExpiresAt
		}
	}
	return held{
		works: func() bool { return w.accepts(command.RequestJoin{Join: join}) }, singleUse: true, label: join.Invitation,
		revoke: w.later("DELETE " + clusterPath + "/invitations/<.id>"),
	}
}

func (w *credentialWorld) approvedJoin(by, _ string) held {
	n := w.next()
	join := w.RequestJoin(n, sha256.Sum256(fmt.Append(nil, n)), entity.JoinShared)
	w.Apply(command.DecideJoin{ID: join.ID, Approve: true, Fingerprint: join.Fingerprint(), By: by, At: enginetest.Start})
	return held{
		works: func() bool { return w.accepts(command.CompleteJoin{ID: join.ID, At: enginetest.Start}) }, singleUse: true,
		label: join.Node,
	}
}

// newApplication creates an application, sets <a> to its ID, and returns a credential of it that is yet to be filled in.
func (w *credentialWorld) newApplication(owner string, keyless bool) held {
	w.as(owner, fmt.Sprintf(`POST /api/v1/applications {"name":"app-%d","keyless":%v}`, w.next(), keyless))
	id := w.vars[".application.id"]
	w.vars["a"] = id
	return held{application: id, label: id}
}

const (
	thisApplication = "POST /api/v1/applications/<a>"
	revokeByHolder  = `POST /api/v1/auth/revoke {"token":"%s"}`
)

func (w *credentialWorld) accessToken(_, owner string) held {
	h := w.newApplication(owner, false)
	token, _, err := w.issuer.IssueAccess(w.tb.Context(), w.tenant().Application(h.application))
	w.Check(err)
	h.works, h.revoke = w.bearer(currentApplicationPath, token), w.later(fmt.Sprintf(revokeByHolder, token))
	return h
}

// refreshable refreshes the tokens of the latest response once, which must not change their issuer.
func (w *credentialWorld) refreshable(h held) held {
	const refresh = "POST " + refreshPath + ` {"refresh_token":"<.refresh_token>"}`
	w.mustRun(refresh)
	request := w.expand(refresh)
	h.works = w.agree(w.bearer(currentApplicationPath, w.vars[".access_token"]), func() bool { return w.succeeded(w.run(request, anonymously)) })
	h.singleUse, h.revoke = true, w.later(fmt.Sprintf(revokeByHolder, "<.refresh_token>"))
	return h
}

func (w *credentialWorld) rotatedTokens(by, owner string) held {
	h := w.newApplication(owner, false)
	w.as(by, thisApplication+"/tokens/rotate {}")
	return w.refreshable(h)
}

func (w *credentialWorld) addClientKey(by string) *credentials.ClientKey {
	key, public, err := credentials.GenerateClientKey()
	w.Check(err)
	w.as(by, thisApplication+`/client-keys {"client_key":{"public_key":"`+base64.StdEncoding.EncodeToString(public)+`"}}`)
	key.ID, key.Application, key.Tenant = w.vars[".client_key_id"], w.vars["a"], enginetest.TenantID
	return key
}

// clientKeyTokens returns the tokens that come with a client key. The application has no other refresh tokens, because a
// plan names refresh tokens by their application.
func (w *credentialWorld) clientKeyTokens(by, owner string) held {
	h := w.newApplication(owner, false)
	w.mustRun(fmt.Sprintf(revokeByHolder, "<.refresh_token>"))
	w.addClientKey(by)
	return w.refreshable(h)
}

func (w *credentialWorld) clientKey(by, owner string) held {
	h := w.newApplication(owner, true)
	key := w.addClientKey(by)
	h.label, h.revoke = key.ID, w.later(thisApplication+`/client-keys/remove {"client_key_id":"`+key.ID+`"}`)
	h.works = func() bool {
		token, err := key.Sign(w.Clock.Now())
		w.Check(err)
		return w.bearer(currentApplicationPath, token)()
	}
	return h
}

// replaceKey gives an application a key that nobody uses.
func (w *credentialWorld) replaceKey(application string) {
	w.as(alice, "POST /api/v1/applications/"+application+`/tokens/rotate {"public_key":"`+b64(string(w.app.PublicKey))+`"}`)
}

func (w *credentialWorld) signingKey(by, owner string) held {
	h := w.newApplication(owner, true)
	public, private, err := ed25519.GenerateKey(nil)
	w.Check(err)
	w.as(by, thisApplication+`/tokens/rotate {"public_key":"`+b64(string(public))+`"}`)
	h.revoke = func() { w.replaceKey(h.application) }
	h.works = func() bool {
		now := w.Clock.Now().Unix()
		token := jwt.NewWithClaims(jwt.SigningMethodEdDSA, jwt.MapClaims{
			"iss": "cryptoserve", "aud": "cryptoserve-api", "type": "access", "sub": h.application, "tid": enginetest.TenantID,
			"jti": strconv.Itoa(w.next()), "iat": now, "exp": now + 60,
		})
		if a := w.tenant().Application(h.application); a != nil {
			token.Header["kid"] = a.KeyID // it is not secret
		}
		signed, err := token.SignedString(private)
		w.Check(err)
		return w.bearer(currentApplicationPath, signed)()
	}
	return h
}

// withCertificate presents a certificate to the native API, over a connection that stays open, and to Vault's login.
func (w *credentialWorld) withCertificate(h held, pair tls.Certificate) held {
	transport := w.transport(w.tb, true)
	transport.TLSClientConfig.Certificates = []tls.Certificate{pair}
	do := func(method, path, body string) response {
		return send(w.tb, &http.Client{Transport: transport}, w.request(w.tb, method, path, body, anonymously))
	}
	h.login = func() response { return do("POST", "/v1/auth/cert/login", "{}") }
	h.works = w.agree(func() bool { return w.succeeded(do("GET", currentApplicationPath, "")) }, func() bool { return w.succeeded(h.login()) })
	h.revoke = func() { w.replaceKey(h.application) }
	return h
}

func (w *credentialWorld) certificate(by, owner string) held {
	h := w.newApplication(owner, true)
	public, private, err := ed25519.GenerateKey(nil)
	w.Check(err)
	template := &x509.Certificate{SerialNumber: big.NewInt(1), NotAfter: time.Now().AddDate(10, 0, 0)}
	der, err := x509.CreateCertificate(nil, template, template, public, private)
	w.Check(err)
	rotate := thisApplication + `/tokens/rotate {"client_certificate":` + toJSON(w.tb, encodePEM("CERTIFICATE", der)) + "}"
	w.as(by, rotate)
	w.as(bob, rotate) // registering the same key again does not change who holds it
	return w.withCertificate(h, tls.Certificate{Certificate: [][]byte{der}, PrivateKey: private})
}

func (w *credentialWorld) kmipCertificate(by, owner string) held {
	name := fmt.Sprint("array-", w.next())
	key, request, err := certfile.NewClientKey(certfile.P256, name)
	w.Check(err)
	client, err := w.Engine.Applications.EnrollKMIPClient(w.tb.Context(), enginetest.UserCall(owner),
		applications.KMIPEnrollment{Name: name, KMIPCredential: applications.KMIPCredential{CSR: request}})
	w.Check(err)
	id := client.Application.ID
	if by != owner {
		key, request, err = certfile.NewClientKey(certfile.P256, name)
		w.Check(err)
		_, err = w.Engine.Applications.RenewKMIPClient(w.tb.Context(), enginetest.UserCall(by), id, applications.KMIPCredential{CSR: request})
		w.Check(err)
	}
	client, err = w.Engine.Applications.RenewKMIPClient(w.tb.Context(), enginetest.UserCall(bob), id, applications.KMIPCredential{})
	w.Check(err)
	pair, err := tls.X509KeyPair(certfile.EncodePEM(client.Certificate), key)
	w.Check(err)
	dial := func() *tls.Conn {
		c, err := tls.Dial("tcp", w.kmipPort, &tls.Config{RootCAs: w.roots, Certificates: []tls.Certificate{pair}})
		w.Check(err)
		w.tb.Cleanup(func() { c.Close() })
		return c
	}
	locate := func(c *tls.Conn) bool {
		stream, request := ttlv.NewStream(c, 0), kmip.NewRequestMessage(kmip.V1_2, &payloads.LocateRequestPayload{})
		var response kmip.ResponseMessage
		return stream.RoundTrip(&request, &response) == nil && response.BatchItem[0].Err() == nil
	}
	h, open := w.withCertificate(held{application: id, label: id}, pair), sync.OnceValue(dial)
	h.works = w.agree(h.works, func() bool { return locate(open()) }, func() bool { return locate(dial()) })
	return h
}

// vaultToken presents an opaque token to both HTTP APIs.
func (w *credentialWorld) vaultToken(token string) func() bool {
	return w.agree(w.bearer(currentApplicationPath, token), func() bool {
		return w.succeeded(w.run("GET /v1/auth/token/lookup-self", anonymously, withHeader("X-Vault-Token", token)))
	})
}

func (w *credentialWorld) opaqueToken(by, owner string) held {
	return w.issuedToken(by, owner, "{}")
}

func (w *credentialWorld) shortToken(by, owner string) held {
	return w.issuedToken(by, owner, `{"short":true}`)
}

func (w *credentialWorld) issuedToken(by, owner, body string) held {
	h := w.newApplication(owner, true)
	w.as(by, thisApplication+"/opaque-tokens "+body)
	h.works, h.label = w.vaultToken(w.vars[".token"]), w.vars[".id"]
	h.login = w.createChild(w.vars[".token"])
	h.revoke = w.later(thisApplication + `/opaque-tokens/revoke {"token_id":"<.id>"}`)
	return h
}

func (w *credentialWorld) secretID(by, owner string) held {
	h := w.newApplication(owner, true)
	w.as(by, thisApplication+`/opaque-tokens {"approle":true}`)
	request := w.expand(`POST /v1/auth/approle/login {"role_id":"<a>","secret_id":"<.secret_id>"}`)
	h.login = func() response { return w.run(request, anonymously) }
	h.works, h.label = func() bool { return w.succeeded(h.login()) }, w.vars[".id"]
	h.revoke = w.later(thisApplication + `/opaque-tokens/revoke {"token_id":"<.id>"}`)
	return h
}

// workload creates a trusted issuer, an application and a binding, each as the given user.
func (w *credentialWorld) workload(truster, owner, binder string, discovery bool) (h held, issuer string) {
	issuer = fmt.Sprint("issuer-", w.next())
	url, keys := clusterIssuer, `"jwks":`+quotedJWKS(1)
	if discovery {
		url, keys = discoveredIssuer, `"discovery":true`
	}
	w.as(truster, fmt.Sprintf(`POST /api/v1/issuers {"name":%q,"issuer":%q,"audience":%[1]q,%[3]s}`, issuer, url, keys))
	h = w.newApplication(owner, true)
	w.as(binder, thisApplication+`/bindings {"issuer":"`+issuer+`","subject":"`+shopSubject+`"}`)
	h.label, h.revoke = w.vars[".id"], w.later("DELETE /api/v1/bindings/<.id>")
	token := w.workloadToken(1, "1", jwt.MapClaims{"iss": url, "aud": issuer})
	h.login = func() response { return w.run(`POST /v1/auth/jwt/login {"jwt":"`+token+`"}`, anonymously) }
	h.works = w.agree(w.bearer(currentApplicationPath, token), func() bool { return w.succeeded(h.login()) })
	return h, issuer
}

func (w *credentialWorld) binding(by, owner string) held {
	h, _ := w.workload(alice, owner, by, false)
	return h
}

func (w *credentialWorld) trust(by string, discovery bool) held {
	h, issuer := w.workload(by, alice, alice, discovery)
	return held{
		works: w.agree(h.works, w.exchange(h).works), label: issuer,
		revoke: w.later("PUT /api/v1/issuers/" + issuer + `/keys {"jwks":` + quotedJWKS(2) + "}"),
	}
}

func (w *credentialWorld) issuerKeys(by, _ string) held     { return w.trust(by, false) }
func (w *credentialWorld) discoveredKeys(by, _ string) held { return w.trust(by, true) }

// exchange logs in with a credential and returns the Vault token. Revoking the credential must revoke the token.
func (w *credentialWorld) exchange(h held) held {
	token := decodeResponse[struct {
		Auth struct {
			Token string `json:"client_token"`
		}
	}](w.tb, h.login(), http.StatusOK).Auth.Token
	return held{works: w.vaultToken(token), revoke: h.revoke, label: h.application, application: h.application, login: w.createChild(token)}
}

func (w *credentialWorld) createChild(token string) func() response {
	return func() response {
		return w.run("POST /v1/auth/token/create {}", anonymously, withHeader("X-Vault-Token", token))
	}
}

func grandchild(issue func(*credentialWorld, string, string) held) func(*credentialWorld, string, string) held {
	return loggedIn(loggedIn(issue))
}

func loggedIn(issue func(*credentialWorld, string, string) held) func(*credentialWorld, string, string) held {
	return func(w *credentialWorld, by, owner string) held { return w.exchange(issue(w, by, owner)) }
}
