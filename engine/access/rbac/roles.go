package rbac

import (
	"slices"

	"cryptoserve/engine/record/directory"
)

// principalsOf converts a user's roles to the bit set used in the action table. Unknown roles are ignored.
func principalsOf(roles ...directory.Role) (p principals) {
	for _, r := range roles {
		switch r {
		case directory.Viewer:
			p |= viewer
		case directory.Developer:
			p |= developer | creator
		case directory.Admin:
			p |= admin
		case directory.Owner:
			p |= owner
		case directory.Operator:
			p |= operator
		case directory.Auditor:
			p |= auditor
		case directory.Backup:
			p |= backup
		}
	}
	return p
}

// UserMay reports whether one of the roles allows the action.
func UserMay(roles []directory.Role, a Action) bool {
	return rows[a].allowed&principalsOf(roles...) != 0
}

// Interactive reports whether only a person may perform the action. A service user may not, whatever its roles.
func Interactive(a Action) bool {
	return a == DecideApproval || a == DecideDevice || a == ChangePassword || a == AddPasskey
}

// Privileged reports whether the roles include administrator, owner or operator.
func Privileged(roles []directory.Role) bool {
	return slices.ContainsFunc(roles, func(r directory.Role) bool {
		return r == directory.Admin || r == directory.Owner || r == directory.Operator
	})
}

// OnlyOwnApplications reports whether the roles allow the action only on applications that the user created.
func OnlyOwnApplications(roles []directory.Role, a Action) bool {
	return rows[a].allowed&principalsOf(roles...) == creator
}

// MayGrant reports whether a user with these roles may grant an application access to a context. Administrators may
// grant any context, and developers only self-service contexts.
func MayGrant(roles []directory.Role, c *directory.Context) bool {
	return slices.Contains(roles, directory.Admin) || slices.Contains(roles, directory.Owner) ||
		slices.Contains(roles, directory.Developer) && c.SelfService
}

// MayExempt reports whether a user with these roles may exempt an application from a tenant safeguard, by allowing
// compromised key versions or setting a custom decryption budget.
func MayExempt(roles []directory.Role) bool {
	return slices.Contains(roles, directory.Admin) || slices.Contains(roles, directory.Owner)
}

// MayUnlock reports whether a user with these roles may undo the locks of a KMIP object. That can make a sensitive key
// exportable, so the administrators who enroll clients may not.
func MayUnlock(roles []directory.Role) bool { return slices.Contains(roles, directory.Owner) }

// MayAssign reports whether a user with these roles may assign or remove role r. The rules prevent privilege
// escalation:
//
//   - Administrators may assign the viewer and developer roles.
//   - Owners may also assign the administrator and owner roles.
//   - Only operators may assign the appliance roles: operator, auditor and backup.
func MayAssign(roles []directory.Role, r directory.Role) bool {
	has := func(r directory.Role) bool { return slices.Contains(roles, r) }
	switch r {
	case directory.Viewer, directory.Developer:
		return has(directory.Admin) || has(directory.Owner)
	case directory.Admin, directory.Owner:
		return has(directory.Owner)
	case directory.Operator, directory.Auditor, directory.Backup:
		return has(directory.Operator)
	default:
		return false
	}
}

// listedLast lists, for some roles, the actions that GET /api/v1/roles returns at the end instead of in table order.
// This keeps the order of the response the same as in earlier releases.
var listedLast = map[directory.Role][]Action{
	directory.Auditor: {ReadCluster, ListJoins, ReadDigest, ReadMasterKeys},
	directory.Backup:  {CreateBackup, ReadBackup},
}

// Actions returns the actions of a role, in the order in which the API lists them.
func Actions(r directory.Role) []Action {
	last := listedLast[r]
	list := slices.DeleteFunc(All(), func(a Action) bool { return slices.Contains(last, a) })
	return slices.DeleteFunc(append(list, last...), func(a Action) bool { return rows[a].allowed&principalsOf(r) == 0 })
}

// ApplianceMay reports whether the appliance itself may perform the action.
func ApplianceMay(a Action) bool { return rows[a].allowed&appliance != 0 }
