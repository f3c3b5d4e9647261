package auth

import (
	"slices"

	"cryptoserve/engine/record/entity"
)

// IssuerStatus describes the trusted issuers, in all enabled tenants, that lack keys.
type IssuerStatus struct {
	Failing  bool     // the last fetch from an issuer returned no usable key
	Revoked  bool     // an issuer's static keys were revoked
	Unlisted []string // issuers that use discovery, but are not in WorkloadConfig.Discovery
}

// CheckIssuers updates IssuerStatus. It starts the fetches that are due without waiting for them, so a later call
// reports their results. It requires VerifierConfig.Workloads with a Log.
func (v *Verifier) CheckIssuers() {
	w, logged := v.workloads, v.IssuerStatus().Unlisted
	var status IssuerStatus
	view := w.directory.WorkloadRecords()
	for _, tenant := range view.Tenants() {
		if tenant.Status != entity.Enabled {
			continue
		}
		for issuer := range view.Tenant(tenant.ID).IssuersIn(entity.Span{}) {
			switch source := w.source(issuer.Issuer); {
			case !issuer.UsesDiscovery():
				status.Revoked = status.Revoked || issuer.KeysRevoked
			case source != nil:
				status.Failing = source.probe() || status.Failing
			case !slices.Contains(status.Unlisted, issuer.Issuer):
				status.Unlisted = append(status.Unlisted, issuer.Issuer)
				if !slices.Contains(logged, issuer.Issuer) {
					w.log.Warn("a trusted issuer is missing from workload_identity.discovery", "issuer", issuer.Issuer)
				}
			}
		}
	}
	w.status.Store(&status)
}

// IssuerStatus returns the result of the last CheckIssuers. It requires VerifierConfig.Workloads.
func (v *Verifier) IssuerStatus() IssuerStatus {
	if status := v.workloads.status.Load(); status != nil {
		return *status
	}
	return IssuerStatus{}
}
