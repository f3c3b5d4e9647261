package compat

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"encoding/pem"
	"net/http"
	"time"
)

const applicationsPath = "/api/v1/applications"

// credentials creates each kind of credential that the other steps do not, and records a request that authenticates
// with it. It must run while there is one tenant, because registering a certificate then needs no proof.
func (m *populator) credentials() {
	m.clientKey()
	m.clientCertificate()
	m.opaqueTokens()
	m.workloadIdentity()

	revoked := m.newApplication("revoked", object{})
	m.manifest.Tokens["revoked token"] = stringAt(revoked, "access_token")
	m.do("revoked token", http.MethodPost, "/api/v1/auth/revoke", object{"token": revoked["access_token"]})
	m.record("credential", "revoked token", "revoked token", http.MethodGet, "/api/v1/auth/application", nil, nil)
	m.last().Status = http.StatusUnauthorized

	user := m.do("owner", http.MethodPost, usersPath, object{"name": "pipeline", "roles": []string{"viewer"}, "service": true})
	issued := m.do("owner", http.MethodPost, usersPath+"/"+stringAt(user, "id")+"/credentials", object{"label": "ci"})
	m.manifest.Tokens["service user"] = stringAt(issued, "token")
	m.record("credential", "service user", "service user", http.MethodGet, contextsPath+"/general", nil, object{"name": "general"})
}

func (m *populator) newApplication(name string, spec object) object {
	spec["name"], spec["grants"] = name, []object{{"context": "general", "encrypt": true, "decrypt": true}}
	return m.do("owner", http.MethodPost, applicationsPath, spec)
}

// recordToken records a request that identifies an application by a token.
func (m *populator) recordToken(name, token, application string) {
	m.manifest.Tokens[name] = token
	m.record("credential", name, name, http.MethodGet, "/api/v1/auth/application", nil, object{"application": object{"name": application}})
}

// recordVaultLogin records a login. The new token differs every time, so it is not compared.
func (m *populator) recordVaultLogin(method string, body object) {
	m.record("credential", method+" login", "", http.MethodPost, vaultPath+"auth/"+method+"/login", body,
		object{"auth": object{"renewable": true}})
	m.last().partial = true
}

func (m *populator) clientKey() {
	public, private := m.newKey()
	made := m.newApplication("with-client-key", object{"client_key": object{"public_key": b64(string(public)), "name": "eu-west"}})
	m.recordToken("client key", signJWT(private, stringAt(made, "client_key_id"), object{
		"iss": "cryptoserve", "aud": "cryptoserve-api", "type": "access", "jti": rand.Text(),
		"sub": stringAt(made, "application", "id"), "tid": stringAt(made, "application", "tenant_id"),
	}), "with-client-key")
}

func (m *populator) clientCertificate() {
	const name = "with-certificate"
	m.newApplication(name, object{"client_certificate": m.newClientCertificate(name)})

	m.record("credential", "client certificate", "", http.MethodGet, "/api/v1/auth/application", nil, object{"application": object{"name": name}})
	m.last().Certificate = name
	m.recordVaultLogin("cert", object{})
	m.last().Certificate = name
}

// newClientCertificate adds a certificate and its key to the manifest, and returns the certificate as PEM.
func (m *populator) newClientCertificate(name string) string {
	public, private := m.newKey()
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: name}, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().AddDate(1, 0, 0),
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	m.check(err)
	key, err := x509.MarshalPKCS8PrivateKey(private)
	m.check(err)
	certificate := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
	m.manifest.Certificates[name] = certificate + string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}))
	return certificate
}

// handedOverApplication gives a departing user's application to the owner, with an overlap for its credentials.
func (m *populator) handedOverApplication() {
	const name = "handed-over"
	user := m.do("owner", http.MethodPost, usersPath, object{"name": "leaving", "roles": []string{"admin"}, "password": password})
	m.login("leaving", "leaving", password)
	public, _ := m.newKey()
	m.do("leaving", http.MethodPost, applicationsPath,
		object{"name": name, "public_key": b64(string(public)), "client_certificate": m.newClientCertificate(name)})

	m.do("owner", http.MethodPost, "/api/v1/incidents/person",
		object{"user": user["id"], "left": true, "hand_over_to": m.userID("owner"), "overlap_seconds": 86400, "plan": "any"})
	m.record("credential", "during an overlap", "", http.MethodGet, "/api/v1/auth/application", nil, object{"application": object{"name": name}})
	m.last().Certificate = name
}

