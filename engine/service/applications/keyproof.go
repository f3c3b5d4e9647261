package applications

import (
	"crypto/ed25519"
	"crypto/sha256"
	"crypto/x509"
	"fmt"
	"slices"

	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/usecase"
)

// KeyProof is a proof of possession of an application's private key: a statement, signed by that key, that names the
// application and its tenant. It cannot be reused for another application.
type KeyProof struct {
	Key         [32]byte // SHA-256 of the key's SubjectPublicKeyInfo
	Tenant      string   // name or ID
	Application string   // name or ID, truncated to proofNameMax characters
}

// proofNameMax is the maximum length of a certificate common name (RFC 5280, ub-common-name).
const proofNameMax = 64

// CheckProofs requires proof of possession when an application registers its own public key or certificate. Without the
// proof, one tenant could register another tenant's key before its owner does. If the appliance has only one tenant,
// the proof is optional, but is verified if present.
func (s *Service) CheckProofs(c *usecase.Call, user *entity.User, key *ApplicationKey, names ...string) error {
	tenants := s.store.View().Tenants()
	if user == nil || !key.SelfManaged() || len(key.Proofs) == 0 && len(tenants) < 2 {
		return nil
	}
	tenant := s.store.View().Tenant(c.Subject.Tenant).Record()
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
		how := fmt.Sprintf(`create one with: openssl req -new -key KEY.pem -subj "/O=%s/CN=%s"`, tenant.Name, names[0])
		switch {
		case i < 0 && len(key.Proofs) == 0:
			return fault.BadField("proof", "proof of possession is required because the appliance has several "+
				"tenants; "+how)
		case i < 0:
			return fault.BadField("proof", "was signed by a different key; "+how)
		case key.Proofs[i].Tenant != tenant.ID && key.Proofs[i].Tenant != tenant.Name:
			return fault.BadField("proof", "must name this tenant in the subject's O attribute; "+how)
		case !slices.Contains(names, key.Proofs[i].Application):
			return fault.BadField("proof", "must name this application in the subject's CN attribute; "+how)
		}
	}
	return nil
}
