package incident

import (
	"slices"

	"cryptoserve/engine/record/directory"
)

// Node returns the plan for a compromised node.
func Node(cluster Cluster, m *directory.Member, now int64) *Plan {
	p := &Plan{Incident: "node", ID: m.ID, Name: m.Name}
	codes := namesWhere(cluster.JoinInvitations(), func(i *directory.JoinInvitation) bool { return i.ExpiresAt > now },
		func(i *directory.JoinInvitation) string { return i.ID })
	open := func(j *directory.Join) bool {
		return (j.State == directory.JoinWaiting || j.State == directory.JoinApproved) && j.ExpiresAt > now
	}
	p.Revoked = slices.Concat(
		textItem("the node's membership, permanently: the other nodes refuse it, and it serves nothing", ""),
		textItem("every session of every user but yours: their tokens may have passed through the node", ""),
		textItem("every open invitation of a user: its code may have passed through the node; invite them again", ""),
		listItem("codes with which a node can ask to join", codes, ""),
		listItem("requests to join that are open", namesWhere(cluster.Joins(), open,
			func(j *directory.Join) string { return j.Name + " (" + j.Node + ")" }), ""),
	)
	p.Unchanged = slices.Concat(
		textItem("tokens of applications: programs go on working", ""),
		textItem("the master key, and all keys that come from it", ""),
	)
	owners := namesWhere(cluster.Tenants(), func(t *directory.Tenant) bool {
		return slices.ContainsFunc(cluster.MasterKeys(), func(m *directory.MasterKey) bool { return m.Tenant == t.ID && m.ActiveAt != 0 })
	}, func(t *directory.Tenant) string { return t.Name })
	others := namesWhere(cluster.Members(), func(o *directory.Member) bool { return o.ID != m.ID && o.Status == directory.MemberActive },
		func(o *directory.Member) string { return o.Name + " (" + o.ID + ")" })
	p.FollowUps = slices.Concat(
		textItem("first cut the node off from its HSM: change the PIN of the token and revoke the node's access to it. Until then a node that "+
			"shares its token with others can come back as one of them", ""),
		listItem("check that each of the remaining nodes is yours: the node could have let others join", others, "cryptoserve incident node NODE-ID"),
		textItem("have everybody who signed in through the node change their password, and sign in again yourself", "cryptoserve passwd"),
		textItem("replace the secrets in its configuration: credentials of backup targets, and secrets of identity providers", ""),
		textItem("have each tenant's administrators give its applications new keys and tokens: the node could open the keys that sign them",
			"cryptoserve app rotate APP-ID"),
		textItem("replace the master key, which the node has in its token, and with it the versions of all contexts and keys",
			"cryptoserve cluster rotate-master-key --rotate-keys"),
		listItem("replace the master keys of these tenants too", owners, "cryptoserve cluster rotate-master-key --tenant TENANT --rotate-keys"),
		textItem("replace the CA that programs trust: the node could issue its certificates", "cryptoserve cluster rotate-ca"),
		textItem("check new users, applications and requests for approval: the node could act as anybody who signed in through it",
			"cryptoserve approval list"),
		textItem("keep the node's disk and its audit log as evidence; put a new node in its place", "cryptoserve cluster invite"),
	)
	return p
}
