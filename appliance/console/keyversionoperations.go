package console

import (
	"cmp"
	"context"
	"fmt"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
	"cryptoserve/engine/access/rbac"
)

var versionOperations = []*operation{
	{
		name: "suspend-version", permission: rbac.SuspendVersion, planName: "key.suspend",
		label: "Suspend", title: "Suspend {}",
		command:   "cryptoserve key suspend {}",
		returnURL: versionURL,
		fields:    reasonFields(false),
		run:       changeVersion((*client.Client).SuspendVersion, "was suspended"),
	},
	{
		name: "resume-version", permission: rbac.ResumeVersion,
		label: "Resume", title: "Resume {}",
		command:   "cryptoserve key resume {}",
		returnURL: versionURL,
		fields:    reasonFields(false),
		run:       changeVersion((*client.Client).ResumeVersion, "was resumed"),
	},
	{
		name: "deactivate-version", permission: rbac.DeactivateVersion, planName: "key.deactivate",
		label: "Deactivate", title: "Deactivate {}",
		command:   "cryptoserve key deactivate {}",
		returnURL: versionURL,
		fields:    reasonFields(false),
		run:       changeVersion((*client.Client).DeactivateVersion, "was deactivated"),
	},
	{
		name: "compromise-version", permission: rbac.CompromiseVersion, planName: "key.compromise",
		label: "Mark as compromised", title: "Mark {} as compromised",
		command:   "cryptoserve key compromise {} --reason TEXT",
		returnURL: versionURL,
		fields:    reasonFields(true),
		run:       changeVersion((*client.Client).CompromiseVersion, "was marked as compromised"),
	},
	{
		name: "withdraw-version", permission: rbac.WithdrawVersion, planName: "key.withdraw",
		label: "Withdraw", title: "Withdraw {}",
		command:   "cryptoserve key withdraw {} --reason TEXT",
		returnURL: versionURL,
		fields:    reasonFields(false),
		run:       changeVersion((*client.Client).WithdrawVersion, "was withdrawn, and signs only while it is the current version"),
	},
	{
		name: "keep-version", permission: rbac.CancelDestruction,
		label: "Cancel destruction", title: "Cancel the destruction of {}",
		command:   "cryptoserve key cancel-destroy {}",
		returnURL: versionURL,
		fields:    reasonFields(false),
		run:       changeVersion((*client.Client).CancelDestruction, "is no longer scheduled for destruction"),
	},
	{
		name: "destroy-version", permission: rbac.DestroyVersion, planName: "key.destroy",
		label: "Destroy", title: "Destroy {}",
		command:   "cryptoserve key destroy {} --reason TEXT",
		returnURL: versionURL,
		fields:    destructionFields,
		run:       destroyVersion,
	},
}

func reasonFields(required bool) func(*request, string) ([]field, error) {
	return func(*request, string) ([]field, error) { return []field{reasonField(required)}, nil }
}

// versionName names a version in a notice.
func versionName(ver *wire.Version) string {
	return fmt.Sprintf("Version %d of %s", ver.Version, cmp.Or(ver.Key, ver.Context))
}

type versionChange func(c *client.Client, ctx context.Context, keyID, reason string) (wire.Version, error)

// changeVersion returns an operation.run that changes a version's state. The result completes "Version 1 of NAME".
func changeVersion(change versionChange, result string) func(*request, string, formValues) (outcome, error) {
	return func(v *request, id string, f formValues) (outcome, error) {
		ver, err := change(v.api, v.ctx, id, f.text("reason"))
		return done("%s %s. %s", versionName(&ver), result, usabilitySentence(ver.Usability)), err
	}
}

func destroyVersion(v *request, id string, f formValues) (outcome, error) {
	changed, err := v.api.DestroyVersion(v.ctx, id, wire.DestroyRequest{Reason: f.text("reason"), Force: f.forced()})
	ver := &changed.Result.Version

	out := scheduledDestruction(versionName(ver), ver.DestroyAt)
	if ver.DestroyedAt != "" {
		out = done("%s was destroyed.", versionName(ver))
	}
	return out.withWarnings(changed.Result.Warnings...).orApproval(changed.Approval), err
}
