package console

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"

	"cryptoserve/api/wire"
	"cryptoserve/engine/access/rbac"
)

// activeMembers returns the members that have not been removed, sorted by name.
func activeMembers(c *wire.Cluster) []*wire.ClusterMember {
	var members []*wire.ClusterMember
	for i := range c.Members {
		if m := &c.Members[i]; m.Now != nil {
			members = append(members, m)
		}
	}
	slices.SortStableFunc(members, func(a, b *wire.ClusterMember) int { return compareNames(a.Name, b.Name) })
	return members
}

// membersTable lists the active cluster members. The Lag column is the number of Raft log entries that a node has not
// applied yet.
func membersTable(c *wire.Cluster) *table {
	t := &table{Columns: []string{"Name", "Status", "Role", "Lag", "Log write latency", "Clock skew", "Version"}}
	members, newest := activeMembers(c), uint64(0)
	for _, m := range members {
		newest = max(newest, m.Now.LastIndex)
	}
	for _, m := range members {
		row := []cell{
			linkCell(m.Name, "nodes", m.ID), memberHealth(c, m), text(memberRole(m)),
			text("–"), text("–"), text("–"), programCell(m),
		}
		if m.Now.Reachable {
			row[3] = text(formatLag(newest - min(newest, m.Now.Applied)))
			row[4] = text(strconv.FormatFloat(float64(m.Now.LogWriteUS)/1000, 'f', 1, 64) + " ms")
			row[5] = text(strconv.FormatInt(m.Now.SkewMS, 10) + " ms")
		}
		if m.Standby {
			row[3] = text("Unknown")
		}
		if lag := m.Now.Lag; lag != nil {
			row[3] = text(formatLag(lag.Entries) + ", " + strconv.FormatFloat(float64(lag.MS)/1000, 'f', 1, 64) + " s")
		}
		if m.Installed != "" && m.Installed != m.Program {
			row[6].Note = m.Installed + " is installed"
		}
		t.Rows = append(t.Rows, row)
	}
	return t
}

// programCell shows a member's version. An unreachable member may run another one by now.
func programCell(m *wire.ClusterMember) cell {
	if m.Now != nil && !m.Now.Reachable {
		return cell{Text: m.Program, Note: "last reported"}
	}
	return text(m.Program)
}

func formatLag(entries uint64) string {
	if entries == 1 {
		return "1 entry"
	}
	return countCell(entries).Text + " entries"
}

// canLead reports whether leadership can be transferred to m.
func canLead(m *wire.ClusterMember) bool { return m.Now.Healthy && m.Now.Voter && !m.Now.Leader }

// clusterActions returns the cluster-wide operations that apply in the cluster's current state.
func clusterActions(c *wire.Cluster) []string {
	members, names := activeMembers(c), []string{"invite-node"}
	if slices.ContainsFunc(members, canLead) {
		names = append(names, "transfer")
	}
	if len(members) > 1 {
		names = append(names, "compare-nodes")
	}
	if hasFinding(c.Notices, "access-recovered") {
		names = append(names, "contain-recovery")
	}
	return append(names, "seal-all", "shutdown")
}

// nodeActions returns the operations that apply to the active member m.
func nodeActions(c *wire.Cluster, m *wire.ClusterMember) (names []string) {
	if canLead(m) {
		names = append(names, "lead")
	}
	if m.Now.Reachable && m.Installed != "" && m.Installed != m.Program {
		names = append(names, "upgrade-node")
	} else if m.Now.Reachable && m.Process != nil {
		names = append(names, "restart-node")
	}
	if m.Now.Reachable {
		names = append(names, "seal-node")
	}
	if len(activeMembers(c)) > 1 {
		names = append(names, "remove-node", "contain-node")
	}
	return names
}

// canFinalize reports whether every member supports a newer cluster protocol version than the one in use.
func canFinalize(c *wire.Cluster) bool {
	return !slices.ContainsFunc(activeMembers(c), func(m *wire.ClusterMember) bool { return m.CommandVersion <= c.CommandVersion })
}

