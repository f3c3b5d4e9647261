package console

import (
	"cmp"
	"strconv"
	"strings"
	"time"

	"cryptoserve/api/wire"
	"cryptoserve/engine/access/rbac"
)

// membersTable has a row for each node that was not removed.
func membersTable(c *wire.Cluster) *table {
	t := &table{Columns: []string{"Node", "State", "Part", "Behind", "Disk write", "Clock", "Program"}, Empty: "This node serves, and there is no other."}
	newest := uint64(0)
	for i := range c.Members {
		if now := c.Members[i].Now; now != nil {
			newest = max(newest, now.LastIndex)
		}
	}
	for i := range c.Members {
		m := &c.Members[i]
		if m.Now == nil {
			continue
		}
		row := []cell{linkCell(m.Name, "nodes", m.ID), memberHealth(m.Now), text(raftRole(m.Now)), text("–"), text("–"), text("–"), text(m.Program)}
		if m.Now.Reachable {
			row[3] = countCell(newest - min(newest, m.Now.Applied))
			row[4] = text(strconv.FormatFloat(float64(m.Now.LogWriteUS)/1000, 'f', 1, 64) + " ms")
			row[5] = text(strconv.FormatInt(m.Now.SkewMS, 10) + " ms")
		}
		t.Rows = append(t.Rows, row)
	}
	return t
}

func memberHealth(now *wire.MemberState) cell {
	switch {
	case now.Healthy:
		return stateCell("healthy")
	case now.Reachable:
		return stateCell("unhealthy")
	default:
		return stateCell("unreachable")
	}
}

func raftRole(now *wire.MemberState) string {
	switch {
	case now.Leader:
		return "leads"
	case now.Voter:
		return "votes"
	case now.Reachable:
		return "catches up"
	default:
		return "–"
	}
}

func nodesPage(v *request) (*page, error) {
	c, err := v.api.Cluster(v.ctx)
	if err != nil {
		return nil, err
	}
	p := &page{
		Title: "Nodes", Alert: &alert{Level: "good", Lines: []string{sentence(c.FaultTolerance)}},
		Buttons: v.buttons("", "invite-node", "transfer", "seal-all", "shutdown"),
	}
	if c.CanFail <= 0 && c.Voters > 1 {
		p.Alert.Level = "warn"
	}
	if c.Healthy < c.Majority {
		p.Alert.Level = "bad"
	}
	p.Sections = []section{{Title: "Members", Table: membersTable(&c)}}
	for i := range c.Members {
		if m := &c.Members[i]; m.Now != nil && m.Now.Reason != "" {
			p.Sections[0].Alerts = append(p.Sections[0].Alerts, alert{Level: "warn", Lines: []string{m.Name + ": " + m.Now.Reason}})
		}
	}
	if c.Upgrade != "" {
		p.Sections = append(p.Sections, section{Title: "Upgrade", Text: []string{c.Upgrade}, Buttons: v.buttons("", "finalise")})
	}
	if v.can(rbac.ListJoins) {
		joins, err := joinSections(v)
		if err != nil {
			return nil, err
		}
		p.Sections = append(p.Sections, joins...)
	}
	removed := &table{Columns: []string{"Name", "Removed", "Key exposure"}}
	for i := range c.Members {
		if m := &c.Members[i]; m.Now == nil {
			removed.Rows = append(removed.Rows, []cell{linkCell(m.Name, "nodes", m.ID), timeCell(m.RemovedAt), text(m.StillKnows)})
		}
	}
	if len(removed.Rows) > 0 {
		p.Sections = append(p.Sections, section{Title: "Removed nodes", Table: removed})
	}
	return p, nil
}

// joinSections lists join requests, with their fingerprints, and pending invitations.
func joinSections(v *request) ([]section, error) {
	joins, err := v.api.Joins(v.ctx)
	if err != nil {
		return nil, err
	}
	asked := &table{
		Columns: []string{"Node", "Status", "Fingerprint", "Requested", ""},
		Empty:   "No join requests. To add a node, create an invitation and run the join command on the new host.",
	}
	for _, j := range joins {
		row := []cell{text(j.Name + " at " + j.Address), stateCell(j.State), mono(formatFingerprint(j.Fingerprint)), timeCell(j.CreatedAt), {}}
		if j.State == "waiting" {
			row[4].Buttons = v.buttons(j.ID, "approve-join", "deny-join")
		}
		asked.Rows = append(asked.Rows, row)
	}
	parts := []section{{Title: "Join requests", Table: asked}}
	invitations, err := v.api.JoinInvitations(v.ctx)
	if err != nil {
		return nil, err
	}
	if len(invitations) > 0 {
		open := &table{Columns: []string{"Invitation", "Created", "Expires", ""}}
		for _, i := range invitations {
			open.Rows = append(open.Rows, []cell{mono(i.ID), timeCell(i.CreatedAt), timeCell(i.ExpiresAt), {Buttons: v.buttons(i.ID, "uninvite-node")}})
		}
		parts = append(parts, section{Title: "Pending invitations", Table: open})
	}
	return parts, nil
}

