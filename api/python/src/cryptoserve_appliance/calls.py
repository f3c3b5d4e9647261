"""Every call of the API. Made by generate.py from openapi.yaml: change that."""

from __future__ import annotations

from typing import Optional, Union

from . import wire
from .request import Request, one


def encrypt(body: wire.EncryptRequest) -> Request[wire.EncryptResponse]:
    """Encrypts a plaintext in a context."""
    return Request("POST", "/api/v1/crypto/encrypt", body, repeatable=True)


def decrypt(body: wire.DecryptRequest) -> Request[wire.DecryptResponse]:
    """Decrypts a ciphertext frame."""
    return Request("POST", "/api/v1/crypto/decrypt", body, repeatable=True)


def rewrap(body: wire.DecryptRequest) -> Request[wire.EncryptResponse]:
    """Re-encrypts a ciphertext frame."""
    return Request("POST", "/api/v1/crypto/rewrap", body, repeatable=True)


def encrypt_batch(body: wire.BatchEncryptRequest) -> Request[wire.BatchEncryptResponse]:
    """Encrypts up to 1000 plaintexts in one context."""
    return Request("POST", "/api/v1/crypto/batch/encrypt", body, repeatable=True)


def decrypt_batch(body: wire.BatchDecryptRequest) -> Request[wire.BatchDecryptResponse]:
    """Decrypts up to 1000 frames in one context."""
    return Request("POST", "/api/v1/crypto/batch/decrypt", body, repeatable=True)


def rewrap_batch(body: wire.BatchDecryptRequest) -> Request[wire.BatchEncryptResponse]:
    """Re-encrypts up to 1000 frames in one context."""
    return Request("POST", "/api/v1/crypto/batch/rewrap", body, repeatable=True)


def data_key(body: wire.DataKeyRequest) -> Request[wire.DataKeyResponse]:
    """Generates a data key and encrypts it in a context."""
    return Request("POST", "/api/v1/crypto/datakey", body, repeatable=True)


def data_key_wrapped(body: wire.DataKeyRequest) -> Request[wire.WrappedDataKeyResponse]:
    """Generates a data key and returns only its ciphertext."""
    return Request("POST", "/api/v1/crypto/datakey/wrapped", body, repeatable=True)


def message_key(body: wire.MessageKeyRequest) -> Request[wire.MessageKeyResponse]:
    """Issues a message key for client-side encryption."""
    return Request("POST", "/api/v1/crypto/message-key", body, repeatable=True)


def open_message_key(body: wire.OpenMessageKeyRequest) -> Request[wire.MessageKeyResponse]:
    """Returns the message key for client-side decryption."""
    return Request("POST", "/api/v1/crypto/message-key/open", body, repeatable=True)


def sign(body: wire.SignRequest) -> Request[wire.SignResponse]:
    """Signs a message with a named key."""
    return Request("POST", "/api/v1/crypto/sign", body, repeatable=True)


def verify(body: wire.VerifyRequest) -> Request[wire.VerifyResponse]:
    """Verifies a signature."""
    return Request("POST", "/api/v1/crypto/verify", body, repeatable=True)


def mac(body: wire.MACRequest) -> Request[wire.MACResponse]:
    """Computes the MAC of a message."""
    return Request("POST", "/api/v1/crypto/mac", body, repeatable=True)


def verify_mac(body: wire.MACVerifyRequest) -> Request[wire.VerifyResponse]:
    """Verifies a MAC."""
    return Request("POST", "/api/v1/crypto/mac/verify", body, repeatable=True)


def encapsulate(body: wire.EncapsulateRequest) -> Request[wire.EncapsulateResponse]:
    """Encapsulates a shared secret to a named key."""
    return Request("POST", "/api/v1/crypto/kem/encapsulate", body, repeatable=True)


def decapsulate(body: wire.DecapsulateRequest) -> Request[wire.DecapsulateResponse]:
    """Decapsulates a shared secret."""
    return Request("POST", "/api/v1/crypto/kem/decapsulate", body, repeatable=True)


def agree(body: wire.AgreeRequest) -> Request[wire.AgreeResponse]:
    """Performs key agreement with a peer."""
    return Request("POST", "/api/v1/crypto/agree", body, repeatable=True)


def key_encrypt(body: wire.KeyEncryptRequest) -> Request[wire.KeyEncryptResponse]:
    """Encrypts with a named key."""
    return Request("POST", "/api/v1/crypto/key/encrypt", body, repeatable=True)


def key_decrypt(body: wire.KeyDecryptRequest) -> Request[wire.KeyDecryptResponse]:
    """Decrypts with a named key."""
    return Request("POST", "/api/v1/crypto/key/decrypt", body, repeatable=True)