func memberRole(m *wire.ClusterMember) string {
	switch now := m.Now; {
	case m.Standby:
		return "Standby"
	case now.Leader:
		return "Leader"
	case now.Voter && now.Reachable:
		return "Follower"
	case now.Voter:
		return "Voter"
	case now.Reachable:
		return "Non-voter"
	default:
		return "–"
	}
}

// memberAlert explains why a member is unhealthy. The reason of an unreachable member is a peer RPC error, which names
// neither the node nor a fix.
func memberAlert(c *wire.Cluster, m *wire.ClusterMember) *alert {
	if nodeHealth(c, m.ID).State == wire.StateSealed {
		sealed := &alert{
			Level: "warn", Lines: []string{m.Name + " is sealed."},
			Next: "Open the console at its own address, or run 'cryptoserve unseal' on its host.",
		}
		if m.API != "" {
			sealed.Buttons = []link{{Text: "Unseal " + m.Name, URL: "https://" + m.API + pageURL()}}
		}
		return sealed
	}
	if m.Now.Reachable {
		return &alert{Level: "warn", Lines: []string{m.Name + ": " + m.Now.Reason}}
	}
	return &alert{
		Level: "warn", Lines: []string{m.Name + " is unreachable at " + m.Address + "."},
		Next: "Check its host, service, network and clock; 'cryptoserve cluster status --output json' shows the connection error. " +
			"If the node is permanently lost, remove it from the cluster.",
	}
}

func dualControlSection(d *wire.DualControl) section {
	facts := []fact{
		{"Status", text(d.Summary)}, {"Mode", text(d.Mode)}, {"Approvers", listCell(d.Approvers, "none recorded")},
		{"Can act alone", listCell(d.CanActAlone, "nobody")},
	}
	if len(d.NotCovered) > 0 {
		facts = append(facts, fact{"Does not cover", text(strings.Join(d.NotCovered, "; "))})
	}
	return section{Title: "Dual control", Facts: facts, Fold: &fold{Summary: "Emergency routes", Lines: d.EmergencyRoutes}}
}

func nodesPage(v *request) (*page, error) {
	c, err := v.api.Cluster(v.ctx)
	if err != nil {
		return nil, err
	}
	p := &page{
		Title: "Nodes", Alert: &alert{Level: "good", Lines: []string{sentence(c.FaultTolerance)}},
		Buttons: v.buttons("", clusterActions(&c)...),
	}
	if c.Voters <= 1 {
		p.Alert.Level = "notice"
	}
	if c.Voters > 1 && c.CanFail <= 0 || toleranceReduced(&c) {
		p.Alert.Level = "warn"
	}
	if c.Healthy < c.Majority {
		p.Alert.Level = "bad"
	}
	p.Sections = []section{{Title: "Members", Table: membersTable(&c)}}
	for _, m := range activeMembers(&c) {
		if m.Now.Reason != "" {
			p.Sections[0].Alerts = append(p.Sections[0].Alerts, *memberAlert(&c, m))
		}
		if m.Now.MissingKeys != "" {
			line := "The HSM of standby " + m.Name + " lacks " + m.Now.MissingKeys + "."
			p.Sections[0].Alerts = append(p.Sections[0].Alerts, alert{Level: "warn", Lines: []string{line}})
		}
	}
	if c.Upgrade != "" {
		upgrade := section{Title: "Upgrade", Text: []string{notFinalized}, Buttons: v.procedureLinks("upgrade")}
		if canFinalize(&c) {
			upgrade.Buttons = append(upgrade.Buttons, v.buttons("", "finalise")...)
		}
		p.Sections = append(p.Sections, upgrade)
	}
	if d := c.DualControl; d != nil {
		p.Sections = append(p.Sections, dualControlSection(d))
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
			removed.Rows = append(removed.Rows, []cell{linkCell(m.Name, "nodes", m.ID), timeCell(m.RemovedAt), text(sentence(m.StillKnows))})
		}
	}
	if len(removed.Rows) > 0 {
		p.Sections = append(p.Sections, section{Title: "Removed nodes", Table: removed})
	}
	p.Sections = append(p.Sections, supportSection())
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
		if j.Standby {
			row[0].Note = "Joins as a standby"
		}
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
			{"Version", programCell(m)}, {"Joined", timeCell(m.JoinedAt)}, {"Key fingerprint", mono(formatFingerprint(m.KeyFingerprint))},
		}
		if m.Now != nil {
			p.Buttons = v.buttons(m.ID, nodeActions(&c, m)...)
			facts = append(facts, fact{"Health", memberHealth(&c, m)}, fact{"Role", text(memberRole(m))})
			if m.Now.Reason != "" {
				p.Alert = memberAlert(&c, m)
			}
		} else {
			facts = append(facts, fact{"Removed", timeCell(m.RemovedAt)})
			if m.StillKnows != "" {
				p.Alert = &alert{Level: "notice", Lines: []string{sentence(m.StillKnows)}}
			}
		}
		p.Sections = []section{{Facts: facts}}
		if m.Now != nil {
			p.Sections = append(p.Sections, nodeStatusSections(v, &c, m)...)
		}
		return p, nil
	}
	return nil, errNotFound
}

