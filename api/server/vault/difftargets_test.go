package vault_test

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"io"
	"math/big"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"syscall"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"cryptoserve/appliance/test/programs"
	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/applications"
	"cryptoserve/engine/service/authn"
)

// workload holds the credentials for JWT and certificate logins.
type workload struct {
	key         ed25519.PrivateKey
	certificate *x509.Certificate
	jwt         string
}

const workloadIssuer = "https://ci.example.org"

func newWorkload(now time.Time) workload {
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "pos"},
		NotBefore: now.Add(-time.Hour), NotAfter: now.Add(24 * time.Hour),
	}
	claims := jwt.MapClaims{"iss": workloadIssuer, "aud": "keys", "sub": "shop", "iat": now.Unix(), "exp": now.Add(time.Hour).Unix()}
	return workload{
		key:         key,
		certificate: must(x509.ParseCertificate(must(x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)))),
		jwt:         must(jwt.NewWithClaims(jwt.SigningMethodEdDSA, claims).SignedString(key)),
	}
}

// applianceTarget configures the appliance like vaultTarget configures Vault.
func applianceTarget(t *testing.T, f *fixture) *target {
	ctx, w := t.Context(), newWorkload(f.Clock.Now())
	must(f.Engine.Secrets.CreateSecretStore(ctx, f.Call(), "secret"))
	must(f.Engine.Secrets.CreateSecretStore(ctx, f.Call(), "team/kv"))
	must(f.Engine.Secrets.CreateUnversionedStore(ctx, f.Call(), "kv1"))
	hash := sha256.Sum256(w.certificate.RawSubjectPublicKeyInfo)
	must(f.Engine.Applications.CreateApplication(ctx, f.Call(), applications.ApplicationSpec{Name: "pos", Key: applications.ApplicationKey{Certificate: hash[:]}}))
	spec := applications.ApplicationSpec{
		Name:         "shop",
		PrefixGrants: []entity.PrefixGrant{{Encrypt: true, Decrypt: true, Manage: true, MaxKeys: 100}},
	}
	for _, store := range []string{"kv1", "secret", "team/kv"} {
		spec.SecretGrants = append(spec.SecretGrants, entity.SecretGrant{Store: store, Path: "*", Read: true, Write: true})
	}
	app := must(f.Engine.Applications.CreateApplication(ctx, f.Call(), spec))
	f.Apply(
		command.CreateIssuer{Issuer: entity.WorkloadIssuer{
			ID: "issuer_1", Tenant: enginetest.TenantID, Name: "ci", Issuer: workloadIssuer, Audience: "keys",
			Keys: []entity.IssuerKey{{PublicKey: w.certificate.RawSubjectPublicKeyInfo}},
		}},
		command.CreateBinding{Binding: entity.WorkloadBinding{
			ID: "binding_1", Tenant: enginetest.TenantID, Application: app.ID, Issuer: "issuer_1", Subject: "shop",
		}})
	token, _ := f.issueOpaque(app, authn.OpaqueTokenSpec{TTLSeconds: 3600})
	secretID, _ := f.issueOpaque(app, authn.OpaqueTokenSpec{SecretID: true})
	f.loginForSecrets("reader", "shared/*", true, false)
	return &target{
		url: "https://node",
		credentials: map[string]string{
			"token": token, "reader": f.token, "role_id": app.ID, "secret_id": secretID, "signed_jwt": w.jwt,
		},
		send: func(q *http.Request) (int, []byte) {
			f.Clock.Advance(100 * time.Millisecond)
			q.RemoteAddr, q.TLS = "192.0.2.1:1234", &tls.ConnectionState{PeerCertificates: []*x509.Certificate{w.certificate}}
			recorder := httptest.NewRecorder()
			f.server.Handler().ServeHTTP(recorder, q)
			return recorder.Code, recorder.Body.Bytes()
		},
	}
}

