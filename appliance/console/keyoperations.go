package console

import (
	"context"
	"strconv"

	"cryptoserve/api/wire"
	"cryptoserve/engine/access/rbac"
)

var keyOperations = []*operation{
	{
		name: "create-key", permission: rbac.CreateKey,
		label: "Create key", title: "Create named key", button: "Create key",
		command:   "cryptoserve key create NAME --context CONTEXT --algorithm ALGORITHM",
		returnURL: func(string) string { return pageURL("keys") },
		fields:    createKeyFields,
		run: func(v *request, _ string, f formValues) (outcome, error) {
			k, err := v.api.CreateKey(v.ctx, wire.CreateKeyRequest{
				Name: f.text("name"), Context: f.text("context"), Algorithm: f.text("algorithm"),
				Protection: f.text("protection"), Description: f.text("description"),
			})
			return done("The %s key %s was created.", k.Algorithm, k.Name).at(keyURL(k.Name)).withWarnings(k.Warnings...), err
		},
	},
	{
		name: "rotate-key", permission: rbac.RotateKey, planName: "key.rotate",
		label: "Rotate", title: "Rotate key {}",
		command:   "cryptoserve key rotate {}",
		returnURL: keyURL,
		fields:    forceLookupsFields,
		run: func(v *request, name string, f formValues) (outcome, error) {
			k, err := v.api.RotateKeyWith(v.ctx, name, wire.RotateRequest{Force: f.forced()})
			return done("The key was rotated to version %d. %s", currentVersion(&k), usabilitySentence(k.Usability)), err
		},
	},
	{
		name: "key-rotation", permission: rbac.SetKeyRotation,
		label: "Edit rotation schedule", title: "Edit the rotation schedule of {}", button: "Save",
		command:   "cryptoserve key rotation {} DAYS",
		returnURL: keyURL,
		fields: func(v *request, name string) ([]field, error) {
			k, err := editedKey(v, name)
			return []field{{
				Name: "days", Label: "Rotation period (days)", Kind: numberField, Required: true, Value: strconv.Itoa(k.RotationDays),
				Help: "0 disables automatic rotation. A replaced version stops signing unless it is certified. " +
					"An application's PKCS#11 key is rotated only while its active version is certified or withdrawn.",
			}}, err
		},
		run: setKeyRotation,
	},
	{
		name: "disable-key", permission: rbac.DisableKey, planName: "key.disable",
		label: "Disable", title: "Disable key {}",
		command:   "cryptoserve key disable {}",
		returnURL: keyURL,
		run: func(v *request, name string, _ formValues) (outcome, error) {
			k, err := v.api.DisableKey(v.ctx, name)
			return done("The key %s is disabled. Requests that use it are rejected until you enable it.", k.Name), err
		},
	},
	{
		name: "enable-key", permission: rbac.EnableKey,
		label: "Enable", title: "Enable key {}",
		command:   "cryptoserve key enable {}",
		returnURL: keyURL,
		run: func(v *request, name string, _ formValues) (outcome, error) {
			k, err := v.api.EnableKey(v.ctx, name)
			return done("The key %s is enabled. Its current version is %d. %s", k.Name, currentVersion(&k), usabilitySentence(k.Usability)), err
		},
	},
	{
		name: "key-minimum", permission: rbac.SetMinimumVersion, planName: "key.minimum-version",
		label: "Set minimum version", title: "Set the minimum version of {}",
		command:   "cryptoserve key minimum-version {} VERSION",
		returnURL: keyURL,
		fields: func(v *request, name string) ([]field, error) {
			k, err := editedKey(v, name)
			return minimumFields(k.MinimumVersion), err
		},
		run: func(v *request, name string, f formValues) (outcome, error) {
			k, err := editedKey(v, name)
			if err != nil {
				return outcome{}, err
			}
			return setMinimum(v, name, f, k.MinimumVersion, v.api.SetKeyMinimumWith)
		},
	},
}

func editedKey(v *request, name string) (wire.Key, error) {
	return readEdited(v, func(ctx context.Context) (wire.Key, error) { return v.api.Key(ctx, name) })
}

// currentVersion returns the number of a key's current version.
func currentVersion(k *wire.Key) uint32 {
	for i := range k.Versions {
		if k.Versions[i].KeyID == k.KeyID {
			return k.Versions[i].Version
		}
	}
	return 0
}

// keyClasses is the set of algorithm classes available for named keys.
var keyClasses = map[string]bool{"signature": true, "mac": true, "kem": true, "agreement": true, "public-encryption": true}

func createKeyFields(v *request, _ string) ([]field, error) {
	algorithms, err := v.api.Algorithms(v.ctx)
	if err != nil {
		return nil, err
	}

	var usable []choice
	for _, a := range algorithms {
		if keyClasses[a.Class] && a.Protect {
			usable = append(usable, choice{Value: a.Name, Label: a.Name + " (" + a.Class + ")"})
		}
	}
	return []field{
		{Name: "name", Label: "Name", Kind: textField, Required: true},
		v.picker(field{Name: "context", Label: "Context", Required: true, Help: "The context's grants and policies apply to the key."}, pickContext),
		{Name: "algorithm", Label: "Algorithm", Kind: selectField, Choices: usable},
		{Name: "protection", Label: "Protection", Kind: selectField, Choices: []choice{
			{Value: "host", Label: formatProtection("host") + ": faster"},
			{Value: "hsm", Label: formatProtection("hsm") + ": used only inside the HSM"},
		}},
		{Name: "description", Label: "Description", Kind: textField},
	}, nil
}

func setKeyRotation(v *request, name string, f formValues) (outcome, error) {
	days, err := f.number("days")
	if err != nil {
		return outcome{}, err
	}
	k, err := editedKey(v, name)
	if err != nil {
		return outcome{}, err
	}
	if days == k.RotationDays {
		return notDone("Nothing changed."), nil
	}

	saved, err := v.api.SetKeyRotation(v.ctx, name, days)
	return done("The rotation schedule was saved. Key rotation: %s.", formatRotation(saved.Days, 0)), err
}
