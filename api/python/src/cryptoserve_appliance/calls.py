"""Every call of the API. Made by generate.py from openapi.yaml: change that."""

from __future__ import annotations

from typing import Optional, Union

from . import wire
from .request import Request, one


def encrypt(body: wire.EncryptRequest) -> Request[wire.EncryptResponse]:
    """Encrypts a plaintext in a context."""
    return Request("POST", "/api/v1/crypto/encrypt", body, repeatable=True)


def decrypt(body: wire.DecryptRequest) -> Request[wire.DecryptResponse]:
    """Opens a ciphertext frame."""
    return Request("POST", "/api/v1/crypto/decrypt", body, repeatable=True)


def rewrap(body: wire.DecryptRequest) -> Request[wire.EncryptResponse]:
    """Encrypts what a frame holds anew."""
    return Request("POST", "/api/v1/crypto/rewrap", body, repeatable=True)


def encrypt_batch(body: wire.BatchEncryptRequest) -> Request[wire.BatchEncryptResponse]:
    """Encrypts up to 1000 plaintexts in one context."""
    return Request("POST", "/api/v1/crypto/batch/encrypt", body, repeatable=True)


def decrypt_batch(body: wire.BatchDecryptRequest) -> Request[wire.BatchDecryptResponse]:
    """Opens up to 1000 frames of one context."""
    return Request("POST", "/api/v1/crypto/batch/decrypt", body, repeatable=True)


def rewrap_batch(body: wire.BatchDecryptRequest) -> Request[wire.BatchEncryptResponse]:
    """Encrypts anew what up to 1000 frames of one context hold."""
    return Request("POST", "/api/v1/crypto/batch/rewrap", body, repeatable=True)


def data_key(body: wire.DataKeyRequest) -> Request[wire.DataKeyResponse]:
    """Makes a random key and encrypts it in a context."""
    return Request("POST", "/api/v1/crypto/datakey", body, repeatable=True)


def data_key_wrapped(body: wire.DataKeyRequest) -> Request[wire.WrappedDataKeyResponse]:
    """Makes a random key for somebody else."""
    return Request("POST", "/api/v1/crypto/datakey/wrapped", body, repeatable=True)


def message_key(body: wire.MessageKeyRequest) -> Request[wire.MessageKeyResponse]:
    """Gives out a key to seal messages with."""
    return Request("POST", "/api/v1/crypto/message-key", body, repeatable=True)


def open_message_key(body: wire.OpenMessageKeyRequest) -> Request[wire.MessageKeyResponse]:
    """Gives out the key that messages were sealed with."""
    return Request("POST", "/api/v1/crypto/message-key/open", body, repeatable=True)


def sign(body: wire.SignRequest) -> Request[wire.SignResponse]:
    """Signs a message with a key object."""
    return Request("POST", "/api/v1/crypto/sign", body, repeatable=True)


def verify(body: wire.VerifyRequest) -> Request[wire.VerifyResponse]:
    """Tells whether a signature is one of a message."""
    return Request("POST", "/api/v1/crypto/verify", body, repeatable=True)


def mac(body: wire.MACRequest) -> Request[wire.MACResponse]:
    """Computes the authentication code of a message."""
    return Request("POST", "/api/v1/crypto/mac", body, repeatable=True)


def verify_mac(body: wire.MACVerifyRequest) -> Request[wire.VerifyResponse]:
    """Tells whether a code is that of a message."""
    return Request("POST", "/api/v1/crypto/mac/verify", body, repeatable=True)


def encapsulate(body: wire.EncapsulateRequest) -> Request[wire.EncapsulateResponse]:
    """Makes a shared secret for the owner of a key."""
    return Request("POST", "/api/v1/crypto/kem/encapsulate", body, repeatable=True)


def decapsulate(body: wire.DecapsulateRequest) -> Request[wire.DecapsulateResponse]:
    """Gets a shared secret back."""
    return Request("POST", "/api/v1/crypto/kem/decapsulate", body, repeatable=True)


def agree(body: wire.AgreeRequest) -> Request[wire.AgreeResponse]:
    """Agrees on a key with a peer."""
    return Request("POST", "/api/v1/crypto/agree", body, repeatable=True)


def key_encrypt(body: wire.KeyEncryptRequest) -> Request[wire.KeyEncryptResponse]:
    """Encrypts to a key object."""
    return Request("POST", "/api/v1/crypto/key/encrypt", body, repeatable=True)


def key_decrypt(body: wire.KeyDecryptRequest) -> Request[wire.KeyDecryptResponse]:
    """Opens what was encrypted to a key object."""
    return Request("POST", "/api/v1/crypto/key/decrypt", body, repeatable=True)


def hash(body: wire.HashRequest) -> Request[wire.HashResponse]:
    """Computes a digest."""
    return Request("POST", "/api/v1/crypto/hash", body, repeatable=True)


def derive_key(body: wire.KDFRequest) -> Request[wire.KDFResponse]:
    """Derives a key from a secret or a password of the request."""
    return Request("POST", "/api/v1/crypto/kdf", body, repeatable=True)