func (m *populator) opaqueTokens() {
	const name = "with-opaque-tokens"
	path := applicationsPath + "/" + stringAt(m.newApplication(name, object{"keyless": true}), "application", "id") + "/opaque-tokens"
	m.recordToken("opaque token", stringAt(m.do("owner", http.MethodPost, path, object{"name": "db1", "ttl_seconds": 86400}), "token"), name)
	short := m.do("owner", http.MethodPost, path, object{"name": "pin", "short": true})
	m.recordToken("short token", stringAt(short, "token"), name)

	role := pick(m.do("owner", http.MethodPost, path, object{"approle": true}), "role_id", "secret_id")
	m.recordToken("token from a login", stringAt(m.do("", http.MethodPost, vaultPath+"auth/approle/login", role), "auth", "client_token"), name)

	child := m.do("opaque token", http.MethodPost, vaultPath+"auth/token/create",
		object{"ttl": "2h", "explicit_max_ttl": "3h", "meta": object{"run": "17"}})
	m.recordToken("child token", stringAt(child, "auth", "client_token"), name)
	m.recordOnly("credential", "child token", vaultPath+"auth/token/lookup-self",
		object{"data": object{"meta": object{"run": "17"}, "explicit_max_ttl": 3 * 3600}})

	m.record("credential", "opaque tokens", "owner", http.MethodGet, path, nil, nil)
	m.recordVaultLogin("approle", role)
}

func (m *populator) workloadIdentity() {
	const name, issuer, audience, subject = "workload", "https://issuer.example.org", "acme-keys", "system:serviceaccount:shop:api"
	public, private := m.newKey()
	key := object{"kid": "one", "kty": "OKP", "crv": "Ed25519", "x": base64.RawURLEncoding.EncodeToString(public)}
	m.do("owner", http.MethodPost, "/api/v1/issuers", object{
		"name": "production", "issuer": issuer, "audience": audience, "jwks": string(encode(object{"keys": []object{key}})),
	})
	path := applicationsPath + "/" + stringAt(m.newApplication(name, object{"keyless": true}), "application", "id") + "/bindings"
	m.do("owner", http.MethodPost, path, object{"issuer": "production", "subject": subject, "claims": []object{{"claim": "team", "value": "web"}}})
	m.record("workload identity", "bindings", "owner", http.MethodGet, path, nil, object{"bindings": []object{{"subject": subject}}})

	token := signJWT(private, "one", object{"iss": issuer, "aud": audience, "sub": subject, "team": "web"})
	m.recordToken("workload token", token, name)
	m.recordVaultLogin("jwt", object{"jwt": token})

	overlapping := object{"issuer": "production", "subject": subject}
	m.workloadRole("short-lived", token, with(overlapping, "max_ttl_seconds", 1200))
	m.workloadRole("periodic", token, with(overlapping, "periodic", true))
}

// workloadRole creates an application whose binding overlaps another, and records a login that selects it by its role.
func (m *populator) workloadRole(role, token string, binding object) {
	const ttl = 600
	app := m.newApplication(role, object{"keyless": true})
	path := applicationsPath + "/" + stringAt(app, "application", "id") + "/bindings"
	m.do("owner", http.MethodPost, path, with(binding, "ttl_seconds", ttl))

	m.record("workload identity", role+" binding", "owner", http.MethodGet, path, nil,
		object{"bindings": []object{{"required_role": role, "ttl_seconds": ttl}}})
	m.recordVaultLogin("jwt", object{"jwt": token, "role": role})
}

func (m *populator) newKey() (ed25519.PublicKey, ed25519.PrivateKey) {
	public, private, err := ed25519.GenerateKey(nil)
	m.check(err)
	return public, private
}

// signJWT returns a token that is valid for one hour, and so at Manifest.MadeAt.
func signJWT(key ed25519.PrivateKey, id string, claims object) string {
	now, text := time.Now(), base64.RawURLEncoding.EncodeToString
	claims["iat"], claims["exp"] = now.Unix(), now.Add(time.Hour).Unix()
	signed := text(encode(object{"alg": "EdDSA", "kid": id})) + "." + text(encode(claims))
	return signed + "." + text(ed25519.Sign(key, []byte(signed)))
}
