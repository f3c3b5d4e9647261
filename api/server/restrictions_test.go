package server_test

import (
	"bytes"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/ovh/kmip-go"
	"github.com/ovh/kmip-go/payloads"
	"github.com/ovh/kmip-go/ttlv"

	"cryptoserve/api/credentials"
	"cryptoserve/api/server"
	"cryptoserve/engine"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/service/applications"
	"cryptoserve/engine/service/contexts"
	"cryptoserve/engine/service/kmipobjects"
	"cryptoserve/engine/service/policies"
	"cryptoserve/engine/sys/certfile"
	"cryptoserve/engine/usecase"
	"cryptoserve/tools/dev/testenv"
)

// restrictedContext has an algorithm that FIPS mode rejects.
const restrictedContext = "restricted"

// restrictionFixture serves REST, the Vault-compatible API and KMIP. Each protocol has a key and a ciphertext.
type restrictionFixture struct {
	*fixture
	raw  *http.Client
	port string
	restrictionData
}

type restrictionData struct {
	web, array               *entity.Application // web uses REST and Vault with a client key, and array uses KMIP
	clientToken              string
	certificate              tls.Certificate
	version                  string // the context's key version
	frame, streamed, transit string
	object                   payloads.DecryptRequestPayload
}

func newRestrictionFixture(t *testing.T, fips algs.Mode) *restrictionFixture {
	f := &restrictionFixture{fixture: newUnstartedFixture(t, func(c *engine.Config) { c.FIPS = fips })}
	f.listen(func(c *server.Config) {
		c.KMIP = &server.KMIPConfig{TLS: server.KMIPTLSConfig(c.TLS.GetCertificate)}
		c.Vault = &server.VaultConfig{TransitMounts: []string{"transit"}}
	})
	l, err := net.Listen("tcp", "127.0.0.1:0")
	f.Check(err)
	f.raw, f.port = f.rawClient(t, true), l.Addr().String()
	go func() { _ = f.server.ServeKMIP(l) }()
	return f
}

// populate creates the applications, keys and ciphertexts.
func (f *restrictionFixture) populate() {
	ctx := f.tb.Context()
	f.web = f.CreateApplication(enginetest.TenantID, "web", contexts.ContextSpec{
		Name: restrictedContext, Algorithm: algs.ChaCha20Poly1305, Allowed: []algs.Name{algs.ChaCha20Poly1305, algs.AES256GCM},
	})
	f.version = f.tenant().Context(restrictedContext).ActiveKey
	key, public, err := credentials.GenerateClientKey()
	f.Check(err)
	_, err = f.Engine.Applications.AddClientKey(ctx, f.Call(), f.web.ID, applications.ClientKeySpec{PublicKey: public})
	f.Check(err)
	key.ID, key.Application, key.Tenant = entity.ClientKeyID(public), f.web.ID, enginetest.TenantID
	f.clientToken, err = key.Sign(f.Clock.Now())
	f.Check(err)
	var out struct {
		Ciphertext string
		Data       struct{ Ciphertext string }
	}
	for _, path := range []string{"/api/v1/crypto/encrypt", "/v1/transit/encrypt/" + restrictedContext} {
		body, err := f.post(path, `{`+contextField(path)+`"plaintext":"aGk="}`)
		f.Check(err)
		f.Check(json.Unmarshal(body, &out))
	}
	streamed, err := f.post("/api/v1/crypto/encrypt?context="+restrictedContext, "hi")
	f.Check(err)
	f.frame, f.transit, f.streamed = out.Ciphertext, out.Data.Ciphertext, string(streamed)

	private, request, err := certfile.NewClientKey(certfile.P256, "array")
	f.Check(err)
	client, err := f.Engine.Applications.EnrollKMIPClient(ctx, f.Call(), applications.KMIPEnrollment{
		Name: "array", KMIPCredential: applications.KMIPCredential{CSR: request, Lifetime: 24 * time.Hour},
	})
	f.Check(err)
	f.array = client.Application
	f.certificate, err = tls.X509KeyPair(certfile.EncodePEM(client.Certificate), private)
	f.Check(err)
	draft := entity.KMIPObject{ObjectMaterial: entity.ObjectMaterial{
		Type: entity.ObjectSymmetricKey, Algorithm: entity.ObjectAES, Length: 256,
	}}
	draft.ActivationAt, draft.ProtectStopAt = enginetest.Start, enginetest.Start+time.Minute.Milliseconds()
	o, err := f.Engine.KMIP.CreateObject(ctx, f.arrayCall(), draft)
	f.Check(err)
	f.object = payloads.DecryptRequestPayload{UniqueIdentifier: o.ID, CryptographicParameters: &kmip.CryptographicParameters{
		BlockCipherMode: kmip.BlockCipherModeGCM, TagLength: 12, // FIPS mode requires 16 bytes
	}}
	payload, err := f.sendKMIP(f.kmipEncryption())
	f.Check(err)
	sealed := payload.(*payloads.EncryptResponsePayload)
	f.object.Data, f.object.IVCounterNonce = sealed.Data, sealed.IVCounterNonce
}

