package diff

import (
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

// describe returns the auditable objects in a record. It returns none for nil, and for bookkeeping records such as
// usage counts.
func describe(record any) []*object {
	var o *object
	switch r := record.(type) {
	case *entity.Tenant:
		return []*object{tenant(r), settings(r)}
	case *entity.User:
		o = user(r)
	case *entity.Session:
		o = session(r)
	case *entity.Invitation:
		o = invitation(r)
	case *entity.Application:
		o = application(r)
	case *entity.RefreshFamily:
		o = refreshFamily(r)
	case *entity.OpaqueToken:
		o = opaqueToken(r)
	case *entity.RevokedToken:
		o = revokedToken(r)
	case *entity.WorkloadIssuer:
		o = issuer(r)
	case *entity.WorkloadBinding:
		o = binding(r)
	case *entity.Policy:
		o = policy(r)
	case *entity.Approval:
		o = approval(r)
	case *entity.AuditHold:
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
	case *entity.Context:
		return keyContext(r)
	case *keys.NamedKey:
		return namedKey(r)
	case *keys.Version:
		return keyVersion(r)
	case *keys.Certificate:
		return certificate(r)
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
	case *entity.Cluster:
		return cluster(r)
	case *entity.Member:
		return member(r)
	case *entity.JoinInvitation:
		return joinInvitation(r)
	case *entity.Join:
		return join(r)
	case *entity.MasterKey:
		return masterKey(r)
	case *entity.Custodians:
		return custodians(r)
	case *entity.ClusterSettings:
		return clusterSettings(r)
	case *entity.SettingsRequest:
		return settingsRequest(r)
	case *keys.Deletion:
		return keyDeletion(r)
	default:
		return nil
	}
}
