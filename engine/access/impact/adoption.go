package impact

import (
	"cmp"
	"strings"

	"cryptoserve/engine/crypto/keyenc"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

// Adoption is a key pair in a key store that an operator wants to adopt for a tenant.
type Adoption struct {
	Tenant        *entity.Tenant
	Store         string
	Key           keys.StoreKey
	NeedsApproval bool
}

// planAdoption describes the adoption of the key pair that target selects, in the form [TENANT/]STORE/URI. The plan
// includes the public key's fingerprint, so its digest changes if the key pair is replaced.
func planAdoption(f *Facts, target string) (*Plan, error) {
	if v := command.ImpactOf(f.request).Adopted; v != nil {
		return planRequestedAdoption(f, v), nil
	}
	store, attributes, ok := strings.Cut(target, "/pkcs11:")
	if !ok {
		return nil, fault.BadField("target", "must have the form [TENANT/]STORE/URI, with a URI that starts with pkcs11:")
	}
	tenant, store, ok := strings.Cut(store, "/")
	if !ok {
		tenant, store = "", tenant
	}
	a, err := f.FindAdoption(tenant, store, "pkcs11:"+attributes)
	if err != nil {
		return nil, err
	}
	return a.plan(), nil
}

// planRequestedAdoption describes an adoption from its stored version, because an approver has no access to key stores.
// Unlike the requester, the approver may see which applications get to use the key.
func planRequestedAdoption(f *Facts, v *keys.Version) *Plan {
	k, _ := keys.ParseAdopted(v.Wrapped)
	spki, _ := keyenc.MarshalSPKI(v.Algorithm, v.Public) // was parsed from this encoding
	a := Adoption{Tenant: f.Tenant.Record(), Store: k.Store, Key: keys.StoreKey{
		URI: k.URI, Type: string(v.Algorithm), Public: spki, Extractable: k.Extractable, Local: k.Local,
	}}
	p := a.plan()
	p.Effects = append(p.Effects, effect("The key pair becomes version %d of key %s in context %s, which is granted to %s.",
		v.Number, v.KeyName, v.Context, countAndList(f.versionApplications(v, anyGrant), "application", "applications")))
	return p
}

func (a *Adoption) plan() *Plan {
	p := newPlan(cmp.Or(a.Key.Label, a.Key.URI),
		effect("Applications of tenant %s can use the %s key %s in key store %s, if they have a grant for the "+
			"chosen context. The encrypt permission allows signing.", a.Tenant.Name, a.Key.Type, a.Key.URI, a.Store),
		effect("The SHA-256 fingerprint of the public key is %s.", keys.Fingerprint(a.Key.Public)),
		effect("Backups do not contain the private key, and key custodians cannot recover it."))
	if a.Key.Extractable {
		p.Effects = append(p.Effects, effect("The private key is extractable, so copies may exist outside the HSM."))
	}
	if !a.Key.Local {
		p.Effects = append(p.Effects, effect("The private key was not generated in this HSM."))
	}
	if a.NeedsApproval {
		p.Approvers = entity.AdoptionApprovers
		p.Effects = append(p.Effects,
			effect("Nothing happens until another administrator of tenant %s approves.", a.Tenant.Name))
	}
	return p
}
