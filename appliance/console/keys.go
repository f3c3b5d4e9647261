package console

import (
	"context"
	"errors"
	"iter"
	"slices"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/record/keys"
)

func formatProtection(p string) string {
	if p == "hsm" {
		return "HSM"
	}
	return "Host (key wrapped by the HSM)"
}

func keyStatusCell(k *wire.Key) cell {
	if k.Deleted {
		return stateCell("deleted")
	}
	return withUsability(stateCell(k.Status), k.Usability)
}

func keyPage(v *request) (*page, error) {
	k, err := v.api.Key(v.ctx, v.pathValue("name"))
	if err != nil {
		return nil, err
	}

	p := &page{
		Title: k.Name, Parent: &link{Text: "Keys", URL: pageURL("keys")}, Lead: k.Description,
		Buttons: v.buttons(k.Name, offeredKeyOperations(&k)...),
		Sections: []section{{Facts: []fact{
			{"Status", keyStatusCell(&k)}, {"Context", linkCell(k.Context, "contexts", k.Context)},
			{"Purpose", text(k.Purpose)}, {"Algorithm", text(k.Algorithm)},
			{"Protection", text(formatProtection(k.Protection))}, {"FIPS-approved algorithm", text(k.FIPS.ApprovedAlgorithm)},
			{"Key rotation", text(formatRotation(k.RotationDays, 0))}, {"Minimum key version", minimumCell(k.MinimumVersion)},
			{"Created", timeCell(k.CreatedAt)},
		}}},
	}
	if slices.ContainsFunc(k.Versions, func(v wire.KeyVersion) bool { return v.Storage == "resident" }) {
		p.Alert = &alert{
			Level: "warn", Next: "Back up the key with the HSM vendor's tools.",
			Lines: []string{"This key has resident versions, which exist only in the HSM. Backups do not contain " +
				"them, and key custodians cannot recover them."},
		}
	}
	for _, warning := range k.Warnings {
		p.Sections[0].Alerts = append(p.Sections[0].Alerts, alert{Level: "warn", Lines: []string{"Note that " + warning + "."}})
	}

	answers, err := keyProfileSections(v, &k)
	if err != nil {
		return nil, err
	}
	p.Sections = append(p.Sections, answers...)
	versions, err := versionsSection(v, func(ctx context.Context, p *client.Page) iter.Seq2[wire.Version, error] {
		return v.api.AllKeyVersions(ctx, k.Name, p)
	})
	if err != nil {
		return nil, err
	}
	p.Sections = append(p.Sections, versions)
	p.Sections = append(p.Sections, keyCertificateSections(v, &k, "")...)
	p.Sections = append(p.Sections, adoptedSections(&k)...)
	p.Sections = append(p.Sections, publicKeySections(v, &k, k.KeyID)...)
	return p, nil
}

// offeredKeyOperations returns the operations that apply to a key in its current state.
func offeredKeyOperations(k *wire.Key) []string {
	change := "disable-key"
	if k.Status != "active" {
		change = "enable-key"
	}

	adopted := slices.ContainsFunc(k.Versions, func(v wire.KeyVersion) bool { return v.Storage == "adopted" })
	blockedByFIPS := k.Usability != nil && k.Usability.Cause == string(keys.ByFIPSMode)
	switch {
	case adopted: // it is rotated by adopting another key pair
		return []string{"key-minimum", change}
	case k.Status != "active" || blockedByFIPS:
		return []string{"key-rotation", "key-minimum", change}
	default:
		return []string{"rotate-key", "key-rotation", "key-minimum", change}
	}
}