def random(body: wire.RandomRequest) -> Request[wire.RandomResponse]:
    """Gives random bytes of the token's generator."""
    return Request("POST", "/api/v1/crypto/random", body, repeatable=True)


def hash_password(body: wire.PasswordHashRequest) -> Request[wire.PasswordHashResponse]:
    """Makes the string to store for a password."""
    return Request("POST", "/api/v1/crypto/password/hash", body, repeatable=True)


def verify_password(body: wire.PasswordVerifyRequest) -> Request[wire.PasswordVerifyResponse]:
    """Tells whether a password is the one of a stored string."""
    return Request("POST", "/api/v1/crypto/password/verify", body, repeatable=True)


def refresh(body: wire.RefreshRequest) -> Request[wire.RefreshResponse]:
    """Trades a refresh token for a new access token and a new refresh token."""
    return Request("POST", "/api/v1/auth/refresh", body, authenticated=False)


def list_contexts(
    *,
    limit: Optional[int] = None,
    after: Optional[str] = None,
    prefix: Optional[str] = None,
) -> Request[wire.ContextsResponse]:
    """Lists the contexts that the subject may use."""
    return Request("GET", "/api/v1/contexts", query={"limit": limit, "after": after, "prefix": prefix}, repeatable=True)


def create_context(body: wire.CreateContextRequest) -> Request[wire.Context]:
    """Makes a context."""
    return Request("POST", "/api/v1/contexts", body)


def rotate_context(context: str) -> Request[wire.RotateResponse]:
    """Makes a new key version the one that protects in a context."""
    return Request("POST", f"/api/v1/contexts/{one(context)}/rotate", {})


def algorithms() -> Request[wire.AlgorithmsResponse]:
    """Lists the algorithms of this node."""
    return Request("GET", "/api/v1/algorithms", repeatable=True)


def fips() -> Request[wire.FIPSResponse]:
    """Tells the FIPS mode and what is behind it."""
    return Request("GET", "/api/v1/system/fips", repeatable=True)


def overview() -> Request[wire.Overview]:
    """Tells how things are and what waits for whoever asks."""
    return Request("GET", "/api/v1/overview", repeatable=True)


def plan_act(body: wire.ActRequest) -> Request[wire.ActPlan]:
    """Tells what an act that takes something away would do, and does nothing."""
    return Request("POST", "/api/v1/plan", body, repeatable=True)


def search_audit(
    *,
    from_: Optional[str] = None,
    to: Optional[str] = None,
    request_id: Optional[str] = None,
    receipt: Optional[str] = None,
    subject: Optional[str] = None,
    action: Optional[str] = None,
    context: Optional[str] = None,
    key_id: Optional[str] = None,
    result: Optional[str] = None,
    code: Optional[str] = None,
    changes: Optional[bool] = None,
    missed: Optional[bool] = None,
    limit: Optional[int] = None,
    after: Optional[str] = None,
) -> Request[wire.AuditResponse]:
    """Searches the audit logs of all nodes, the newest records first."""
    return Request(
        "GET",
        "/api/v1/audit",
        query={"from": from_, "to": to, "request_id": request_id, "receipt": receipt, "subject": subject, "action": action, "context": context, "key_id": key_id, "result": result, "code": code, "changes": changes, "missed": missed, "limit": limit, "after": after},
        repeatable=True,
    )


def list_audit_holds(*, limit: Optional[int] = None, after: Optional[str] = None) -> Request[wire.AuditHoldsResponse]:
    """Lists the holds that keep audit records past their time."""
    return Request("GET", "/api/v1/audit/holds", query={"limit": limit, "after": after}, repeatable=True)


def set_audit_hold(body: wire.SetAuditHoldRequest) -> Request[wire.AuditHold]:
    """Keeps audit records for a case."""
    return Request("POST", "/api/v1/audit/holds", body)


def release_audit_hold(hold: str) -> Request[dict[str, object]]:
    """Ends a hold on audit records."""
    return Request("DELETE", f"/api/v1/audit/holds/{one(hold)}")


def audit_usage(
    *,
    month: Optional[str] = None,
    tenants: Optional[bool] = None,
    limit: Optional[int] = None,
    after: Optional[str] = None,
) -> Request[wire.AuditUsageResponse]:
    """Adds up who had the appliance do how much, by month."""
    return Request(
        "GET",
        "/api/v1/audit/usage",
        query={"month": month, "tenants": tenants, "limit": limit, "after": after},
        repeatable=True,
    )


def prove_record(node: str, sequence: str, hash: str) -> Request[bytes]:
    """Proves that a record is in the audit log."""
    return Request("GET", f"/api/v1/audit/proofs/{one(node)}/{one(sequence)}/{one(hash)}", repeatable=True, raw=True)


def audit_policy() -> Request[bytes]:
    """Says whose signatures count for the audit logs."""
    return Request("GET", "/api/v1/audit/policy", repeatable=True, raw=True)


