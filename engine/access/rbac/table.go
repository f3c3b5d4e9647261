package rbac

import (
	"slices"

	"cryptoserve/engine/record/keys"
)

// Action is an operation that a subject may be allowed to perform. Its value is the name in the audit log.
type Action string

// row holds the attributes of one action. An unknown action gets the zero row, which allows nothing.
type row struct {
	allowed      principals
	traits       traits
	confirmation Confirmation
	event        Event
}

// principals is a bit set of the user roles and application grants that allow an action.
type principals uint32

const (
	viewer principals = 1 << iota
	developer
	creator // a developer, but only for applications that they created
	admin
	owner
	operator
	auditor
	backup

	// These values allow an application to perform the action if it has the stated grant (encrypt, decrypt, either or
	// both) for the request's context. An action has at most one of them.
	appEncrypt
	appDecrypt
	appEither // for using a public key
	appBoth
	appManage  // a prefix grant with the manage permission
	appAny     // any grant; for reading a key's metadata
	appSigning // a signing grant
	appAnyOrSigning
	// These values are the equivalents for the request's secret.
	appReadSecret
	appWriteSecret
	appAnySecret // for reading metadata and listing
	anyApp       // no grant is needed, because no stored key is used

	appliance // the appliance itself

	// noRole marks an action that no role or grant allows. Either the code that handles the action checks a credential
	// in the request itself, or the action is available only on a node's host.
	noRole principals = 0

	admins       = admin | owner
	readers      = viewer | developer | admins | auditor
	allUsers     = readers | operator | backup
	applications = appEncrypt | appDecrypt | appEither | appBoth | appManage | appAny | anyApp |
		appReadSecret | appWriteSecret | appAnySecret | appSigning | appAnyOrSigning
)

// traits is a set of properties of an action.
type traits uint16

const (
	// mutating marks the actions that the audit search's filter for changes matches. Key use, reads, logins and routine
	// writes (such as token refreshes and scheduled backups) do not have this trait.
	mutating traits = 1 << iota
	// signIn actions create a user session.
	signIn
	// The protects trait marks actions that use a key on new data, such as encrypting or signing. The processes trait
	// marks actions that use a key on existing data, such as decrypting or verifying. See keys.Class.
	protects
	processes
	// repairsSettings marks the actions that are needed to change a tenant's settings. The configured rate limits do
	// not apply to them, so that a rate limit that was set too low can be corrected.
	repairsSettings
	// beforePasskey marks the actions that a user may perform after logging in but before presenting a required passkey.
	beforePasskey
	// beforeSignIn marks the steps that lead to a signIn action.
	beforeSignIn
	// freesDisk marks the actions that an operator needs to shorten the audit log's retention, in the console or the CLI.
	freesDisk
	// withdraws marks the actions that can withdraw access that nodes honor under their read leases. Their responses wait
	// for outstanding revocations even if they change nothing.
	withdraws
)

// Confirmation is the level of confirmation that a user must give for an action. Its numeric value is sent by the API
// and is part of the digest that the user confirms.
//
// For every action with a level above NoConfirm, package impact has an entry that describes the action's effects. Some
// entries cover only the destructive uses of an action. For example, the entry for ChangeApplication covers revoking a
// grant.
type Confirmation uint8

// The confirmation levels.
const (
	NoConfirm       Confirmation = iota // easy to undo
	ConfirmPlan                         // the user must confirm a preview of the effects
	ConfirmName                         // the user must also type the target's name
	ConfirmApproval                     // dual control may apply, and a destruction has a waiting period
)

// Event is the SIEM classification of an action. Package sink maps it to an OCSF class and activity, and to an ECS
// category and type.
type Event uint8

// Event values.
const (
	EventUnknown Event = iota

	// OCSF class Authentication (3002).
	EventLogon
	EventLogoff
	EventPreauth

	// OCSF class Entity Management (3004).
	EventCreate
	EventUpdate
	EventDelete
	EventEnable
	EventDisable
	EventActivate
	EventDeactivate
	EventSuspend
	EventResume

	// OCSF class API Activity (6003).
	EventRead
	EventUse // key use, and anything that is not a login, write or read
)

