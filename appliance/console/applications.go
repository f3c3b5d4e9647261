package console

import (
	"cmp"
	"net"
	"slices"
	"strings"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
	"cryptoserve/engine/access/rbac"
)

func applicationPage(v *request) (*page, error) {
	a, err := v.api.Application(v.ctx, v.pathValue("id"))
	if err != nil {
		return nil, err
	}
	change := "disable-application"
	if a.Status != "active" {
		change = "enable-application"
	}
	p := &page{
		Title: a.Name, Parent: &link{Text: "Applications", URL: pageURL("applications")}, Lead: a.Description,
	}
	if len(a.Warnings) > 0 {
		p.Alert = &alert{Level: "warn", Lines: a.Warnings}
	}
	mine := !rbac.OnlyOwnApplications(v.roles(), rbac.ChangeApplication) || a.CreatedBy == v.user.User.ID
	if mine {
		p.Buttons = v.buttons(a.ID, "grant", "edit-application", "rotate-tokens", change, "contain-application", "delete-application")
	}
	p.Sections = []section{
		{Facts: []fact{
			{"Status", stateCell(a.Status)}, {"ID", mono(a.ID)}, {"Team", text(a.Team)}, {"Environment", text(a.Environment)}, {"Created", timeCell(a.CreatedAt)},
			{"Tenant ID", mono(a.TenantID)}, {"Tokens last revoked", timeCell(a.TokensRevokedAt)}, {"Created by", creatorCell(v, a.CreatedBy)},
		}},
	}
	answers, err := v.profileSections(applicationProfile(v, &a, mine))
	if err != nil {
		return nil, err
	}
	p.Sections = append(append(p.Sections, answers...), clientKeysSection(v, &a, mine))
	bindings, err := bindingsSection(v, &a, mine)
	if err != nil {
		return nil, err
	}
	opaqueTokens, err := opaqueTokensSection(v, a.ID, mine)
	if err != nil {
		return nil, err
	}
	p.Sections = append(p.Sections, bindings, opaqueTokens)
	if v.can(rbac.ReadTokens) {
		tokens, err := v.api.ApplicationTokens(v.ctx, a.ID)
		if err != nil {
			return nil, err
		}
		t := &table{Columns: []string{"Issued", "Refreshed", "Expires"}, Empty: "No active refresh tokens."}
		for _, f := range tokens.RefreshFamilies {
			t.Rows = append(t.Rows, []cell{timeCell(f.CreatedAt), text(plural(f.Refreshed, "time")), timeCell(f.ExpiresAt)})
		}
		open := section{Title: "Refresh tokens", Table: t}
		if mine {
			open.Buttons = v.buttons(a.ID, "revoke-tokens")
		}
		p.Sections = append(p.Sections, open)
	}
	return p, nil
}

// certificateOnly reports whether an application may not get a client key or a workload binding, which would bypass its
// client certificate.
func certificateOnly(a *wire.Application) bool {
	return a.CertificateKey != "" && len(a.PublicKey) == 0
}

func applicationURL(id string) string { return pageURL("applications", id) }

func applicationName(v *request, id string) (string, error) {
	a, err := v.api.Application(v.ctx, id)
	return a.Name, err
}

// parentApplicationURL is applicationURL for a target of the form APPLICATION/PART.
func parentApplicationURL(target string) string {
	id, _, _ := strings.Cut(target, "/")
	return applicationURL(id)
}

// parentApplicationName is applicationName for a target of the form APPLICATION/PART.
func parentApplicationName(v *request, target string) (string, error) {
	id, _, _ := strings.Cut(target, "/")
	return applicationName(v, id)
}

func applicationProfile(v *request, a *wire.Application, mine bool) *profile {
	return &profile{
		noun: "application", query: client.AccessQuery{Application: a.ID}, records: recordsOf("subject", a.ID),
		access: func(p *profile, r *wire.AccessReview) []section {
			sections := grantSections(v, a, mine)
			sections[0].Text = []string{"A grant for a context includes its named keys. A policy, limit or key state can still deny a request."}
			blocked := unlessActive("application", a.Status)
			if blocked != "" {
				sections[0].Alerts = []alert{{Level: "warn", Lines: []string{"No grant is in effect, because " + blocked + "."}}}
			}
			if len(a.PrefixGrants) > 0 || r.Enabled < r.Count { // otherwise the table would repeat the grants
				sections = slices.Insert(sections, 1, section{Title: "Contexts that these grants cover", Table: v.accessTable(p, r, blocked != "")})
			}
			return sections
		},
		dependents: func(r *wire.AccessReview, use *recentUse) section {
			s := section{
				Text: []string{"Every client that uses its credentials would lose access. No key or secret would be deleted, " +
					"and another application with the same grants could read its data."},
				Facts: append([]fact{
					{"Enabled contexts granted", countCell(r.Enabled)}, {"Secret grants", countCell(len(a.SecretGrants))},
				}, use.lastSuccess()...),
			}
			if clients := v.latestClients(use); len(clients) > 0 {
				s.Table = v.groupsTable(clients, "clients_from", "Clients in its latest requests",
					func(g *useGroup) cell { return mono(g.key) })
			}
			return s
		},
	}
}

// secretGrantURLs maps the name of each secret grant to the list that contains its secrets, which need not exist yet.
// Grants whose store cannot be listed are left out.
func secretGrantURLs(v *request, a *wire.Application) map[string]string {
	if len(a.SecretGrants) == 0 {
		return nil
	}
	urls := map[string]string{}
	for store, err := range v.api.AllSecretStores(v.ctx, nil) {
		for _, g := range a.SecretGrants {
			switch name := g.Store + "/" + g.Path; {
			case err != nil || g.Store != store.Name:
			case store.Kind == wire.StoreKindKMIP:
				urls[name] = kmipStoreURL(g.Store)
			default:
				urls[name] = secretDirectoryURL(g.Store, g.Path[:strings.LastIndexByte(g.Path, '/')+1])
			}
		}
	}
	return urls
}

// clientOf returns the workload or the host that sent a request.
func clientOf(r *wire.AuditRecord) string {
	host, _, _ := net.SplitHostPort(r.Source) // empty if there is no port
	return cmp.Or(r.Workload, host, r.Source)
}
