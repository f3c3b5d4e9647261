package iam

import (
	"crypto/ed25519"
	"crypto/sha256"
	"crypto/x509"
	"fmt"
	"slices"

	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/directory"
	"cryptoserve/engine/usecase"
)

// KeyProof is a statement signed by a key: this key belongs to this application of this tenant. A proof is useless to anybody
// else who reads it.
type KeyProof struct {
	Key         [32]byte // SHA-256 of its SubjectPublicKeyInfo
	Tenant      string   // name or id
	Application string   // name or id, cut at proofNameMax characters
}

// proofNameMax is the longest common name of a certificate: RFC 5280, ub-common-name.
const proofNameMax = 64

// checkProofs refuses an application's key unless it has signed a proof for the application. Public keys and certificates are
// public: another tenant could register them first. An appliance with one tenant needs no proof, but checks one that is given.
func (p *Manager) checkProofs(c *usecase.Call, user *directory.User, key *ApplicationKey, names ...string) error {
	tenants := p.store.View().Tenants()
	if user == nil || !key.selfManaged() || len(key.Proofs) == 0 && len(tenants) < 2 {
		return nil
	}
	tenant := p.store.View().Tenant(c.Subject.Tenant).Record()
	var hashes [][32]byte
	if len(key.Certificate) == sha256.Size {
		hashes = append(hashes, [32]byte(key.Certificate))
	}
	if len(key.PublicKey) > 0 {
		spki, err := x509.MarshalPKIXPublicKey(ed25519.PublicKey(key.PublicKey))
		if err != nil {
			return fault.Wrap(fault.Internal, "engine.proof", "", err)
		}
		hashes = append(hashes, sha256.Sum256(spki))
	}
	for i, name := range names {
		names[i] = string([]rune(name)[:min(len([]rune(name)), proofNameMax)])
	}
	for _, hash := range hashes {
		i := slices.IndexFunc(key.Proofs, func(k KeyProof) bool { return k.Key == hash })
		how := fmt.Sprintf(`make it with: openssl req -new -key KEY.pem -subj "/O=%s/CN=%s"`, tenant.Name, names[0])
		switch {
		case i < 0 && len(key.Proofs) == 0:
			return fault.BadField("proof", "is missing: the appliance has several tenants, so a key must show that it is yours; "+how)
		case i < 0:
			return fault.BadField("proof", "is of another key; "+how)
		case key.Proofs[i].Tenant != tenant.ID && key.Proofs[i].Tenant != tenant.Name:
			return fault.BadField("proof", "does not name this tenant as O; "+how)
		case !slices.Contains(names, key.Proofs[i].Application):
			return fault.BadField("proof", "does not name this application as CN; "+how)
		}
	}
	return nil
}
