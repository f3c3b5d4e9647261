package console

import (
	"cmp"
	"strconv"
	"strings"
	"time"

	"cryptoserve/api/wire"
	"cryptoserve/engine/access/rights"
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
		row := []cell{to(m.Name, "nodes", m.ID), memberHealth(m.Now), text(partOf(m.Now)), text("–"), text("–"), text("–"), text(m.Program)}
		if m.Now.Reachable {
			row[3] = count(newest - min(newest, m.Now.Applied))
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
		return state("healthy")
	case now.Reachable:
		return state("unhealthy")
	default:
		return state("unreachable")
	}
}

func partOf(now *wire.MemberState) string {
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

func nodesPage(v *visit) (*page, error) {
	c, err := v.api.Cluster(v.ctx)
	if err != nil {
		return nil, err
	}
	p := &page{
		Title: "Nodes", Alert: &alert{Level: "good", Lines: []string{sentence(c.FaultTolerance)}},
		Acts: v.offer("", "invite-node", "transfer", "seal-all", "shutdown"),
	}
	if c.CanFail <= 0 && c.Voters > 1 {
		p.Alert.Level = "warn"
	}
	if c.Healthy < c.Majority {
		p.Alert.Level = "bad"
	}
	p.Parts = []part{{Title: "Members", Table: membersTable(&c)}}
	for i := range c.Members {
		if m := &c.Members[i]; m.Now != nil && m.Now.Reason != "" {
			p.Parts[0].Alerts = append(p.Parts[0].Alerts, alert{Level: "warn", Lines: []string{m.Name + ": " + m.Now.Reason}})
		}
	}
	if c.Upgrade != "" {
		p.Parts = append(p.Parts, part{Title: "Upgrade", Text: []string{c.Upgrade}, Acts: v.offer("", "finalise")})
	}
	if v.may(rights.ListJoins) {
		joins, err := joinParts(v)
		if err != nil {
			return nil, err
		}
		p.Parts = append(p.Parts, joins...)
	}
	removed := &table{Columns: []string{"Node", "Removed", "What it still knows"}}
	for i := range c.Members {
		if m := &c.Members[i]; m.Now == nil {
			removed.Rows = append(removed.Rows, []cell{to(m.Name, "nodes", m.ID), when(m.RemovedAt), text(m.StillKnows)})
		}
	}
	if len(removed.Rows) > 0 {
		p.Parts = append(p.Parts, part{Title: "Removed", Table: removed})
	}
	return p, nil
}

// joinParts show who asks to join, with the fingerprint to compare.
func joinParts(v *visit) ([]part, error) {
	joins, err := v.api.Joins(v.ctx)
	if err != nil {
		return nil, err
	}
	asked := &table{
		Columns: []string{"Node", "State", "Fingerprint", "Asked", ""},
		Empty:   "No node asks to join. Invite one, and run the command that you get on its machine.",
	}
	for _, j := range joins {
		row := []cell{text(j.Name + " at " + j.Address), state(j.State), mono(grouped(j.Fingerprint)), when(j.CreatedAt), {}}
		if j.State == "waiting" {
			row[4].Acts = v.offer(j.ID, "approve-join", "deny-join")
		}
		asked.Rows = append(asked.Rows, row)
	}
	parts := []part{{Title: "Asked to join", Table: asked}}
	invitations, err := v.api.JoinInvitations(v.ctx)
	if err != nil {
		return nil, err
	}
	if len(invitations) > 0 {
		open := &table{Columns: []string{"Invitation", "Made", "Ends", ""}}
		for _, i := range invitations {
			open.Rows = append(open.Rows, []cell{mono(i.ID), when(i.CreatedAt), when(i.ExpiresAt), {Acts: v.offer(i.ID, "uninvite-node")}})
		}
		parts = append(parts, part{Title: "Open invitations", Table: open})
	}
	return parts, nil
}

func nodePage(v *visit) (*page, error) {
	c, err := v.api.Cluster(v.ctx)
	if err != nil {
		return nil, err
	}
	for i := range c.Members {
		m := &c.Members[i]
		if m.ID != v.name("id") {
			continue
		}
		p := &page{Title: m.Name, Up: &link{Text: "Nodes", To: at("nodes")}}
		facts := []fact{
			{"Id", mono(m.ID)}, {"State", state(m.Status)}, {"Cluster port", text(m.Address)}, {"API", text(m.API)},
			{"Program", text(m.Program)}, {"Joined", when(m.JoinedAt)}, {"Key fingerprint", mono(grouped(m.KeyFingerprint))},
		}
		if m.Now != nil {
			p.Acts = v.offer(m.ID, "lead", "seal-node", "remove-node", "contain-node")
			facts = append(facts, fact{"Now", memberHealth(m.Now)}, fact{"Part", text(partOf(m.Now))})
			if m.Now.Reason != "" {
				p.Alert = &alert{Level: "warn", Lines: []string{sentence(m.Now.Reason)}}
			}
		} else {
			facts = append(facts, fact{"Removed", when(m.RemovedAt)})
			if m.StillKnows != "" {
				p.Alert = &alert{Level: "notice", Lines: []string{m.StillKnows}}
			}
		}
		p.Parts = []part{{Facts: facts}, {Title: "Certificates", Table: certificatesTable(&c, m.ID)}}
		return p, nil
	}
	return nil, errNoPage
}

// endsSoon is how long before its end a certificate is marked.
const endsSoon = 30 * 24 * time.Hour

func certificatesTable(c *wire.Cluster, node string) *table {
	names := map[string]string{}
	for i := range c.Members {
		names[c.Members[i].ID] = c.Members[i].Name
	}
	uses := map[string]string{
		"cluster-ca": "CA of the cluster", "former-cluster-ca": "former CA of the cluster", "api-ca": "CA that programs trust", "cluster": "cluster port", "api": "API",
	}
	t := &table{Columns: []string{"Node", "Use", "From", "Until", ""}, Empty: "No node answered."}
	for _, cert := range c.Certificates {
		if node != "" && cert.Node != node {
			continue
		}
		row := []cell{text(names[cert.Node]), text(uses[cert.Use]), when(cert.NotBefore), when(cert.NotAfter), {}}
		end, err := time.Parse(time.RFC3339, cert.NotAfter)
		if err == nil && strings.HasSuffix(cert.Use, "-ca") && time.Until(end) < endsSoon {
			row[4] = state("ends soon")
		}
		t.Rows = append(t.Rows, row)
	}
	return t
}

func certificatesPage(v *visit) (*page, error) {
	c, err := v.api.Cluster(v.ctx)
	if err != nil {
		return nil, err
	}
	return &page{
		Title: "Certificates", Lead: "Nodes renew their own certificates, and the CA of the cluster before its end. A CA that has replaced it for programs is replaced by people.",
		Acts: v.offer("", "rotate-ca"),
		Parts: []part{
			{Table: certificatesTable(&c, "")},
			{Title: "The CA that programs trust", Code: &code{Label: "ca.pem", Text: strings.TrimSpace(c.CACertificate)}},
		},
	}, nil
}

func masterKeysPage(v *visit) (*page, error) {
	keys, err := v.api.MasterKeys(v.ctx)
	if err != nil {
		return nil, err
	}
	t := &table{Columns: []string{"Generation", "Of", "Check value", "Since", "Key versions that need it", "Held by", "Removed nodes that may have it"}}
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
			text(name), text(cmp.Or(g.Tenant, g.TenantID, "the cluster")), mono(grouped(g.KCV)), when(g.BeganAt), count(g.KeyVersions),
			list(holders, "no node"), list(g.Removed, "none"),
		})
	}
	p := &page{
		Title: "Master keys", Lead: "They never leave the tokens. Every other key is derived from one of them, or wrapped under it.",
		Acts: v.offer("", acts...), Parts: []part{{Table: t}},
	}
	if keys.NextStep != "" {
		p.Alert = &alert{Level: "notice", Lines: []string{keys.NextStep}}
	}
	return p, nil
}
