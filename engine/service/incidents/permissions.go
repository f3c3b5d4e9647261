package incidents

import (
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/internal/keyref"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/usecase"
)

// permission names an action in an access review.
type permission struct {
	name   string
	action rbac.Action
	only   string // the ID of the one application that can have it, if any
}

var secretPermissions = []permission{{name: "read", action: rbac.ReadSecret}, {name: "write", action: rbac.WriteSecret}}

// permissionsOn returns the operations that a context or, if k is not nil, one of its named keys supports in any
// protocol. It uses the same conditions as the requests.
func permissionsOn(tenant usecase.TenantView, c *entity.Context, k *keys.NamedKey) (list []permission) {
	add := func(supported bool, name string, action rbac.Action) {
		if supported {
			list = append(list, permission{name: name, action: action})
		}
	}
	key := keyref.TransitKey{Context: c, NamedKey: k}
	found := keyref.FindTransitKey(tenant, key.Name())
	inTransit := found.Context != nil && found.Context.Name == c.Name && found.KeyName() == key.KeyName() &&
		!c.TransitDeleted()
	encrypts, signs := key.EncryptionAlgorithm() != "", key.Has(keys.PurposeSign)
	active := tenant.Version(key.ActiveKey())
	authenticates := key.Has(keys.PurposeMAC) || inTransit && active != nil && active.HasHMACKey()

	add(encrypts && k == nil, "encrypt", rbac.Encrypt)
	add(encrypts && k == nil, "decrypt", rbac.Decrypt)
	add(encrypts && k != nil, "encrypt", rbac.KeyEncrypt)
	add(encrypts && k != nil, "decrypt", rbac.KeyDecrypt)
	add(signs, "sign", rbac.Sign)
	add(authenticates, "mac", rbac.MAC)
	add(signs, "verify", rbac.Verify)
	add(authenticates && !signs, "verify", rbac.VerifyMAC)
	add(key.Has(keys.PurposeKEM), "encapsulate", rbac.Encapsulate)
	add(key.Has(keys.PurposeKEM), "decapsulate", rbac.Decapsulate)
	add(key.Has(keys.PurposeAgree), "agree", rbac.Agree)
	// A context that was set aside takes no new keys or certificates.
	add(k == nil && c.FormerName == "", "manage-signing", rbac.CreateSigningKey)
	if k != nil && k.CreatedBy != "" {
		list = append(list, permission{name: "manage-signing", action: rbac.DeleteSigningObject, only: k.CreatedBy})
	}
	add(key.Certifiable() && c.FormerName == "", "certify", rbac.StoreCertificateChain)
	// The context of a transit key pair has the key's name, and so stands for it.
	isTransit := key.Properties().Type != "" || k == nil && c.Transit != nil
	add(isTransit && !c.TransitDeleted(), "manage", rbac.RotateTransitKey)
	return list
}
