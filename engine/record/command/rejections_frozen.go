package command

// rejectionMessages maps rejection texts of package cluster/state to the messages that callers see. A text without an
// entry is shown as it is, so a new rejection needs none.
//
// The first text of each pair must stay byte for byte as released, because command outcomes are stored in the
// replicated state and hashed into its digest. The second text can be reworded freely. The values that match the %d and
// %s verbs of the first text replace the %s verbs of the second, in order or by index.
var rejectionMessages = []struct{ frozen, message string }{
	{
		"%d records need this master key still: 'cryptoserve cluster master-key' says which",
		"the master key is still required by %s records; list them with 'cryptoserve cluster master-key'",
	},
	{"the dual control request is invalid", "the dual control request is invalid"},
	{
		"an approver must be an active operator who can log in",
		"an approver must be an active operator who can log in, and cannot be a service user",
	},
	{"the user is not an approver", "the user is not an approver; see 'cryptoserve cluster status'"},
	{"the cluster must have 1 to 32 approvers", "the cluster must have 1 to 32 approvers"},
	{
		"the operator has too many pending requests",
		"you have too many pending requests; wait until they are approved or expire after a day",
	},
	{
		"only an approver can change their own password or passkeys",
		"the user is an approver, so nobody else can change their password or passkeys; first have two approvers " +
			"run 'cryptoserve cluster dual-control remove USER', or disable the user in an emergency",
	},
	{
		"a standby does not have the master key yet",
		"a standby does not have the master key yet; see 'cryptoserve cluster master-key'",
	},
	{
		"another restore or a recovery has started since",
		"another restore or a recovery has started since this restore began",
	},
	{"the backup findings have changed; retry", "the backup findings were changed concurrently; retry"},
	{"the pending request has changed", "the pending request was changed concurrently; review it and retry"},
	{"the cluster settings are not valid", "the cluster settings need values, an operator and cluster protocol version 5"},
	{"the cluster settings need a second approver", "a change of the cluster settings requires a second approver"},
	{
		"the cluster settings were changed concurrently",
		"the cluster settings were changed concurrently; review them and retry",
	},
	{
		"the settings request is not pending",
		"the settings request has expired, or was decided or replaced; see 'cryptoserve cluster settings show'",
	},
	{
		"a new history needs an ID, a time and cluster protocol version 5",
		"a new history requires an ID, a time and cluster protocol version 5",
	},
	{
		"access to an existing KMIP store needs an approved enrollment",
		"this tenant requires approval before a client or key gets access to an existing KMIP store; request it with " +
			"'cryptoserve kmip enroll NAME --store STORE'",
	},
	{
		"the application authenticates only with its client certificate",
		"the application authenticates only with its client certificate, which a client key or workload binding would " +
			"bypass; use another application",
	},
	{
		"an imported key version was replaced too often",
		"four imports have already given this key ID different parameters; destroy a wrongly imported master key with " +
			"'cryptoserve legacy destroy MASTER-NUMBER --reason TEXT', and import again after its waiting period",
	},
	{"no lock of a KMIP object is due", "no lock of a KMIP object is due to expire"},
	{"a context with this name exists already", "a context with this name already exists; choose another name"},
	{
		"forbidding the transit format requires cluster protocol version 4",
		"forbidding the transit format requires cluster protocol version 4; ask an operator to upgrade all nodes and run " +
			"'cryptoserve cluster finalise 4'",
	},
	{
		"the key version does not have the format of its context",
		"the key version does not have the format of its context; retry",
	},
	{
		"the minimum version is below the current minimum or above the newest version",
		"the minimum version must be between the current minimum and the newest version; read the key again",
	},
	{
		"the transit key does not allow deletion; set deletion_allowed first",
		"the transit key does not allow deletion; set deletion_allowed first",
	},
	{
		"the transit key does not exist",
		"transit key not found",
	},
	{
		"the transit key is not valid",
		"the transit key is invalid",
	},
	{
		"the transit key was deleted; cancel the destruction of its versions first",
		"the transit key was deleted; cancel the destruction of its versions, or choose another name",
	},
	{
		"the algorithm policy for this name does not allow the key type; choose another type",
		"the algorithm policy for this name does not allow the key type; choose another type",
	},
	{
		"one store's name cannot be a path prefix of another's; list the secret stores and choose another name",
		"one store's name cannot be a path prefix of another's; list the secret stores and choose another name",
	},
	{
		"a version to trim is in use or suspended; read the key and try again",
		"a version to trim is in use or suspended; read the key and try again",
	},
	{
		"the deleted key with this name is disabled or suspended; ask an administrator to lift that",
		"the deleted key with this name is disabled or suspended; ask an administrator to lift that",
	},
	{
		"the name is reserved for a transit key that was set aside; choose another name",
		"the name is reserved for a transit key that was set aside; choose another name",
	},
	{"a key version with this id exists already", "a key version with this ID already exists; retry"},
	{"a key with this name exists already", "a key with this name already exists; choose another name"},
	{
		"a master key with this number exists already",
		"an imported master key with this number already exists; retry the import",
	},
	{
		"a new master key is on its way to the nodes already: 'cryptoserve cluster master-key' says how far it is",
		"a master key rotation is already in progress; check its status with 'cryptoserve cluster master-key'",
	},
	{
		"a node does not have the master key yet",
		"the new master key has not reached every node; check its status with 'cryptoserve cluster master-key'",
	},
	{"a policy with this name exists already", "a policy with this name already exists; choose another name"},
	{"a tenant with this id exists already", "a tenant with this ID already exists; retry"},
	{"a tenant with this name exists already", "a tenant with this name already exists; choose another name"},
	{"a user with this id exists already", "a user with this ID already exists; retry"},
	{
		"a user with this name at the identity provider exists already",
		"this identity provider account is already linked to a user; sign in as that user",
	},
	{"a user with this name exists already", "a user with this name already exists; choose another name"},
	{
		"a standby requires cluster protocol version 4",
		"a standby requires cluster protocol version 4; upgrade every node, then run 'cryptoserve cluster finalise 4'",
	},
	{
		"only standbys would remain",
		"the cluster would consist only of standbys; add a node, or switch over to a standby first",
	},
	{
		"abandoning a master key requires cluster protocol version 4",
		"abandoning a master key requires cluster protocol version 4; finalize the upgrade first",
	},
	{
		"access was recovered for this user less than a week ago, and everybody is to see it: disable them instead",
		"a user created through access recovery cannot be deleted for 7 days; disable the user instead",
	},
	{
		"an active member has a program that does not know the version; upgrade it or remove it first",
		"an active node does not support this cluster protocol version; upgrade or remove the node first",
	},
	{"an application with this id exists already", "an application with this ID already exists; retry"},
	{"an import with this id exists already", "an import with this ID already exists; retry"},
	{
		"an imported key version exists already, and is another",
		"a different key version with the same ID already exists; check the keys to import",
	},
	{
		"another application has this certificate's key",
		"the certificate's public key is registered to another application; use a different key pair",
	},
	{
		"another key signed for this audit log before",
		"the checkpoint's signing key differs from the key recorded for this audit log",
	},
	{
		"another key signed the checkpoint than that of the node",
		"the checkpoint was not signed with the node's key",
	},
	{
		"another master key was made in between",
		"another master key was generated concurrently; check 'cryptoserve cluster master-key' and retry",
	},
	{"another member has this address", "another node already uses this cluster address; choose another address"},
	{"another new CA was made in between", "another CA rotation is already in progress; complete it first"},
	{"another node has begun with it", "another node has already started this scheduled backup or rehearsal"},
	{
		"another node that asks to join has this id or name",
		"another pending join request uses this node ID or name; deny that request or choose another name",
	},
	{
		"new keys are made under this master key: replace it first",
		"the master key is still used for new keys; rotate it first",
	},
	{"no master key rotation is in progress", "no master key rotation is in progress"},
	{
		"the appliance would have no operator left: make another user an operator first",
		"the appliance must keep at least one operator; grant the operator role to another user first",
	},
	{
		"the application's grants were changed in between: read them again",
		"the application's grants were modified concurrently; reload them and retry",
	},
	{
		"the application's team was changed concurrently; read the application again and retry",
		"the application's team was modified concurrently; reload the application and retry",
	},
	{"the cluster exists already", "the cluster is already initialized"},
	{
		"the cluster has %d %s, as many as it can have: delete those that nobody needs",
		"the cluster has reached its limit of %s %s; delete unused ones, or ask an operator to raise the cluster setting " +
			"quotas.%[2]s_per_cluster",
	},
	{
		"the cluster has a node with this address",
		"another node already uses this cluster address; choose another address",
	},
	{
		"the cluster has a node with this name: choose another",
		"another node already uses this name; choose another name",
	},
	{
		"the cluster has members already: others join it",
		"the cluster already has members; further nodes must join it",
	},
	{
		"the cluster has no member that says which version it knows",
		"no active node has reported its cluster protocol version",
	},
	{
		"the cluster has, or had, a node with this id: a removed node comes back under a new one",
		"this node ID belongs to a current or removed node; join with a new node ID",
	},
	{
		"the cluster has, or had, a node with this key: a removed node comes back with a new one",
		"this node key belongs to a current or removed node; join with a new node key",
	},
	{
		"the cluster knows another audit log of this node, with %d records",
		"the checkpoint conflicts with the recorded audit log of this node, which has %s records",
	},
	{
		"the cluster was finalised at a newer version",
		"the cluster is already finalized at a newer protocol version",
	},
	{
		"the cluster writes commands of version %d, which the node's program does not know: install a newer " +
			"program on it",
		"the node does not support cluster protocol version %s; upgrade the node and retry",
	},
	{"the context has keys of an imported deployment", "the context contains imported keys; destroy them first"},
	{"the context has no such version", "the context has no such key version; choose an existing version"},
	{
		"the context is granted to an application",
		"the context is granted to an application; revoke the grant first",
	},
	{
		"the context is not empty: a version of its key, or of a key in it, is not destroyed",
		"the context is not empty; destroy all its key versions, including those of its named keys, first",
	},
	{
		"the context was changed in between: read it again",
		"the context was modified concurrently; reload it and retry",
	},
	{
		"the custodians were changed in between",
		"the custodians were changed concurrently; check the current custodians and retry",
	},
	{
		"the destruction of the version is already as asked",
		"the key version's destruction is already scheduled, or there is no destruction to cancel",
	},
	{"the family of refresh tokens exists already", "a refresh token family with this ID already exists; retry"},
	{
		"the fingerprint is not that of the node that asks to join",
		"the fingerprint does not match the joining node; compare it with the one that the node printed",
	},
	{"the import has expired", "the import has expired; start a new import"},
	{
		"the import is for another protection",
		"the import was started for a different protection level; start a new import with the key's protection",
	},
	{
		"the imported master key is already scheduled for destruction",
		"the imported master key is already scheduled for destruction",
	},
	{
		"the imported master key is not due for destruction",
		"the imported master key is not due for destruction; its waiting period has not ended",
	},
	{
		"the imported master key is not scheduled for destruction",
		"the imported master key is not scheduled for destruction",
	},
	{"the invitation exists already", "an invitation with this ID or code already exists; retry"},
	{
		"the key has had %d versions, as many as one can have: make another one",
		"the key has reached its limit of %s versions; create a new key",
	},
	{"the key has no such version", "the key has no such version; choose an existing version"},
	{
		"the key version does not have the next number",
		"the key was rotated concurrently; check its current version and retry",
	},
	{"the last active member cannot be removed", "the last active node cannot be removed; add another node first"},
	{"the master key is active already", "the master key is already active"},
	{
		"the master key is not wrapped for the custodians yet",
		"the new master key has not been wrapped for the custodians yet; retry later",
	},
	{"the master key was not retired", "the master key is not retired; retire it first"},
	{
		"the master key was replaced less than ten minutes ago, and a request that runs may still bring a key " +
			"under it: try again after that",
		"the master key was rotated less than 10 minutes ago and in-flight requests may still use it; retry later",
	},
	{"the master key was retired already", "the master key is already retired"},
	{"the member was removed before", "the node has already been removed"},
	{
		"the member was removed: the node can only come back as a new one",
		"the node was removed from the cluster; it can rejoin only as a new node",
	},
	{
		"the node does not ask for the master key with this key any more",
		"the node has no pending master key request for this transfer key",
	},
	{"the node does not have this master key", "the node does not hold this master key"},
	{"the node has begun %d audit logs already", "the node has reached its limit of %s audit logs"},
	{"the node has joined already", "the node has already joined the cluster"},
	{
		"the node that makes the master key does not have it yet",
		"the master key has not been generated yet; retry later",
	},
	{
		"the node's program is older than the version that the cluster was finalised at",
		"the node does not support the finalized cluster protocol version; upgrade the node",
	},
	{
		"the number of approvers was changed in between",
		"the required number of approvers changed concurrently; submit the request again",
	},
	{"the passkey is there already", "the passkey is already registered"},
	{
		"the password was changed meanwhile",
		"the password was changed concurrently; retry with the current password",
	},
	{"the request for approval exists already", "an approval request with this ID already exists; retry"},
	{"the request has expired", "the approval request has expired; submit a new request"},
	{"the request to join exists already", "a join request with this ID already exists; retry"},
	{"the request to join is not approved", "the join request is not approved; ask an operator to approve it"},
	{"the request to join was decided already", "the join request has already been approved or denied"},
	{"the request was decided already: it is %s", "the approval request is no longer pending (state: %s)"},
	{"the run was recorded already", "the backup run has already been recorded"},
	{
		"the schedule of backups was changed meanwhile: look at it again",
		"the backup schedule was modified concurrently; reload it and retry",
	},
	{"the session exists already", "a session with this token already exists; sign in again"},
	{
		"the settings were changed in between: read them again",
		"the settings were modified concurrently; reload them and retry",
	},
	{"the sign-in exists already", "a device login with this code already exists; start the login again"},
	{
		"the tenant has %d %s, as many as it can have: delete those that nobody needs",
		"the tenant has reached its limit of %s %s; delete unused ones, or ask an operator to raise the cluster setting " +
			"quotas.%[2]s_per_tenant",
	},
	{
		"the tenant has %d holds, as many as it can have: release those that nobody needs",
		"the tenant has reached its limit of %s legal holds; release unused ones",
	},
	{
		"the tenant has as many policies as it can have",
		"the tenant has reached its policy limit; delete unused policies",
	},
	{
		"the tenant has too many requests for approval",
		"the tenant has too many pending approval requests; approve, reject or cancel some first",
	},
	{
		"the tenant is not due to be deleted",
		"the tenant is not due for deletion; schedule the deletion or wait until its waiting period ends",
	},
	{
		"the tenant waits for its deletion: cancel that first",
		"the tenant is scheduled for deletion; cancel the deletion first",
	},
	{
		"the tenant would have no owner left: make another user an owner first",
		"the tenant must keep at least one owner; grant the owner role to another user first",
	},
	{
		"the tenant's deletion is already as asked",
		"the tenant's deletion is already scheduled, or there is no deletion to cancel",
	},
	{
		"the token of the node has another master key of this generation",
		"the node's HSM holds a different master key for this generation",
	},
	{
		"the tokens have %d master keys, as many as they can have: retire some first",
		"the HSMs have reached their limit of %s master keys; retire unused master keys first",
	},
	{
		"the tokens have %d master keys: from %d on no tenant gets its first own one, so that all can be " +
			"replaced: retire some first",
		"the HSMs hold %s master keys, and a tenant can get its first master key only while there are fewer than " +
			"%s; retire unused master keys first",
	},
	{
		"the user did not come in by a recovery of access in the last week",
		"the user was not created through access recovery in the last 7 days",
	},
	{
		"the user has an application with this name in this environment already",
		"the user already has an application with this name in this environment; choose another name",
	},
	{
		"the user has as many passkeys as one can have: remove one first",
		"the user has reached the passkey limit; remove a passkey first",
	},
	{"the user has decided already", "the user has already approved or rejected this request"},
	{
		"the user has made %d %s, as many as a developer can have: delete those that nobody needs, or ask an " +
			"administrator to make more",
		"the user has reached the developer limit of %s %s; delete unused ones, ask an administrator to create more, " +
			"or ask an operator to raise the cluster setting quotas.%[2]s_per_developer",
	},
	{
		"the user signs in at an identity provider, or the password is empty",
		"the password cannot be set: it is empty, or the user signs in through an identity provider",
	},
	{
		"the version is not due to be destroyed",
		"the key version is not due for destruction; schedule the destruction or wait until its waiting period ends",
	},
	{
		"there is a hold of this name: take another name",
		"a legal hold with this name already exists; choose another name",
	},
	{"there is no cluster yet", "the cluster is not initialized; complete the initial setup first"},
	{"there is no new CA", "no new CA has been prepared; start a CA rotation first"},
	{
		"too many imports wait for their keys: use one of them, or wait until they expire",
		"too many imports are pending; complete one or wait until they expire",
	},
	{
		"too many invitations wait: withdraw some, or wait until they end",
		"too many join invitations are pending; revoke some or wait until they expire",
	},
	{
		"too many invitations wait: withdraw some, or wait until they expire",
		"too many invitations are pending; revoke some or wait until they expire",
	},
	{
		"who is to have the applications has one with the same name and environment: rename or delete it first",
		"the new owner already has an application with the same name and environment; delete it or choose another owner",
	},
	{
		"who is to have the applications is no enabled user, or the same person",
		"the new owner of the applications must be a different, enabled user",
	},
	{
		"who let the node join may not any more: ask for a new invitation",
		"the user who approved the join is no longer an enabled operator; request a new invitation",
	},
	{
		"a join needs two people: one who invites the node, and another one who approves it",
		"a join requires dual control; ask an operator other than the one who invited the node to approve it",
	},
	{
		"access was recovered for the approver, or for the one who wants the act, less than a week ago: until " +
			"then they do not count as two people",
		"the approver or the requester gained access through access recovery in the last 7 days and does not " +
			"count toward dual control yet",
	},
	{
		"an administrator disabled the application, or took a right of it away: ask an administrator",
		"an administrator disabled the application or revoked one of its grants; ask an administrator to make " +
			"this change",
	},
	{
		"an administrator took this use of a context away from the application: ask an administrator",
		"an administrator revoked this grant from the application; ask an administrator to restore it",
	},
	{"nobody decides in the name of another", "a user cannot perform this operation on behalf of another user"},
	{
		"one person could have acted as the approver and as another one who wants or approves the act",
		"the approver is not independent of the requester or an earlier approver, because one user could control " +
			"both accounts; ask another approver",
	},
	{
		"only the one who wanted an act can withdraw the request",
		"only the requester can cancel an approval request",
	},
	{"the act needs approval", "the operation requires approval; submit an approval request"},
	{
		"the approver became a user after the request, or has a password that the one who wants the act chose",
		"the approver's account was created after the request, or its password was set by the requester; ask " +
			"another approver",
	},
	{
		"the one who wants an act cannot approve it",
		"the requester cannot approve or reject their own request; ask another approver",
	},
	{
		"the rights of the one who wanted it have changed",
		"the requester's permissions have changed; submit a new request",
	},
	{
		"the tenant requires a passkey by now: sign in with it",
		"the tenant now requires a passkey; sign in with a passkey",
	},
	{
		"a version that is %s cannot be destroyed: rotate, deactivate or mark it as compromised first",
		"a key version that is %s cannot be destroyed; rotate the key, or deactivate the version or mark it as " +
			"compromised, first",
	},
	{"a version that is %s cannot become %s", "a key version that is %s cannot become %s"},
	{
		"another version protects by now",
		"the key version cannot be reactivated because another version is now the active one",
	},
	{
		"the imported keys opened something within the waiting period for destructions: rewrap what they " +
			"encrypted first",
		"the imported keys decrypted data within the destruction waiting period; rewrap that data first",
	},
	{
		"uses of imported keys are counted only since version 3 was finalised, which was within the waiting " +
			"period for destructions: try again when it is over",
		"usage of imported keys has been tracked only since cluster protocol version 3 was finalized, less than " +
			"one destruction waiting period ago; retry when that period has passed",
	},
	{
		"the change came so late that it is not known whether it was made before; look, and repeat it if it was not",
		"the write arrived too late to determine whether it was already applied; check the current state and " +
			"retry if necessary",
	},
	{"a context is granted twice", "a context appears in more than one grant; list each context once"},
	{
		"a key is not sealed under a later master key that every node has and that is for its tenant",
		"a re-encrypted key must use a newer, active master key of the cluster or of its tenant",
	},
	{"a key of the audit log is none", "the audit log has an invalid verification key"},
	{"a node that may not join gets no keys", "a denied join request must not include a key transfer"},
	{"an imported key version is named twice", "an imported key version is listed twice; remove the duplicate"},
	{"an imported key version is not valid", "an imported key version is invalid; check the keys to import"},
	{"an imported key version names no import", "an imported key version requires an import ID"},
	{
		"another algorithm or format needs a new key version",
		"changing the algorithm or format requires a new key version",
	},
	{"nobody decided", "the join decision does not identify the deciding user"},
	{
		"nobody retires the master key, or at no time",
		"retiring a master key requires an existing user and a timestamp",
	},
	{"the access token that is to end is not valid", "the access token to revoke is invalid"},
	{"the activation has no time", "the master key activation has no timestamp"},
	{"the application has an unknown status", "the application status is invalid"},
	{"the application has no valid id or name", "the application ID or name is invalid"},
	{"the application has no valid maker or environment", "the application's creator or environment is invalid"},
	{
		"the application would have neither a key nor a certificate",
		"the application requires a key or a certificate",
	},
	{"the application's key has no new id", "the application's new key requires a new key ID"},
	{"the application's key or certificate is not valid", "the application's key or certificate is invalid"},
	{"the application's status is unknown", "the application status is invalid"},
	{"the budget of a grant is not valid", "a grant has an invalid decryption budget"},
	{"the cancellation has no time", "the cancellation has no timestamp"},
	{"the checkpoint is not one that the node signed", "the checkpoint has no valid signature from the node"},
	{"the checkpoint is not whole", "the checkpoint is incomplete"},
	{"the cluster has no valid id", "the cluster ID is invalid"},
	{
		"the context does not name its first key version, or closes it",
		"a new context must have version 1 as its active key version and a minimum version of at most 1",
	},
	{"the context is no longer self-service", "the context is no longer self-service; ask an administrator for the grant"},
	{"the context is not valid", "the context is invalid"},
	{"the context's status is unknown", "the context status is invalid"},
	{"the decision is not valid", "the approval decision is invalid"},
	{"the deletion has no valid time", "the deletion time is invalid"},
	{"the description of the ceremony is not whole", "the key ceremony record is incomplete"},
	{"the family of refresh tokens has no valid id", "the refresh token family ID is invalid"},
	{"the family of refresh tokens is not new", "a new refresh token family must not be rotated or revoked"},
	{"the guarded command is not valid", "the user's command cannot be decoded"},
	{"the hold is not valid", "the legal hold is invalid"},
	{"the import is not valid", "the import is invalid"},
	{
		"the import names no tenant, more than one master key, or one without its pair",
		"an import must name a tenant and contain at most one master key; a master key also requires an import ID",
	},
	{"the invitation is not valid", "the invitation is invalid"},
	{
		"the invitation would last longer than a day",
		"a join invitation can be valid for at most 24 hours; choose a shorter lifetime",
	},
	{
		"the join key does not fit the method of the key transfer",
		"the join key does not match the key transfer method",
	},
	{
		"the key check values do not fit the method of the key transfer",
		"the key check values do not match the key transfer method",
	},
	{
		"the key does not name its first version, closes it, or begins disabled",
		"a new key must be enabled, with version 1 as its active version and a minimum version of at most 1",
	},
	{"the key is not valid", "the key is invalid"},
	{"the key transfer does not fit its method", "the key transfer does not match the join request's method"},
	{"the key transfer is not whole", "the key transfer is incomplete"},
	{
		"the key transfer is not whole, or of other keys",
		"the key transfer is incomplete or contains different keys",
	},
	{"the key version belongs to something else", "the key version belongs to a different tenant, context or key"},
	{
		"the key version comes from a master key that is not active, or of another tenant",
		"the key version uses a master key that is inactive or belongs to another tenant",
	},
	{
		"the key version has another algorithm than what it is of",
		"the key version's algorithm differs from that of its context or key",
	},
	{"the key version is not active and unused", "a new key version must be active and unused"},
	{"the key version is not marked as imported", "the key version has an import ID but is not marked as imported"},
	{
		"the key version is not protected as its key says",
		"the key version's protection differs from that of its key",
	},
	{"the key version is not valid", "the key version is invalid"},
	{
		"the key version of a context is never imported",
		"a context's key version cannot be imported; import a named key instead",
	},
	{"the keys for the custodians are not whole", "the keys wrapped for the custodians are incomplete"},
	{"the keys were sealed anew at no time", "the request to re-encrypt keys has no timestamp"},
	{"the master key has no time", "the master key has no timestamp"},
	{"the master key has no time or no check values", "the master key has no timestamp or no key check values"},
	{"the master key is not valid", "the imported master key is invalid"},
	{"the member has no valid address or program", "the node's address or software version is invalid"},
	{"the member has no valid id or name", "the node ID or name is invalid"},
	{"the member is not active, or has no key", "the first node must be active and have a node key"},
	{
		"the method of the key transfer is not known",
		"the key transfer method is unknown; use wrap, shared or preloaded",
	},
	{"the new CA has no time", "the CA activation has no timestamp"},
	{"the new CA is not whole", "the new CA's certificate or key is missing or too large"},
	{
		"the next refresh token is not new, or ends before it begins",
		"the next refresh token must differ from the presented one and expire in the future",
	},
	{"the node has no valid address", "the node address is invalid; use host:port"},
	{"the node has no valid id or name", "the node ID or name is invalid"},
	{"the node has no valid key", "the node key is invalid"},
	{"the passkey is not valid", "the passkey is invalid"},
	{"the policy is not valid", "the policy is invalid"},
	{"the reason is too long, or the time missing", "the reason is too long or the timestamp is missing"},
	{"the reason is too long, or the time not valid", "the reason is too long or the destruction time is invalid"},
	{"the refresh token ends before it begins", "the refresh token must expire after it is issued"},
	{"the removal has no time", "the node removal has no timestamp"},
	{"the request for approval is not valid", "the approval request is invalid"},
	{"the request for the master key is not whole", "the master key request is incomplete"},
	{"the request holds no command", "the approval request contains no valid command"},
	{"the request to join does not wait", "a new join request must be pending and undecided"},
	{"the revocation has no valid time", "the revocation time is invalid"},
	{"the roles are not valid", "the roles are invalid; list at least one known role, without duplicates"},
	{"the run has no valid backup or target", "the backup run has an invalid backup name or target"},
	{"the run has no valid id, time or reason", "the backup run has an invalid ID, timestamp or failure reason"},
	{
		"the salt of the key version does not fit the derivation of its context",
		"the key version's salt does not match the context's derivation mode",
	},
	{"the schedule of backups is not valid", "the backup schedule is invalid"},
	{"the session ends before it begins", "the session must expire after it is created"},
	{"the session has no hash", "the session has no token hash"},
	{"the settings are not valid", "the settings are invalid"},
	{"the sign-in is not valid", "the device login is invalid"},
	{
		"the tenant begins with its deletion, or with settings that are not valid",
		"a new tenant must have valid settings and must not be scheduled for deletion",
	},
	{"the tenant has an unknown status", "the tenant status is invalid"},
	{"the tenant has no valid id", "the tenant ID is invalid"},
	{"the tenant has no valid id or name", "the tenant ID or name is invalid"},
	{"the tenant's status is unknown", "the tenant status is invalid"},
	{"the user has an unknown status", "the user status is invalid"},
	{"the user has no valid id or name", "the user ID or name is invalid"},
	{
		"the user has no valid name at an identity provider",
		"the user's identity provider issuer or subject is invalid",
	},
	{
		"the user signs in at an identity provider and has a password",
		"a user who signs in through an identity provider cannot have a password",
	},
	{"the user's name or address is too long", "the user's name or email address is too long"},
	{
		"the user's roles are not valid",
		"the user's roles are invalid; list at least one known role, without duplicates",
	},
	{"the user's status is unknown", "the user status is invalid"},
	{"the version of the program is too long", "the node's software version or OAEP hash name is too long"},
	{"there is no command in it", "the log entry contains no valid command"},
	{"there is no version 0", "the cluster protocol version must be at least 1"},
	{"a granted context does not exist", "a granted context does not exist; create it or remove the grant"},
	{
		"no sign-in waits under this code",
		"no pending device login has this code; check the code or start the login again",
	},
	{"the application does not exist", "the application does not exist"},
	{"the context does not exist", "the context does not exist"},
	{
		"the context of an imported key version does not exist",
		"the context of an imported key version does not exist; create it first",
	},
	{"the import does not exist, or was used", "the import does not exist or was already used; start a new import"},
	{"the invitation does not exist", "the invitation does not exist"},
	{"the key does not exist", "the key does not exist"},
	{"the key version does not exist", "the key version does not exist"},
	{"the member does not exist", "the node is not a member of the cluster"},
	{"the passkey does not exist", "the passkey does not exist"},
	{"the policy does not exist", "the policy does not exist"},
	{"the request for approval does not exist", "the approval request does not exist"},
	{"the request to join does not exist, or is over", "the join request does not exist or has expired"},
	{"the tenant does not exist", "the tenant does not exist"},
	{"the user does not exist", "the user does not exist"},
	{"there is no imported master key with this number", "no imported master key has this number"},
	{"there is no master key of this generation", "the master key generation does not exist"},
	{"there is no such hold", "the legal hold does not exist"},
	{
		"too many access tokens of the application were ended one by one: end all of them at once",
		"too many access tokens of the application have been revoked individually; revoke all of its tokens instead",
	},
	{
		"too many nodes ask to join: decide on some of them, or try again later",
		"too many join requests are pending; approve or deny some, or retry later",
	},
	{"too many sign-ins wait: try again later", "too many device logins are pending; retry later"},
	{
		"too many sign-ins with this passkey: try again in some minutes",
		"too many sign-ins with this passkey; retry in a few minutes",
	},
	{
		"the refresh token was used before: all tokens that came from it are revoked",
		"the refresh token was reused, so its whole token family has been revoked; request new tokens",
	},
	{"the application or its tenant is disabled", "the application or its tenant is disabled"},
	{
		"the passkey has signed more often elsewhere",
		"the passkey's signature counter did not increase, so it may have been cloned",
	},
	{
		"the sign-in is unknown, used or over",
		"the device login is unknown, already used or expired; start the login again",
	},
	{"the user or the tenant is disabled", "the user or the tenant is disabled"},
	{"the refresh token has expired", "the refresh token has expired; request new tokens"},
	{
		"the invitation is unknown, used or over",
		"the invitation is unknown, already used or expired; request a new one",
	},
	{
		"the invitation code is unknown, used or over: ask for a new one",
		"the invitation code is unknown, already used or expired; request a new one",
	},
	{
		"a service user cannot log in, have a password or passkey, or act as an approver",
		"a service user cannot log in, have a password or passkey, or act as an approver; use a person's account",
	},
	{
		"only an enabled service user can be issued a credential",
		"only an enabled service user can be issued a credential; check the user with 'cryptoserve user show USER'",
	},
	{"the credential is invalid", "the credential is invalid; check its label"},
	{
		"the service user has the maximum number of credentials; revoke one first",
		"the service user has too many credentials; revoke one with 'cryptoserve user credential revoke USER ID'",
	},
	{"credential not found", "credential not found; list the credentials with 'cryptoserve user credential list USER'"},
	{"the client key is not valid", "the client key is invalid; supply an Ed25519 public key"},
	{"the client key does not exist", "client key not found; list the keys with 'cryptoserve app client-key list APPLICATION'"},
	{
		"the application has too many client keys",
		"the application has too many client keys; remove one with 'cryptoserve app client-key remove APPLICATION KEY-ID'",
	},
	{"the refresh token was revoked", "the refresh token was revoked; request new tokens"},
	{
		"resident and adopted keys require cluster protocol version 4",
		"resident and adopted keys require cluster protocol version 4; ask an operator to run 'cryptoserve cluster finalise 4'",
	},
	{
		"a resident key limit requires cluster protocol version 4",
		"resident_key_limit requires cluster protocol version 4; ask an operator to run 'cryptoserve cluster finalise 4'",
	},
	{
		"an operator audit scope requires cluster protocol version 4",
		"operator_audit_scope requires cluster protocol version 4; ask an operator to run 'cryptoserve cluster finalise 4'",
	},
	{
		"the HSM object of the new key is being deleted",
		"an operator deleted the new key's HSM object as an orphan; retry the request",
	},
	{
		"the tenant has reached its limit of resident key versions",
		"the tenant has reached its limit of resident key versions; destroy unused versions, or raise " +
			"resident_key_limit in the tenant's settings",
	},
	{
		"a key cannot have both adopted and other versions",
		"a key cannot have both adopted and other versions; choose another key name",
	},
	{
		"the key pair is already adopted: for another purpose, as a compromised version, or as this key's active version",
		"the key pair is already adopted for another purpose, is marked as compromised, or is already this key's " +
			"active version; adopt a different key pair",
	},
	{"the label is not that of a resident key", "the label must be cs-key- followed by 24 hexadecimal digits"},
	{
		"the HSM object belongs to a key of this cluster",
		"the HSM object is not an orphan: it belongs to a key of this cluster; destroy the key version instead",
	},
	{"the issuer does not exist", "issuer not found; see 'cryptoserve issuer list'"},
	{"the issuer is not valid", "the issuer needs a name, an identifier, an audience and at most 32 keys"},
	{"an issuer with this name already exists", "an issuer with this name already exists; choose another name"},
	{
		"the audience is already in use for this issuer",
		"the audience is already in use for this issuer; choose another audience",
	},
	{
		"issuers with the same audience could share a key",
		"another trusted issuer has the same issuer and audience, and has one of these keys or one of the two uses " +
			"discovery; give each only its own static keys, or choose another audience",
	},
	{"the application's credential is no longer valid", "the application's credential was revoked; authenticate again"},
	{
		"the application's grants do not allow the write",
		"permission denied: the application's grant was revoked; ask an administrator",
	},
	{
		"the application has reached its key quota",
		"the application has created as many keys as its prefix grant allows; ask an administrator to raise the limit " +
			"with 'cryptoserve app grant APPLICATION PATTERN --manage --max-keys NUMBER' and the grant's other flags, or " +
			"wait until its deleted keys are erased",
	},
	{
		"the prefix grants or secret grants are not valid",
		"prefix grants and secret grants require cluster protocol version 4, valid budgets and at most 256 entries each",
	},
	{"the secret store does not exist", "secret store not found; an owner must create it first"},
	{"the secret store is not valid", "the secret store needs an ID and a valid name that is not reserved"},
	{"a secret store with this name already exists", "a secret store with this name already exists; choose another name"},
	{
		"the secret store is not empty",
		"the secret store still holds secret versions; destroy its secrets and wait until the waiting period is over",
	},
	{"the KMIP client is not valid", "a KMIP client needs cluster protocol version 4, a certificate of at most 16 KiB and a KMIP store"},
	{
		"the key of the KMIP client was replaced concurrently",
		"the key of the KMIP client was replaced concurrently; check its current certificate and retry",
	},
	{"the secret does not exist", "secret not found"},
	{"the secret is not valid", "the secret needs a valid path, an author, a time and a value within the size limit"},
	{"the secret was changed concurrently", "the secret was changed concurrently; read it again and retry"},
	{"the labels of the secret are not valid", "a secret can have at most 64 labels with a total size of 8 KiB; remove some"},
	{"no such secret version is scheduled for destruction", "none of these secret versions is scheduled for destruction"},
	{
		"the %s has reached its secret quota of %d %s",
		"the %s has reached its secret quota of %s %s; destroy unused versions, which count until they are erased, " +
			"set max_versions so that writes prune old ones, " +
			"delete an unused store, which frees its paths, or ask an operator to raise the cluster setting " +
			"quotas.secret_%[3]s_per_%[1]s",
	},
	{"the secret store is of another kind", "a store holds either secrets or KMIP objects; use a store of the other kind"},
	{"the KMIP object does not exist", "KMIP object not found"},
	{"the KMIP object is not valid", "the KMIP object exceeds a limit, or the write changes its material or reverts its state"},
	{"the KMIP object was changed concurrently", "the KMIP object was changed concurrently; read it again and retry"},
	{
		"a KMIP object with this ID exists or was destroyed",
		"a KMIP object with this ID exists in the tenant, or was destroyed; an ID is never reused, so choose another " +
			"ID or tenant",
	},
	{"the KMIP object is already destroyed", "the KMIP object is already destroyed"},
	{
		"the KMIP object is not scheduled for erasure",
		"the KMIP object is not destroyed, or its waiting period is over, so it cannot be recovered",
	},
	{"a KMIP object with this name already exists", "another KMIP object in the store has this name; choose another name"},
	{
		"the %s has reached its KMIP quota of %d %s",
		"the %s has reached its KMIP quota of %s %s; destroy unused objects, which count until they are erased, " +
			"or ask an operator to raise the cluster setting quotas.kmip_%[3]s_per_%[1]s",
	},
	{"the signing object does not exist", "signing object not found"},
	{"the active version is no longer certified", "the key's certificate was deleted concurrently; retry"},
	{"the signing object is not valid", "the certificate, label or ID is invalid or too long"},
	{"the signing grants are not valid", "a signing grant names an invalid context, or the same context as another"},
	{"the signing key of this request was erased", "the nonce was used for a key that was deleted; use a new nonce"},
	{
		"the context or key is disabled or suspended",
		"the context or key is disabled, or a key version is suspended; ask an administrator",
	},
	{
		"the application has reached its quota of signing keys",
		"the application has created as many keys as its signing grant allows; ask an administrator to raise " +
			"max_keys, or wait until its deleted keys are erased",
	},
	{
		"the %s has reached its quota of %d certificates",
		"the %s has reached its quota of %s certificates; delete unused ones, or ask an operator to raise the " +
			"cluster setting quotas.certificates_per_%[1]s",
	},
	{
		"the %s has reached its quota of %d key versions",
		"the %s has reached its quota of %s key versions; destroyed versions count until their context is deleted, so " +
			"destroy unused keys and delete their contexts, or ask an operator to raise the cluster setting " +
			"quotas.key_versions_per_%[1]s",
	},
	{"the binding does not exist", "binding not found; see 'cryptoserve app bindings APPLICATION'"},
	{"the binding is not valid", "the binding needs a new ID, a subject and at most 16 claims"},
	{"the binding already exists", "the application already has this binding; see 'cryptoserve app bindings APPLICATION'"},
	{
		"the application has too many bindings",
		"the application has the maximum of 100 bindings; remove one with 'cryptoserve app unbind BINDING'",
	},
	{
		"the binding overlaps a binding of another application",
		"one login could match both this binding and a binding of another application; require a role for this " +
			"binding, narrow its subject, or require different values of the same claim in both bindings",
	},
	{"the opaque token is not valid", "the opaque token needs a new ID, a new hash and an expiry in the future"},
	{"the credential has expired or was revoked", "the credential is missing, invalid, expired or revoked"},
	{
		"the application requires its own key or certificate",
		"the application authenticates with its own key or certificate, so it cannot have a bearer token or secret " +
			"ID; use certificate login, or create another application",
	},
	{
		"the application has too many opaque tokens",
		"the application has the maximum of 100 tokens and secret IDs; revoke one with " +
			"'cryptoserve app token revoke APPLICATION TOKEN-ID'",
	},
	{
		"there are too many child tokens",
		"the token, its application, the tenant or the cluster has the maximum number of child tokens; revoke unused " +
			"ones, and create them with a shorter ttl",
	},
	{"the refresh token is not known", "the refresh token is unknown; request new tokens"},
	{"the sign-in was used before", "the passkey challenge was already used; sign in again"},
	{
		"the session has ended, or the user's rights have changed",
		"the session has ended or the user's permissions have changed; sign in again",
	},
}
