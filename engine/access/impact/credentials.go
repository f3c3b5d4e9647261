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
