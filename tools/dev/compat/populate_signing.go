package compat

import (
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"encoding/pem"
	"net/http"
	"time"
)

const (
	// signingContext is where a development node gives the application "vault" a signing grant.
	signingContext = "general"
	// signingLabel is the PKCS#11 label of an ECDSA key pair and its certificate, from v6 on.
	signingLabel = "www"

	contextObjectsPath = contextsPath + "/" + signingContext + "/signing-objects"
	signingObjectsPath = "/api/v1/signing-objects/"
)

// signingObjects creates keys and a certificate as the PKCS#11 module does.
func (m *populator) signingObjects() {
	pair := m.newSigningKey(signingLabel)
	m.do("vault", http.MethodPost, contextObjectsPath,
		object{"certificate": m.certify(pair), "label": signingLabel, "id": b64(signingLabel)})
	m.recordSigningObjects(signingLabel, "private_key", "public_key", "certificate")

	pair = m.newSigningKey("first-label")
	m.do("vault", http.MethodPut, signingObjectsPath+stringAt(pair, "private_key", "object_id"), object{"label": "relabeled"})
	m.do("vault", http.MethodDelete, signingObjectsPath+stringAt(pair, "public_key", "object_id"), nil)
	m.recordSigningObjects("relabeled", "private_key")
}

// certifiedVersions rotates two certified keys. The replaced version of one keeps signing, and the other is withdrawn.
func (m *populator) certifiedVersions() {
	m.recordSigning("certified version", m.rotateCertified("certified"), http.StatusOK)
	m.recordSigningObjects("certified", "private_key", "certificate")

	withdrawn := m.rotateCertified("withdrawn")
	m.do("owner", http.MethodPost, "/api/v1/key-versions/"+stringAt(withdrawn, "private_key", "key_id")+"/withdraw", nil)
	m.recordSigning("withdrawn version", withdrawn, http.StatusConflict)
}

// deletedSigningKey leaves a key that its creator has deleted, and that awaits destruction.
func (m *populator) deletedSigningKey() {
	pair := m.newSigningKey("deleted")
	m.do("vault", http.MethodDelete, signingObjectsPath+stringAt(pair, "private_key", "object_id"), nil)
	m.recordSigning("deleted key", pair, http.StatusConflict)
}

func (m *populator) newSigningKey(label string) (pair object) {
	names := object{"label": label, "id": b64(label)}
	return m.do("vault", http.MethodPost, contextsPath+"/"+signingContext+"/signing-keys",
		object{"algorithm": "ECDSA-P256", "nonce": b64(rand.Text()[:16]), "private_key": names, "public_key": names})
}

// rotateCertified creates, certifies and rotates a key. It returns the objects of the first version.
func (m *populator) rotateCertified(label string) (pair object) {
	pair = m.newSigningKey(label)
	path := keysPath + "/" + stringAt(pair, "private_key", "key")
	chain := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: m.certify(pair)})

	m.do("owner", http.MethodPost, path+"/certificates", object{"pem": string(chain)})
	m.do("owner", http.MethodPost, path+"/rotate", nil)
	return pair
}

// certify returns a DER certificate for a key pair. It stays valid while tests run the node at the current date.
func (m *populator) certify(pair object) []byte {
	spki, err := base64.StdEncoding.DecodeString(stringAt(pair, "public_key", "public_key"))
	m.check(err)
	public, err := x509.ParsePKIXPublicKey(spki)
	m.check(err)

	_, issuerKey := m.newKey()
	issuer := &x509.Certificate{Subject: pkix.Name{CommonName: "Example CA"}}
	template := &x509.Certificate{
		Subject:   pkix.Name{CommonName: stringAt(pair, "public_key", "label")},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().AddDate(100, 0, 0),
	}
	der, err := x509.CreateCertificate(rand.Reader, template, issuer, public, issuerKey)
	m.check(err)
	return der
}

// recordSigningObjects records a search by label, which must find an object of each class.
func (m *populator) recordSigningObjects(label string, classes ...string) {
	var want []object
	for _, class := range classes {
		want = append(want, object{"class": class, "label": label})
	}
	m.record("signing object", label, "vault", http.MethodGet, contextObjectsPath+"?label="+label, nil, object{"objects": want})
}

// recordSigning records a request to sign with the key version of a pair. Only the status is compared.
func (m *populator) recordSigning(name string, pair object, status int) {
	key, _ := pair["private_key"].(object)
	body := with(pick(key, "key", "key_id"), "message", b64("message"))

	m.record("signing object", name, "vault", http.MethodPost, cryptoPath+"sign", body, nil)
	m.last().Status = status
	m.last().partial = true
}