def hash(body: wire.HashRequest) -> Request[wire.HashResponse]:
    """Computes a digest."""
    return Request("POST", "/api/v1/crypto/hash", body, repeatable=True)


def derive_key(body: wire.KDFRequest) -> Request[wire.KDFResponse]:
    """Derives a key from a caller-supplied secret or password."""
    return Request("POST", "/api/v1/crypto/kdf", body, repeatable=True)


def random(body: wire.RandomRequest) -> Request[wire.RandomResponse]:
    """Returns random bytes from the HSM."""
    return Request("POST", "/api/v1/crypto/random", body, repeatable=True)


def hash_password(body: wire.PasswordHashRequest) -> Request[wire.PasswordHashResponse]:
    """Hashes a password for storage."""
    return Request("POST", "/api/v1/crypto/password/hash", body, repeatable=True)


def verify_password(body: wire.PasswordVerifyRequest) -> Request[wire.PasswordVerifyResponse]:
    """Verifies a password against a stored hash."""
    return Request("POST", "/api/v1/crypto/password/verify", body, repeatable=True)


def refresh(body: wire.RefreshRequest) -> Request[wire.RefreshResponse]:
    """Exchanges a refresh token for new access and refresh tokens."""
    return Request("POST", "/api/v1/auth/refresh", body, authenticated=False)


def list_contexts(
    *,
    limit: Optional[int] = None,
    after: Optional[str] = None,
    prefix: Optional[str] = None,
) -> Request[wire.ContextsResponse]:
    """Lists the contexts that the caller may use."""
    return Request("GET", "/api/v1/contexts", query={"limit": limit, "after": after, "prefix": prefix}, repeatable=True)


def create_context(body: wire.CreateContextRequest) -> Request[wire.Context]:
    """Creates a context."""
    return Request("POST", "/api/v1/contexts", body)


def rotate_context(context: str) -> Request[wire.RotateResponse]:
    """Rotates a context's key."""
    return Request("POST", f"/api/v1/contexts/{one(context)}/rotate", {})


def algorithms() -> Request[wire.AlgorithmsResponse]:
    """Lists the algorithms that this node supports."""
    return Request("GET", "/api/v1/algorithms", repeatable=True)


def fips() -> Request[wire.FIPSResponse]:
    """Returns the FIPS mode and cryptographic module status."""
    return Request("GET", "/api/v1/system/fips", repeatable=True)


def overview() -> Request[wire.Overview]:
    """Returns the appliance status and the caller's pending decisions."""
    return Request("GET", "/api/v1/overview", repeatable=True)


def plan_act(body: wire.ActRequest) -> Request[wire.ActPlan]:
    """Previews a destructive operation without performing it."""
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
    """Searches the audit logs of all nodes, newest records first."""
    return Request(
        "GET",
        "/api/v1/audit",
        query={"from": from_, "to": to, "request_id": request_id, "receipt": receipt, "subject": subject, "action": action, "context": context, "key_id": key_id, "result": result, "code": code, "changes": changes, "missed": missed, "limit": limit, "after": after},
        repeatable=True,
    )


def list_audit_holds(*, limit: Optional[int] = None, after: Optional[str] = None) -> Request[wire.AuditHoldsResponse]:
    """Lists legal holds on audit records."""
    return Request("GET", "/api/v1/audit/holds", query={"limit": limit, "after": after}, repeatable=True)


def set_audit_hold(body: wire.SetAuditHoldRequest) -> Request[wire.AuditHold]:
    """Places a legal hold on audit records."""
    return Request("POST", "/api/v1/audit/holds", body)


def release_audit_hold(hold: str) -> Request[dict[str, object]]:
    """Releases a legal hold."""
    return Request("DELETE", f"/api/v1/audit/holds/{one(hold)}")


def audit_usage(
    *,
    month: Optional[str] = None,
    tenants: Optional[bool] = None,
    limit: Optional[int] = None,
    after: Optional[str] = None,
) -> Request[wire.AuditUsageResponse]:
    """Returns monthly usage."""
    return Request(
        "GET",
        "/api/v1/audit/usage",
        query={"month": month, "tenants": tenants, "limit": limit, "after": after},
        repeatable=True,
    )


def prove_record(node: str, sequence: str, hash: str) -> Request[bytes]:
    """Returns an inclusion proof for an audit record."""
    return Request("GET", f"/api/v1/audit/proofs/{one(node)}/{one(sequence)}/{one(hash)}", repeatable=True, raw=True)


def audit_policy() -> Request[bytes]:
    """Returns the trust policy for verifying audit logs."""
    return Request("GET", "/api/v1/audit/policy", repeatable=True, raw=True)


