package console

import (
	"fmt"

	"cryptoserve/api/wire"
)

// While a master key is pending, the rotation form repeats its request, to confirm the off-site copy or to force it.

const copyConfirmedName = "copied"

// pendingMasterKey returns the generation that waits for an operator, or nil.
func pendingMasterKey(v *request) (*wire.MasterKey, error) {
	keys, err := v.masterKeys()
	if err != nil {
		return nil, err
	}

	for i := range keys.Generations {
		if g := &keys.Generations[i]; g.AwaitsOperator {
			return g, nil
		}
	}
	return nil, nil
}

func masterKeyRotationFields(v *request, _ string) ([]field, error) {
	force := forceField("the new master key has no off-site copy, or keys that serve lookups are rotated")
	pending, err := pendingMasterKey(v)
	if err != nil {
		return nil, err
	}

	if pending != nil {
		label := fmt.Sprintf("The off-site HSM copy has generation %d, with check value %s", pending.Generation,
			formatFingerprint(pending.KCV))
		return []field{{Name: copyConfirmedName, Label: label, Kind: checkboxField}, force}, nil
	}

	return []field{
		v.picker(field{Name: "tenant", Label: "Tenant", Help: "Rotate this tenant's dedicated master " +
			"key. Leave empty to rotate the cluster master key."}, pickTenant),
		{Name: "keys", Label: "Also rotate the keys of all contexts and all named keys (if a tenant is " +
			"set, only in that tenant)", Kind: checkboxField},
		{
			Name: "generation", Label: "Generation", Kind: numberField,
			Help: "The sequence number of the new master key. Leave empty to use the next number. If you " +
				"created the new key in the HSMs yourself, enter its number.",
		},
		force,
	}, nil
}

func rotateMasterKey(v *request, _ string, f formValues) (outcome, error) {
	req, err := masterKeyRotationRequest(v, f)
	if err != nil {
		return outcome{}, err
	}

	started, err := v.api.RotateMasterKey(v.ctx, req)
	if err != nil {
		return awaitingOwnRequest(v, err, "rotation", "")
	}
	return rotationOutcome(&started), nil
}

// rotationOutcome reports the state of the newest master key.
func rotationOutcome(keys *wire.MasterKeys) outcome {
	var newest wire.MasterKey
	if n := len(keys.Generations); n > 0 {
		newest = keys.Generations[n-1]
	}

	out := done("Master key %d is active.", newest.Generation)
	if newest.ActiveAt == "" {
		out = notDone("Master key %d is not active yet. The Master keys page shows the next step.", newest.Generation)
	}
	return out.showing(rotatedVersionSections(keys)...)
}

func masterKeyRotationRequest(v *request, f formValues) (wire.RotateMasterKeyRequest, error) {
	req := wire.RotateMasterKeyRequest{Force: f.forced()}
	pending, err := pendingMasterKey(v)
	if err != nil {
		return req, err
	}

	if pending == nil {
		generation, err := f.number("generation")
		req.Tenant = f.text("tenant")
		req.RotateKeys = f.checked("keys")
		req.Generation = uint32(generation) // #nosec G115 -- number checks the range
		return req, err
	}

	if !f.checked(copyConfirmedName) && !req.Force {
		return req, &fieldError{copyConfirmedName, "must be checked to activate the master key without forcing"}
	}
	req.Tenant = pending.TenantID
	req.RotateKeys = pending.RotateKeys
	req.Generation = pending.Generation
	return req, nil
}

func approveRotation(v *request, r *wire.ClusterRequest, _ formValues) (outcome, error) {
	if r.Rotation == nil {
		return outcome{}, errNotFound
	}

	started, err := v.api.RotateMasterKey(v.ctx, *r.Rotation)
	return rotationOutcome(&started), err
}

func resealOutcome(keys *wire.MasterKeys, generation string) outcome {
	return done("The leader is resealing the data keys of master key %s.", generation).showing(warningSections(keys.Warnings)...)
}

func retirementOutcome(keys *wire.MasterKeys, generation string, abandoned bool) outcome {
	out := done("Master key %s was retired. The nodes are deleting it from their HSMs.", generation)
	if abandoned {
		out = done("Master key %s was abandoned. It was not deleted from any HSM.", generation)
	}
	return out.showing(retirementSections(keys)...)
}

// retirementSections shows the backups that a retirement names, followed by what remains to do.
func retirementSections(retired *wire.MasterKeys) []section {
	sections := warningSections(retired.Warnings)
	if len(sections) > 0 && retired.NextStep != "" {
		sections = append(sections, section{Text: []string{retired.NextStep}})
	}
	return sections
}
