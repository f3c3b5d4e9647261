package console

import (
	"errors"
	"net/http"
	"strconv"
	"strings"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
	"cryptoserve/engine/access/rbac"
)

func nodesURL(string) string { return pageURL("nodes") }

// nodeName returns the name of the node with the given ID.
func nodeName(v *request, id string) (string, error) {
	c, err := v.api.Cluster(v.ctx)
	if err != nil {
		return "", err
	}
	for i := range c.Members {
		if c.Members[i].ID == id {
			return c.Members[i].Name, nil
		}
	}
	return "", errNotFound
}

// planEffects returns the lines in more, followed by the effects that the node predicts for an operation.
func planEffects(v *request, act, target string, more ...string) ([]string, error) {
	plan, err := v.api.PlanAct(v.ctx, wire.ActRequest{Act: act, Target: target})
	return append(more, plan.Effects...), err
}

var clusterOperations = []*operation{
	{
		name: "invite-node", permission: rbac.InviteMember, label: "Invite a node", title: "Invite a node", command: "cryptoserve cluster invite",
		returnURL: nodesURL, notice: "One node may ask to join",
		fields: func(*request, string) ([]field, error) {
			return []field{{Name: "minutes", Label: "Minutes for which the code is good", Kind: numberField, Value: "60", Required: true}}, nil
		},
		run: func(v *request, _ string, f formValues) (outcome, error) {
			minutes, err := f.number("minutes")
			if err != nil {
				return outcome{}, err
			}
			invited, err := v.api.InviteMember(v.ctx, wire.InviteMemberRequest{ExpiresMinutes: minutes})
			return outcome{sections: []section{{
				Text: []string{"Run this on the machine of the new node. The code is good until " + timeCell(invited.ExpiresAt).Text + " and is not shown again."},
				Code: &code{Label: "On the new node", Text: "cryptoserve join " + invited.Code},
			}}}, err
		},
	},
	{
		name: "uninvite-node", permission: rbac.DropJoinInvitation, label: "Take back", title: "Take the invitation back", returnURL: nodesURL,
		command: "cryptoserve cluster uninvite {}", notice: "The invitation is good for nothing any more.",
		run: func(v *request, id string, _ formValues) (outcome, error) {
			return outcome{}, v.api.DropJoinInvitation(v.ctx, id)
		},
	},
	{
		name: "approve-join", permission: rbac.DecideJoin, label: "Compare and approve", title: "Let a node join", button: "Let it join", returnURL: nodesURL,
		command: "cryptoserve cluster approve {} FINGERPRINT", notice: "The node may join. It gets the keys now.",
		plan: func(v *request, id string) ([]string, error) {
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
			return nil, errNotFound
		},
		fields: func(*request, string) ([]field, error) {
			return []field{{Name: fingerprintFieldName, Label: "Fingerprint that the node shows", Kind: textField, Required: true}}, nil
		},
		run: func(v *request, id string, f formValues) (outcome, error) {
			_, err := v.api.ApproveJoin(v.ctx, id, withoutSpaces(f.Get(fingerprintFieldName)))
			return outcome{}, err
		},
	},
	{
		name: "deny-join", permission: rbac.DecideJoin, label: "Refuse", title: "Refuse the node", returnURL: nodesURL, command: "cryptoserve cluster deny {}",
		notice: "The node was refused. It got no keys.",
		run: func(v *request, id string, _ formValues) (outcome, error) {
			_, err := v.api.DenyJoin(v.ctx, id)
			return outcome{}, err
		},
	},
	{
		name: "transfer", permission: rbac.TransferLeadership, label: "Have another node lead", title: "Have another node lead", planName: "cluster.transfer", returnURL: nodesURL,
		command: "cryptoserve cluster transfer", notice: "Another node leads.",
		run: func(v *request, _ string, _ formValues) (outcome, error) {
			return outcome{}, v.api.TransferLeadership(v.ctx, "")
		},
	},
	{
		name: "confirm-clock", permission: rbac.ConfirmClock, after: "transfer", label: "Confirm the clock",
		title: "Confirm that the clock is correct", planName: "cluster.confirm-clock", returnURL: nodesURL,
		command: "cryptoserve cluster confirm-clock", notice: "The clock is trusted.",
		run: func(v *request, _ string, _ formValues) (outcome, error) { return outcome{}, v.api.ConfirmClock(v.ctx) },
	},
	{
		name: "lead", permission: rbac.TransferLeadership, label: "Have it lead", title: "Have {} lead", planName: "cluster.transfer", targetName: nodeName, returnURL: nodesURL,
		command: "cryptoserve cluster transfer {}", notice: "The node leads.",
		run: func(v *request, id string, _ formValues) (outcome, error) {
			return outcome{}, v.api.TransferLeadership(v.ctx, id)
		},
	},
	{
		name: "remove-node", permission: rbac.RemoveMember, label: "Remove", title: "Remove {} from the cluster", targetName: nodeName, planName: "cluster.remove",
		returnURL: nodesURL, command: "cryptoserve cluster remove {} --yes", notice: "The node is no member any more.",
		fields: func(*request, string) ([]field, error) {
			return []field{
				reasonField(false),
				{Name: "force", Label: "Even if the rest has no majority then", Kind: checkboxField},
			}, nil
		},
		run: func(v *request, id string, f formValues) (outcome, error) {
			_, err := v.api.RemoveMember(v.ctx, id, wire.RemoveMemberRequest{Force: f.checked("force"), Reason: f.text("reason")})
			return outcome{}, err
		},
	},
	{
		name: "seal-node", permission: rbac.SealNode, label: "Seal", title: "Seal {}", targetName: nodeName, planName: "node.seal", returnURL: nodesURL,
		command: "cryptoserve seal {} --yes", notice: "The node is sealed.",
		run: func(v *request, id string, _ formValues) (outcome, error) {
			nodes, err := v.api.Seal(v.ctx, wire.SealRequest{Node: id})
			return sealOutcome(nodes), err
		},
	},
	{
		name: "seal-all", permission: rbac.SealNode, label: "Seal the cluster", title: "Seal every node", defaultName: "all nodes", planName: "cluster.seal", returnURL: nodesURL,
		command: "cryptoserve seal --all --yes", notice: "The nodes are sealed",
		run: func(v *request, _ string, _ formValues) (outcome, error) {
			nodes, err := v.api.Seal(v.ctx, wire.SealRequest{All: true})
			return sealOutcome(nodes), err
		},
	},
	{
		name: "shutdown", permission: rbac.ShutdownCluster, label: "Shut down the cluster", title: "Stop every node",
		defaultName: "all nodes", planName: "cluster.shutdown", returnURL: nodesURL,
		command: "cryptoserve cluster shutdown --yes", notice: "The cluster is shutting down",
		run: func(v *request, _ string, _ formValues) (outcome, error) {
			nodes, err := v.api.ShutdownCluster(v.ctx)
			t := &table{Columns: []string{"Node", "State", "Reason"}}
			for _, n := range nodes {
				now := "stopping"
				if !n.Stopping {
					now = "not confirmed"
				}
				t.Rows = append(t.Rows, []cell{text(n.Name), text(now), text(n.Reason)})
			}
			return outcome{sections: []section{{Table: t}}}, err
		},
	},
	{
		name: "upgrade-node", permission: rbac.UpgradeNode, after: "seal-node", label: "Change over", title: "Have {} run the program that is installed",
		button: "Restart it", targetName: nodeName, planName: "node.upgrade", returnURL: nodesURL, command: "cryptoserve upgrade {}", notice: "The node restarts.",
		plan: func(v *request, id string) ([]string, error) {
			c, err := v.api.Cluster(v.ctx)
			if err != nil {
				return nil, err
			}
			for i := range c.Members {
				if m := &c.Members[i]; m.ID == id {
					return planEffects(v, "node.upgrade", id, formatProgramVersion(m))
				}
			}
			return nil, errNotFound
		},
		fields: func(*request, string) ([]field, error) {
			return []field{{Name: "interrupt", Label: "Even if nobody is served meanwhile", Kind: checkboxField}}, nil
		},
		run: func(v *request, id string, f formValues) (outcome, error) {
			node, err := v.api.UpgradeNode(v.ctx, wire.UpgradeNodeRequest{Node: id, Interrupt: f.checked("interrupt")})
			if err == nil && node.From == node.To {
				return outcome{sections: []section{{Text: []string{"It runs " + node.From + ", which is installed, and goes on as it is."}}}}, nil
			}
			return outcome{}, err
		},
	},
	{
		name: "contain-recovery", permission: rbac.ContainRecovered, after: "seal-all", label: "End a recovery of access",
		title: "End who came in by a recovery of access that nobody knows of", button: "End it", planName: "incident.recovery", returnURL: nodesURL,
		command: "cryptoserve incident recovery NAME", notice: "What was ended, and what is left to do",
		plan: func(v *request, _ string) ([]string, error) {
			who := formValues{v.r.PostForm}.text("who")
			if who == "" {
				return []string{"Say who it was. You see what will end before anything does."}, nil
			}
			plan, err := v.api.ContainRecovered(v.ctx, wire.RecoveryIncident{Who: who})
			if apiErr, ok := errors.AsType[*client.Error](err); ok && apiErr.Status == http.StatusNotFound {
				return []string{sentence(apiErr.Detail)}, nil // show the form again
			}
			return planLines(&plan), err
		},
		fields: func(*request, string) ([]field, error) {
			return []field{{Name: "who", Label: "Who came in", Kind: textField, Required: true, Help: "As the notice about it names them, or by id."}}, nil
		},
		run: func(v *request, _ string, f formValues) (outcome, error) {
			plan, err := v.api.ContainRecovered(v.ctx, wire.RecoveryIncident{Who: f.text("who")})
			if err != nil {
				return outcome{}, err
			}
			done, err := v.api.ContainRecovered(v.ctx, wire.RecoveryIncident{Who: f.text("who"), Plan: plan.Plan})
			return outcome{sections: []section{{Text: planLines(&done)}}}, err
		},
	},
	incidentOperation("contain-node", rbac.ContainNode, "Somebody had access to it", "Contain the node {}", "cryptoserve incident node {}", nodeName,
		nodesURL, []field{{Name: "force", Label: "Even if the rest has no majority then", Kind: checkboxField}},
		func(v *request, id, plan string, f formValues) (wire.IncidentPlan, error) {
			return v.api.ContainNode(v.ctx, wire.NodeIncident{Node: id, Force: f.checked("force"), Plan: plan})
		}),
	{
		name: "finalise", permission: rbac.FinalizeVersion, label: "Finish the upgrade", title: "Finish the upgrade", planName: "cluster.finalise", returnURL: nodesURL,
		command: "cryptoserve cluster finalise VERSION", notice: "The upgrade is finished.",
		plan: func(v *request, _ string) ([]string, error) {
			c, err := v.api.Cluster(v.ctx)
			if err != nil {
				return nil, err
			}
			return planEffects(v, "cluster.finalise", "", c.Upgrade)
		},
		run: func(v *request, _ string, _ formValues) (outcome, error) {
			c, err := v.api.Cluster(v.ctx)
			if err != nil {
				return outcome{}, err
			}
			newest := uint32(0) // highest version that all members support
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
		name: "rotate-master-key", permission: rbac.RotateMasterKey, label: "Make a new one", title: "Make a new master key", planName: "cluster.master-key-rotate",
		command: "cryptoserve cluster rotate-master-key", notice: "A new master key is on its way to all tokens.",
		returnURL: func(string) string { return pageURL("master-keys") },
		fields: func(*request, string) ([]field, error) {
			return []field{
				{Name: "tenant", Label: "Tenant", Kind: textField, Help: "Whose own master key it is to be. Without one it is the cluster's."},
				{Name: "keys", Label: "Then give every context and named key a new version, or those of the tenant", Kind: checkboxField},
				{
					Name: "generation", Label: "Generation", Kind: numberField,
					Help: "Leave it empty for the next free number, or enter the number of keys that you provisioned.",
				},
			}, nil
		},
		run: func(v *request, _ string, f formValues) (outcome, error) {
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
		name: "cancel-rotation", permission: rbac.CancelRotation, label: "Cancel the rotation",
		title: "Cancel the master key rotation", command: "cryptoserve cluster cancel-rotation",
		notice: "The rotation was canceled.", returnURL: func(string) string { return pageURL("master-keys") },
		run: func(v *request, _ string, _ formValues) (outcome, error) {
			_, err := v.api.CancelRotation(v.ctx)
			return outcome{}, err
		},
	},
	{
		name: "retire-master-key", permission: rbac.RetireMasterKey, after: "rotate-master-key", label: "Delete a former one", title: "Delete a former master key",
		button: "Delete it", planName: "cluster.master-key-retire", command: "cryptoserve cluster retire-master-key GENERATION --yes", notice: "The nodes delete the master key from their tokens.",
		returnURL: func(string) string { return pageURL("master-keys") },
		plan: func(v *request, _ string) ([]string, error) {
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
		fields: func(*request, string) ([]field, error) {
			return []field{
				{Name: "generation", Label: "Generation", Kind: numberField, Required: true},
				{Name: "lose", Label: "Even if there are backups that need this key, or may", Kind: checkboxField},
				{Name: "inherited", Label: "Delete it even if another cluster created it", Kind: checkboxField},
				{Name: "abandon", Label: "Abandon it: delete nothing, and accept that it may be lost", Kind: checkboxField},
			}, nil
		},
		run: func(v *request, _ string, f formValues) (outcome, error) {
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
		name: "rotate-ca", permission: rbac.RotateCA, label: "Replace the CA", title: "Replace the CA that programs trust", planName: "cluster.ca-rotate",
		command: "cryptoserve cluster rotate-ca", returnURL: func(string) string { return pageURL("certificates") }, notice: "What programs must trust now",
		fields: func(*request, string) ([]field, error) {
			return []field{{Name: "use", Label: "Second step: all programs trust the new CA, so use it", Kind: checkboxField}}, nil
		},
		run: func(v *request, _ string, f formValues) (outcome, error) {
			made, err := v.api.RotateCA(v.ctx, wire.RotateCARequest{Use: f.checked("use")})
			return outcome{sections: []section{{Text: []string{made.NextStep}, Code: &code{Label: "ca.pem", Text: made.CACertificate}}}}, err
		},
	},
}

// formatProgramVersion describes the version that a node runs, and the one that it would run after a restart.
func formatProgramVersion(m *wire.ClusterMember) string {
	switch m.Installed {
	case "":
		return "It runs " + m.Program + ". Which program is installed is not known."
	case m.Program:
		return "It runs " + m.Program + ", which is installed: it goes on as it is."
	default:
		return "It runs " + m.Program + ", and " + m.Installed + " is installed."
	}
}

// neededBy describes the objects that still depend on a master key.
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

func sealOutcome(nodes []wire.SealedNode) outcome {
	t := &table{Columns: []string{"Node", "State", "Why not"}}
	for _, n := range nodes {
		now := stateCell("sealed")
		if !n.Sealed {
			now = text("not sealed")
		}
		t.Rows = append(t.Rows, []cell{text(n.Name), now, text(n.Reason)})
	}
	return outcome{sections: []section{{Table: t}}}
}

// compareDigestsOperation checks that all nodes have the same state digest.
var compareDigestsOperation = &operation{
	name: "compare-nodes", permission: rbac.ReadDigest, after: "transfer", label: "Compare the nodes", title: "Compare the states of the nodes", button: "Compare",
	returnURL: nodesURL, command: "cryptoserve cluster digest", notice: "What the nodes say",
	run: func(v *request, _ string, _ formValues) (outcome, error) {
		d, err := v.api.ClusterDigest(v.ctx)
		if err != nil {
			return outcome{}, err
		}
		verdict := map[string]alert{
			"equal":     {Level: "good", Lines: []string{"All nodes have the same state."}},
			"different": {Level: "bad", Lines: []string{"Nodes have different states at one index, which must never be."}, Next: "Run 'cryptoserve cluster digest': it says what to do."},
		}[d.Agreement]
		if verdict.Level == "" {
			verdict = alert{Level: "notice", Lines: []string{"Not all nodes told their state at one index."}, Next: "Try again in a moment."}
		}
		t := &table{Columns: []string{"Node", "Applied", "Digest", "Why not"}}
		for _, n := range d.Nodes {
			t.Rows = append(t.Rows, []cell{mono(n.ID), countCell(n.Applied), mono(n.Digest), text(n.Reason)})
		}
		return outcome{sections: []section{{Alerts: []alert{verdict}, Table: t}}}, nil
	},
}