def audit_file(*, node: Optional[str] = None, path: Optional[str] = None) -> Request[bytes]:
    """Reads a checkpoint or a tile of one node's signed audit log."""
    return Request("GET", "/api/v1/audit/files", query={"node": node, "path": path}, repeatable=True, raw=True)


def audit_logs(*, from_: Optional[str] = None, to: Optional[str] = None) -> Request[wire.AuditLogsResponse]:
    """Says which records of each node's audit log a time covers."""
    return Request("GET", "/api/v1/audit/logs", query={"from": from_, "to": to}, repeatable=True)


def audit_lines(
    *,
    node: Optional[str] = None,
    after: Optional[int] = None,
    last: Optional[int] = None,
) -> Request[bytes]:
    """Reads the lines of one node's audit log as they were written."""
    return Request(
        "GET",
        "/api/v1/audit/lines",
        query={"node": node, "after": after, "last": last},
        repeatable=True,
        raw=True,
    )


def list_keys(
    *,
    limit: Optional[int] = None,
    after: Optional[str] = None,
    prefix: Optional[str] = None,
) -> Request[wire.KeysResponse]:
    """Lists the key objects that the subject may use."""
    return Request("GET", "/api/v1/keys", query={"limit": limit, "after": after, "prefix": prefix}, repeatable=True)


def create_key(body: wire.CreateKeyRequest) -> Request[wire.Key]:
    """Makes a key object."""
    return Request("POST", "/api/v1/keys", body)


def read_key(key: str) -> Request[wire.Key]:
    """Describes a key object."""
    return Request("GET", f"/api/v1/keys/{one(key)}", repeatable=True)


def public_key(key: str, *, version: Optional[int] = None) -> Request[wire.PublicKeyResponse]:
    """Gives the public half of a key."""
    return Request("GET", f"/api/v1/keys/{one(key)}/public", query={"version": version}, repeatable=True)


def rotate_key(key: str) -> Request[wire.Key]:
    """Makes a new version the one that protects with a key."""
    return Request("POST", f"/api/v1/keys/{one(key)}/rotate", {})


def disable_key(key: str) -> Request[wire.Key]:
    """Stops all use of a key."""
    return Request("POST", f"/api/v1/keys/{one(key)}/disable", {})


def enable_key(key: str) -> Request[wire.Key]:
    """Lets a key be used again."""
    return Request("POST", f"/api/v1/keys/{one(key)}/enable", {})


def list_imports(*, limit: Optional[int] = None, after: Optional[str] = None) -> Request[wire.ImportsResponse]:
    """Lists the pairs that wait for a wrapped key."""
    return Request("GET", "/api/v1/key-imports", query={"limit": limit, "after": after}, repeatable=True)


def create_import(body: wire.CreateImportRequest) -> Request[wire.ImportResponse]:
    """Makes a pair that one key can be imported with."""
    return Request("POST", "/api/v1/key-imports", body)


def drop_import(import_: str) -> Request[dict[str, object]]:
    """Drops a pair that waits for a wrapped key."""
    return Request("DELETE", f"/api/v1/key-imports/{one(import_)}")


def import_key(import_: str, body: wire.ImportKeyRequest) -> Request[wire.Key]:
    """Imports a wrapped key."""
    return Request("POST", f"/api/v1/key-imports/{one(import_)}", body)


def import_legacy(body: wire.LegacyImportRequest) -> Request[wire.LegacyImportResponse]:
    """Imports key versions of a deployment of the public original."""
    return Request("POST", "/api/v1/legacy-imports", body)


def list_legacy_imports() -> Request[wire.LegacyImportsResponse]:
    """Lists the imported deployments, and whether their keys are still needed."""
    return Request("GET", "/api/v1/legacy-imports", repeatable=True)


def cancel_legacy_destruction(master: str) -> Request[dict[str, object]]:
    """Cancels the scheduled destruction of an imported master key."""
    return Request("POST", f"/api/v1/legacy-imports/{one(master)}/cancel-destroy", {})


def destroy_legacy_import(
    master: str,
    body: wire.CompromiseRequest,
) -> Request[Union[dict[str, object], wire.Approval]]:
    """Schedules the destruction of an imported master key with all of its key versions."""
    return Request("POST", f"/api/v1/legacy-imports/{one(master)}/destroy", body)


def list_tenants(
    *,
    limit: Optional[int] = None,
    after: Optional[str] = None,
    prefix: Optional[str] = None,
) -> Request[wire.TenantsResponse]:
    """Lists all tenants."""
    return Request("GET", "/api/v1/tenants", query={"limit": limit, "after": after, "prefix": prefix}, repeatable=True)


def create_tenant(body: wire.CreateTenantRequest) -> Request[wire.InvitedTenant]:
    """Makes a tenant and invites its first owner."""
    return Request("POST", "/api/v1/tenants", body)


def delete_tenant(tenant: str, body: wire.DeleteTenantRequest) -> Request[Union[wire.Tenant, wire.Approval]]:
    """Disables a tenant and has it deleted after a waiting period."""
    return Request("DELETE", f"/api/v1/tenants/{one(tenant)}", body)


