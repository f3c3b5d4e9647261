package state

import (
	"fmt"
	"slices"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

var signingObjectInvalid = rejection(fault.Malformed, "the signing object is not valid")

func storeCertificates(txn *memdb.Txn, c command.StoreCertificates) command.Outcome {
	tenant := (&View{txn: txn}).Tenant(c.Tenant)
	switch context := tenant.Context(c.Context); {
	case context == nil:
		return contextNotFound
	case context.FormerName != "": // the certificates would not move with it
		return asideNameUsed
	}

	var added, replaced []*keys.Certificate
	for _, next := range c.Certificates {
		next.Tenant = c.Tenant
		next.Context = c.Context
		next.CreatedBy = c.By
		if next.Validate() != nil || tenant.Certificate(next.ID) != nil {
			return signingObjectInvalid
		}

		stored := tenant.CertificatesFor(c.Context, next.KeySum)
		if slices.ContainsFunc(stored, next.Repeats) || slices.ContainsFunc(added, next.Repeats) {
			continue
		}

		added = append(added, &next)
		for _, old := range stored {
			superseded := next.Follows != "" && old.Follows == next.Follows
			if superseded && !slices.Contains(replaced, old) {
				replaced = append(replaced, old)
			}
		}
	}

	if out := checkCertificateQuota(txn, c, len(added), replaced); out.Refused != 0 {
		return out
	}

	for _, old := range replaced {
		drop(txn, tableCertificates, old)
	}
	for _, next := range added {
		put(txn, tableCertificates, next)
	}

	for _, id := range c.Certify {
		v := tenant.Version(id)
		activeInContext := v != nil && v.Context == c.Context && v.State == keys.Active
		if activeInContext && !v.Certified && !v.Withdrawn {
			replace(txn, tableVersions, v, func(n *keys.Version) { n.Certified = true })
		}
	}

	return accepted
}

// checkCertificateQuota leaves the last tenth of the tenant's and the cluster's quota to administrators.
func checkCertificateQuota(
	txn *memdb.Txn, c command.StoreCertificates, added int, replaced []*keys.Certificate,
) command.Outcome {
	for _, in := range []struct {
		scope          entity.QuotaScope
		tenant, writer string
	}{
		{entity.PerWriter, c.Tenant, c.By},
		{entity.PerTenant, c.Tenant, ""},
		{entity.PerCluster, "", ""},
	} {
		limit := clusterSettingsOf(txn).Quota(entity.QuotaCertificates, in.scope)
		if in.writer == "" && !isTenantAdmin(txn, c.By) {
			limit -= limit / 10
		}

		growth := added
		for _, old := range replaced {
			if in.writer == "" || old.CreatedBy == in.writer {
				growth--
			}
		}

		if growth > 0 && countRecords(txn, tableCertificates, in.tenant, in.writer)+growth > limit {
			out := rejection(fault.Conflict, fmt.Sprintf("the %s has reached its quota of %d certificates", in.scope, limit))
			out.Cause = command.CauseQuota
			return out
		}
	}
	return accepted
}

func withdrawVersion(txn *memdb.Txn, c command.WithdrawVersion) command.Outcome {
	v := versionOf(txn, c.Tenant, c.Key)
	switch {
	case v == nil:
		return versionNotFound
	case !validReason(txn, c.Reason):
		return rejection(fault.Malformed, "the reason is too long, or the time missing")
	case v.Withdrawn:
		return accepted
	}

	return replace(txn, tableVersions, v, func(n *keys.Version) {
		n.Withdrawn = true
		if n.Reason == "" { // the reason for a suspension or compromise stays
			n.Reason = c.Reason
		}
	})
}

// endUse deactivates a version for another reason than a rotation, so that no request can select it for signing.
func endUse(v *keys.Version, at int64) {
	v.State = keys.Deactivated
	v.DeactivatedAt = at
	v.Withdrawn = v.Withdrawn || v.Certified
}
