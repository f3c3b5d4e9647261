package wire

import (
	"cmp"
	"slices"
	"strconv"
)

// masterKeyNeedLabels maps each kind of object that can depend on a master key (MasterKeyNeed.What) to its display text.
var masterKeyNeedLabels = map[string]string{ // #nosec G101 -- labels, not credentials
	"data-key": "data keys", "token-key": "HSM-protected keys", "sealed-key": "stored keys", "import": "imports", "ca-key": "API CA",
	"node-ca-key": "node CA", "refresh-token": "refresh tokens", "log": "node logs", "disk": "node disks", "secret": "secrets",
	"settings": "cluster settings", "deterministic-key": "deterministic keys",
}

// Words returns a display label for the objects that depend on the master key.
func (n *MasterKeyNeed) Words() string { return cmp.Or(masterKeyNeedLabels[n.What], n.What) }

// State returns a display label for the stage of the generation's life.
func (m *MasterKey) State() string {
	switch {
	case m.Protects:
		return "active"
	case m.Abandoned:
		return "abandoned"
	case m.ActiveAt == "" && m.RetiredAt != "":
		return "canceled"
	case m.ActiveAt == "":
		return "pending"
	case m.RetiredAt != "":
		return "retired"
	default:
		return "superseded"
	}
}

// Exposure describes the active keys that a replaced generation still yields, or returns "" if there are none.
func (m *MasterKey) Exposure() string {
	if m.Protects || m.CreatedActiveVersions == 0 {
		return ""
	}
	return strconv.Itoa(m.CreatedActiveVersions) + " active key version(s) were created under generation " +
		strconv.FormatUint(uint64(m.Generation), 10) + ". That master key and an earlier backup yield them, even after a " +
		"reseal or a retirement. This needs action only if it is exposed: follow runbooks/removed-node.md."
}

// Receipt returns the record's identifier in the format of the Audit-Receipt header.
func (r *AuditRecord) Receipt() string {
	return r.Node + "/" + strconv.FormatUint(r.Sequence, 10) + "/" + r.Hash
}

// About returns the target of the recorded action: its resource, context or key version.
func (r *AuditRecord) About() string {
	switch {
	case r.Resource != "":
		return r.Resource
	case r.Context != "":
		return r.Context
	default:
		return r.KeyID
	}
}

// FailedItems returns the number of items of a batch that have an error code.
func (r *AuditRecord) FailedItems() (n int) {
	for _, item := range r.Items {
		if len(item) > 2 && item[2] != "" {
			n++
		}
	}
	return n
}

// Add merges the next page of results from a policy replay into r.
func (r *PolicyReplayResponse) Add(more *PolicyReplayResponse) {
	r.Judged, r.RefusedAlready, r.Unjudged = r.Judged+more.Judged, r.RefusedAlready+more.RefusedAlready, r.Unjudged+more.Unjudged
	r.SearchedTo, r.Next, r.Missing = more.SearchedTo, more.Next, append(r.Missing, more.Missing...)
	kind := func(u *UnmetCalls) [3]string { return [3]string{u.Subject, u.Action, u.Context} }
	known := make(map[[3]string]int, len(r.Unmet))
	for i := range r.Unmet {
		known[kind(&r.Unmet[i])] = i
	}
	for _, u := range more.Unmet {
		i, ok := known[kind(&u)]
		if !ok {
			r.Unmet = append(r.Unmet, u)
			continue
		}
		one := &r.Unmet[i]
		one.Calls, one.Error = one.Calls+u.Calls, cmp.Or(one.Error, u.Error)
		one.First, one.Last = min(one.First, u.First), max(one.Last, u.Last) // RFC 3339 in UTC without fractions, which sorts as text
	}
	slices.SortStableFunc(r.Unmet, func(a, b UnmetCalls) int { return cmp.Compare(b.Calls, a.Calls) })
	for _, l := range more.Lacking {
		i := slices.IndexFunc(r.Lacking, func(o MissingInput) bool { return o.Input == l.Input })
		if i < 0 {
			r.Lacking = append(r.Lacking, l)
			continue
		}
		r.Lacking[i].Calls += l.Calls
	}
}

// Excluded returns the keys that the new backup does not contain, or nil if the response lists none.
func (r BackupRun) Excluded() []ExcludedKey {
	if r.ExcludedKeys == nil {
		return nil
	}
	return *r.ExcludedKeys
}

// Standing returns the user's status, or "departed" instead of "active" for a user who has left their directory. Only
// users whose standing is "active" count as owners, operators or approvers.
func (u *User) Standing() string {
	if u.Departed && u.Status == "active" {
		return "departed"
	}
	return u.Status
}

// ApprovalRestriction explains why an initial password keeps the user from requesting and approving, and how to fix
// that. It returns "" if none does.
func (u *User) ApprovalRestriction() string {
	const (
		restricted = " cannot request or approve under dual control"
		derived    = restricted + ", because the account or its credential derives from another user's initial " +
			"password; have that user run 'cryptoserve passwd' and then "
	)

	switch {
	case u.FromInitialPassword && u.Service:
		return u.Name + derived + "create a new service user"
	case u.FromInitialPassword:
		return u.Name + derived + "replace the account through a new invitation"
	case u.InitialPassword:
		return u.Name + restricted + " until they replace their initial password with 'cryptoserve passwd'"
	default:
		return ""
	}
}

// InviteeRestriction is like ApprovalRestriction for the accounts that the user invites, and addresses the user.
func (u *User) InviteeRestriction() string {
	const restricted = "unless the invitee uses an identity provider, the new account cannot request or approve under " +
		"dual control, because "

	switch {
	case u.FromInitialPassword:
		return restricted + "yours derives from another user's initial password; have that user run " +
			"'cryptoserve passwd' and then create the invitation"
	case u.InitialPassword:
		return restricted + "you still have an initial password; run 'cryptoserve passwd', which revokes this " +
			"invitation, and then create a new one"
	default:
		return ""
	}
}