def invite_owner(tenant: str, body: wire.InviteOwnerRequest) -> Request[wire.InvitedTenant]:
    """Invites the first owner of a tenant once more."""
    return Request("POST", f"/api/v1/tenants/{one(tenant)}/invite", body)


def disable_tenant(tenant: str) -> Request[wire.Tenant]:
    """Takes every right of the users and applications of a tenant."""
    return Request("POST", f"/api/v1/tenants/{one(tenant)}/disable", {})


def enable_tenant(tenant: str) -> Request[wire.Tenant]:
    """Gives a disabled tenant its rights back."""
    return Request("POST", f"/api/v1/tenants/{one(tenant)}/enable", {})


def restore_tenant(tenant: str) -> Request[wire.Tenant]:
    """Takes the deletion of a tenant back."""
    return Request("POST", f"/api/v1/tenants/{one(tenant)}/restore", {})


def list_applications(
    *,
    limit: Optional[int] = None,
    after: Optional[str] = None,
    prefix: Optional[str] = None,
) -> Request[wire.ApplicationsResponse]:
    """Lists the applications of the tenant."""
    return Request(
        "GET",
        "/api/v1/applications",
        query={"limit": limit, "after": after, "prefix": prefix},
        repeatable=True,
    )


def create_application(body: wire.CreateApplicationRequest) -> Request[wire.IssuedApplication]:
    """Makes an application."""
    return Request("POST", "/api/v1/applications", body)


def register_application(body: wire.RegisterRequest) -> Request[wire.RegisterResponse]:
    """Finds or makes the application that a program of the user is."""
    return Request("POST", "/api/v1/applications/sdk/register", body)


def read_application(application: str) -> Request[wire.Application]:
    """Shows an application."""
    return Request("GET", f"/api/v1/applications/{one(application)}", repeatable=True)


def change_application(application: str, body: wire.ChangeApplicationRequest) -> Request[wire.Application]:
    """Replaces what an application may do and what is said about it."""
    return Request("PUT", f"/api/v1/applications/{one(application)}", body)


def delete_application(application: str) -> Request[dict[str, object]]:
    """Deletes an application and its tokens."""
    return Request("DELETE", f"/api/v1/applications/{one(application)}", {})


def disable_application(application: str) -> Request[wire.Application]:
    """Takes every right of an application."""
    return Request("POST", f"/api/v1/applications/{one(application)}/disable", {})


def enable_application(application: str) -> Request[wire.Application]:
    """Gives a disabled application its rights back."""
    return Request("POST", f"/api/v1/applications/{one(application)}/enable", {})


def application_tokens(application: str) -> Request[wire.TokensResponse]:
    """Tells of the tokens of an application what is not secret."""
    return Request("GET", f"/api/v1/applications/{one(application)}/tokens", repeatable=True)


def rotate_tokens(application: str, body: wire.ApplicationKey) -> Request[wire.IssuedApplication]:
    """Gives an application another key, so that all its tokens end."""
    return Request("POST", f"/api/v1/applications/{one(application)}/tokens/rotate", body)


def revoke_tokens(application: str) -> Request[dict[str, object]]:
    """Ends all tokens of an application."""
    return Request("POST", f"/api/v1/applications/{one(application)}/tokens/revoke", {})


def verify_token(body: wire.TokenVerifyRequest) -> Request[wire.TokenVerifyResponse]:
    """Tells whether an access token is good."""
    return Request("POST", "/api/v1/auth/verify", body)


def revoke_token(body: wire.TokenRevokeRequest) -> Request[dict[str, object]]:
    """Ends a token."""
    return Request("POST", "/api/v1/auth/revoke", body, authenticated=False)


def contain_application(body: wire.ApplicationIncident) -> Request[wire.IncidentPlan]:
    """Ends the tokens of an application of which one was stolen."""
    return Request("POST", "/api/v1/incidents/application", body)


def contain_person(body: wire.PersonIncident) -> Request[wire.IncidentPlan]:
    """Ends what a person who lost a device, or has left, can sign in with."""
    return Request("POST", "/api/v1/incidents/person", body)


def contain_node(body: wire.NodeIncident) -> Request[wire.IncidentPlan]:
    """Removes a node that somebody else may have controlled."""
    return Request("POST", "/api/v1/incidents/node", body)


def contain_recovered(body: wire.RecoveryIncident) -> Request[wire.IncidentPlan]:
    """Ends who came in by a recovery of access that nobody knows of."""
    return Request("POST", "/api/v1/incidents/recovery", body)


def login(body: wire.LoginRequest) -> Request[wire.SessionResponse]:
    """Signs a user in with a password."""
    return Request("POST", "/api/v1/auth/login", body, authenticated=False)


def begin_passkey_sign_in(body: wire.BeginPasskeySignInRequest) -> Request[wire.PasskeyCeremony]:
    """Begins a sign-in with a passkey."""
    return Request("POST", "/api/v1/auth/passkey/begin", body, authenticated=False)


def sign_in_with_passkey(body: wire.PasskeyAnswer) -> Request[wire.SessionResponse]:
    """Signs a user in with a passkey."""
    return Request("POST", "/api/v1/auth/passkey", body, authenticated=False)


