package console

import (
	"cryptoserve/api/wire"
	"cryptoserve/engine/access/rbac"
)

var keyOperations = []*operation{
	{
		name: "create-key", permission: rbac.CreateKey, label: "Create key", title: "Create named key", button: "Create key", returnURL: func(string) string { return pageURL("keys") },
		command: "cryptoserve key create NAME --context CONTEXT --algorithm ALGORITHM", notice: "The key was created.",
		fields: func(v *request, _ string) ([]field, error) {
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
					{Value: "host", Label: formatProtection("host") + ": faster"}, {Value: "hsm", Label: formatProtection("hsm") + ": used only inside the HSM"},
				}},
				{Name: "description", Label: "Description", Kind: textField},
			}, nil
		},
		run: func(v *request, _ string, f formValues) (outcome, error) {
			k, err := v.api.CreateKey(v.ctx, wire.CreateKeyRequest{
				Name: f.text("name"), Context: f.text("context"), Algorithm: f.text("algorithm"), Protection: f.text("protection"), Description: f.text("description"),
			})
			return outcome{returnURL: keyURL(k.Name)}, err
		},
	},
	{
		name: "rotate-key", permission: rbac.RotateKey, label: "Rotate", title: "Rotate key {}", planName: "key.rotate", returnURL: keyURL, command: "cryptoserve key rotate {}",
		notice: "The key was rotated. New operations use the new version.",
		fields: forceLookupsFields,
		run: func(v *request, name string, f formValues) (outcome, error) {
			_, err := v.api.RotateKeyWith(v.ctx, name, wire.RotateRequest{Force: f.forced()})
			return outcome{}, err
		},
	},
	{
		name: "key-rotation", permission: rbac.SetKeyRotation, label: "Edit rotation schedule", title: "Edit the rotation schedule of {}", returnURL: keyURL, button: "Save",
		command: "cryptoserve key rotation {} DAYS", notice: "The rotation schedule was saved.",
		fields: func(*request, string) ([]field, error) {
			return []field{{
				Name: "days", Label: "Rotation period (days)", Kind: numberField, Required: true,
				Help: "0 disables automatic rotation. A replaced version stops signing unless it is certified. " +
					"An application's PKCS#11 key is rotated only while its active version is certified or withdrawn.",
			}}, nil
		},
		run: func(v *request, name string, f formValues) (outcome, error) {
			days, err := f.number("days")
			if err == nil {
				_, err = v.api.SetKeyRotation(v.ctx, name, days)
			}
			return outcome{}, err
		},
	},
	{
		name: "disable-key", permission: rbac.DisableKey, label: "Disable", title: "Disable key {}", planName: "key.disable", returnURL: keyURL, command: "cryptoserve key disable {}",
		notice: "The key was disabled. Requests that use it are rejected until you enable it.",
		run: func(v *request, name string, _ formValues) (outcome, error) {
			_, err := v.api.DisableKey(v.ctx, name)
			return outcome{}, err
		},
	},
	{
		name: "enable-key", permission: rbac.EnableKey, label: "Enable", title: "Enable key {}", returnURL: keyURL, command: "cryptoserve key enable {}",
		notice: "The key was enabled.",
		run: func(v *request, name string, _ formValues) (outcome, error) {
			_, err := v.api.EnableKey(v.ctx, name)
			return outcome{}, err
		},
	},
	{
		name: "key-minimum", permission: rbac.SetMinimumVersion, label: "Set minimum version", title: "Set the minimum version of {}", planName: "key.minimum-version", returnURL: keyURL,
		command: "cryptoserve key minimum-version {} VERSION", notice: "The minimum version was set. Older versions can no longer be used.", fields: minimumField,
		run: func(v *request, name string, f formValues) (outcome, error) {
			version, err := f.number("version")
			if err != nil {
				return outcome{}, err
			}

			minimum, err := v.api.SetKeyMinimumWith(v.ctx, name, wire.MinimumVersion{Version: uint32(version), Force: f.forced()})
			return doneWithWarning(minimum.Warning), err
		},
	},
}

// keyClasses is the set of algorithm classes available for named keys.
var keyClasses = map[string]bool{"signature": true, "mac": true, "kem": true, "agreement": true, "public-encryption": true}

// versionOperation returns an operation that changes a key version's state and records a reason.
func versionOperation(name string, needs rbac.Action, takes, label, title, command, done string, needsReason bool,
	do func(v *request, id, reason string) error,
) *operation {
	return &operation{
		name: name, permission: needs, label: label, title: title, command: command, notice: done, planName: takes, returnURL: versionURL,
		fields: func(*request, string) ([]field, error) { return []field{reasonField(needsReason)}, nil },
		run: func(v *request, id string, f formValues) (outcome, error) {
			return outcome{}, do(v, id, f.text("reason"))
		},
	}
}

var versionOperations = []*operation{
	versionOperation("suspend-version", rbac.SuspendVersion, "key.suspend", "Suspend", "Suspend {}", "cryptoserve key suspend {}",
		"The key version was suspended. It cannot be used until you resume it.", false,
		func(v *request, id, reason string) error {
			_, err := v.api.SuspendVersion(v.ctx, id, reason)
			return err
		}),
	versionOperation("resume-version", rbac.ResumeVersion, "", "Resume", "Resume {}", "cryptoserve key resume {}", "The key version was resumed.", false,
		func(v *request, id, reason string) error {
			_, err := v.api.ResumeVersion(v.ctx, id, reason)
			return err
		}),
	versionOperation("deactivate-version", rbac.DeactivateVersion, "key.deactivate", "Deactivate", "Deactivate {}", "cryptoserve key deactivate {}",
		"The key version was deactivated. It can decrypt and verify, but no longer encrypt or sign.", false,
		func(v *request, id, reason string) error {
			_, err := v.api.DeactivateVersion(v.ctx, id, reason)
			return err
		}),
	versionOperation("compromise-version", rbac.CompromiseVersion, "key.compromise", "Mark as compromised", "Mark {} as compromised", "cryptoserve key compromise {} --reason TEXT",
		"The key version was marked as compromised. Only applications whose grant allows compromised versions can "+
			"still decrypt with it.", true,
		func(v *request, id, reason string) error {
			_, err := v.api.CompromiseVersion(v.ctx, id, reason)
			return err
		}),
	versionOperation("keep-version", rbac.CancelDestruction, "", "Cancel destruction", "Cancel the destruction of {}", "cryptoserve key cancel-destroy {}",
		"The destruction was canceled.", false,
		func(v *request, id, reason string) error {
			_, err := v.api.CancelDestruction(v.ctx, id, reason)
			return err
		}),
	{
		name: "destroy-version", permission: rbac.DestroyVersion, label: "Destroy", title: "Destroy {}", planName: "key.destroy", returnURL: versionURL,
		command: "cryptoserve key destroy {} --reason TEXT", notice: "The key version is scheduled for " +
			"destruction. You can cancel until it is erased; its page shows the date.",
		fields: destructionFields,
		run: func(v *request, id string, f formValues) (outcome, error) {
			changed, err := v.api.DestroyVersion(v.ctx, id, wire.DestroyRequest{Reason: f.text("reason"), Force: f.forced()})
			return destructionOutcome(changed.Approval, changed.Result.Warnings...), err
		},
	},
}