func nodePage(v *request) (*page, error) {
	c, err := v.api.Cluster(v.ctx)
	if err != nil {
		return nil, err
	}
	for i := range c.Members {
		m := &c.Members[i]
		if m.ID != v.pathValue("id") {
			continue
		}
		p := &page{Title: m.Name, Parent: &link{Text: "Nodes", URL: pageURL("nodes")}}
		facts := []fact{
			{"ID", mono(m.ID)}, {"Membership", stateCell(m.Status)}, {"Cluster address", text(m.Address)}, {"API address", text(m.API)},
			{"Version", text(m.Program)}, {"Joined", timeCell(m.JoinedAt)}, {"Key fingerprint", mono(formatFingerprint(m.KeyFingerprint))},
		}
		if m.Now != nil {
			p.Buttons = v.buttons(m.ID, "lead", "seal-node", "remove-node", "contain-node")
			facts = append(facts, fact{"Health", memberHealth(m.Now)}, fact{"Role", text(raftRole(m.Now))})
			if m.Now.Reason != "" {
				p.Alert = &alert{Level: "warn", Lines: []string{sentence(m.Now.Reason)}}
			}
		} else {
			facts = append(facts, fact{"Removed", timeCell(m.RemovedAt)})
			if m.StillKnows != "" {
				p.Alert = &alert{Level: "notice", Lines: []string{m.StillKnows}}
			}
		}
		p.Sections = []section{{Facts: facts}, {Title: "Certificates", Table: certificatesTable(&c, m.ID)}}
		return p, nil
	}
	return nil, errNotFound
}

// expiryWarning is how long before its expiry a certificate is highlighted.
const expiryWarning = 30 * 24 * time.Hour

func certificatesTable(c *wire.Cluster, node string) *table {
	names := map[string]string{}
	for i := range c.Members {
		names[c.Members[i].ID] = c.Members[i].Name
	}
	uses := map[string]string{
		"cluster-ca": "Cluster CA", "former-cluster-ca": "Previous cluster CA", "api-ca": "API CA", "cluster": "Peer certificate", "api": "API certificate",
	}
	t := &table{Columns: []string{"Node", "Type", "Valid from", "Expires", ""}, Empty: "No node reported its certificates."}
	for _, cert := range c.Certificates {
		if node != "" && cert.Node != node {
			continue
		}
		row := []cell{text(names[cert.Node]), text(uses[cert.Use]), timeCell(cert.NotBefore), timeCell(cert.NotAfter), {}}
		end, err := time.Parse(time.RFC3339, cert.NotAfter)
		if err == nil && strings.HasSuffix(cert.Use, "-ca") && time.Until(end) < expiryWarning {
			row[4] = stateCell("expires soon")
		}
		t.Rows = append(t.Rows, row)
	}
	return t
}

func certificatesPage(v *request) (*page, error) {
	c, err := v.api.Cluster(v.ctx)
	if err != nil {
		return nil, err
	}
	return &page{
		Title: "Certificates", Lead: "Node certificates and the cluster CA are renewed automatically. A separate " +
			"API CA must be rotated by an operator.",
		Buttons: v.buttons("", "rotate-ca"),
		Sections: []section{
			{Table: certificatesTable(&c, "")},
			{Title: "CA certificate for clients", Code: &code{Label: "ca.pem", Text: strings.TrimSpace(c.CACertificate)}},
		},
	}, nil
}

func masterKeysPage(v *request) (*page, error) {
	keys, err := v.api.MasterKeys(v.ctx)
	if err != nil {
		return nil, err
	}
	t := &table{Columns: []string{"Generation", "Scope", "Key check value", "Created", "Dependent key versions", "Held by", "Removed nodes that may hold it"}}
	acts := []string{"rotate-master-key"}
	for _, g := range keys.Generations {
		var holders []string
		for _, n := range g.Nodes {
			if n.Holds {
				holders = append(holders, n.Name)
			}
		}
		name := strconv.Itoa(int(g.Generation))
		switch {
		case g.Protects:
			name += " (active)"
		case g.Abandoned:
			name += " (abandoned)"
		case g.ActiveAt == "" && g.RetiredAt != "":
			name += " (canceled)"
		case g.ActiveAt == "":
			name += " (pending)"
			acts = append(acts, "cancel-rotation")
		}
		t.Rows = append(t.Rows, []cell{
			text(name), text(cmp.Or(g.Tenant, g.TenantID, "cluster")), mono(formatFingerprint(g.KCV)), timeCell(g.BeganAt), countCell(g.KeyVersions),
			listCell(holders, "none"), listCell(g.Removed, "none"),
		})
	}
	p := &page{
		Title: "Master keys", Lead: "Master keys never leave the HSMs. Every other key is derived from or wrapped " +
			"by a master key.",
		Buttons: v.buttons("", acts...), Sections: []section{{Table: t}},
	}
	if keys.NextStep != "" {
		p.Alert = &alert{Level: "notice", Lines: []string{keys.NextStep}}
	}
	return p, nil
}