def audit_file(*, node: Optional[str] = None, path: Optional[str] = None) -> Request[bytes]:
    """Returns a checkpoint or tile of a node's signed audit log."""
    return Request("GET", "/api/v1/audit/files", query={"node": node, "path": path}, repeatable=True, raw=True)


def audit_logs(*, from_: Optional[str] = None, to: Optional[str] = None) -> Request[wire.AuditLogsResponse]:
    """Maps a time range to sequence numbers in each node's audit log."""
    return Request("GET", "/api/v1/audit/logs", query={"from": from_, "to": to}, repeatable=True)


def audit_lines(
    *,
    node: Optional[str] = None,
    after: Optional[int] = None,
    last: Optional[int] = None,
) -> Request[bytes]:
    """Returns raw lines from a node's audit log."""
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
    """Lists the named keys that the caller may use."""
    return Request("GET", "/api/v1/keys", query={"limit": limit, "after": after, "prefix": prefix}, repeatable=True)


def create_key(body: wire.CreateKeyRequest) -> Request[wire.Key]:
    """Creates a named key."""
    return Request("POST", "/api/v1/keys", body)


def read_key(key: str) -> Request[wire.Key]:
    """Returns a named key's metadata."""
    return Request("GET", f"/api/v1/keys/{one(key)}", repeatable=True)


def public_key(key: str, *, version: Optional[int] = None) -> Request[wire.PublicKeyResponse]:
    """Returns the public key of a named key."""
    return Request("GET", f"/api/v1/keys/{one(key)}/public", query={"version": version}, repeatable=True)


def rotate_key(key: str) -> Request[wire.Key]:
    """Rotates a named key."""
    return Request("POST", f"/api/v1/keys/{one(key)}/rotate", {})


def disable_key(key: str) -> Request[wire.Key]:
    """Disables a named key."""
    return Request("POST", f"/api/v1/keys/{one(key)}/disable", {})


def enable_key(key: str) -> Request[wire.Key]:
    """Enables a disabled named key."""
    return Request("POST", f"/api/v1/keys/{one(key)}/enable", {})


def list_imports(*, limit: Optional[int] = None, after: Optional[str] = None) -> Request[wire.ImportsResponse]:
    """Lists pending key imports."""
    return Request("GET", "/api/v1/key-imports", query={"limit": limit, "after": after}, repeatable=True)


def create_import(body: wire.CreateImportRequest) -> Request[wire.ImportResponse]:
    """Creates a single-use key pair for importing a key."""
    return Request("POST", "/api/v1/key-imports", body)


def drop_import(import_: str) -> Request[dict[str, object]]:
    """Cancels a pending key import."""
    return Request("DELETE", f"/api/v1/key-imports/{one(import_)}")


def import_key(import_: str, body: wire.ImportKeyRequest) -> Request[wire.Key]:
    """Imports a wrapped key."""
    return Request("POST", f"/api/v1/key-imports/{one(import_)}", body)


def import_legacy(body: wire.LegacyImportRequest) -> Request[wire.LegacyImportResponse]:
    """Imports key versions from an upstream CryptoServe deployment."""
    return Request("POST", "/api/v1/legacy-imports", body)


def list_legacy_imports() -> Request[wire.LegacyImportsResponse]:
    """Lists imported upstream deployments and their key usage."""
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
    """Creates a tenant and invites its first owner."""
    return Request("POST", "/api/v1/tenants", body)


def delete_tenant(tenant: str, body: wire.DeleteTenantRequest) -> Request[Union[wire.Tenant, wire.Approval]]:
    """Disables a tenant and schedules its deletion."""
    return Request("DELETE", f"/api/v1/tenants/{one(tenant)}", body)


def invite_owner(tenant: str, body: wire.InviteOwnerRequest) -> Request[wire.InvitedTenant]:
    """Reissues the invitation for a tenant's first owner."""
    return Request("POST", f"/api/v1/tenants/{one(tenant)}/invite", body)


def disable_tenant(tenant: str) -> Request[wire.Tenant]:
    """Disables a tenant, blocking all of its users and applications."""
    return Request("POST", f"/api/v1/tenants/{one(tenant)}/disable", {})


def enable_tenant(tenant: str) -> Request[wire.Tenant]:
    """Enables a disabled tenant."""
    return Request("POST", f"/api/v1/tenants/{one(tenant)}/enable", {})


def restore_tenant(tenant: str) -> Request[wire.Tenant]:
    """Cancels a tenant's scheduled deletion."""
    return Request("POST", f"/api/v1/tenants/{one(tenant)}/restore", {})