// expiryWarning is how long before its expiry a certificate is highlighted.
const expiryWarning = 30 * 24 * time.Hour

// certificateTypes maps wire.NodeCertificate.Use to a display name.
var certificateTypes = map[string]string{
	"cluster-ca": "Cluster CA", "former-cluster-ca": "Previous cluster CA", "api-ca": "API CA", "cluster": "Peer certificate", "api": "API certificate",
	"kmip": "KMIP server certificate",
}

// caExpiresSoon reports whether a certificate is a CA certificate that expires within expiryWarning. It returns false
// for node certificates, because they are renewed automatically.
func caExpiresSoon(use string, expiry, now time.Time) bool {
	return strings.HasSuffix(use, "-ca") && expiry.Sub(now) < expiryWarning
}

// certificatesTable lists the certificates of the node with the given ID, or of all nodes if the ID is empty.
func certificatesTable(c *wire.Cluster, node string) *table {
	names := map[string]string{}
	for i := range c.Members {
		names[c.Members[i].ID] = c.Members[i].Name
	}
	t := &table{
		Columns: []string{"Node", "Type", "Issuer", "Names", "Valid from", "Expires", ""},
		Empty:   "Unknown: no certificates were reported.",
	}
	for _, cert := range c.Certificates {
		if node != "" && cert.Node != node {
			continue
		}
		row := []cell{
			nodeCell(names[cert.Node], cert.Node), text(certificateTypes[cert.Use]), unknownCell, unknownCell,
			timeCell(cert.NotBefore), timeCell(cert.NotAfter), {},
		}
		if id := cert.Identity; id != nil {
			row[2], row[3] = text(id.Issuer), listCell(id.Names, "none")
		}
		end, err := time.Parse(time.RFC3339, cert.NotAfter)
		if err == nil && caExpiresSoon(cert.Use, end, time.Now()) {
			row[6] = stateCell("expires soon")
		}
		t.Rows = append(t.Rows, row)
	}
	slices.SortStableFunc(t.Rows, func(a, b []cell) int { return compareNames(a[0].Text, b[0].Text) })
	return t
}

func certificatesPage(v *request) (*page, error) {
	c, err := v.api.Cluster(v.ctx)
	if err != nil {
		return nil, err
	}
	return &page{
		Title: "Certificates", Lead: "The cluster CA and the certificates that it issues are renewed automatically. " +
			"An operator must renew corporate certificates and rotate a separate API CA.",
		Buttons: v.buttons("", "rotate-ca"),
		Sections: []section{
			{Alerts: missingReportAlerts(&c), Table: certificatesTable(&c, "")},
			certificateStepsSection(v, &c),
			{Title: "CA certificate for clients", Code: &code{Label: "ca.pem", Text: strings.TrimSpace(c.CACertificate)}},
		},
	}, nil
}

