package incident

import (
	"slices"

	"cryptoserve/engine/record/directory"
)

// Application returns the plan for a stolen application token. If disable is set, the application is also disabled.
func Application(tenant Tenant, a *directory.Application, disable bool, now int64) *Plan {
	p := &Plan{Incident: "application", ID: a.ID, Name: a.Name}
	families := namesWhere(tenant.RefreshFamilies(a.ID), func(f *directory.RefreshFamily) bool { return !f.Revoked && f.ExpiresAt > now },
		func(f *directory.RefreshFamily) string { return f.ID })
	p.Revoked = slices.Concat(
		textItem("every access token that was issued up to now, whoever signed it", ""),
		listItem("refresh tokens, each with all that came from it", families, ""),
	)
	rotate, enable := "cryptoserve app rotate "+a.ID, "cryptoserve app enable "+a.ID
	if disable {
		p.Revoked = append(p.Revoked, textItem("everything else that the application may do, until it is enabled", "")...)
		p.FollowUps = textItem("enable the application when its program is clean", enable)
	} else {
		p.Unchanged = textItem("the application is enabled, with its grants", "cryptoserve app disable "+a.ID)
	}
	if len(a.SealedKey) > 0 {
		p.FollowUps = append(p.FollowUps, textItem("give the program new tokens: without them it cannot go on", rotate)...)
	} else if len(a.PublicKey) > 0 {
		p.Unchanged = append(p.Unchanged, textItem("the application's own key, which signs new tokens", "")...)
		p.FollowUps = append(p.FollowUps, textItem("if the key was stolen too, register the next one", rotate+" --public-key FILE")...)
	}
	if len(a.Certificate) > 0 {
		p.Unchanged = append(p.Unchanged, textItem("its client certificate, which needs no token", "")...)
		p.FollowUps = append(p.FollowUps, textItem("if the certificate's key was stolen too, register the next one", rotate+" --certificate FILE")...)
	}
	messageKeyContexts := namesWhere(pointers(a.Grants), func(g *directory.Grant) bool {
		c := tenant.Context(g.Context)
		return c != nil && c.ClientKeySeconds > 0
	}, func(g *directory.Grant) string { return g.Context })
	p.Unchanged = append(p.Unchanged, listItem("message keys that it got in these contexts, until their seconds are over: the audit log does not have what they open", messageKeyContexts, "")...)
	read := namesWhere(pointers(a.Grants), func(g *directory.Grant) bool { return g.Decrypt }, func(g *directory.Grant) string { return g.Context })
	p.FollowUps = append(p.FollowUps, listItem("look in the audit log for what was decrypted with the token, in these contexts", read, "")...)
	return p
}

func pointers[R any](list []R) []*R {
	out := make([]*R, len(list))
	for i := range list {
		out[i] = &list[i]
	}
	return out
}