def list_applications(
    *,
    limit: Optional[int] = None,
    after: Optional[str] = None,
    prefix: Optional[str] = None,
) -> Request[wire.ApplicationsResponse]:
    """Lists the tenant's applications."""
    return Request(
        "GET",
        "/api/v1/applications",
        query={"limit": limit, "after": after, "prefix": prefix},
        repeatable=True,
    )


def create_application(body: wire.CreateApplicationRequest) -> Request[wire.IssuedApplication]:
    """Creates an application."""
    return Request("POST", "/api/v1/applications", body)


def register_application(body: wire.RegisterRequest) -> Request[wire.RegisterResponse]:
    """Registers an application for the current user."""
    return Request("POST", "/api/v1/applications/sdk/register", body)


def read_application(application: str) -> Request[wire.Application]:
    """Returns an application."""
    return Request("GET", f"/api/v1/applications/{one(application)}", repeatable=True)


def change_application(application: str, body: wire.ChangeApplicationRequest) -> Request[wire.Application]:
    """Replaces an application's grants and metadata."""
    return Request("PUT", f"/api/v1/applications/{one(application)}", body)


def delete_application(application: str) -> Request[dict[str, object]]:
    """Deletes an application and its tokens."""
    return Request("DELETE", f"/api/v1/applications/{one(application)}", {})


def disable_application(application: str) -> Request[wire.Application]:
    """Disables an application."""
    return Request("POST", f"/api/v1/applications/{one(application)}/disable", {})


def enable_application(application: str) -> Request[wire.Application]:
    """Enables a disabled application."""
    return Request("POST", f"/api/v1/applications/{one(application)}/enable", {})


def application_tokens(application: str) -> Request[wire.TokensResponse]:
    """Returns an application's token metadata."""
    return Request("GET", f"/api/v1/applications/{one(application)}/tokens", repeatable=True)


def rotate_tokens(application: str, body: wire.ApplicationKey) -> Request[wire.IssuedApplication]:
    """Rotates an application's signing key, invalidating all of its tokens."""
    return Request("POST", f"/api/v1/applications/{one(application)}/tokens/rotate", body)


def revoke_tokens(application: str) -> Request[dict[str, object]]:
    """Revokes all tokens of an application."""
    return Request("POST", f"/api/v1/applications/{one(application)}/tokens/revoke", {})


def verify_token(body: wire.TokenVerifyRequest) -> Request[wire.TokenVerifyResponse]:
    """Verifies an access token."""
    return Request("POST", "/api/v1/auth/verify", body)


def revoke_token(body: wire.TokenRevokeRequest) -> Request[dict[str, object]]:
    """Revokes a token."""
    return Request("POST", "/api/v1/auth/revoke", body, authenticated=False)


def contain_application(body: wire.ApplicationIncident) -> Request[wire.IncidentPlan]:
    """Revokes an application's tokens after a token is stolen."""
    return Request("POST", "/api/v1/incidents/application", body)


def contain_person(body: wire.PersonIncident) -> Request[wire.IncidentPlan]:
    """Revokes a user's credentials after device loss or offboarding."""
    return Request("POST", "/api/v1/incidents/person", body)


def contain_node(body: wire.NodeIncident) -> Request[wire.IncidentPlan]:
    """Removes a compromised node."""
    return Request("POST", "/api/v1/incidents/node", body)


def contain_recovered(body: wire.RecoveryIncident) -> Request[wire.IncidentPlan]:
    """Disables a user added by an unauthorized access recovery."""
    return Request("POST", "/api/v1/incidents/recovery", body)


def login(body: wire.LoginRequest) -> Request[wire.SessionResponse]:
    """Signs in with a password."""
    return Request("POST", "/api/v1/auth/login", body, authenticated=False)


def begin_passkey_sign_in(body: wire.BeginPasskeySignInRequest) -> Request[wire.PasskeyCeremony]:
    """Starts a passkey sign-in."""
    return Request("POST", "/api/v1/auth/passkey/begin", body, authenticated=False)


def sign_in_with_passkey(body: wire.PasskeyAnswer) -> Request[wire.SessionResponse]:
    """Signs in with a passkey."""
    return Request("POST", "/api/v1/auth/passkey", body, authenticated=False)


def logout() -> Request[dict[str, object]]:
    """Signs out of the current session."""
    return Request("POST", "/api/v1/auth/logout", {})


def accept_invitation(body: wire.AcceptInvitationRequest) -> Request[wire.SessionResponse]:
    """Accepts an invitation and creates the user."""
    return Request("POST", "/api/v1/auth/invitations/accept", body, authenticated=False)


def providers() -> Request[wire.ProvidersResponse]:
    """Lists the identity providers."""
    return Request("GET", "/api/v1/auth/providers", authenticated=False, repeatable=True)


