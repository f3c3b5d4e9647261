package impact

import (
	"cryptoserve/engine/record/credential"
	"cryptoserve/engine/record/entity"
)

// remainingCredentialEffects lists the credentials that a user may still hold after being disabled or deleted.
func (f *Facts) remainingCredentialEffects(u *entity.User) (effects []Effect) {
	response := credential.ForUser(f.Credentials, u, credential.Options{Offboarding: true})
	for _, g := range response.Report(f.Now.UnixMilli()) {
		if g.Verdict != credential.Revoked {
			effects = append(effects, volatileEffect("", "Still valid: %s: %s.", g.Description(), firstNames(g.Labels)))
		}
	}
	if len(effects) == 0 {
		return nil
	}
	return append(effects, volatileEffect("", "To review or revoke these credentials, now or later, run '%s'.",
		credential.FullCommand(u.ID)))
}

// ownKeyEffects describes the revocation of an application's certificate and self-managed key.
func (f *Facts) ownKeyEffects(a *entity.Application) (effects []Effect) {
	if !a.RequiresOwnKey() {
		return nil
	}
	if !f.Cluster.Cluster().Since9() {
		return []Effect{effect("Until the upgrade is finalized, the request fails unless you choose to keep the " +
			"application's certificate or self-managed key. To deny all access now, disable the application.")}
	}

	if len(a.Certificate) > 0 {
		effects = append(effects, effect("This revokes the application's client certificate, also on open KMIP "+
			"connections, unless you choose to keep keys."))
	}
	if len(a.PublicKey) > 0 {
		effects = append(effects, effect("This revokes the application's self-managed key, unless you choose to keep keys."))
	}
	return effects
}

// resetPasskeyEffects describes what a password reset does to a user's passkeys. It has no count, so that an attacker
// who adds passkeys cannot keep invalidating the confirmation.
func (f *Facts) resetPasskeyEffects(u *entity.User) []Effect {
	switch {
	case len(u.Passkeys) == 0:
		return nil
	case f.Cluster.Cluster().Since9():
		return []Effect{effect("All of the user's passkeys are removed.")}
	default:
		return []Effect{effect("Until the upgrade is finalized, the reset fails unless you remove the user's passkeys first.")}
	}
}