func contextField(path string) string {
	if strings.HasPrefix(path, "/api/") {
		return `"context":"` + restrictedContext + `",`
	}
	return ""
}

func (f *restrictionFixture) arrayCall() *usecase.Call {
	return &usecase.Call{Subject: &rbac.Subject{
		Kind: rbac.KindApplication, ID: f.array.ID, Tenant: f.array.Tenant, Credential: f.array.KeyID, ByCertificate: true,
		Expires: f.Clock.Now().Add(time.Hour),
	}}
}

func (f *restrictionFixture) kmipEncryption() kmip.OperationPayload {
	return &payloads.EncryptRequestPayload{
		UniqueIdentifier: f.object.UniqueIdentifier, CryptographicParameters: f.object.CryptographicParameters, Data: []byte("hi"),
	}
}

// post sends JSON, or a stream if the path has a query. The failure of a batch item is an error too.
func (f *restrictionFixture) post(path, body string) ([]byte, error) {
	request := f.request(f.tb, http.MethodPost, path, body, withToken(f.clientToken))
	stream := strings.Contains(path, "?")
	if stream {
		request.Header.Set("Content-Type", octetStream)
	}
	a := send(f.tb, f.raw, request)
	if a.StatusCode != http.StatusOK || !stream && bytes.Contains(a.body, []byte(`"error":`)) {
		return nil, fmt.Errorf("%s: %s", a.Status, a.body)
	}
	return a.body, nil
}

func (f *restrictionFixture) sendKMIP(payload kmip.OperationPayload) (kmip.OperationPayload, error) {
	c, err := tls.Dial("tcp", f.port, &tls.Config{RootCAs: f.roots, Certificates: []tls.Certificate{f.certificate}})
	f.Check(err)
	defer c.Close()
	stream, request := ttlv.NewStream(c, 0), kmip.NewRequestMessage(kmip.V1_2, payload)
	var response kmip.ResponseMessage
	f.Check(stream.RoundTrip(&request, &response))
	return response.BatchItem[0].ResponsePayload, response.BatchItem[0].Err()
}

// keyUse is a set of the ways in which routes use a key.
type keyUse uint8

const (
	defaultProtect keyUse = 1 << iota
	namedProtect          // the request names AES-256-GCM
	otherAlgorithm        // an algorithm policy always allows the context's own algorithm
	messageProcess
	streamProcess // a stream is always encrypted with AES-256-GCM
	objectProtect
	objectProcess
	objectGet

	contextProtect = defaultProtect | namedProtect
	contextProcess = messageProcess | streamProcess
	anyContextUse  = contextProtect | contextProcess
	anyObjectUse   = objectProtect | objectProcess | objectGet
)

