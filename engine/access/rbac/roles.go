package rbac

import (
	"slices"

	"cryptoserve/engine/record/entity"
)

// principalsOf converts a user's roles to the bit set used in the action table. Unknown roles are ignored.
func principalsOf(roles ...entity.Role) (p principals) {
	for _, r := range roles {
		switch r {
		case entity.Viewer:
			p |= viewer
		case entity.Developer:
			p |= developer | creator
		case entity.Admin:
			p |= admin
		case entity.Owner:
			p |= owner
		case entity.Operator:
			p |= operator
		case entity.Auditor:
			p |= auditor
		case entity.Backup:
			p |= backup
		}
	}
	return p
}

// UserMay reports whether one of the roles allows the action.
func UserMay(roles []entity.Role, a Action) bool {
	return rows[a].allowed&principalsOf(roles...) != 0
}

// Interactive reports whether only a person may perform the action. A service user may not, whatever its roles.
func Interactive(a Action) bool {
	return a == DecideApproval || a == DecideDevice || a == ChangePassword || a == AddPasskey
}

// Privileged reports whether the roles include administrator, owner or operator.
func Privileged(roles []entity.Role) bool {
	return slices.ContainsFunc(roles, func(r entity.Role) bool {
		return r == entity.Admin || r == entity.Owner || r == entity.Operator
	})
}

// OnlyOwnApplications reports whether the roles allow the action only on applications that the user created.
func OnlyOwnApplications(roles []entity.Role, a Action) bool {
	return rows[a].allowed&principalsOf(roles...) == creator
}

// MayGrant reports whether a user with these roles may grant an application access to a context. Administrators may
// grant any context, and developers only self-service contexts.
func MayGrant(roles []entity.Role, c *entity.Context) bool {
	return slices.Contains(roles, entity.Admin) || slices.Contains(roles, entity.Owner) ||
		slices.Contains(roles, entity.Developer) && c.SelfService
}

// MayExempt reports whether a user with these roles may exempt an application from a tenant safeguard, by allowing
// compromised key versions or setting a custom decryption budget.
func MayExempt(roles []entity.Role) bool {
	return slices.Contains(roles, entity.Admin) || slices.Contains(roles, entity.Owner)
}

// MayUnlock reports whether a user with these roles may undo the locks of a KMIP object. That can make a sensitive key
// exportable, so the administrators who enroll clients may not.
func MayUnlock(roles []entity.Role) bool { return slices.Contains(roles, entity.Owner) }

// MayAssign reports whether a user with these roles may assign or remove role r. The rules prevent privilege
// escalation:
//
//   - Administrators may assign the viewer and developer roles.
//   - Owners may also assign the administrator and owner roles.
//   - Only operators may assign the appliance roles: operator, auditor and backup.
func MayAssign(roles []entity.Role, r entity.Role) bool {
	has := func(r entity.Role) bool { return slices.Contains(roles, r) }
	switch r {
	case entity.Viewer, entity.Developer:
		return has(entity.Admin) || has(entity.Owner)
	case entity.Admin, entity.Owner:
		return has(entity.Owner)
	case entity.Operator, entity.Auditor, entity.Backup:
		return has(entity.Operator)
	default:
		return false
	}
}

// listedLast lists, for some roles, the actions that GET /api/v1/roles returns at the end instead of in table order.
// This keeps the order of the response the same as in earlier releases.
var listedLast = map[entity.Role][]Action{
	entity.Auditor: {ReadCluster, ListJoins, ReadDigest, ReadMasterKeys},
	entity.Backup:  {CreateBackup, ReadBackup},
}

// Actions returns the actions of a role, in the order in which the API lists them.
func Actions(r entity.Role) []Action {
	last := listedLast[r]
	list := slices.DeleteFunc(All(), func(a Action) bool { return slices.Contains(last, a) })
	return slices.DeleteFunc(append(list, last...), func(a Action) bool { return rows[a].allowed&principalsOf(r) == 0 })
}

// ApplianceMay reports whether the appliance itself may perform the action.
func ApplianceMay(a Action) bool { return rows[a].allowed&appliance != 0 }