// versionPage shows a key version, identified by the key ID that appears in ciphertexts and audit records.
func versionPage(v *request) (*page, error) {
	ver, err := v.api.Version(v.ctx, v.pathValue("id"))
	if err != nil {
		return nil, err
	}
	p := &page{Title: "Key version " + ver.KeyID, Sections: []section{{Facts: []fact{
		{"State", lifecycleCell(ver.State, ver.Usability)}, {"Use", usabilityCell(ver.Usability)},
		{"Context", linkCell(ver.Context, "contexts", ver.Context)}, {"Version", countCell(ver.Version)}, {"Algorithm", text(ver.Algorithm)},
		{"Created", timeCell(ver.CreatedAt)}, {"Encrypt/sign operations", countCell(ver.Protected)}, {"Decrypt/verify operations", countCell(ver.Processed)}, {"Last decrypt/verify", timeCell(ver.LastProcessedAt)},
		{"Reason for state", text(ver.Reason)}, {"Scheduled destruction", erasureCell(ver.DestroyAt, ver.DestroyDelay, ver.DestroyForced)},
	}}}}
	if ver.Warning != "" {
		p.Sections[0].Alerts = []alert{{Level: "warn", Lines: []string{ver.Warning}}}
	}
	if ver.Storage != "" {
		p.Sections[0].Facts = append(p.Sections[0].Facts, fact{"Key storage", text(ver.Storage)})
	}
	p.Parent = &link{Text: ver.Context, URL: pageURL("contexts", ver.Context)}
	if ver.Key != "" {
		p.Parent = &link{Text: ver.Key, URL: pageURL("keys", ver.Key)}
	}
	switch {
	case ver.DestroyedAt != "":
	case ver.DestroyAt != "":
		p.Buttons = v.buttons(ver.KeyID, "keep-version", "destroy-version")
		p.Alert = &alert{Level: "warn", Lines: []string{"This key version is scheduled for destruction on " + timeCell(ver.DestroyAt).Text + ". Data encrypted with it will then be unrecoverable."}}
	case ver.State == "suspended":
		p.Buttons = v.buttons(ver.KeyID, "resume-version", "deactivate-version", "compromise-version")
	case ver.State == "active":
		p.Buttons = v.buttons(ver.KeyID, "suspend-version", "deactivate-version", "compromise-version")
	case ver.State == "compromised":
		p.Buttons = v.buttons(ver.KeyID, "destroy-version")
	default: // deactivated, or not activated yet
		p.Buttons = v.buttons(ver.KeyID, "compromise-version", "destroy-version")
	}

	addCertification(v, p, &ver)
	if err := addPublicParts(v, p, &ver); err != nil {
		return nil, err
	}
	if err := addDestructionRequests(v, p, ver.KeyID); err != nil {
		return nil, err
	}
	return p, addVersionUse(v, p, &ver)
}

// addCertification says whether a signing key's version is certified.
func addCertification(v *request, p *page, ver *wire.Version) {
	if !keys.Certifiable(algs.Name(ver.Algorithm)) || ver.DestroyedAt != "" {
		return
	}

	certified := boolCell(ver.Certified)
	if ver.Certified {
		certified.Note = "keeps signing after a rotation, until it is withdrawn"
		if u := ver.Usability; u != nil && !u.Protect {
			certified.Note = "cannot sign now: " + u.Reason
		}
		p.Buttons = append(p.Buttons, v.buttons(ver.KeyID, "withdraw-version")...)
	}
	p.Sections[0].Facts = append(p.Sections[0].Facts, fact{"Certified", certified})
}

// addPublicParts adds the certificates and the public key of a named key's version to its page.
func addPublicParts(v *request, p *page, ver *wire.Version) error {
	if ver.Key == "" {
		return nil
	}

	k, err := v.api.Key(v.ctx, ver.Key)
	if errors.Is(err, client.ErrNotFound) { // a version can outlive its key
		return nil
	}
	if err != nil {
		return err
	}

	p.Sections = append(p.Sections, keyCertificateSections(v, &k, ver.KeyID)...)
	p.Sections = append(p.Sections, publicKeySections(v, &k, ver.KeyID)...)
	return nil
}

func keyURL(name string) string { return pageURL("keys", name) }

func versionURL(id string) string { return pageURL("versions", id) }

// keyProfileSections also reads the key's context, whose status and grants apply to the key.
func keyProfileSections(v *request, k *wire.Key) ([]section, error) {
	c, err := v.api.Context(v.ctx, k.Context)
	if err != nil {
		return nil, err
	}
	loss := "Data that was encrypted with this key, or with a secret established through it, could no longer be decrypted."
	switch k.Purpose {
	case "sign":
		loss = "Applications could no longer sign or verify with it. A copy of the public key would still verify existing signatures."
	case "mac":
		loss = "Existing MACs could no longer be verified, and blind indexes could no longer be searched."
	}
	return v.profileSections(&profile{
		noun: "key", query: client.AccessQuery{Key: k.Name}, records: recordsOf("object", "key:"+k.Name),
		access: v.contextGrantees(&c.Context, unlessActive("key", k.Status)), dependents: granteeDependents(loss),
	})
}
