package usecase

import (
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/record/entity"
)

// reserveFor decides which records are still written, and so which requests still succeed, when the audit disk is full.
func (b *Base) reserveFor(call *Call, record *audit.Record) audit.Reserve {
	if record.Kind == rbac.KindApplication.String() || call.Background {
		return audit.ReserveNone
	}

	action := rbac.Action(record.Action)
	switch {
	case call.periodic && action == rbac.CreateBackup:
		return audit.ReserveWrites
	case call.periodic:
		return audit.ReserveNone
	case record.Kind == rbac.KindAppliance.String(): // the node's start, or a command on its host
		return audit.ReserveRecovery
	case record.Subject != "":
		return b.userReserve(call, record)
	case !action.LogsIn():
		return audit.ReserveNone
	case record.Result == audit.Denied, action == rbac.ListProviders: // a monitor may poll the sign-in page
		return audit.ReserveFailedLogins
	default:
		return audit.ReserveLogins
	}
}

func (b *Base) userReserve(call *Call, record *audit.Record) audit.Reserve {
	// A service user's reads come from scripts, which would not stop.
	user := b.Store.View().User(record.Subject)
	person := user != nil && !user.Service
	operator := person && user.Has(entity.Operator)
	releasesHolds := person && (user.Has(entity.Owner) || user.Has(entity.Auditor))

	action := rbac.Action(record.Action)
	recovers := action.LogsIn() || action.FreesDisk()
	denied := record.Result == audit.Denied
	writes := record.Result == audit.Started || call.affected.started

	switch {
	case action.LogsIn() && denied && !writes:
		return audit.ReserveFailedLogins
	case operator && recovers && writes:
		return audit.ReserveRecovery
	case operator && recovers:
		return audit.ReserveRecoveryReads
	case operator, releasesHolds && recovers:
		return audit.ReserveOperators
	case writes:
		return audit.ReserveWrites
	default:
		return audit.ReserveNone
	}
}