// canRetire reports whether the console offers to retire a master key. It never offers the cluster's first master key
// (generation 1), an active master key or one that is already retired.
func canRetire(g *wire.MasterKey) bool {
	return g.Generation > 1 && g.ActiveAt != "" && !g.Protects && g.RetiredAt == ""
}

// replacedMasterKeySections lists what still needs each superseded master key, and what each replaced one still yields.
func replacedMasterKeySections(v *request, keys *wire.MasterKeys) []section {
	s := section{Title: "Previous master keys"}
	t := &table{Columns: []string{"Generation", "Needed by", "State", "Count", "Released"}}
	for i := range keys.Generations {
		g := &keys.Generations[i]
		if exposure := g.Exposure(); exposure != "" {
			s.Text = append(s.Text, exposure)
		}
		if g.State() != "superseded" {
			continue
		}

		number := strconv.FormatUint(uint64(g.Generation), 10)
		if slices.ContainsFunc(g.NeededBy, func(n wire.MasterKeyNeed) bool { return n.What == "data-key" }) {
			for _, button := range v.buttons(number, "reseal-master-key") {
				button.Text += " of generation " + number
				s.Buttons = append(s.Buttons, button)
			}
		}

		if len(g.NeededBy) == 0 {
			s.Text = append(s.Text, neededBy(g))
		}
		for _, n := range g.NeededBy {
			t.Rows = append(t.Rows, []cell{text(number), text(n.Words()), text(n.State), countCell(n.Count), text(n.Ends)})
		}
	}

	if len(t.Rows) > 0 {
		s.Table = t
	}
	if s.Table == nil && len(s.Text) == 0 {
		return nil
	}
	return []section{s}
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
		name := strconv.Itoa(int(g.Generation)) + " (" + g.State() + ")"
		if g.State() == "pending" {
			acts = append(acts, "cancel-rotation")
		}
		t.Rows = append(t.Rows, []cell{
			text(name), text(cmp.Or(g.Tenant, g.TenantID, "cluster")), mono(formatFingerprint(g.KCV)), timeCell(g.BeganAt), countCell(g.KeyVersions),
			listCell(sorted(holders), "none"), listCell(g.Removed, "none"),
		})
	}
	if slices.ContainsFunc(keys.Generations, func(g wire.MasterKey) bool { return len(g.AwaitedStandbys) > 0 }) {
		acts = append(acts, "waive-standbys")
	}
	if slices.ContainsFunc(keys.Generations, func(g wire.MasterKey) bool { return canRetire(&g) }) {
		acts = append(acts, "retire-master-key")
	}
	p := &page{
		Title: "Master keys", Lead: "Master keys are stored in the HSMs. Every other key is derived from or wrapped " +
			"by a master key.",
		Buttons: v.buttons("", acts...), Sections: []section{{Table: t}},
	}
	for _, kind := range []string{"rotation", "reseal", "retirement"} {
		if pending := pendingRequestWarning(kind)(v); pending != nil && v.can(rbac.RetireMasterKey) {
			pending.Next = ""
			p.Sections[0].Alerts = append(p.Sections[0].Alerts, *pending)
		}
	}
	p.Sections = append(p.Sections, replacedMasterKeySections(v, &keys)...)
	if keys.CertifiedCount > 0 {
		p.Sections = append(p.Sections, certifiedVersionsSection(&keys))
	}
	if keys.NextStep != "" {
		p.Alert = &alert{Level: "notice", Lines: []string{keys.NextStep}}
	}
	return p, nil
}

// nodeCell links a node's name to its page. A node that is not listed as a member has no page.
func nodeCell(name, id string) cell {
	if name == "" || id == "" {
		return text(name)
	}
	return linkCell(name, "nodes", id)
}
