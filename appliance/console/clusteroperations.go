package console

import (
	"cmp"
	"errors"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"cryptoserve/api/client"
	"cryptoserve/api/interview"
	"cryptoserve/api/wire"
	"cryptoserve/engine/access/rbac"
)

// maxInvitationMinutes is the longest validity of a join invitation.
const maxInvitationMinutes = 24 * minutesPerHour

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

// joinName returns the name of the node that made a join request.
func joinName(v *request, id string) (string, error) {
	joins, err := v.api.Joins(v.ctx)
	if i := slices.IndexFunc(joins, func(j wire.Join) bool { return j.ID == id }); i >= 0 {
		return joins[i].Name, nil
	}
	return "", cmp.Or(err, error(errNotFound))
}

// withJoinName replaces the ID of a join request in an audit record's cell with the name of its node.
func withJoinName(c cell, r *wire.AuditRecord) cell {
	for i := range r.Changes {
		if change := &r.Changes[i]; change.Object == "join" && change.ID == c.Text && change.Name != "" {
			return cell{Text: change.Name, Note: change.ID}
		}
	}
	return c
}

// transferLeadership makes a node the leader. Without an ID, the cluster chooses one.
func transferLeadership(v *request, id string, _ formValues) (outcome, error) {
	if err := v.api.TransferLeadership(v.ctx, id); err != nil {
		return outcome{}, err
	}

	c, _ := v.api.Cluster(v.ctx) // without it, the notice lacks the name
	return done("Leadership was transferred to %s.", cmp.Or(memberName(&c, cmp.Or(id, c.Leader)), "another node")), nil
}

// planEffects returns the lines in more, followed by the effects that the node predicts for an operation.
func planEffects(v *request, act, target string, more ...string) ([]string, error) {
	plan, err := v.api.PlanAct(v.ctx, wire.ActRequest{Act: act, Target: target})
	return append(more, plan.Effects...), err
}

// generationField offers the master keys to which an operation applies, and preselects none.
func generationField(v *request, applies func(*wire.MasterKey) bool) (field, error) {
	f := field{Name: "generation", Label: "Master key", Kind: radioField}
	keys, err := v.masterKeys()
	for i := range keys.Generations {
		if g := &keys.Generations[i]; applies(g) {
			number := strconv.FormatUint(uint64(g.Generation), 10)
			f.Choices = append(f.Choices, choice{Value: number, Label: "Generation " + number})
		}
	}
	f.Required = true
	if len(f.Choices) == 0 {
		f.Help = "This operation applies to none of the master keys."
	}
	return f, err
}

