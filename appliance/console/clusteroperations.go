package console

import (
	"errors"
	"net/http"
	"strconv"
	"strings"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
	"cryptoserve/engine/access/rights"
)

func toNodes(string) string { return at("nodes") }

// nodeName returns the name of a node that is known by its id.
func nodeName(v *visit, id string) (string, error) {
	c, err := v.api.Cluster(v.ctx)
	if err != nil {
		return "", err
	}
	for i := range c.Members {
		if c.Members[i].ID == id {
			return c.Members[i].Name, nil
		}
	}
	return "", errNoPage
}

// planned returns what the node says that an act will do, and more that the page knows.
func planned(v *visit, act, target string, more ...string) ([]string, error) {
	plan, err := v.api.PlanAct(v.ctx, wire.ActRequest{Act: act, Target: target})
	return append(more, plan.Effects...), err
}

var clusterActs = []*act{
	{
		name: "invite-node", needs: rights.InviteMember, label: "Invite a node", title: "Invite a node", command: "cryptoserve cluster invite",
		back: toNodes, done: "One node may ask to join",
		fields: func(*visit, string) ([]field, error) {
			return []field{{Name: "minutes", Label: "Minutes for which the code is good", Kind: numberField, Value: "60", Required: true}}, nil
		},
		do: func(v *visit, _ string, f form) (outcome, error) {
			minutes, err := f.number("minutes")
			if err != nil {
				return outcome{}, err
			}
			invited, err := v.api.InviteMember(v.ctx, wire.InviteMemberRequest{ExpiresMinutes: minutes})
			return outcome{parts: []part{{
				Text: []string{"Run this on the machine of the new node. The code is good until " + when(invited.ExpiresAt).Text + " and is not shown again."},
				Code: &code{Label: "On the new node", Text: "cryptoserve join " + invited.Code},
			}}}, err
		},
	},
	{
		name: "uninvite-node", needs: rights.DropJoinInvitation, label: "Take back", title: "Take the invitation back", back: toNodes,
		command: "cryptoserve cluster uninvite {}", done: "The invitation is good for nothing any more.",
		do: func(v *visit, id string, _ form) (outcome, error) {
			return outcome{}, v.api.DropJoinInvitation(v.ctx, id)
		},
	},
	{
		name: "approve-join", needs: rights.DecideJoin, label: "Compare and approve", title: "Let a node join", button: "Let it join", back: toNodes,
		command: "cryptoserve cluster approve {} FINGERPRINT", done: "The node may join. It gets the keys now.",
		plan: func(v *visit, id string) ([]string, error) {
			joins, err := v.api.Joins(v.ctx)
			if err != nil {
				return nil, err
			}
			for _, j := range joins {
				if j.ID == id {
					plan := []string{
						j.Name + " at " + j.Address + " gets every key of the cluster.",
						"Read the fingerprint on the screen of the new node, not in a message, and type it here: its first four groups are enough. It is compared with that of the request.",
					}
					for _, w := range j.Warnings {
						plan = append(plan, sentence(w))
					}
					return plan, nil
				}
			}
			return nil, errNoPage
		},
		fields: func(*visit, string) ([]field, error) {
			return []field{{Name: fingerprintID, Label: "Fingerprint that the node shows", Kind: textField, Required: true}}, nil
		},
		do: func(v *visit, id string, f form) (outcome, error) {
			_, err := v.api.ApproveJoin(v.ctx, id, withoutSpaces(f.Get(fingerprintID)))
			return outcome{}, err
		},
	},
	{
		name: "deny-join", needs: rights.DecideJoin, label: "Refuse", title: "Refuse the node", back: toNodes, command: "cryptoserve cluster deny {}",
		done: "The node was refused. It got no keys.",
		do: func(v *visit, id string, _ form) (outcome, error) {
			_, err := v.api.DenyJoin(v.ctx, id)
			return outcome{}, err
		},
	},
	{
		name: "transfer", needs: rights.TransferLeadership, label: "Have another node lead", title: "Have another node lead", takes: "cluster.transfer", back: toNodes,
		command: "cryptoserve cluster transfer", done: "Another node leads.",
		do: func(v *visit, _ string, _ form) (outcome, error) {
			return outcome{}, v.api.TransferLeadership(v.ctx, "")
		},
	},
	{
		name: "confirm-clock", needs: rights.ConfirmClock, beside: "transfer", label: "Confirm the clock",
		title: "Confirm that the clock is correct", takes: "cluster.confirm-clock", back: toNodes,
		command: "cryptoserve cluster confirm-clock", done: "The clock is trusted.",
		do: func(v *visit, _ string, _ form) (outcome, error) { return outcome{}, v.api.ConfirmClock(v.ctx) },
	},
	{
		name: "lead", needs: rights.TransferLeadership, label: "Have it lead", title: "Have {} lead", takes: "cluster.transfer", about: nodeName, back: toNodes,
		command: "cryptoserve cluster transfer {}", done: "The node leads.",
		do: func(v *visit, id string, _ form) (outcome, error) {
			return outcome{}, v.api.TransferLeadership(v.ctx, id)
		},
	},
	{
		name: "remove-node", needs: rights.RemoveMember, label: "Remove", title: "Remove {} from the cluster", about: nodeName, takes: "cluster.remove",
		back: toNodes, command: "cryptoserve cluster remove {} --yes", done: "The node is no member any more.",
		fields: func(*visit, string) ([]field, error) {
			return []field{
				reason(false),
				{Name: "force", Label: "Even if the rest has no majority then", Kind: checkField},
			}, nil
		},
		do: func(v *visit, id string, f form) (outcome, error) {
			_, err := v.api.RemoveMember(v.ctx, id, wire.RemoveMemberRequest{Force: f.checked("force"), Reason: f.text("reason")})
			return outcome{}, err
		},
	},
	{
		name: "seal-node", needs: rights.SealNode, label: "Seal", title: "Seal {}", about: nodeName, takes: "node.seal", back: toNodes,
		command: "cryptoserve seal {} --yes", done: "The node is sealed.",
		do: func(v *visit, id string, _ form) (outcome, error) {
			nodes, err := v.api.Seal(v.ctx, wire.SealRequest{Node: id})
			return sealed(nodes), err
		},
	},
	{
		name: "seal-all", needs: rights.SealNode, label: "Seal the cluster", title: "Seal every node", whole: "all nodes", takes: "cluster.seal", back: toNodes,
		command: "cryptoserve seal --all --yes", done: "The nodes are sealed",
		do: func(v *visit, _ string, _ form) (outcome, error) {
			nodes, err := v.api.Seal(v.ctx, wire.SealRequest{All: true})
			return sealed(nodes), err
		},
	},
	{
		name: "shutdown", needs: rights.ShutdownCluster, label: "Shut down the cluster", title: "Stop every node",
		whole: "all nodes", takes: "cluster.shutdown", back: toNodes,
		command: "cryptoserve cluster shutdown --yes", done: "The cluster is shutting down",
		do: func(v *visit, _ string, _ form) (outcome, error) {
			nodes, err := v.api.ShutdownCluster(v.ctx)
			t := &table{Columns: []string{"Node", "State", "Reason"}}
			for _, n := range nodes {
				now := "stopping"
				if !n.Stopping {
					now = "not confirmed"
				}
				t.Rows = append(t.Rows, []cell{text(n.Name), text(now), text(n.Reason)})
			}
			return outcome{parts: []part{{Table: t}}}, err
		},
	},
	{
		name: "upgrade-node", needs: rights.UpgradeNode, beside: "seal-node", label: "Change over", title: "Have {} run the program that is installed",
		button: "Restart it", about: nodeName, takes: "node.upgrade", back: toNodes, command: "cryptoserve upgrade {}", done: "The node restarts.",
		plan: func(v *visit, id string) ([]string, error) {
			c, err := v.api.Cluster(v.ctx)
			if err != nil {
				return nil, err
			}
			for i := range c.Members {
				if m := &c.Members[i]; m.ID == id {
					return planned(v, "node.upgrade", id, runs(m))
				}
			}
			return nil, errNoPage
		},
		fields: func(*visit, string) ([]field, error) {
			return []field{{Name: "interrupt", Label: "Even if nobody is served meanwhile", Kind: checkField}}, nil
		},
		do: func(v *visit, id string, f form) (outcome, error) {
			node, err := v.api.UpgradeNode(v.ctx, wire.UpgradeNodeRequest{Node: id, Interrupt: f.checked("interrupt")})
			if err == nil && node.From == node.To {
				return outcome{parts: []part{{Text: []string{"It runs " + node.From + ", which is installed, and goes on as it is."}}}}, nil
			}
			return outcome{}, err
		},
	},
	{
		name: "contain-recovery", needs: rights.ContainRecovered, beside: "seal-all", label: "End a recovery of access",
		title: "End who came in by a recovery of access that nobody knows of", button: "End it", takes: "incident.recovery", back: toNodes,
		command: "cryptoserve incident recovery NAME", done: "What was ended, and what is left to do",
		plan: func(v *visit, _ string) ([]string, error) {
			who := form{v.r.PostForm}.text("who")
			if who == "" {
				return []string{"Say who it was. You see what will end before anything does."}, nil
			}
			plan, err := v.api.ContainRecovered(v.ctx, wire.RecoveryIncident{Who: who})
			if refused, ok := errors.AsType[*client.Error](err); ok && refused.Status == http.StatusNotFound {
				return []string{sentence(refused.Detail)}, nil // the form stays
			}
			return planLines(&plan), err
		},
		fields: func(*visit, string) ([]field, error) {
			return []field{{Name: "who", Label: "Who came in", Kind: textField, Required: true, Help: "As the notice about it names them, or by id."}}, nil
		},
		do: func(v *visit, _ string, f form) (outcome, error) {
			plan, err := v.api.ContainRecovered(v.ctx, wire.RecoveryIncident{Who: f.text("who")})
			if err != nil {
				return outcome{}, err
			}
			done, err := v.api.ContainRecovered(v.ctx, wire.RecoveryIncident{Who: f.text("who"), Plan: plan.Plan})
			return outcome{parts: []part{{Text: planLines(&done)}}}, err
		},
	},
	incidentAct("contain-node", rights.ContainNode, "Somebody had access to it", "Contain the node {}", "cryptoserve incident node {}", nodeName,
		toNodes, []field{{Name: "force", Label: "Even if the rest has no majority then", Kind: checkField}},
		func(v *visit, id, plan string, f form) (wire.IncidentPlan, error) {
			return v.api.ContainNode(v.ctx, wire.NodeIncident{Node: id, Force: f.checked("force"), Plan: plan})
		}),
	{
		name: "finalise", needs: rights.FinaliseVersion, label: "Finish the upgrade", title: "Finish the upgrade", takes: "cluster.finalise", back: toNodes,
		command: "cryptoserve cluster finalise VERSION", done: "The upgrade is finished.",
		plan: func(v *visit, _ string) ([]string, error) {
			c, err := v.api.Cluster(v.ctx)
			if err != nil {
				return nil, err
			}
			return planned(v, "cluster.finalise", "", c.Upgrade)
		},
		do: func(v *visit, _ string, _ form) (outcome, error) {
			c, err := v.api.Cluster(v.ctx)
			if err != nil {
				return outcome{}, err
			}
			newest := uint32(0) // that all members know
			for i := range c.Members {
				if m := &c.Members[i]; m.Now != nil && (newest == 0 || m.CommandVersion < newest) {
					newest = m.CommandVersion
				}
			}
			_, err = v.api.FinaliseVersion(v.ctx, newest)
			return outcome{}, err
		},
	},
	{
		name: "rotate-master-key", needs: rights.RotateMasterKey, label: "Make a new one", title: "Make a new master key", takes: "cluster.master-key-rotate",
		command: "cryptoserve cluster rotate-master-key", done: "A new master key is on its way to all tokens.",
		back: func(string) string { return at("master-keys") },
		fields: func(*visit, string) ([]field, error) {
			return []field{
				{Name: "tenant", Label: "Tenant", Kind: textField, Help: "Whose own master key it is to be. Without one it is the cluster's."},
				{Name: "keys", Label: "Then give every context and named key a new version, or those of the tenant", Kind: checkField},
				{
					Name: "generation", Label: "Generation", Kind: numberField,
					Help: "Leave it empty for the next free number, or enter the number of keys that you provisioned.",
				},
			}, nil
		},
		do: func(v *visit, _ string, f form) (outcome, error) {
			generation, err := f.number("generation")
			if err != nil {
				return outcome{}, err
			}
			_, err = v.api.RotateMasterKey(v.ctx, wire.RotateMasterKeyRequest{
				Tenant: f.text("tenant"), RotateKeys: f.checked("keys"),
				Generation: uint32(generation), // #nosec G115 -- number checks the range
			})
			return outcome{}, err
		},
	},
	{
		name: "cancel-rotation", needs: rights.CancelRotation, label: "Cancel the rotation",
		title: "Cancel the master key rotation", command: "cryptoserve cluster cancel-rotation",
		done: "The rotation was canceled.", back: func(string) string { return at("master-keys") },
		do: func(v *visit, _ string, _ form) (outcome, error) {
			_, err := v.api.CancelRotation(v.ctx)
			return outcome{}, err
		},
	},
	{
		name: "retire-master-key", needs: rights.RetireMasterKey, beside: "rotate-master-key", label: "Delete a former one", title: "Delete a former master key",
		button: "Delete it", takes: "cluster.master-key-retire", command: "cryptoserve cluster retire-master-key GENERATION --yes", done: "The nodes delete the master key from their tokens.",
		back: func(string) string { return at("master-keys") },
		plan: func(v *visit, _ string) ([]string, error) {
			keys, err := v.api.MasterKeys(v.ctx)
			if err != nil {
				return nil, err
			}
			lines := []string{"Every node permanently deletes it from its HSM. The first and the active master keys cannot be retired."}
			for i := range keys.Generations {
				if g := &keys.Generations[i]; g.Generation > 1 && !g.Protects && g.RetiredAt == "" {
					lines = append(lines, neededBy(g))
				}
			}
			return lines, nil
		},
		fields: func(*visit, string) ([]field, error) {
			return []field{
				{Name: "generation", Label: "Generation", Kind: numberField, Required: true},
				{Name: "lose", Label: "Even if there are backups that need this key, or may", Kind: checkField},
				{Name: "inherited", Label: "Delete it even if another cluster created it", Kind: checkField},
				{Name: "abandon", Label: "Abandon it: delete nothing, and accept that it may be lost", Kind: checkField},
			}, nil
		},
		do: func(v *visit, _ string, f form) (outcome, error) {
			generation, err := f.number("generation")
			if err != nil {
				return outcome{}, err
			}
			_, err = v.api.RetireMasterKey(v.ctx, strconv.Itoa(generation), wire.RetireMasterKeyRequest{
				LoseBackups: f.checked("lose"), DeleteInherited: f.checked("inherited"), Abandon: f.checked("abandon"),
			})
			return outcome{}, err
		},
	},
	{
		name: "rotate-ca", needs: rights.ReplaceAuthority, label: "Replace the CA", title: "Replace the CA that programs trust", takes: "cluster.ca-rotate",
		command: "cryptoserve cluster rotate-ca", back: func(string) string { return at("certificates") }, done: "What programs must trust now",
		fields: func(*visit, string) ([]field, error) {
			return []field{{Name: "use", Label: "Second step: all programs trust the new CA, so use it", Kind: checkField}}, nil
		},
		do: func(v *visit, _ string, f form) (outcome, error) {
			made, err := v.api.RotateCA(v.ctx, wire.RotateCARequest{Use: f.checked("use")})
			return outcome{parts: []part{{Text: []string{made.NextStep}, Code: &code{Label: "ca.pem", Text: made.CACertificate}}}}, err
		},
	},
}

// runs says which program a node runs, and which it would after a restart.
func runs(m *wire.ClusterMember) string {
	switch m.Installed {
	case "":
		return "It runs " + m.Program + ". Which program is installed is not known."
	case m.Program:
		return "It runs " + m.Program + ", which is installed: it goes on as it is."
	default:
		return "It runs " + m.Program + ", and " + m.Installed + " is installed."
	}
}

// neededBy says what still needs a master key.
func neededBy(g *wire.MasterKey) string {
	name := "Master key " + strconv.FormatUint(uint64(g.Generation), 10)
	if len(g.NeededBy) == 0 {
		return name + ": nothing needs it."
	}
	var what []string
	for _, n := range g.NeededBy {
		what = append(what, strconv.Itoa(n.Count)+" "+n.Words())
	}
	return name + " is needed by " + strings.Join(what, ", ") + "."
}

func sealed(nodes []wire.SealedNode) outcome {
	t := &table{Columns: []string{"Node", "State", "Why not"}}
	for _, n := range nodes {
		now := state("sealed")
		if !n.Sealed {
			now = text("not sealed")
		}
		t.Rows = append(t.Rows, []cell{text(n.Name), now, text(n.Reason)})
	}
	return outcome{parts: []part{{Table: t}}}
}