type keyRoute struct {
	name string
	uses keyUse
	send func() error
}

func (f *restrictionFixture) keyRoutes() []keyRoute {
	route := func(name string, uses keyUse, path, body string) keyRoute {
		if !strings.Contains(path, "?") {
			body = "{" + strings.TrimSuffix(contextField(path)+body, ",") + "}"
		}
		return keyRoute{name, uses, func() error { _, err := f.post(path, body); return err }}
	}
	overKMIP := func(name string, uses keyUse, payload kmip.OperationPayload) keyRoute {
		return keyRoute{name, uses, func() error { _, err := f.sendKMIP(payload); return err }}
	}
	const plaintext, rest, query = `"plaintext":"aGk="`, "/api/v1/crypto/", "?context=" + restrictedContext
	const aes = `"algorithm":"AES-256-GCM",`
	frame, transit := `"ciphertext":"`+f.frame+`"`, `"ciphertext":"`+f.transit+`"`
	vault := func(operation string) string { return "/v1/transit/" + operation + "/" + restrictedContext }
	list := []keyRoute{
		route("REST data key", defaultProtect, rest+"datakey", ""),
		route("REST encrypt stream", defaultProtect|otherAlgorithm, rest+"encrypt"+query, "hi"),
		route("REST encrypt with AES", namedProtect|otherAlgorithm, rest+"encrypt", aes+plaintext),
		route("REST encrypt batch with AES", namedProtect|otherAlgorithm, rest+"batch/encrypt", aes+`"items":[{`+plaintext+`}]`),
		route("REST decrypt stream", streamProcess, rest+"decrypt"+query, f.streamed),
		route("Vault data key", defaultProtect, vault("datakey/plaintext"), ""),
		overKMIP("KMIP Encrypt", objectProtect, f.kmipEncryption()),
		overKMIP("KMIP Decrypt", objectProcess, &f.object),
		overKMIP("KMIP Get", objectGet, &payloads.GetRequestPayload{UniqueIdentifier: f.object.UniqueIdentifier}),
	}
	for _, o := range []struct {
		name          string
		uses          keyUse
		native, vault string
	}{
		{"encrypt", defaultProtect, plaintext, plaintext}, {"decrypt", messageProcess, frame, transit},
		{"rewrap", defaultProtect | messageProcess, frame, transit},
	} {
		list = append(list,
			route("REST "+o.name, o.uses, rest+o.name, o.native),
			route("REST "+o.name+" batch", o.uses, rest+"batch/"+o.name, `"items":[{`+o.native+`}]`),
			route("Vault "+o.name, o.uses, vault(o.name), o.vault),
			route("Vault "+o.name+" batch", o.uses, vault(o.name), `"batch_input":[{`+o.vault+`}]`))
	}
	return list
}

type restriction struct {
	name   string
	blocks keyUse // every other use must still succeed
	fips   algs.Mode
	impose func(f *restrictionFixture)
}