var clusterOperations = []*operation{
	{
		name:       "invite-node",
		permission: rbac.InviteMember,
		label:      "Invite node",
		title:      "Invite a node",
		command:    "cryptoserve cluster invite",
		returnURL:  nodesURL,
		fields: func(*request, string) ([]field, error) {
			return []field{{Name: "minutes", Label: "Validity (minutes)", Kind: numberField, Value: "60", Required: true}}, nil
		},
		run: func(v *request, _ string, f formValues) (outcome, error) {
			minutes, err := f.numberBetween("minutes", 1, maxInvitationMinutes)
			if err != nil {
				return outcome{}, err
			}
			invited, err := v.api.InviteMember(v.ctx, wire.InviteMemberRequest{ExpiresMinutes: minutes})
			return done("Invitation created").showing(section{
				Text: []string{"Run this command on the new node's host, with its DNS name and the path of its " +
					"PKCS#11 module (or softhsm). The invitation code in it is single-use, " +
					"expires " + timeCell(invited.ExpiresAt).Text + " and is shown only once.", sentence(interview.JoinMethods),
					"You can also paste the command into the new node's join form."},
				Code: &code{Label: "Join command", Text: interview.JoinCommand(invited.Code, invited.BackupDir)},
			}), err
		},
	},
	{
		name:       "uninvite-node",
		permission: rbac.DropJoinInvitation,
		label:      "Revoke",
		title:      "Revoke invitation",
		returnURL:  nodesURL,
		command:    "cryptoserve cluster uninvite {}",
		plan:       explanation("A node can no longer use this invitation to request to join the cluster."),
		run: func(v *request, id string, _ formValues) (outcome, error) {
			return done("Invitation %s was revoked.", id), v.api.DropJoinInvitation(v.ctx, id)
		},
	},
	{
		name:       "approve-join",
		permission: rbac.DecideJoin,
		label:      "Review",
		title:      "Approve join request",
		button:     "Approve",
		returnURL:  nodesURL,
		command:    "cryptoserve cluster approve {} FINGERPRINT",
		plan: func(v *request, id string) ([]string, error) {
			joins, err := v.api.Joins(v.ctx)
			if err != nil {
				return nil, err
			}
			for _, j := range joins {
				if j.ID == id {
					plan := []string{
						j.Name + " at " + j.Address + " will receive all cluster keys.",
						"Enter the fingerprint that the new node itself displays, not one that was sent to you in " +
							"a message. The first four groups of digits are sufficient. The approval succeeds " +
							"only if they match the fingerprint in the join request.",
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
			return []field{{Name: fingerprintFieldName, Label: "Fingerprint shown on the new node", Kind: textField, Required: true}}, nil
		},
		run: func(v *request, id string, f formValues) (outcome, error) {
			j, err := v.api.ApproveJoin(v.ctx, id, withoutSpaces(f.Get(fingerprintFieldName)))
			if err != nil {
				return awaitingApprover(v, err)
			}
			return done("The join request was approved. %s will now receive the cluster keys.", j.Name), nil
		},
	},
	{
		name:       "deny-join",
		permission: rbac.DecideJoin,
		label:      "Deny",
		title:      "Deny the join request of {}",
		targetName: joinName,
		returnURL:  nodesURL,
		command:    "cryptoserve cluster deny {}",
		run: func(v *request, id string, _ formValues) (outcome, error) {
			j, err := v.api.DenyJoin(v.ctx, id)
			return done("The join request was denied. %s received no keys.", j.Name), err
		},
	},
	{
		name:       "transfer",
		permission: rbac.TransferLeadership,
		label:      "Transfer leadership",
		title:      "Transfer leadership",
		planName:   "cluster.transfer",
		returnURL:  nodesURL,
		command:    "cryptoserve cluster transfer",
		run:        transferLeadership,
	},
	{
		name:       "accept-finding",
		permission: rbac.AcceptFinding,
		label:      "Accept",
		title:      "Accept the finding {}",
		returnURL:  nodesURL,
		command:    "cryptoserve cluster accept-finding {}",
		run: func(v *request, code string, _ formValues) (outcome, error) {
			accepted, err := v.api.AcceptFinding(v.ctx, code)
			return done("The finding %s was accepted. %s", accepted.Code, accepted.Detail), err
		},
	},
	{
		name:       "confirm-clock",
		permission: rbac.ConfirmClock,
		label:      "Confirm clock",
		title:      "Confirm that the clock is correct",
		planName:   "cluster.confirm-clock",
		returnURL:  nodesURL,
		command:    "cryptoserve cluster confirm-clock",
		run: func(v *request, _ string, _ formValues) (outcome, error) {
			return done("The clock is now trusted."), v.api.ConfirmClock(v.ctx)
		},
	},
	{
		name:       "lead",
		permission: rbac.TransferLeadership,
		label:      "Make leader",
		title:      "Transfer leadership to {}",
		planName:   "cluster.transfer",
		targetName: nodeName,
		returnURL:  nodesURL,
		command:    "cryptoserve cluster transfer {}",
		run:        transferLeadership,
	},
	stopsNode(afterRemoval, &operation{
		name:       "remove-node",
		permission: rbac.RemoveMember,
		label:      "Remove",
		title:      "Remove {} from the cluster",
		targetName: nodeName,
		planName:   "cluster.remove",
		returnURL:  nodesURL,
		command:    "cryptoserve cluster remove {} --yes",
		fields: func(*request, string) ([]field, error) {
			return []field{
				reasonField(false),
				{Name: "force", Label: "Remove the node even if the cluster loses quorum", Kind: checkboxField},
			}, nil
		},
		run: func(v *request, id string, f formValues) (outcome, error) {
			m, err := v.api.RemoveMember(v.ctx, id, wire.RemoveMemberRequest{Force: f.checked("force"), Reason: f.text("reason")})
			return done("%s was removed from the cluster.", m.Name), err
		},
	}),
	stopsNode(untilUnsealed, &operation{
		name:       "seal-node",
		permission: rbac.SealNode,
		label:      "Seal",
		title:      "Seal {}",
		targetName: nodeName,
		planName:   "node.seal",
		returnURL:  nodesURL,
		command:    "cryptoserve seal {} --yes",
		run: func(v *request, id string, _ formValues) (outcome, error) {
			nodes, err := v.api.Seal(v.ctx, wire.SealRequest{Node: id})
			return sealOutcome(nodes), err
		},
	}),
	{
		name:        "seal-all",
		permission:  rbac.SealNode,
		label:       "Seal cluster",
		title:       "Seal all nodes",
		defaultName: "all nodes",
		planName:    "cluster.seal",
		returnURL:   nodesURL,
		command:     "cryptoserve seal --all --yes",
		run: func(v *request, _ string, _ formValues) (outcome, error) {
			nodes, err := v.api.Seal(v.ctx, wire.SealRequest{All: true})
			return sealOutcome(nodes), err
		},
	},
	{
		name:        "shutdown",
		permission:  rbac.ShutdownCluster,
		label:       "Shut down cluster",
		title:       "Shut down all nodes",
		defaultName: "all nodes",
		planName:    "cluster.shutdown",
		returnURL:   nodesURL,
		command:     "cryptoserve cluster shutdown --yes",
		run: func(v *request, _ string, _ formValues) (outcome, error) {
			nodes, err := v.api.ShutdownCluster(v.ctx)
			t := &table{Columns: []string{"Node", "Status", "Reason"}}
			out := done("The cluster is shutting down")
			for _, n := range nodes {
				now := "stopping"
				if !n.Stopping {
					now = "not confirmed"
					out = notDone("Not all nodes confirmed the shutdown")
				}
				t.Rows = append(t.Rows, []cell{text(n.Name), text(now), text(n.Reason)})
			}
			return out.showing(section{Table: t}), err
		},
	},
	stopsNode(untilRestarted, &operation{
		name:       "upgrade-node",
		permission: rbac.UpgradeNode,
		label:      "Upgrade",
		title:      "Restart {} into the installed version",
		button:     "Restart node",
		targetName: nodeName,
		planName:   "node.upgrade",
		returnURL:  nodesURL,
		command:    "cryptoserve upgrade {}",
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
		fields: interruptField,
		run: func(v *request, id string, f formValues) (outcome, error) {
			node, err := v.api.UpgradeNode(v.ctx, wire.UpgradeNodeRequest{Node: id, Interrupt: f.checked("interrupt")})
			if err == nil && node.From == node.To {
				return notDone("The node already runs the installed version, %s, and was not restarted.", node.From), nil
			}
			return done("The node is restarting from version %s into %s.", node.From, node.To), err
		},
	}),
	stopsNode(untilRestarted, &operation{
		name:       "restart-node",
		permission: rbac.RestartNode,
		label:      "Restart",
		title:      "Restart {}",
		button:     "Restart node",
		targetName: nodeName,
		planName:   "node.restart",
		returnURL:  nodesURL,
		command:    "cryptoserve cluster restart {}",
		fields:     interruptField,
		run: func(v *request, id string, f formValues) (outcome, error) {
			_, err := v.api.RestartNode(v.ctx, wire.RestartNodeRequest{Node: id, Interrupt: f.checked("interrupt")})
			return done("The node is restarting."), err
		},
	}),
	{
		name:       "contain-recovery",
		permission: rbac.ContainRecovered,
		label:      "Revoke recovered access",
		title:      "Revoke access gained through an unauthorized recovery",
		button:     "Revoke access",
		planName:   "incident.recovery",
		returnURL:  nodesURL,
		command:    "cryptoserve incident recovery NAME",
		plan: func(v *request, _ string) ([]string, error) {
			who := formValues{v.r.PostForm}.text("who")
			if who == "" {
				return []string{"Enter the user who gained access through the recovery procedure. You can review " +
					"the effects before anything is revoked."}, nil
			}
			plan, err := v.api.ContainRecovered(v.ctx, wire.RecoveryIncident{Who: who})
			if apiErr, ok := errors.AsType[*client.Error](err); ok && apiErr.Status == http.StatusNotFound {
				return []string{sentence(apiErr.Detail)}, nil // show the form again
			}
			return planLines(&plan), err
		},
		replanned: func(v *request, _ string) *alert {
			who := formValues{v.r.PostForm}.text("who")
			if _, err := v.api.ContainRecovered(v.ctx, wire.RecoveryIncident{Who: who}); err != nil {
				return cmp.Or(v.formAlert(err), changedPlanAlert)
			}
			return optionsPreviewAlert
		},
		fields: func(v *request, _ string) ([]field, error) {
			return []field{v.picker(field{Name: "who", Label: "User", Required: true, Help: "The user name shown in the " +
				"dashboard warning about the recovery, or the user ID."}, pickUser)}, nil
		},
		run: func(v *request, _ string, f formValues) (outcome, error) {
			plan, err := v.api.ContainRecovered(v.ctx, wire.RecoveryIncident{Who: f.text("who")})
			if err != nil {
				return outcome{}, err
			}
			report, err := v.api.ContainRecovered(v.ctx, wire.RecoveryIncident{Who: f.text("who"), Plan: plan.Plan})
			return done("Incident response report").showing(section{Text: planLines(&report)}), err
		},
	},
	stopsNode(afterRemoval, incidentOperation("contain-node", rbac.ContainNode, "Report compromise", "Contain compromised node {}", "cryptoserve incident node {}", nodeName,
		nodesURL, []field{{Name: "force", Label: "Proceed even if the cluster loses quorum", Kind: checkboxField}},
		func(v *request, id, plan string, f formValues) (wire.IncidentPlan, error) {
			return v.api.ContainNode(v.ctx, wire.NodeIncident{Node: id, Force: f.checked("force"), Plan: plan})
		})),
	{
		name:       "finalise",
		permission: rbac.FinalizeVersion,
		label:      "Finalize upgrade",
		title:      "Finalize the upgrade",
		planName:   "cluster.finalise",
		returnURL:  nodesURL,
		command:    "cryptoserve cluster finalise VERSION",
		plan: func(v *request, _ string) ([]string, error) {
			c, err := v.api.Cluster(v.ctx)
			if err != nil {
				return nil, err
			}
			caution := cmp.Or(c.UpgradeWarning, "Finalize only after you have verified the new version.")
			return planEffects(v, "cluster.finalise", "", caution)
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
			version, err := v.api.FinaliseVersion(v.ctx, newest)
			if err == nil && version == c.CommandVersion {
				return notDone("The cluster already uses protocol version %d. Nothing changed.", version), nil
			}
			return done("The upgrade was finalized. The cluster uses protocol version %d.", version), err
		},
	},
	{
		name:       "rotate-master-key",
		permission: rbac.RotateMasterKey,
		label:      "Rotate master key",
		title:      "Rotate the master key",
		planName:   "cluster.master-key-rotate",
		command:    "cryptoserve cluster rotate-master-key",
		returnURL:  func(string) string { return pageURL("master-keys") },
		fields:     masterKeyRotationFields,
		run:        rotateMasterKey,
		warning:    pendingRequestWarning("rotation"),
	},
	{
		name:       "cancel-rotation",
		permission: rbac.CancelRotation,
		label:      "Cancel rotation",
		title:      "Cancel the master key rotation",
		command:    "cryptoserve cluster cancel-rotation",
		returnURL:  func(string) string { return pageURL("master-keys") },
		run: func(v *request, _ string, _ formValues) (outcome, error) {
			keys, err := v.api.CancelRotation(v.ctx)
			return done("The rotation was canceled. Master key %d stays active.", keys.Active), err
		},
	},
	{
		name:       "waive-standbys",
		permission: rbac.WaiveStandbys,
		label:      "Stop waiting for standbys",
		title:      "Re-encrypt without waiting for the standbys",
		planName:   "cluster.master-key-waive",
		command:    "cryptoserve cluster waive-standbys GENERATION --yes",
		returnURL:  func(string) string { return pageURL("master-keys") },
		fields: func(v *request, _ string) ([]field, error) {
			generation, err := generationField(v, func(g *wire.MasterKey) bool { return len(g.AwaitedStandbys) > 0 })
			return []field{generation}, err
		},
		run: func(v *request, _ string, f formValues) (outcome, error) {
			generation, err := f.number("generation")
			if err != nil {
				return outcome{}, err
			}
			_, err = v.api.WaiveStandbys(v.ctx, wire.WaiveStandbysRequest{
				Generation: uint32(generation), // #nosec G115 -- number checks the range
			})
			return notDone("Master key %d no longer waits for the standbys. Re-encryption starts within a minute.", generation), err
		},
	},
	{
		name:       "retire-master-key",
		permission: rbac.RetireMasterKey,
		label:      "Retire master key",
		title:      "Retire a previous master key",
		button:     "Retire master key",
		planName:   "cluster.master-key-retire",
		command:    "cryptoserve cluster retire-master-key GENERATION --yes",
		returnURL:  func(string) string { return pageURL("master-keys") },
		plan:       retirementLines,
		warning:    pendingRequestWarning("retirement"),
		fields: func(v *request, _ string) ([]field, error) {
			generation, err := generationField(v, canRetire)
			return []field{
				generation,
				{Name: "lose", Label: "Force: proceed even if backups may need the key", Kind: checkboxField},
				{Name: "inherited", Label: "Delete the key even if another cluster created it", Kind: checkboxField},
				{Name: "abandon", Label: "Abandon the key instead: do not delete it from any HSM, and accept that " +
					"it may be lost", Kind: checkboxField},
			}, err
		},
		run: func(v *request, _ string, f formValues) (outcome, error) {
			generation, err := f.number("generation")
			if err != nil {
				return outcome{}, err
			}
			retired, err := v.api.RetireMasterKey(v.ctx, strconv.Itoa(generation), wire.RetireMasterKeyRequest{
				LoseBackups: f.checked("lose"), DeleteInherited: f.checked("inherited"), Abandon: f.checked("abandon"),
			})
			if err != nil {
				return awaitingOwnRequest(v, err, "retirement", strconv.Itoa(generation))
			}
			return retirementOutcome(&retired, strconv.Itoa(generation), f.checked("abandon")), nil
		},
	},
	{
		name:       "reseal-master-key",
		permission: rbac.RetireMasterKey,
		label:      "Reseal data keys",
		title:      "Reseal the data keys of master key {}",
		planName:   "cluster.master-key-reseal",
		command:    "cryptoserve cluster retire-master-key {} --reseal",
		returnURL:  func(string) string { return pageURL("master-keys") },
		run: func(v *request, generation string, _ formValues) (outcome, error) {
			resealed, err := v.api.RetireMasterKey(v.ctx, generation, wire.RetireMasterKeyRequest{Reseal: true})
			if err != nil {
				return awaitingOwnRequest(v, err, "reseal", generation)
			}
			return resealOutcome(&resealed, generation), nil
		},
		warning: pendingRequestWarning("reseal"),
	},
	{
		name:       "rotate-ca",
		permission: rbac.RotateCA,
		label:      "Rotate CA",
		title:      "Rotate the API CA",
		planName:   "cluster.ca-rotate",
		command:    "cryptoserve cluster rotate-ca",
		returnURL:  func(string) string { return pageURL("certificates") },
		fields: func(*request, string) ([]field, error) {
			return []field{{Name: "use", Label: "Activate the new CA (second step; select only after all clients " +
				"trust the new CA)", Kind: checkboxField}}, nil
		},
		run: func(v *request, _ string, f formValues) (outcome, error) {
			made, err := v.api.RotateCA(v.ctx, wire.RotateCARequest{Use: f.checked("use")})
			return done("Updated CA bundle for clients").showing(section{
				Text: []string{made.NextStep},
				Code: &code{Label: "ca.pem", Text: made.CACertificate},
			}), err
		},
	},
}

// formatProgramVersion describes the version that a node runs, and the one that it would run after a restart.
func formatProgramVersion(m *wire.ClusterMember) string {
	switch m.Installed {
	case "":
		return "The node runs " + m.Program + ". The installed version is unknown."
	case m.Program:
		return "The node already runs the installed version, " + m.Program + ", and will not restart."
	default:
		return "The node runs " + m.Program + "; " + m.Installed + " is installed."
	}
}

// warningSections shows a response's warnings, if it has any.
func warningSections(warnings []string) []section {
	if len(warnings) == 0 {
		return nil
	}

	lines := make([]string, len(warnings))
	for i, warning := range warnings {
		lines[i] = sentence(warning)
	}
	return []section{{Alerts: []alert{{Level: "warn", Lines: lines}}}}
}

// retirementLines previews the retirement of each generation that the form offers. Shared effects appear once.
func retirementLines(v *request, _ string) ([]string, error) {
	keys, err := v.masterKeys()
	if err != nil {
		return nil, err
	}

	lines := []string{"You cannot retire the cluster's first master key, or an active or pending one."}
	for i := range keys.Generations {
		g := &keys.Generations[i]
		if !canRetire(g) {
			continue
		}

		effects, err := planEffects(v, "cluster.master-key-retire", strconv.FormatUint(uint64(g.Generation), 10))
		if err != nil {
			return nil, err
		}
		for _, effect := range effects {
			if !slices.Contains(lines, effect) {
				lines = append(lines, effect)
			}
		}
	}
	return lines, nil
}

// neededBy describes the objects that still depend on a master key.
func neededBy(g *wire.MasterKey) string {
	name := "Master key " + strconv.FormatUint(uint64(g.Generation), 10)
	if len(g.NeededBy) == 0 {
		return name + " protects nothing in the cluster, but backups may need it."
	}
	var what []string
	for _, n := range g.NeededBy {
		need := strconv.Itoa(n.Count) + " " + n.Words()
		if n.State != "" {
			need += " (" + n.State + ")"
		}
		what = append(what, need)
	}
	return name + " is required by " + strings.Join(what, ", ") + "."
}

func sealOutcome(nodes []wire.SealedNode) outcome {
	t := &table{Columns: []string{"Node", "Status", "Error"}}
	sealed := len(nodes)
	for _, n := range nodes {
		now := cell{Text: "sealed", State: "good"} // here it is the requested state
		if !n.Sealed {
			now = cell{Text: "not sealed", State: "bad"}
			sealed--
		}
		t.Rows = append(t.Rows, []cell{text(n.Name), now, text(n.Reason)})
	}

	if sealed < len(nodes) {
		return notDone("Sealed only %d of %s", sealed, plural(len(nodes), "node")).showing(section{Table: t})
	}
	return done("Sealed %s", plural(sealed, "node")).showing(section{Table: t})
}

// compareDigestsOperation checks that all nodes have the same state digest.
var compareDigestsOperation = &operation{
	name:       "compare-nodes",
	permission: rbac.ReadDigest,
	label:      "Check consistency",
	title:      "Compare state digests across nodes",
	button:     "Compare digests",
	returnURL:  nodesURL,
	command:    "cryptoserve cluster digest",
	plan:       explanation("The check compares a digest of each node's replicated state to detect divergence."),
	run: func(v *request, _ string, _ formValues) (outcome, error) {
		d, err := v.api.ClusterDigest(v.ctx)
		if err != nil {
			return outcome{}, err
		}
		c, err := v.api.Cluster(v.ctx)
		if err != nil {
			return outcome{}, err
		}

		verdict := map[string]alert{
			"equal": {Level: "good", Lines: []string{"All nodes have the same state digest."}},
			"different": {Level: "bad", Lines: []string{"Replicated state has diverged: nodes report different " +
				"digests at the same Raft index."}, Next: "Run 'cryptoserve cluster digest' for recovery steps."},
		}[d.Agreement]
		if verdict.Level == "" {
			verdict = alert{Level: "notice", Lines: []string{"The result is inconclusive: not all nodes reported " +
				"a digest at the same Raft index."}, Next: "Try again in a moment."}
		}
		t := &table{Columns: []string{"Node", "Applied index", "Digest", "Error"}}
		for _, n := range d.Nodes {
			node := nodeCell(memberName(&c, n.ID), n.ID)
			t.Rows = append(t.Rows, []cell{node, countCell(n.Applied), mono(n.Digest), text(n.Reason)})
		}
		return notDone("State digests").showing(section{Alerts: []alert{verdict}, Table: t}), nil
	},
}

func interruptField(*request, string) ([]field, error) {
	return []field{{Name: "interrupt", Label: "Restart even if this interrupts service", Kind: checkboxField}}, nil
}