def create_device(body: wire.DeviceRequest) -> Request[wire.DeviceResponse]:
    """Starts a device login (RFC 8628)."""
    return Request("POST", "/api/v1/auth/device", body, authenticated=False)


def redeem_device(body: wire.DeviceTokenRequest) -> Request[wire.SessionResponse]:
    """Exchanges an approved device code for a session."""
    return Request("POST", "/api/v1/auth/device/token", body, authenticated=False)


def decide_device(body: wire.DecideDeviceRequest) -> Request[wire.Device]:
    """Approves or denies a pending device login."""
    return Request("POST", "/api/v1/auth/device/decide", body)


def read_device(code: str) -> Request[wire.Device]:
    """Returns the pending device login for a user code."""
    return Request("GET", f"/api/v1/device-requests/{one(code)}", repeatable=True)


def who_am_i() -> Request[wire.WhoAmIResponse]:
    """Returns the signed-in user and their permissions."""
    return Request("GET", "/api/v1/session", repeatable=True)


def list_passkeys(*, limit: Optional[int] = None, after: Optional[str] = None) -> Request[wire.PasskeysResponse]:
    """Lists the user's own passkeys."""
    return Request("GET", "/api/v1/passkeys", query={"limit": limit, "after": after}, repeatable=True)


def add_passkey(body: wire.AddPasskeyRequest) -> Request[wire.Passkey]:
    """Completes passkey registration."""
    return Request("POST", "/api/v1/passkeys", body)


def begin_passkey(body: wire.BeginPasskeyRequest) -> Request[wire.PasskeyCeremony]:
    """Starts passkey registration."""
    return Request("POST", "/api/v1/passkeys/begin", body)


def remove_passkey(passkey: str) -> Request[dict[str, object]]:
    """Removes one of the user's own passkeys."""
    return Request("DELETE", f"/api/v1/passkeys/{one(passkey)}")


def remove_passkeys(user: str) -> Request[dict[str, object]]:
    """Removes all of a user's passkeys."""
    return Request("POST", f"/api/v1/users/{one(user)}/remove-passkeys", {})


def list_sessions(*, limit: Optional[int] = None, after: Optional[str] = None) -> Request[wire.SessionsResponse]:
    """Lists the user's own sessions."""
    return Request("GET", "/api/v1/sessions", query={"limit": limit, "after": after}, repeatable=True)


def end_session(session: str) -> Request[dict[str, object]]:
    """Revokes one of the user's own sessions."""
    return Request("DELETE", f"/api/v1/sessions/{one(session)}")


def change_password(body: wire.ChangePasswordRequest) -> Request[dict[str, object]]:
    """Changes the user's own password."""
    return Request("PUT", "/api/v1/account/password", body)


def list_roles() -> Request[wire.RolesResponse]:
    """Lists the roles and their actions."""
    return Request("GET", "/api/v1/roles", repeatable=True)


def list_users(
    *,
    limit: Optional[int] = None,
    after: Optional[str] = None,
    prefix: Optional[str] = None,
) -> Request[wire.UsersResponse]:
    """Lists the tenant's users."""
    return Request("GET", "/api/v1/users", query={"limit": limit, "after": after, "prefix": prefix}, repeatable=True)


def create_user(body: wire.CreateUserRequest) -> Request[wire.User]:
    """Creates a user."""
    return Request("POST", "/api/v1/users", body)


def read_user(user: str) -> Request[wire.User]:
    """Returns a user."""
    return Request("GET", f"/api/v1/users/{one(user)}", repeatable=True)


def delete_user(user: str) -> Request[dict[str, object]]:
    """Deletes a user and their sessions."""
    return Request("DELETE", f"/api/v1/users/{one(user)}")


def set_user_roles(user: str, body: wire.RolesRequest) -> Request[wire.User]:
    """Replaces a user's roles."""
    return Request("PUT", f"/api/v1/users/{one(user)}/roles", body)


def disable_user(user: str) -> Request[wire.User]:
    """Disables a user and revokes their sessions."""
    return Request("POST", f"/api/v1/users/{one(user)}/disable", {})


def enable_user(user: str) -> Request[wire.User]:
    """Enables a disabled user."""
    return Request("POST", f"/api/v1/users/{one(user)}/enable", {})


def reset_password(user: str, body: wire.PasswordRequest) -> Request[dict[str, object]]:
    """Resets another user's password and revokes their sessions."""
    return Request("POST", f"/api/v1/users/{one(user)}/password", body)


def end_user_sessions(user: str) -> Request[dict[str, object]]:
    """Revokes all of a user's sessions."""
    return Request("POST", f"/api/v1/users/{one(user)}/end-sessions", {})