func restrictions() []restriction {
	const tenant = enginetest.TenantID
	setState := func(f *restrictionFixture, state keys.State) {
		f.Apply(command.SetVersionState{Tenant: tenant, Key: f.version, State: state, At: enginetest.Start, Reason: "test"})
	}
	revokeObject := func(f *restrictionFixture, why kmipobjects.Revocation) {
		f.Check(f.Engine.KMIP.RevokeObject(f.tb.Context(), f.arrayCall(), f.object.UniqueIdentifier, why))
	}
	return []restriction{
		{name: "none", impose: func(*restrictionFixture) {}},
		{name: "tenant disabled", blocks: anyContextUse | anyObjectUse, impose: func(f *restrictionFixture) {
			f.Apply(command.CreateTenant{Tenant: entity.Tenant{ID: "tenant_2", Name: "other", Status: entity.Enabled}},
				command.CreateUser{User: entity.User{
					ID: "user_other", Tenant: "tenant_2", Name: "other", Status: entity.Enabled, Roles: []entity.Role{entity.Operator},
				}}, command.SetTenantStatus{Tenant: tenant, Status: entity.Disabled})
		}},
		{name: "application disabled", blocks: anyContextUse | anyObjectUse, impose: func(f *restrictionFixture) {
			for _, app := range []*entity.Application{f.web, f.array} {
				f.Apply(command.SetApplicationStatus{Tenant: tenant, Application: app.ID, Status: entity.Disabled})
			}
		}},
		{name: "credential expired", blocks: anyContextUse | anyObjectUse, impose: func(f *restrictionFixture) {
			f.Clock.Advance(25 * time.Hour)
		}},
		{name: "certificate only", blocks: anyContextUse, impose: func(f *restrictionFixture) {
			f.Apply(command.SetApplicationKey{ // as an earlier release proposed it
				Tenant: tenant, Application: f.web.ID, KeyID: "appkey_2", Certificate: make([]byte, 32), KeepClientKeys: true,
			})
		}},
		{name: "context disabled", blocks: anyContextUse, impose: func(f *restrictionFixture) {
			f.Apply(command.SetContextStatus{Tenant: tenant, Name: restrictedContext, Status: entity.Disabled})
		}},
		{name: "key suspended", blocks: anyContextUse, impose: func(f *restrictionFixture) { setState(f, keys.Suspended) }},
		{name: "key deactivated", blocks: contextProtect | objectProtect, impose: func(f *restrictionFixture) {
			setState(f, keys.Deactivated)
			revokeObject(f, kmipobjects.Revocation{Code: 1})
		}},
		{name: "key compromised", blocks: anyContextUse | objectProtect, impose: func(f *restrictionFixture) {
			setState(f, keys.Compromised)
			revokeObject(f, kmipobjects.Revocation{Code: 2, Compromised: true})
		}},
		{name: "key expired", blocks: objectProtect, impose: func(f *restrictionFixture) { f.Clock.Advance(time.Minute) }},
		{name: "minimum version", blocks: contextProcess, impose: func(f *restrictionFixture) {
			_, err := f.Engine.Contexts.RotateContext(f.tb.Context(), f.Call(), restrictedContext)
			f.Check(err)
			f.Apply(command.SetMinimumVersion{Tenant: tenant, Context: restrictedContext, Minimum: 2})
		}},
		{name: "algorithm policy", blocks: otherAlgorithm, impose: func(f *restrictionFixture) {
			next := *f.tenant().Context(restrictedContext)
			next.Revision, next.Allowed = next.Revision+1, []algs.Name{algs.AES128GCM}
			f.Apply(command.ChangeContext{Context: next})
		}},
		{name: "policy", blocks: anyContextUse, impose: func(f *restrictionFixture) {
			_, err := f.Engine.Policies.CreatePolicy(f.tb.Context(), f.Call(), policies.PolicySpec{Name: "p", Expression: "identity.team == 'web'"})
			f.Check(err)
		}},
		{name: "FIPS mode", blocks: defaultProtect | messageProcess | objectProtect | objectProcess, fips: algs.Enabled, impose: func(*restrictionFixture) {}},
	}
}

// TestRestrictionsHoldOnEveryRoute imposes each restriction and then uses a key on each route.
func TestRestrictionsHoldOnEveryRoute(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	first := newRestrictionFixture(t, algs.Disabled)
	first.populate()
	for _, r := range restrictions() {
		t.Run(r.name, func(t *testing.T) {
			f := newRestrictionFixture(t, r.fips)
			f.State.Rollback(first.State.Snapshot())
			f.restrictionData = first.restrictionData
			r.impose(f)
			for _, route := range f.keyRoutes() {
				if err := route.send(); (err != nil) != (route.uses&r.blocks != 0) {
					t.Errorf("%s: the result is %v", route.name, err)
				}
			}
		})
	}
}