def logout() -> Request[dict[str, object]]:
    """Ends the session of the request."""
    return Request("POST", "/api/v1/auth/logout", {})


def accept_invitation(body: wire.AcceptInvitationRequest) -> Request[wire.SessionResponse]:
    """Makes a user of whoever has an invitation's code."""
    return Request("POST", "/api/v1/auth/invitations/accept", body, authenticated=False)


def providers() -> Request[wire.ProvidersResponse]:
    """Lists the identity providers."""
    return Request("GET", "/api/v1/auth/providers", authenticated=False, repeatable=True)


def create_device(body: wire.DeviceRequest) -> Request[wire.DeviceResponse]:
    """Begins the sign-in of a program without a browser (RFC 8628)."""
    return Request("POST", "/api/v1/auth/device", body, authenticated=False)


def redeem_device(body: wire.DeviceTokenRequest) -> Request[wire.SessionResponse]:
    """Gives a program its session once somebody has approved its sign-in."""
    return Request("POST", "/api/v1/auth/device/token", body, authenticated=False)


def decide_device(body: wire.DecideDeviceRequest) -> Request[wire.Device]:
    """Approves or denies the sign-in that waits under a user code."""
    return Request("POST", "/api/v1/auth/device/decide", body)


def read_device(code: str) -> Request[wire.Device]:
    """Shows the sign-in that waits under a user code."""
    return Request("GET", f"/api/v1/device-requests/{one(code)}", repeatable=True)


def who_am_i() -> Request[wire.WhoAmIResponse]:
    """Returns the signed-in user and what they may do."""
    return Request("GET", "/api/v1/session", repeatable=True)


def list_passkeys(*, limit: Optional[int] = None, after: Optional[str] = None) -> Request[wire.PasskeysResponse]:
    """Lists the user's own passkeys."""
    return Request("GET", "/api/v1/passkeys", query={"limit": limit, "after": after}, repeatable=True)


def add_passkey(body: wire.AddPasskeyRequest) -> Request[wire.Passkey]:
    """Adds a passkey that an authenticator has made."""
    return Request("POST", "/api/v1/passkeys", body)


def begin_passkey(body: wire.BeginPasskeyRequest) -> Request[wire.PasskeyCeremony]:
    """Begins to make a passkey."""
    return Request("POST", "/api/v1/passkeys/begin", body)


def remove_passkey(passkey: str) -> Request[dict[str, object]]:
    """Removes one of the user's own passkeys."""
    return Request("DELETE", f"/api/v1/passkeys/{one(passkey)}")


def remove_passkeys(user: str) -> Request[dict[str, object]]:
    """Removes all passkeys of a user who has lost them."""
    return Request("POST", f"/api/v1/users/{one(user)}/remove-passkeys", {})


def list_sessions(*, limit: Optional[int] = None, after: Optional[str] = None) -> Request[wire.SessionsResponse]:
    """Lists the user's own sessions."""
    return Request("GET", "/api/v1/sessions", query={"limit": limit, "after": after}, repeatable=True)


def end_session(session: str) -> Request[dict[str, object]]:
    """Ends one of the user's own sessions."""
    return Request("DELETE", f"/api/v1/sessions/{one(session)}")


def change_password(body: wire.ChangePasswordRequest) -> Request[dict[str, object]]:
    """Replaces the user's own password."""
    return Request("PUT", "/api/v1/account/password", body)


def list_roles() -> Request[wire.RolesResponse]:
    """Tells what each role allows."""
    return Request("GET", "/api/v1/roles", repeatable=True)


def list_users(
    *,
    limit: Optional[int] = None,
    after: Optional[str] = None,
    prefix: Optional[str] = None,
) -> Request[wire.UsersResponse]:
    """Lists the users of the tenant."""
    return Request("GET", "/api/v1/users", query={"limit": limit, "after": after, "prefix": prefix}, repeatable=True)


def create_user(body: wire.CreateUserRequest) -> Request[wire.User]:
    """Makes a user."""
    return Request("POST", "/api/v1/users", body)


def read_user(user: str) -> Request[wire.User]:
    """Shows a user."""
    return Request("GET", f"/api/v1/users/{one(user)}", repeatable=True)


def delete_user(user: str) -> Request[dict[str, object]]:
    """Deletes a user and their sessions."""
    return Request("DELETE", f"/api/v1/users/{one(user)}")


def set_user_roles(user: str, body: wire.RolesRequest) -> Request[wire.User]:
    """Replaces a user's roles."""
    return Request("PUT", f"/api/v1/users/{one(user)}/roles", body)


def disable_user(user: str) -> Request[wire.User]:
    """Disables a user and ends their sessions."""
    return Request("POST", f"/api/v1/users/{one(user)}/disable", {})


def enable_user(user: str) -> Request[wire.User]:
    """Enables a disabled user."""
    return Request("POST", f"/api/v1/users/{one(user)}/enable", {})


def reset_password(user: str, body: wire.PasswordRequest) -> Request[dict[str, object]]:
    """Sets another user's password and ends their sessions."""
    return Request("POST", f"/api/v1/users/{one(user)}/password", body)