def list_invitations(*, limit: Optional[int] = None, after: Optional[str] = None) -> Request[wire.InvitationsResponse]:
    """Lists pending user invitations."""
    return Request("GET", "/api/v1/invitations", query={"limit": limit, "after": after}, repeatable=True)


def create_invitation(body: wire.CreateInvitationRequest) -> Request[wire.InvitationResponse]:
    """Creates a user invitation."""
    return Request("POST", "/api/v1/invitations", body)


def drop_invitation(invitation: str) -> Request[dict[str, object]]:
    """Revokes a user invitation."""
    return Request("DELETE", f"/api/v1/invitations/{one(invitation)}")


def read_context(context: str) -> Request[wire.ContextDetail]:
    """Returns a context and the requirements derived from its classification."""
    return Request("GET", f"/api/v1/contexts/{one(context)}", repeatable=True)


def change_context(context: str, body: wire.ChangeContextRequest) -> Request[wire.ContextDetail]:
    """Replaces a context's configuration."""
    return Request("PUT", f"/api/v1/contexts/{one(context)}", body)


def delete_context(context: str) -> Request[dict[str, object]]:
    """Deletes an empty context."""
    return Request("DELETE", f"/api/v1/contexts/{one(context)}")


def disable_context(context: str) -> Request[wire.ContextDetail]:
    """Disables a context."""
    return Request("POST", f"/api/v1/contexts/{one(context)}/disable", {})


def enable_context(context: str) -> Request[wire.ContextDetail]:
    """Enables a disabled context."""
    return Request("POST", f"/api/v1/contexts/{one(context)}/enable", {})


def explain_context(body: wire.ExplainRequest) -> Request[wire.ExplainResponse]:
    """Resolves a data classification without creating a context."""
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
    """Creates a policy."""
    return Request("POST", "/api/v1/policies", body)


def replay_policy(body: wire.PolicyReplayRequest) -> Request[wire.PolicyReplayResponse]:
    """Replays audited requests against a draft policy."""
    return Request("POST", "/api/v1/policies/replay", body, repeatable=True)


def test_policy(body: wire.PolicyTestRequest) -> Request[wire.PolicyTestResponse]:
    """Evaluates policies for a hypothetical operation."""
    return Request("POST", "/api/v1/policies/test", body)


def read_policy(policy: str) -> Request[wire.Policy]:
    """Returns a policy."""
    return Request("GET", f"/api/v1/policies/{one(policy)}", repeatable=True)


def change_policy(policy: str, body: wire.PolicySpec) -> Request[wire.Policy]:
    """Replaces a policy."""
    return Request("PUT", f"/api/v1/policies/{one(policy)}", body)


def delete_policy(policy: str) -> Request[dict[str, object]]:
    """Deletes a policy."""
    return Request("DELETE", f"/api/v1/policies/{one(policy)}")


def policy_defaults() -> Request[wire.PoliciesResponse]:
    """Lists the built-in policy templates."""
    return Request("GET", "/api/v1/policy-defaults", repeatable=True)


def context_versions(
    context: str,
    *,
    limit: Optional[int] = None,
    after: Optional[str] = None,
) -> Request[wire.VersionsResponse]:
    """Lists a context's key versions."""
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
    """Lists a named key's versions and their usage."""
    return Request("GET", f"/api/v1/keys/{one(key)}/versions", query={"limit": limit, "after": after}, repeatable=True)


def key_usage(
    *,
    context: Optional[str] = None,
    limit: Optional[int] = None,
    after: Optional[str] = None,
) -> Request[wire.VersionsResponse]:
    """Lists superseded key versions that are still in use."""
    return Request(
        "GET",
        "/api/v1/key-usage",
        query={"context": context, "limit": limit, "after": after},
        repeatable=True,
    )


def read_version(version: str) -> Request[wire.VersionRecord]:
    """Returns a key version by ID."""
    return Request("GET", f"/api/v1/key-versions/{one(version)}", repeatable=True)


def suspend_version(version: str, body: wire.VersionChangeRequest) -> Request[wire.VersionRecord]:
    """Suspends a key version, blocking all use."""
    return Request("POST", f"/api/v1/key-versions/{one(version)}/suspend", body)


def resume_version(version: str, body: wire.VersionChangeRequest) -> Request[wire.VersionRecord]:
    """Resumes a suspended key version."""
    return Request("POST", f"/api/v1/key-versions/{one(version)}/resume", body)


def deactivate_version(version: str, body: wire.VersionChangeRequest) -> Request[wire.VersionRecord]:
    """Deactivates a key version."""
    return Request("POST", f"/api/v1/key-versions/{one(version)}/deactivate", body)


