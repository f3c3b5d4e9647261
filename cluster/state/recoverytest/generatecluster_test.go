package recoverytest

import (
	"crypto/sha256"
	"fmt"
	"slices"

	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/audit/checkpoint"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

func (g *gen) member() *entity.Member {
	return pick(g, "members", func(m *entity.Member) bool { return m.Status == entity.MemberActive })
}

func (g *gen) masterKey(condition func(*entity.MasterKey) bool) *entity.MasterKey {
	return pick(g, "masterkeys", condition)
}

func (g *gen) operator() string {
	return pick(g, "users", func(u *entity.User) bool { return u.Has(entity.Operator) }).ID
}

// join takes the next step of a join.
func join(g *gen) command.Command {
	open := func(j *entity.Join) bool {
		return j.ExpiresAt > g.now && (j.State == entity.JoinWaiting || j.State == entity.JoinApproved)
	}
	joins := list(g, "joins", open)
	invitations := list(g, "joincodes", func(i *entity.JoinInvitation) bool { return i.ExpiresAt > g.now })
	switch {
	case len(joins) > 0 && joins[0].State == entity.JoinWaiting:
		c := statetest.JoinDecision(joins[0], true, g.now)
		c.By = g.operator()
		return c
	case len(joins) > 0:
		return command.CompleteJoin{ID: joins[0].ID, At: g.now}
	case len(invitations) == 0:
		c := statetest.NewJoinInvitation(g.next(), g.now, g.now+day)
		c.Invitation.CreatedBy = g.operator()
		return c
	case g.IntN(4) == 0:
		return command.DropJoinInvitation{ID: invitations[0].ID}
	}
	c := statetest.NewJoin(g.next(), g.now, g.now+day)
	c.Join.Invitation, c.Join.Hash, c.Join.CommandVersion = invitations[0].ID, invitations[0].Hash, command.LatestVersion()
	c.Join.Address, c.Join.API = c.Join.Name+".example.com:8444", ""
	return c
}

func checkValues(m *entity.MasterKey) entity.KeyCheckValues {
	check := statetest.JoinCheckValues()
	check.Master = fmt.Appendf(nil, "%08d", m.BeganAt%100_000_000)
	return check
}

func transferOf(m *entity.MasterKey) entity.KeyTransfer {
	t := *statetest.NewKeyTransfer()
	t.Check = checkValues(m)
	return t
}

// rotateMasterKey takes the next step of a master key rotation.
func rotateMasterKey(g *gen) command.Command {
	view := g.site.view()
	all := view.MasterKeys()
	if len(all) == 0 || !all[len(all)-1].Pending() {
		g.require(len(all) < 3)
		next := uint32(2)
		if len(all) > 0 {
			next = all[len(all)-1].Generation + 1
		}
		return command.BeginMasterKey{Generation: next, Maker: g.member().ID, At: g.now}
	}
	m := all[len(all)-1]
	if slices.ContainsFunc(view.ActiveMembers(), func(n *entity.Member) bool { return !n.Standby && !m.Held(n.ID) }) {
		return command.HoldMasterKey{Generation: m.Generation, Node: g.member().ID, Check: checkValues(m), At: g.now}
	}
	if c := view.Custodians(); c != nil && !c.Has(m) {
		next := *c
		next.Keys = []entity.CustodianKeys{{Generation: m.Generation, Transfer: transferOf(m)}}
		return command.SetCustodians{Custodians: next, Replaces: c.ID}
	}
	return command.ActivateMasterKey{Generation: m.Generation, At: g.now}
}

func reseal(g *gen) command.Command {
	view, tenant, c := g.site.view(), g.tenant(), command.ResealKeys{At: g.now}
	active := view.Generation(tenant)
	for _, k := range view.SealedKeys(tenant, func(generation uint32) bool { return generation < active }) {
		_, rest := keys.SealedUnder(k.Sealed)
		k.Was, k.Sealed = sha256.Sum256(k.Sealed), slices.Concat(keys.Mark(active), rest)
		c.Keys = append(c.Keys, k)
	}
	g.require(len(c.Keys) > 0)
	return c
}

func handOverMasterKey(g *gen) command.Command {
	m, node := g.masterKey((*entity.MasterKey).Live), g.member().ID
	if h := m.Holder(node); h != nil && h.Request != nil {
		return command.GiveMasterKey{Generation: m.Generation, Node: node, JoinKey: sha256.Sum256(h.Request.JoinKey), Transfer: transferOf(m)}
	}
	return command.AskMasterKey{Generation: m.Generation, Node: node, Request: entity.MasterRequest{
		NodeKey: g.bytes(), JoinKey: g.bytes(), OAEP: "SHA-256", Signature: g.bytes(),
	}}
}

// changeClusterSettings takes the next step of a change of the cluster settings.
func changeClusterSettings(g *gen) command.Command {
	view := g.site.view()
	if r := view.SettingsRequest(); r != nil && g.coin() {
		return command.DecideClusterSettings{ID: r.ID, Approve: g.coin(), By: g.operator(), At: g.now}
	}
	next := view.ClusterSettings().CurrentRevision() + 1
	if next == 1 {
		return statetest.NewClusterSettings(next, "")
	}
	c := statetest.NewSettingsRequest(next, view.User(g.operator()))
	c.Request.ExpiresAt = g.now + year
	return c
}

// resealSettings moves the cluster settings or the pending request to the cluster's master key.
func resealSettings(g *gen) command.Command {
	view := g.site.view()
	settings := view.ClusterSettings()
	if r := view.SettingsRequest(); r != nil && g.coin() {
		settings = &r.Settings
	}
	g.require(settings != nil)

	active := view.Generation("")
	generation, sealed := keys.SealedUnder(settings.Secrets)
	g.require(generation < active)
	return command.ResealSettings{Was: sha256.Sum256(settings.Secrets), Secrets: slices.Concat(keys.Mark(active), sealed)}
}

var clusterCommands = []generator{
	changeClusterSettings, resealSettings,
	join, join, join, rotateMasterKey, rotateMasterKey, rotateMasterKey, rotateMasterKey, reseal, handOverMasterKey,
	resealDataKeys, resealDataKeys,
	func(g *gen) command.Command {
		m := g.masterKey(func(m *entity.MasterKey) bool { return m.Live() && !g.site.view().Protects(m) })
		return command.RetireMasterKey{Generation: m.Generation, By: g.user().ID, At: g.waitUntil(m.ActiveAt + day)}
	},
	func(g *gen) command.Command {
		g.require(g.coin())
		return command.CancelRotation{Generation: g.masterKey((*entity.MasterKey).Pending).Generation, At: g.now}
	},
	func(g *gen) command.Command {
		m := g.masterKey(func(m *entity.MasterKey) bool { return m.RetiredAt != 0 })
		return command.DropMasterKey{Generation: m.Generation, Node: g.member().ID}
	},
	func(g *gen) command.Command {
		generation, node := g.masterKey((*entity.MasterKey).Live).Generation, g.member().ID
		return oneOf[command.Command](g.world, command.LoseMasterKey{Generation: generation, Node: node},
			command.RecordDiskGeneration{Generation: generation, Node: node}, command.WaiveStandbys{Generation: generation, Standbys: []string{node}})
	},
	func(g *gen) command.Command {
		m := g.member()
		return oneOf[command.Command](g.world, command.RemoveMember{ID: m.ID, At: g.now}, command.ContainNode{Member: m.ID, At: g.now},
			command.SetStandby{Members: []string{m.ID}, Standby: !m.Standby, At: g.now},
			command.UpdateMember{ID: m.ID, Address: m.Address, CommandVersion: m.CommandVersion})
	},
	func(g *gen) command.Command {
		if pick[entity.Cluster](g, "cluster").NextAuthority != nil {
			return command.UseAuthority{At: g.now}
		}
		return command.PrepareAuthority{Next: entity.Authority{Certificate: g.bytes(), Key: g.bytes()}}
	},
	func(g *gen) command.Command {
		if pending := list[keys.Deletion](g, "keydeletions"); len(pending) > 0 {
			return command.ConfirmKeyDeletions{Node: g.member().ID, Labels: []string{pending[0].Label}}
		}
		return command.DeleteOrphanedKey{Label: keys.ResidentLabel(g.bytes())}
	},
	func(g *gen) command.Command {
		g.require(g.IntN(8) == 0) // signing is slow
		return statetest.SignedCheckpoint(checkpoint.Origin(g.site.view().Cluster().ID, "node-1"), 1, 1, [32]byte{1})
	},
	func(g *gen) command.Command {
		return oneOf[command.Command](g.world, command.Tick{}, statetest.NewSchedule(1),
			statetest.NewCustodians(fmt.Sprintf("%08d", g.next()), ""), command.FinalizeVersion{Version: newestVersion})
	},
	func(g *gen) command.Command {
		review := entity.BackupReview{Revision: 1}
		if now := pick[entity.Cluster](g, "cluster").BackupReview; now != nil {
			review.Revision += now.Revision
		}
		return command.SetBackupReview{Review: review}
	},
	func(g *gen) command.Command {
		accepted := entity.AcceptedFinding{Code: "code", Detail: oneOf(g.world, "", "a", "b")}
		return command.SetAcceptedFinding{Finding: accepted}
	},
	func(g *gen) command.Command {
		change := entity.ApproverChange{Add: []string{g.operator()}}
		if pick[entity.Cluster](g, "cluster").Approvers != nil {
			change = entity.ApproverChange{Disable: true}
		}
		return oneOf[command.Command](g.world, command.ChangeApprovers{Change: change, By: g.operator(), At: g.now},
			command.SetConsent{Request: "request", By: g.operator(), At: g.now})
	},
	func(g *gen) command.Command {
		return command.Once{ID: [16]byte(g.bytes()), After: g.site.index, Command: statetest.Encoded(setUserStatus(g))}
	},
}