def end_user_sessions(user: str) -> Request[dict[str, object]]:
    """Ends all sessions of a user."""
    return Request("POST", f"/api/v1/users/{one(user)}/end-sessions", {})


def list_invitations(*, limit: Optional[int] = None, after: Optional[str] = None) -> Request[wire.InvitationsResponse]:
    """Lists the invitations that can still be accepted."""
    return Request("GET", "/api/v1/invitations", query={"limit": limit, "after": after}, repeatable=True)


def create_invitation(body: wire.CreateInvitationRequest) -> Request[wire.InvitationResponse]:
    """Invites somebody to become a user."""
    return Request("POST", "/api/v1/invitations", body)


def drop_invitation(invitation: str) -> Request[dict[str, object]]:
    """Withdraws an invitation."""
    return Request("DELETE", f"/api/v1/invitations/{one(invitation)}")


def read_context(context: str) -> Request[wire.ContextDetail]:
    """Shows a context, and what follows from its layers."""
    return Request("GET", f"/api/v1/contexts/{one(context)}", repeatable=True)


def change_context(context: str, body: wire.ChangeContextRequest) -> Request[wire.ContextDetail]:
    """Replaces what a context is."""
    return Request("PUT", f"/api/v1/contexts/{one(context)}", body)


def delete_context(context: str) -> Request[dict[str, object]]:
    """Deletes a context that is empty."""
    return Request("DELETE", f"/api/v1/contexts/{one(context)}")


def disable_context(context: str) -> Request[wire.ContextDetail]:
    """Makes a context serve nothing until it is enabled."""
    return Request("POST", f"/api/v1/contexts/{one(context)}/disable", {})


def enable_context(context: str) -> Request[wire.ContextDetail]:
    """Makes a disabled context serve again."""
    return Request("POST", f"/api/v1/contexts/{one(context)}/enable", {})


def explain_context(body: wire.ExplainRequest) -> Request[wire.ExplainResponse]:
    """Tells what layers resolve to, without making a context."""
    return Request("POST", "/api/v1/context-explanations", body)


def list_policies(
    *,
    limit: Optional[int] = None,
    after: Optional[str] = None,
    prefix: Optional[str] = None,
) -> Request[wire.PoliciesResponse]:
    """Lists the policies."""
    return Request("GET", "/api/v1/policies", query={"limit": limit, "after": after, "prefix": prefix}, repeatable=True)


def create_policy(body: wire.CreatePolicyRequest) -> Request[wire.Policy]:
    """Makes a policy."""
    return Request("POST", "/api/v1/policies", body)


def replay_policy(body: wire.PolicyReplayRequest) -> Request[wire.PolicyReplayResponse]:
    """Tries a policy on calls that the audit logs have."""
    return Request("POST", "/api/v1/policies/replay", body, repeatable=True)


def test_policy(body: wire.PolicyTestRequest) -> Request[wire.PolicyTestResponse]:
    """Explains what policies would make of an operation."""
    return Request("POST", "/api/v1/policies/test", body)


def read_policy(policy: str) -> Request[wire.Policy]:
    """Shows a policy."""
    return Request("GET", f"/api/v1/policies/{one(policy)}", repeatable=True)


def change_policy(policy: str, body: wire.PolicySpec) -> Request[wire.Policy]:
    """Replaces a policy."""
    return Request("PUT", f"/api/v1/policies/{one(policy)}", body)


def delete_policy(policy: str) -> Request[dict[str, object]]:
    """Deletes a policy."""
    return Request("DELETE", f"/api/v1/policies/{one(policy)}")


def policy_defaults() -> Request[wire.PoliciesResponse]:
    """Lists policies to begin with."""
    return Request("GET", "/api/v1/policy-defaults", repeatable=True)


def context_versions(
    context: str,
    *,
    limit: Optional[int] = None,
    after: Optional[str] = None,
) -> Request[wire.VersionsResponse]:
    """Lists the versions of a context's key."""
    return Request(
        "GET",
        f"/api/v1/contexts/{one(context)}/versions",
        query={"limit": limit, "after": after},
        repeatable=True,
    )


def key_versions(
    key: str,
    *,
    limit: Optional[int] = None,
    after: Optional[str] = None,
) -> Request[wire.VersionsResponse]:
    """Lists the versions of a key with their use."""
    return Request("GET", f"/api/v1/keys/{one(key)}/versions", query={"limit": limit, "after": after}, repeatable=True)


def key_usage(
    *,
    context: Optional[str] = None,
    limit: Optional[int] = None,
    after: Optional[str] = None,
) -> Request[wire.VersionsResponse]:
    """Tells who still uses old keys."""
    return Request(
        "GET",
        "/api/v1/key-usage",
        query={"context": context, "limit": limit, "after": after},
        repeatable=True,
    )


def read_version(version: str) -> Request[wire.VersionRecord]:
    """Shows a key version by its id."""
    return Request("GET", f"/api/v1/key-versions/{one(version)}", repeatable=True)