def compromise_version(version: str, body: wire.CompromiseRequest) -> Request[wire.VersionRecord]:
    """Permanently marks a key version as compromised."""
    return Request("POST", f"/api/v1/key-versions/{one(version)}/compromise", body)


def destroy_version(version: str, body: wire.DestroyRequest) -> Request[Union[wire.DestroyResponse, wire.Approval]]:
    """Schedules the destruction of a key version."""
    return Request("POST", f"/api/v1/key-versions/{one(version)}/destroy", body)


def cancel_destruction(version: str, body: wire.VersionChangeRequest) -> Request[wire.VersionRecord]:
    """Cancels the scheduled destruction of a key version."""
    return Request("POST", f"/api/v1/key-versions/{one(version)}/cancel-destroy", body)


def set_context_minimum(context: str, body: wire.MinimumVersion) -> Request[wire.MinimumVersion]:
    """Sets a context's minimum key version."""
    return Request("PUT", f"/api/v1/contexts/{one(context)}/minimum-version", body)


def set_key_minimum(key: str, body: wire.MinimumVersion) -> Request[wire.MinimumVersion]:
    """Sets a named key's minimum version."""
    return Request("PUT", f"/api/v1/keys/{one(key)}/minimum-version", body)


def set_key_rotation(key: str, body: wire.KeyRotation) -> Request[wire.KeyRotation]:
    """Sets a named key's automatic rotation period."""
    return Request("PUT", f"/api/v1/keys/{one(key)}/rotation", body)


def read_settings() -> Request[wire.Settings]:
    """Returns the tenant's settings."""
    return Request("GET", "/api/v1/settings", repeatable=True)


def change_settings(body: wire.ChangeSettingsRequest) -> Request[Union[wire.Settings, wire.Approval]]:
    """Replaces the tenant's settings."""
    return Request("PUT", "/api/v1/settings", body)


def list_approvals(*, limit: Optional[int] = None, after: Optional[str] = None) -> Request[wire.ApprovalsResponse]:
    """Lists pending and completed approval requests."""
    return Request("GET", "/api/v1/approvals", query={"limit": limit, "after": after}, repeatable=True)


def read_approval(approval: str) -> Request[wire.Approval]:
    """Returns an approval request."""
    return Request("GET", f"/api/v1/approvals/{one(approval)}", repeatable=True)


def approve(approval: str, body: wire.DecisionRequest) -> Request[wire.Approval]:
    """Approves another user's request."""
    return Request("POST", f"/api/v1/approvals/{one(approval)}/approve", body)


def reject(approval: str, body: wire.DecisionRequest) -> Request[wire.Approval]:
    """Rejects another user's request."""
    return Request("POST", f"/api/v1/approvals/{one(approval)}/reject", body)


def cancel_approval(approval: str) -> Request[wire.Approval]:
    """Cancels the caller's own approval request."""
    return Request("POST", f"/api/v1/approvals/{one(approval)}/cancel", {})


def cluster() -> Request[wire.Cluster]:
    """Returns the status of the cluster and its nodes."""
    return Request("GET", "/api/v1/cluster", repeatable=True)


def invite_member(body: wire.InviteMemberRequest) -> Request[wire.InvitedMember]:
    """Creates a single-use invitation for a node to join."""
    return Request("POST", "/api/v1/cluster/invitations", body)


def list_join_invitations(
    *,
    limit: Optional[int] = None,
    after: Optional[str] = None,
) -> Request[wire.JoinInvitationsResponse]:
    """Lists pending join invitations."""
    return Request("GET", "/api/v1/cluster/invitations", query={"limit": limit, "after": after}, repeatable=True)


def drop_join_invitation(invitation: str) -> Request[dict[str, object]]:
    """Revokes a join invitation."""
    return Request("DELETE", f"/api/v1/cluster/invitations/{one(invitation)}")


def list_joins(*, limit: Optional[int] = None, after: Optional[str] = None) -> Request[wire.JoinsResponse]:
    """Lists join requests."""
    return Request("GET", "/api/v1/cluster/joins", query={"limit": limit, "after": after}, repeatable=True)


def approve_join(join: str, body: wire.ApproveJoinRequest) -> Request[wire.Join]:
    """Approves a join request."""
    return Request("POST", f"/api/v1/cluster/joins/{one(join)}/approve", body)


def deny_join(join: str) -> Request[wire.Join]:
    """Denies a join request."""
    return Request("POST", f"/api/v1/cluster/joins/{one(join)}/deny", {})


def remove_member(member: str, body: wire.RemoveMemberRequest) -> Request[wire.ClusterMember]:
    """Permanently removes a node."""
    return Request("DELETE", f"/api/v1/cluster/members/{one(member)}", body)


