package diff

import (
	"encoding/hex"
	"fmt"
	"strconv"

	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

func cluster(c *entity.Cluster) *object {
	o := newObject("cluster", "", c.ID, "")
	set(o, "protocol_version", c.ProtocolVersion())
	set(o, "ca", fingerprint(c.CACertificate))
	if c.APIAuthority != nil {
		set(o, "api_ca", fingerprint(c.APIAuthority.Certificate))
	}
	if c.NextAuthority != nil {
		set(o, "next_api_ca", fingerprint(c.NextAuthority.Certificate))
	}
	o.hidden("recovery_credential", string(c.Credential))
	o.flag("dual_control", c.TwoPeople)
	o.mark("recorded_approvers", c.Approvers != nil)
	if c.Approvers != nil {
		list(o, "approvers", c.Approvers.Users)
	}
	var consents []string
	for _, consent := range c.Consents {
		consents = append(consents, consent.Request+" by "+consent.By)
	}
	if len(consents) > 0 {
		list(o, "consents", consents)
	}
	var accepted []string
	for _, f := range c.Accepted {
		accepted = append(accepted, f.Code+": "+f.Detail)
	}
	list(o, "accepted_findings", accepted)
	if s := c.Backups; s != nil {
		set(o, "backup_every_minutes", s.EveryMinutes)
		set(o, "backup_target", s.Target)
		set(o, "backup_keep", s.Keep)
		set(o, "backup_keep_days", s.Days)
		set(o, "backup_keep_weeks", s.Weeks)
		set(o, "backup_keep_months", s.Months)
		set(o, "backup_rehearse_minutes", s.RehearseMinutes)
	}
	return o
}

func member(m *entity.Member) *object {
	o := newObject("node", "", m.ID, m.Name)
	set(o, "name", m.Name)
	set(o, "status", m.Status)
	o.flag("standby", m.Standby)
	set(o, "address", m.Address)
	set(o, "api", m.API)
	set(o, "public_key", "sha256:"+hex.EncodeToString(m.Key[:]))
	set(o, "version", m.Program)
	set(o, "protocol_version", m.CommandVersion)
	return o
}

func joinInvitation(i *entity.JoinInvitation) *object {
	o := newObject("join-invitation", "", i.ID, "")
	o.time("expires_at", i.ExpiresAt)
	return o
}

func join(j *entity.Join) *object {
	o := newObject("join", "", j.ID, j.Name)
	set(o, "state", j.State)
	set(o, "node", j.Node)
	set(o, "address", j.Address)
	set(o, "method", j.Method)
	o.flag("standby", j.Standby)
	set(o, "public_key", fingerprint(j.NodeKey))
	set(o, "invited_by", j.InvitedBy)
	set(o, "decided_by", j.DecidedBy)
	return o
}

func masterKey(m *entity.MasterKey) *object {
	o := newObject("master-key", "", strconv.FormatUint(uint64(m.Generation), 10), "")
	set(o, "tenant", m.Tenant)
	set(o, "generated_by", m.Maker)
	o.mark("rotate_keys", m.RotateKeys)
	o.mark("keeps_lookups", m.KeepsLookups)
	var holders []string
	for _, h := range m.Holders {
		if h.HeldAt != 0 {
			holders = append(holders, h.Node)
		}
	}
	list(o, "holders", holders)
	if len(m.WaivedStandbys) > 0 {
		list(o, "waived_standbys", m.WaivedStandbys)
	}
	o.time("active_at", m.ActiveAt)
	set(o, "retirement_requested_by", m.RetireBy)
	o.time("retirement_requested_at", m.RetireAskedAt)
	o.time("retired_at", m.RetiredAt)
	o.mark("abandon", m.Abandon)

	if len(m.ResealsFrom) > 0 {
		set(o, "reseals_from", fmt.Sprint(m.ResealsFrom))
	}
	var requests []string
	for _, r := range m.ResealRequests {
		requests = append(requests, fmt.Sprintf("%d to %v by %s", r.Generation, r.Targets, r.By))
	}
	if len(requests) > 0 {
		list(o, "reseal_requests", requests)
	}
	return o
}

func custodians(c *entity.Custodians) *object {
	o := newObject("custodians", "", "custodians", "")
	set(o, "ceremony", c.ID)
	set(o, "threshold", c.Needed)
	set(o, "shares", c.Shares)
	var generations []uint32
	for i := range c.Keys {
		generations = append(generations, c.Keys[i].Generation)
	}
	sorted(o, "master_keys", generations)
	return o
}

func keyDeletion(d *keys.Deletion) *object {
	o := newObject("hsm-key-deletion", "", d.Label, "")
	o.mark("orphan", d.Orphan)
	o.mark("foreign", d.Foreign)
	sorted(o, "deleted_on", d.Confirmed)
	return o
}
