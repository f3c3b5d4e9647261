package impact

import (
	"fmt"
	"slices"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

// Rotation describes the master key rotation that a request would repeat. It is zero if the request would start one.
type Rotation struct {
	Pending     *entity.MasterKey
	Description string // the generation and its check value
	Confirms    bool   // a request that names the generation confirms its off-site copy
}

// planRotateMasterKey takes a tenant as its target, or "" for the cluster's master key.
func planRotateMasterKey(f *Facts, tenant string) (*Plan, error) {
	if f.Rotation != nil {
		if r := f.Rotation(); r.Pending != nil {
			return planRepeatedRotation(f, r), nil
		}
	}

	effects := []Effect{
		effect("Every node keeps serving. The previous master key is kept for existing data."),
		effect("The new master key stays pending until all nodes have it, and until custodians or a standby hold it or you " +
			"confirm its off-site copy. Forcing activates it without a copy."),
	}
	kept := versionListEffects(f.CertifiedVersions, tenant,
		"Even if their keys are rotated too, certified versions keep signing until an administrator withdraws them.")
	stopped := versionListEffects(f.StoppingVersions, tenant,
		"If their keys are rotated too, versions that are not certified stop signing for PKCS#11 and native API clients.")

	return newPlan("the master key", slices.Concat(effects, kept, stopped, f.rotateKeysEffects(tenant))...), nil
}

// rotateKeysEffects describes the guards that apply only if a request also rotates the keys.
func (f *Facts) rotateKeysEffects(tenant string) (effects []Effect) {
	begin := command.BeginMasterKey{RotateKeys: true}
	if tenant != "" {
		found := f.FindTenant(tenant)
		if found == nil {
			return nil
		}
		begin.Tenant = found.Record().ID
	}

	for _, e := range f.riskEffects(begin) {
		e.Text = "This applies only if you also rotate the keys. " + e.Text
		effects = append(effects, e)
	}
	if f.NeedsSecondOperator {
		effects = append(effects, effect("If you also rotate the keys, nothing happens until a second operator makes the "+
			"same request within 24 hours."))
	}
	return effects
}

func planRepeatedRotation(f *Facts, r Rotation) *Plan {
	p := newPlan(fmt.Sprint("master key ", r.Pending.Generation), effect("Master key %s is pending.", r.Description))
	if r.Confirms {
		p.Level = rbac.ConfirmName
		p.Effects = append(p.Effects, effect("Once it is active, the nodes and new backups need it. Confirm only if your "+
			"off-site copy of the HSM includes %s.", r.Description))
	}

	if r.Pending.RotateKeys {
		p.Effects = append(p.Effects, effect("The contexts and named keys are rotated after the activation."))
		p.Effects = append(p.Effects, f.riskEffects(command.BeginMasterKey{RotateKeys: true, Tenant: r.Pending.Tenant})...)
	}
	return p
}