// The action table. It is written only by the define function, during package initialization.
var (
	rows    = map[Action]row{}
	ordered []Action
)

// define adds a row to the action table.
func define(a Action, who principals, t traits, c Confirmation, e Event) Action {
	rows[a] = row{who, t, c, e}
	ordered = append(ordered, a)
	return a
}

// All returns every action, in table order.
func All() []Action { return slices.Clone(ordered) }

// Confirmation returns the confirmation level of the action.
func (a Action) Confirmation() Confirmation { return rows[a].confirmation }

// Event returns the SIEM classification of the action, or EventUnknown if it is not in the table.
func (a Action) Event() Event { return rows[a].event }

// Mutating reports whether an audit search treats the action as a change.
func (a Action) Mutating() bool { return rows[a].traits&mutating != 0 }

// Withdraws reports whether a response to the action can confirm a revocation.
func (a Action) Withdraws() bool { return rows[a].traits&withdraws != 0 }

// LogsIn reports whether the action is a step of a user's login.
func (a Action) LogsIn() bool { return rows[a].traits&(signIn|beforeSignIn) != 0 }

// FreesDisk reports whether an operator needs the action to recover from a full audit disk.
func (a Action) FreesDisk() bool { return rows[a].traits&freesDisk != 0 }

// Creates reports whether the action can create the object that it names.
func (a Action) Creates() bool {
	return rows[a].event == EventCreate || a == WriteSecret || a == SetSecretMetadata || a == SetAuditHold
}

// ClassOf returns how an action uses a key, or keys.ClassUnknown if it uses none.
func ClassOf(a Action) keys.Class {
	switch t := rows[a].traits; {
	case t&protects != 0:
		return keys.Protect
	case t&processes != 0:
		return keys.Process
	default:
		return keys.ClassUnknown
	}
}

// GrantPermissions returns the fewest permissions in a context that allow an action that uses a key.
func GrantPermissions(a Action) []string {
	switch needs := rows[a].allowed & applications; {
	case needs == appBoth:
		return []string{"encrypt", "decrypt"}
	case needs == appEncrypt, needs != appDecrypt && ClassOf(a) == keys.Protect:
		return []string{"encrypt"}
	default:
		return []string{"decrypt"}
	}
}

// NeedsAdminGrant reports whether an application needs the manage permission or a secret grant for the action. Only
// administrators issue those.
func NeedsAdminGrant(a Action) bool {
	return rows[a].allowed&(appManage|appReadSecret|appWriteSecret|appAnySecret) != 0
}

// NeedsSigningGrant reports whether an application needs a signing grant for the action.
func NeedsSigningGrant(a Action) bool { return rows[a].allowed&appSigning != 0 }

// AllowedBeforePasskey reports whether a user may perform the action after logging in but before presenting a required
// passkey.
func AllowedBeforePasskey(a Action) bool { return rows[a].traits&beforePasskey != 0 }

// KeyActions returns the actions that use a key, sorted by name.
func KeyActions() []Action { return slices.Sorted(slices.Values(withTrait(protects | processes))) }

// SettingsActions returns the actions that are needed to change a tenant's settings.
func SettingsActions() []Action { return withTrait(repairsSettings) }

// MutatingNames returns the names of the actions that an audit search treats as changes.
func MutatingNames() []string { return names(withTrait(mutating)) }

// SignInNames returns the names of the actions that create a user session.
func SignInNames() []string { return names(withTrait(signIn)) }

// withTrait returns the actions that have at least one of the traits, in table order.
func withTrait(t traits) []Action {
	return slices.DeleteFunc(All(), func(a Action) bool { return rows[a].traits&t == 0 })
}

func names(actions []Action) []string {
	list := make([]string, 0, len(actions))
	for _, a := range actions {
		list = append(list, string(a))
	}
	return list
}