def suspend_version(version: str, body: wire.VersionChangeRequest) -> Request[wire.VersionRecord]:
    """Stops every use of a version until it is resumed."""
    return Request("POST", f"/api/v1/key-versions/{one(version)}/suspend", body)


def resume_version(version: str, body: wire.VersionChangeRequest) -> Request[wire.VersionRecord]:
    """Ends a suspension."""
    return Request("POST", f"/api/v1/key-versions/{one(version)}/resume", body)


def deactivate_version(version: str, body: wire.VersionChangeRequest) -> Request[wire.VersionRecord]:
    """Ends the protection with a version."""
    return Request("POST", f"/api/v1/key-versions/{one(version)}/deactivate", body)


def compromise_version(version: str, body: wire.CompromiseRequest) -> Request[wire.VersionRecord]:
    """Marks a version as known to others, for good."""
    return Request("POST", f"/api/v1/key-versions/{one(version)}/compromise", body)


def destroy_version(version: str, body: wire.DestroyRequest) -> Request[Union[wire.DestroyResponse, wire.Approval]]:
    """Has a version destroyed when its waiting period is over."""
    return Request("POST", f"/api/v1/key-versions/{one(version)}/destroy", body)


def cancel_destruction(version: str, body: wire.VersionChangeRequest) -> Request[wire.VersionRecord]:
    """Takes back the destruction of a version that still waits."""
    return Request("POST", f"/api/v1/key-versions/{one(version)}/cancel-destroy", body)


def set_context_minimum(context: str, body: wire.MinimumVersion) -> Request[wire.MinimumVersion]:
    """Closes the versions of a context's key with lower numbers."""
    return Request("PUT", f"/api/v1/contexts/{one(context)}/minimum-version", body)


def set_key_minimum(key: str, body: wire.MinimumVersion) -> Request[wire.MinimumVersion]:
    """Closes the versions of a key with lower numbers."""
    return Request("PUT", f"/api/v1/keys/{one(key)}/minimum-version", body)


def set_key_rotation(key: str, body: wire.KeyRotation) -> Request[wire.KeyRotation]:
    """Sets at which age a key is rotated by itself."""
    return Request("PUT", f"/api/v1/keys/{one(key)}/rotation", body)


def read_settings() -> Request[wire.Settings]:
    """Shows what the owner of the subject's tenant decided."""
    return Request("GET", "/api/v1/settings", repeatable=True)


def change_settings(body: wire.ChangeSettingsRequest) -> Request[Union[wire.Settings, wire.Approval]]:
    """Replaces the settings of the subject's tenant."""
    return Request("PUT", "/api/v1/settings", body)


def list_approvals(*, limit: Optional[int] = None, after: Optional[str] = None) -> Request[wire.ApprovalsResponse]:
    """Lists the acts that wait for approval, and what became of others."""
    return Request("GET", "/api/v1/approvals", query={"limit": limit, "after": after}, repeatable=True)


def read_approval(approval: str) -> Request[wire.Approval]:
    """Shows one request for approval."""
    return Request("GET", f"/api/v1/approvals/{one(approval)}", repeatable=True)


def approve(approval: str, body: wire.DecisionRequest) -> Request[wire.Approval]:
    """Approves an act that another user wants."""
    return Request("POST", f"/api/v1/approvals/{one(approval)}/approve", body)


def reject(approval: str, body: wire.DecisionRequest) -> Request[wire.Approval]:
    """Rejects an act that another user wants."""
    return Request("POST", f"/api/v1/approvals/{one(approval)}/reject", body)


def cancel_approval(approval: str) -> Request[wire.Approval]:
    """Withdraws a request of the subject itself."""
    return Request("POST", f"/api/v1/approvals/{one(approval)}/cancel", {})


def cluster() -> Request[wire.Cluster]:
    """Shows the cluster and each of its nodes."""
    return Request("GET", "/api/v1/cluster", repeatable=True)


def invite_member(body: wire.InviteMemberRequest) -> Request[wire.InvitedMember]:
    """Makes a code with which one node may ask to join."""
    return Request("POST", "/api/v1/cluster/invitations", body)


def list_join_invitations(
    *,
    limit: Optional[int] = None,
    after: Optional[str] = None,
) -> Request[wire.JoinInvitationsResponse]:
    """Lists the invitations to join that can still be used."""
    return Request("GET", "/api/v1/cluster/invitations", query={"limit": limit, "after": after}, repeatable=True)


def drop_join_invitation(invitation: str) -> Request[dict[str, object]]:
    """Takes an invitation to join back."""
    return Request("DELETE", f"/api/v1/cluster/invitations/{one(invitation)}")


def list_joins(*, limit: Optional[int] = None, after: Optional[str] = None) -> Request[wire.JoinsResponse]:
    """Lists the nodes that asked to join."""
    return Request("GET", "/api/v1/cluster/joins", query={"limit": limit, "after": after}, repeatable=True)


def approve_join(join: str, body: wire.ApproveJoinRequest) -> Request[wire.Join]:
    """Lets a node join."""
    return Request("POST", f"/api/v1/cluster/joins/{one(join)}/approve", body)


