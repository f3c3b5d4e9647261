package diff

import (
	"cryptoserve/engine/record/directory"
	"cryptoserve/engine/record/keys"
)

// describe returns the auditable objects in a record. It returns none for nil, and for bookkeeping records such as
// usage counts.
func describe(record any) []*object {
	var o *object
	switch r := record.(type) {
	case *directory.Tenant:
		return []*object{tenant(r), settings(r)}
	case *directory.User:
		o = user(r)
	case *directory.Session:
		o = session(r)
	case *directory.Invitation:
		o = invitation(r)
	case *directory.Application:
		o = application(r)
	case *directory.RefreshFamily:
		o = refreshFamily(r)
	case *directory.OpaqueToken:
		o = opaqueToken(r)
	case *directory.RevokedToken:
		o = revokedToken(r)
	case *directory.WorkloadIssuer:
		o = issuer(r)
	case *directory.WorkloadBinding:
		o = binding(r)
	case *directory.Policy:
		o = policy(r)
	case *directory.Approval:
		o = approval(r)
	case *directory.AuditHold:
		o = hold(r)
	default:
		o = describeKeys(record)
	}
	if o == nil {
		return nil
	}
	return []*object{o}
}

func describeKeys(record any) *object {
	switch r := record.(type) {
	case *directory.Context:
		return keyContext(r)
	case *keys.Object:
		return namedKey(r)
	case *keys.Version:
		return keyVersion(r)
	case *keys.Import:
		return keyImport(r)
	case *keys.LegacyMaster:
		return legacyMaster(r)
	case *keys.LegacyCount:
		return legacyKeys(r)
	default:
		return describeSecrets(record)
	}
}

func describeCluster(record any) *object {
	switch r := record.(type) {
	case *directory.Cluster:
		return cluster(r)
	case *directory.Member:
		return member(r)
	case *directory.JoinInvitation:
		return joinInvitation(r)
	case *directory.Join:
		return join(r)
	case *directory.MasterKey:
		return masterKey(r)
	case *directory.Custodians:
		return custodians(r)
	case *directory.ClusterSettings:
		return clusterSettings(r)
	case *directory.SettingsRequest:
		return settingsRequest(r)
	case *keys.Deletion:
		return keyDeletion(r)
	default:
		return nil
	}
}