def confirm_clock() -> Request[dict[str, object]]:
    """Confirms that the node's clock is correct."""
    return Request("POST", "/api/v1/cluster/confirm-clock", {})


def transfer_leadership(body: wire.TransferRequest) -> Request[dict[str, object]]:
    """Transfers leadership to another node."""
    return Request("POST", "/api/v1/cluster/transfer", body)


def seal(body: wire.SealRequest) -> Request[wire.SealResponse]:
    """Seals nodes by logging out of their HSMs and zeroizing all keys in memory."""
    return Request("POST", "/api/v1/cluster/seal", body)


def shutdown_cluster() -> Request[wire.ShutdownResponse]:
    """Stops all nodes so that any quorum can restart."""
    return Request("POST", "/api/v1/cluster/shutdown", {})


def upgrade_node(body: wire.UpgradeNodeRequest) -> Request[wire.UpgradedNode]:
    """Restarts a node into the version installed on its host."""
    return Request("POST", "/api/v1/cluster/upgrade", body)


def cluster_digest() -> Request[wire.ClusterDigest]:
    """Compares the state digests of all nodes."""
    return Request("GET", "/api/v1/cluster/digest", repeatable=True)


def finalise_version(body: wire.FinaliseRequest) -> Request[wire.FinaliseResponse]:
    """Finalizes a cluster protocol version."""
    return Request("POST", "/api/v1/cluster/finalise", body)


def rotate_ca(body: wire.RotateCARequest) -> Request[wire.RotateCAResponse]:
    """Creates or activates a new CA for API certificates."""
    return Request("POST", "/api/v1/cluster/ca", body)


def list_master_keys() -> Request[wire.MasterKeys]:
    """Lists master key generations, the nodes that hold them and their dependents."""
    return Request("GET", "/api/v1/cluster/master-keys", repeatable=True)


def rotate_master_key(body: wire.RotateMasterKeyRequest) -> Request[wire.MasterKeys]:
    """Starts a master key rotation."""
    return Request("POST", "/api/v1/cluster/master-keys", body)


def cancel_rotation() -> Request[wire.MasterKeys]:
    """Cancels the master key rotation in progress."""
    return Request("POST", "/api/v1/cluster/master-keys/cancel", {})


def retire_master_key(generation: str, body: wire.RetireMasterKeyRequest) -> Request[wire.MasterKeys]:
    """Deletes an unused master key generation from every HSM."""
    return Request("DELETE", f"/api/v1/cluster/master-keys/{one(generation)}", body)


def list_backups() -> Request[wire.Backups]:
    """Lists the backups in the node's targets and recent backup runs."""
    return Request("GET", "/api/v1/backups", repeatable=True)


def create_backup(body: wire.CreateBackupRequest) -> Request[wire.BackupRun]:
    """Backs up the replicated state to a target."""
    return Request("POST", "/api/v1/backups", body)


def read_backup(backup: str) -> Request[bytes]:
    """Downloads a backup file."""
    return Request("GET", f"/api/v1/backups/{one(backup)}", repeatable=True, raw=True)


def rehearse_backup(backup: str, body: wire.RehearseBackupRequest) -> Request[wire.BackupReport]:
    """Rehearses a restore without changing anything."""
    return Request("POST", f"/api/v1/backups/{one(backup)}/rehearse", body)


def restore_backup(backup: str, body: wire.RestoreBackupRequest) -> Request[wire.BackupReport]:
    """Replaces the replicated state with a backup."""
    return Request("POST", f"/api/v1/backups/{one(backup)}/restore", body)


def read_backup_schedule() -> Request[wire.BackupSchedule]:
    """Returns the backup schedule."""
    return Request("GET", "/api/v1/backup-schedule", repeatable=True)


def set_backup_schedule(body: wire.BackupSchedule) -> Request[wire.BackupSchedule]:
    """Sets the backup schedule and retention."""
    return Request("PUT", "/api/v1/backup-schedule", body)


def live() -> Request[wire.Health]:
    """Reports whether the process is alive."""
    return Request("GET", "/health/live", authenticated=False, repeatable=True)


def ready() -> Request[wire.Health]:
    """Reports whether the node is ready for requests."""
    return Request("GET", "/health/ready", authenticated=False, repeatable=True)


def state() -> Request[wire.State]:
    """Returns the node's state, with reasons and next steps."""
    return Request("GET", "/health/state", authenticated=False, repeatable=True)


def openapi() -> Request[bytes]:
    """Returns this OpenAPI document."""
    return Request("GET", "/openapi.yaml", authenticated=False, repeatable=True, raw=True)