// startVault runs a development server until the test ends.
func startVault(t *testing.T, program string, w workload) *target {
	listener, dir, root := must(net.Listen("tcp", "127.0.0.1:0")), t.TempDir(), rand.Text()
	address := listener.Addr().String()
	listener.Close()
	server := exec.Command(program, "server", "-dev-tls", "-dev-no-store-token", "-log-level=error",
		"-dev-tls-cert-dir="+dir, "-dev-root-token-id="+root, "-dev-listen-address="+address)
	server.Env, server.Stderr = []string{"HOME=" + dir}, t.Output()
	server.Stdout = programs.ToLines()
	if _, err := programs.StartUntilCleanup(t, server, syscall.SIGKILL).AwaitLine(0, "Root Token"); err != nil {
		t.Fatal(err)
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(must(os.ReadFile(dir + "/vault-ca.pem")))
	transport := &http.Transport{TLSClientConfig: &tls.Config{
		RootCAs: roots, Certificates: []tls.Certificate{{Certificate: [][]byte{w.certificate.Raw}, PrivateKey: w.key}},
	}}
	return &target{
		url: "https://" + address, credentials: map[string]string{"token": root},
		send: func(q *http.Request) (int, []byte) {
			r := must(transport.RoundTrip(q))
			defer r.Body.Close()
			return r.StatusCode, must(io.ReadAll(r.Body))
		},
	}
}

// vaultTarget starts and configures Vault. The requests' token may do everything that does not need sudo.
func vaultTarget(t *testing.T, program string) *target {
	w := newWorkload(time.Now())
	s := startVault(t, program, w)
	post := func(path, format string, args ...any) any {
		status, body := s.call(t, "POST", path, "", fmt.Sprintf(format, args...))
		if status >= 300 {
			t.Fatalf("%s: status %d: %v", path, status, body)
		}
		return body
	}
	for path, kind := range map[string]string{"transit": "transit", "team/keys": "transit", "team/kv": "kv-v2"} {
		post("sys/mounts/"+path, `{"type":%q}`, kind)
	}
	post("sys/mounts/kv1", `{"type":"kv","options":{"version":"1"}}`)
	post("sys/policy/shop", `{"policy":%q}`, `path "*" { capabilities = ["create", "read", "update", "patch", "delete", "list"] }`)
	post("sys/policy/reader", `{"policy":%q}`, `path "secret/data/shared/*" { capabilities = ["read"] }`)

	const role = `{"token_policies":"shop","token_ttl":"1h",`
	post("sys/auth/approle", `{"type":"approle"}`)
	post("auth/approle/role/shop", role+`"role_id":"shop"}`)
	post("sys/auth/cert", `{"type":"cert"}`)
	post("auth/cert/certs/pos", role+`"certificate":%q}`, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: w.certificate.Raw}))
	for _, mount := range []string{"auth/jwt", "auth/ci/eu", "auth/ci/us/prod"} {
		post("sys/"+mount, `{"type":"jwt"}`)
		post(mount+"/config", `{"default_role":"shop","jwt_supported_algs":"EdDSA","jwt_validation_pubkeys":[%q]}`,
			pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: w.certificate.RawSubjectPublicKeyInfo}))
		post(mount+"/role/shop", role+`"role_type":"jwt","user_claim":"sub","bound_audiences":"keys"}`)
	}
	token := func(policy string) string {
		const body = `{"policies":[%q],"ttl":"1h","no_parent":true,"meta":{"role":%[1]q}}`
		return fmt.Sprint(valueAt(post("auth/token/create", body, policy), "auth.client_token"))
	}
	s.credentials = map[string]string{
		"token": token("shop"), "reader": token("reader"), "role_id": "shop", "signed_jwt": w.jwt,
		"secret_id": fmt.Sprint(valueAt(post("auth/approle/role/shop/secret-id", "{}"), "data.secret_id")),
	}
	return s
}