def deny_join(join: str) -> Request[wire.Join]:
    """Refuses a node."""
    return Request("POST", f"/api/v1/cluster/joins/{one(join)}/deny", {})


def remove_member(member: str, body: wire.RemoveMemberRequest) -> Request[wire.ClusterMember]:
    """Removes a node for good."""
    return Request("DELETE", f"/api/v1/cluster/members/{one(member)}", body)


def confirm_clock() -> Request[dict[str, object]]:
    """Confirms that the node's clock is correct."""
    return Request("POST", "/api/v1/cluster/confirm-clock", {})


def transfer_leadership(body: wire.TransferRequest) -> Request[dict[str, object]]:
    """Has another node lead."""
    return Request("POST", "/api/v1/cluster/transfer", body)


def seal(body: wire.SealRequest) -> Request[wire.SealResponse]:
    """Has nodes log out of their tokens and forget every key."""
    return Request("POST", "/api/v1/cluster/seal", body)


def shutdown_cluster() -> Request[wire.ShutdownResponse]:
    """Stops all nodes so that any quorum can restart."""
    return Request("POST", "/api/v1/cluster/shutdown", {})


def upgrade_node(body: wire.UpgradeNodeRequest) -> Request[wire.UpgradedNode]:
    """Has a node restart into the program that is installed on its machine."""
    return Request("POST", "/api/v1/cluster/upgrade", body)


def cluster_digest() -> Request[wire.ClusterDigest]:
    """Compares the states of the nodes."""
    return Request("GET", "/api/v1/cluster/digest", repeatable=True)


def finalise_version(body: wire.FinaliseRequest) -> Request[wire.FinaliseResponse]:
    """Lets the cluster write commands of a version."""
    return Request("POST", "/api/v1/cluster/finalise", body)


def rotate_ca(body: wire.RotateCARequest) -> Request[wire.RotateCAResponse]:
    """Makes a new CA for the certificates of the API, or has the nodes use it."""
    return Request("POST", "/api/v1/cluster/ca", body)


def list_master_keys() -> Request[wire.MasterKeys]:
    """Lists the generations of the master key, who has them and what needs them."""
    return Request("GET", "/api/v1/cluster/master-keys", repeatable=True)


def rotate_master_key(body: wire.RotateMasterKeyRequest) -> Request[wire.MasterKeys]:
    """Begins a new master key."""
    return Request("POST", "/api/v1/cluster/master-keys", body)


def cancel_rotation() -> Request[wire.MasterKeys]:
    """Cancels the master key rotation in progress."""
    return Request("POST", "/api/v1/cluster/master-keys/cancel", {})


def retire_master_key(generation: str, body: wire.RetireMasterKeyRequest) -> Request[wire.MasterKeys]:
    """Has every node delete a master key from its token that nothing needs."""
    return Request("DELETE", f"/api/v1/cluster/master-keys/{one(generation)}", body)


def list_backups() -> Request[wire.Backups]:
    """Lists the backups in the targets of the node, and the newest runs."""
    return Request("GET", "/api/v1/backups", repeatable=True)


def create_backup(body: wire.CreateBackupRequest) -> Request[wire.BackupRun]:
    """Writes the replicated state to a target."""
    return Request("POST", "/api/v1/backups", body)


def read_backup(backup: str) -> Request[bytes]:
    """Downloads a backup as it stands in its target."""
    return Request("GET", f"/api/v1/backups/{one(backup)}", repeatable=True, raw=True)


def rehearse_backup(backup: str, body: wire.RehearseBackupRequest) -> Request[wire.BackupReport]:
    """Reads a backup as a restore does, and changes nothing."""
    return Request("POST", f"/api/v1/backups/{one(backup)}/rehearse", body)


def restore_backup(backup: str, body: wire.RestoreBackupRequest) -> Request[wire.BackupReport]:
    """Puts the state of a backup in the place of the present one."""
    return Request("POST", f"/api/v1/backups/{one(backup)}/restore", body)


def read_backup_schedule() -> Request[wire.BackupSchedule]:
    """Shows when backups are made by themselves."""
    return Request("GET", "/api/v1/backup-schedule", repeatable=True)


def set_backup_schedule(body: wire.BackupSchedule) -> Request[wire.BackupSchedule]:
    """Says when backups are made by themselves, and which are kept."""
    return Request("PUT", "/api/v1/backup-schedule", body)


def live() -> Request[wire.Health]:
    """Tells that the process answers."""
    return Request("GET", "/health/live", authenticated=False, repeatable=True)


def ready() -> Request[wire.Health]:
    """Tells whether requests should be sent to this node."""
    return Request("GET", "/health/ready", authenticated=False, repeatable=True)


def state() -> Request[wire.State]:
    """Tells what the node is, why, and what to do about it."""
    return Request("GET", "/health/state", authenticated=False, repeatable=True)


def openapi() -> Request[bytes]:
    """This document."""
    return Request("GET", "/openapi.yaml", authenticated=False, repeatable=True, raw=True)
