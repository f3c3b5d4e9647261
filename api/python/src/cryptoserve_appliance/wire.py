"""What the API takes and gives. Made by generate.py from openapi.yaml: change that."""

from __future__ import annotations

from typing import TYPE_CHECKING, TypedDict

if TYPE_CHECKING:
    from typing_extensions import NotRequired


class EncryptRequest(TypedDict):
    plaintext: str
    context: str
    associated_data: NotRequired[str]
    usage: NotRequired[str]
    algorithm: NotRequired[str]


class EncryptResponse(TypedDict):
    ciphertext: str
    algorithm: str
    key_id: str
    format: int
    warnings: list[str]


class DecryptRequest(TypedDict):
    ciphertext: str
    context: str
    associated_data: NotRequired[str]


class DecryptResponse(TypedDict):
    plaintext: str
    key_id: str
    rewrap: bool


class RefreshRequest(TypedDict):
    refresh_token: str


class RefreshResponse(TypedDict):
    access_token: str
    token_type: str
    expires_at: str
    refresh_token: str
    refresh_expires_at: str


class Context(TypedDict):
    name: str
    description: str
    algorithm: str
    format: int
    derivation: str
    status: str
    key_id: str
    version: int
    created_at: str
    algorithm_policy: AlgorithmPolicy
    layers: NotRequired[Layers]
    rotation_days: int
    rotate_after: int
    self_service: bool
    consistency: str
    client_key_seconds: NotRequired[int]
    minimum_version: NotRequired[int]
    revision: int
    warnings: NotRequired[list[str]]


class AlgorithmPolicy(TypedDict):
    enforcement: NotRequired[str]
    allowed_algorithms: NotRequired[list[str]]
    minimum_bits: NotRequired[int]
    require_quantum_safe: NotRequired[bool]
    allowed_ciphers: NotRequired[list[str]]
    allowed_modes: NotRequired[list[str]]


class CreateContextRequest(TypedDict):
    name: str
    description: NotRequired[str]
    algorithm: NotRequired[str]
    format: NotRequired[int]
    derivation: NotRequired[str]
    algorithm_policy: NotRequired[AlgorithmPolicy]
    layers: NotRequired[Layers]
    rotation_days: NotRequired[int]
    rotate_after: NotRequired[int]
    self_service: NotRequired[bool]
    consistency: NotRequired[str]
    client_key_seconds: NotRequired[int]


class ContextsResponse(TypedDict):
    contexts: list[Context]
    next: NotRequired[str]


class RotateResponse(TypedDict):
    context: str
    key_id: str
    version: int
    previous_key_id: str


class BatchEncryptRequestItems(TypedDict):
    reference: NotRequired[str]
    id: NotRequired[str]
    plaintext: str
    associated_data: NotRequired[str]


class BatchEncryptRequest(TypedDict):
    context: str
    usage: NotRequired[str]
    algorithm: NotRequired[str]
    items: list[BatchEncryptRequestItems]


class BatchEncryptResponseResults(TypedDict):
    reference: NotRequired[str]
    id: NotRequired[str]
    ciphertext: NotRequired[str]
    algorithm: NotRequired[str]
    key_id: NotRequired[str]
    format: NotRequired[int]
    error: NotRequired[ItemError]


class BatchEncryptResponse(TypedDict):
    results: list[BatchEncryptResponseResults]
    succeeded: int
    failed: int
    warnings: list[str]


class ItemError(TypedDict):
    code: str
    detail: str


class BatchDecryptRequestItems(TypedDict):
    reference: NotRequired[str]
    id: NotRequired[str]
    ciphertext: str
    associated_data: NotRequired[str]


class BatchDecryptRequest(TypedDict):
    context: str
    items: list[BatchDecryptRequestItems]


class BatchDecryptResponseResults(TypedDict):
    reference: NotRequired[str]
    id: NotRequired[str]
    plaintext: NotRequired[str]
    key_id: NotRequired[str]
    rewrap: NotRequired[bool]
    error: NotRequired[ItemError]


class BatchDecryptResponse(TypedDict):
    results: list[BatchDecryptResponseResults]
    succeeded: int
    failed: int


class DataKeyRequest(TypedDict):
    context: str
    associated_data: NotRequired[str]
    bytes: NotRequired[int]


class DataKeyResponse(TypedDict):
    plaintext: str
    ciphertext: str
    algorithm: str
    key_id: str
    format: int
    warnings: list[str]


class WrappedDataKeyResponse(TypedDict):
    ciphertext: str
    algorithm: str
    key_id: str
    format: int
    warnings: list[str]


class MessageKeyRequest(TypedDict):
    context: str
    messages: NotRequired[int]


class OpenMessageKeyRequest(TypedDict):
    context: str
    head: str
    messages: NotRequired[int]


class MessageKeyResponse(TypedDict):
    head: NotRequired[str]
    key: str
    algorithm: str
    key_id: str
    messages: int
    seconds: int
    rewrap: NotRequired[bool]
    warnings: list[str]


class SignRequest(TypedDict):
    key: NotRequired[str]
    key_id: NotRequired[str]
    message: str
    prehashed: NotRequired[bool]
    hash: NotRequired[str]
    signature_format: NotRequired[str]
    signature_context: NotRequired[str]


class SignResponse(TypedDict):
    signature: NotRequired[str]
    jws: NotRequired[str]
    key_id: str
    version: int
    algorithm: str
    warnings: list[str]


class VerifyRequest(TypedDict):
    key: NotRequired[str]
    message: str
    prehashed: NotRequired[bool]
    hash: NotRequired[str]
    signature_format: NotRequired[str]
    signature_context: NotRequired[str]
    signature: NotRequired[str]
    jws: NotRequired[str]
    key_id: NotRequired[str]


class VerifyResponse(TypedDict):
    valid: bool
    key_id: NotRequired[str]
    algorithm: str
    warnings: list[str]


class MACRequest(TypedDict):
    key: str
    message: str
    customization: NotRequired[str]
    output_bytes: NotRequired[int]


class MACResponse(TypedDict):
    mac: str
    key_id: str
    version: int
    algorithm: str
    warnings: list[str]


class MACVerifyRequest(TypedDict):
    key: str
    message: str
    customization: NotRequired[str]
    output_bytes: NotRequired[int]
    mac: str
    key_id: NotRequired[str]


class EncapsulateRequest(TypedDict):
    key: str


class EncapsulateResponse(TypedDict):
    ciphertext: str
    shared_secret: str
    key_id: str
    algorithm: str
    warnings: list[str]


class DecapsulateRequest(TypedDict):
    key: str
    key_id: NotRequired[str]
    ciphertext: str


class DecapsulateResponse(TypedDict):
    shared_secret: str
    key_id: str
    algorithm: str
    warnings: list[str]


class AgreeRequest(TypedDict):
    key: str
    key_id: NotRequired[str]
    peer_public_key: NotRequired[str]
    peer_public_key_pem: NotRequired[str]
    salt: NotRequired[str]
    info: NotRequired[str]
    bytes: NotRequired[int]


class AgreeResponse(TypedDict):
    derived_key: str
    key_id: str
    algorithm: str
    warnings: list[str]


class KeyEncryptRequest(TypedDict):
    key: str
    plaintext: str
    info: NotRequired[str]
    associated_data: NotRequired[str]


class KeyEncryptResponse(TypedDict):
    ciphertext: str
    key_id: str
    algorithm: str
    warnings: list[str]


class KeyDecryptRequest(TypedDict):
    key: str
    key_id: NotRequired[str]
    ciphertext: str
    info: NotRequired[str]
    associated_data: NotRequired[str]


class KeyDecryptResponse(TypedDict):
    plaintext: str
    key_id: str
    algorithm: str
    warnings: list[str]


class HashRequest(TypedDict):
    data: str
    algorithm: NotRequired[str]
    output_bytes: NotRequired[int]


class HashResponse(TypedDict):
    digest: str
    hex: str
    algorithm: str
    warnings: list[str]


class KDFRequestCost(TypedDict):
    iterations: NotRequired[int]
    memory_kib: NotRequired[int]
    time: NotRequired[int]
    parallelism: NotRequired[int]
    n: NotRequired[int]
    r: NotRequired[int]
    p: NotRequired[int]


class KDFRequest(TypedDict):
    algorithm: str
    secret: str
    salt: NotRequired[str]
    info: NotRequired[str]
    label: NotRequired[str]
    context: NotRequired[str]
    output_bytes: int
    cost: NotRequired[KDFRequestCost]


class KDFResponse(TypedDict):
    key: str
    algorithm: str
    warnings: list[str]


class RandomRequest(TypedDict):
    bytes: int


class RandomResponse(TypedDict):
    random: str


class PasswordHashRequest(TypedDict):
    password: str
    algorithm: NotRequired[str]


class PasswordHashResponse(TypedDict):
    hash: str
    algorithm: str
    warnings: list[str]


class PasswordVerifyRequest(TypedDict):
    password: str
    hash: str


class PasswordVerifyResponse(TypedDict):
    valid: bool
    needs_rehash: bool
    algorithm: str
    warnings: list[str]


class CreateKeyRequest(TypedDict):
    name: str
    context: str
    algorithm: str
    purpose: NotRequired[str]
    protection: NotRequired[str]
    description: NotRequired[str]


class KeyFips(TypedDict):
    approved_algorithm: str
    runs_in: str
    validated_module: bool


class KeyVersions(TypedDict):
    key_id: str
    version: int
    state: str
    imported: bool
    created_at: str
    public_key: NotRequired[str]


class Key(TypedDict):
    name: str
    context: str
    description: str
    purpose: str
    algorithm: str
    protection: str
    status: str
    key_id: str
    created_at: str
    fips: KeyFips
    versions: list[KeyVersions]


class KeysResponse(TypedDict):
    keys: list[Key]
    next: NotRequired[str]


class PublicKeyResponse(TypedDict):
    key_id: str
    version: int
    algorithm: str
    public_key: str
    pem: NotRequired[str]
    jwk: NotRequired[dict[str, object]]


class CreateImportRequest(TypedDict):
    protection: NotRequired[str]


class ImportResponse(TypedDict):
    import_id: str
    protection: str
    public_key: str
    oaep_hash: str
    expires_at: str


class Import(TypedDict):
    import_id: str
    protection: str
    created_by: str
    created_at: str
    expires_at: str


class ImportsResponse(TypedDict):
    imports: list[Import]
    next: NotRequired[str]


class ImportKeyRequest(TypedDict):
    name: str
    context: str
    algorithm: str
    purpose: NotRequired[str]
    protection: NotRequired[str]
    description: NotRequired[str]
    wrapped_key: str
    public_key: NotRequired[str]


class LegacyImportRequestKeys(TypedDict):
    key_id: str
    context: str
    tenant: str
    version: int


class LegacyImportRequestHybridKeys(TypedDict):
    key_id: str
    context: str
    algorithm: str
    nonce: str
    encrypted_private_key: str
    wrap_info: NotRequired[str]


class LegacyImportRequest(TypedDict):
    import_id: NotRequired[str]
    wrapped_master: NotRequired[str]
    master: NotRequired[int]
    keys: NotRequired[list[LegacyImportRequestKeys]]
    hybrid_keys: NotRequired[list[LegacyImportRequestHybridKeys]]


class LegacyImportsResponseImportsContexts(TypedDict):
    context: str
    keys: int
    hybrid_keys: int
    opened: int
    last_opened_at: NotRequired[str]


class LegacyImportsResponseImports(TypedDict):
    master: int
    created_at: str
    destroy_at: NotRequired[str]
    contexts: list[LegacyImportsResponseImportsContexts]


class LegacyImportsResponse(TypedDict):
    imports: list[LegacyImportsResponseImports]


class LegacyImportResponse(TypedDict):
    master: int
    keys: int


Algorithm = TypedDict(
    "Algorithm",
    {
        "name": "str",
        "class": "str",
        "key_bits": "int",
        "security_bits": "int",
        "quantum_safe": "bool",
        "source": "str",
        "approved_algorithm": "str",
        "runs_in": "str",
        "validated_module": "bool",
        "token_keys": "bool",
        "protect": "bool",
        "process": "bool",
        "max_plaintext": "NotRequired[int]",
    },
)


class AlgorithmsResponse(TypedDict):
    algorithms: list[Algorithm]


class FIPSResponse(TypedDict):
    mode: str
    module: str
    module_enabled: bool
    module_enforced: bool
    validated_module: bool
    approved_algorithms: int
    algorithms: int
    approved_outside_module: list[str]
    token: str


class Health(TypedDict):
    status: str
    reason: NotRequired[str]


class State(TypedDict):
    state: str
    summary: NotRequired[str]
    reasons: list[Reason]
    version: str
    node: str
    cluster: str
    can_fail: NotRequired[int]
    audit_days_left: NotRequired[int]


class Reason(TypedDict):
    code: str
    detail: str
    next_step: str
    urgency: NotRequired[str]


class Overview(TypedDict):
    summary: str
    state: str
    reasons: list[Reason]
    waiting: list[Waiting]


class AuditResponseMissing(TypedDict):
    node: str
    reason: str


class AuditResponse(TypedDict):
    records: list[AuditRecord]
    searched_to: NotRequired[str]
    missing: list[AuditResponseMissing]
    since: NotRequired[str]
    absent: NotRequired[str]
    next: NotRequired[str]


SetAuditHoldRequest = TypedDict(
    "SetAuditHoldRequest",
    {
        "name": "str",
        "reason": "str",
        "from": "str",
        "to": "NotRequired[str]",
    },
)


AuditHold = TypedDict(
    "AuditHold",
    {
        "id": "str",
        "tenant": "str",
        "name": "str",
        "reason": "str",
        "from": "str",
        "to": "NotRequired[str]",
        "set_by": "str",
        "set_at": "str",
    },
)


class AuditHoldsResponse(TypedDict):
    holds: list[AuditHold]
    next: NotRequired[str]


class AuditUsageResponseMissing(TypedDict):
    node: str
    reason: str


class AuditUsageResponse(TypedDict):
    usage: list[AuditUsage]
    since: NotRequired[str]
    missing: list[AuditUsageResponseMissing]
    next: NotRequired[str]


class AuditUsage(TypedDict):
    month: str
    tenant: str
    tenant_name: NotRequired[str]
    subject: str
    name: NotRequired[str]
    action: str
    calls: int
    items: int
    refused: int


class AuditLogsResponseMissing(TypedDict):
    node: str
    reason: str


class AuditLogsResponse(TypedDict):
    logs: list[AuditLog]
    missing: list[AuditLogsResponseMissing]


class AuditLog(TypedDict):
    node: str
    first: int
    last: int


AuditRecord = TypedDict(
    "AuditRecord",
    {
        "v": "int",
        "seq": "int",
        "synced": "int",
        "prev": "str",
        "time": "str",
        "node": "str",
        "request_id": "NotRequired[str]",
        "tenant": "NotRequired[str]",
        "subject": "NotRequired[str]",
        "kind": "NotRequired[str]",
        "source": "NotRequired[str]",
        "user_agent": "NotRequired[str]",
        "action": "NotRequired[str]",
        "resource": "NotRequired[str]",
        "context": "NotRequired[str]",
        "key_id": "NotRequired[str]",
        "algorithm": "NotRequired[str]",
        "format": "NotRequired[int]",
        "in": "int",
        "out": "int",
        "items": "NotRequired[list[list[object]]]",
        "result": "str",
        "code": "NotRequired[str]",
        "cause": "NotRequired[str]",
        "policies": "NotRequired[str]",
        "latency_us": "int",
        "hash": "str",
    },
)


class Waiting(TypedDict):
    kind: str
    id: str
    what: str
    due: str
    next_step: str


class ProblemErrors(TypedDict):
    field: str
    detail: str


class Problem(TypedDict):
    type: str
    title: str
    status: int
    detail: NotRequired[str]
    instance: NotRequired[str]
    code: str
    plan: NotRequired[IncidentPlan]
    act_plan: NotRequired[ActPlan]
    request_id: str
    state: str
    retryable: bool
    errors: NotRequired[list[ProblemErrors]]


class ActRequest(TypedDict):
    act: str
    target: NotRequired[str]


class ActPlan(TypedDict):
    act: str
    target: NotRequired[str]
    name: str
    level: int
    effects: list[str]
    approvers: NotRequired[int]
    plan: str


class Tenant(TypedDict):
    id: str
    name: str
    status: str
    created_at: str
    delete_at: NotRequired[str]


class TenantsResponse(TypedDict):
    tenants: list[Tenant]
    next: NotRequired[str]


class CreateTenantRequest(TypedDict):
    name: str
    owner_email: NotRequired[str]


class InviteOwnerRequest(TypedDict):
    owner_email: NotRequired[str]


class InvitedTenant(TypedDict):
    tenant: Tenant
    invitation_id: str
    invitation_code: str
    invitation_expires_at: str


class DeleteTenantRequest(TypedDict):
    reason: NotRequired[str]
    wait_days: NotRequired[int]


class Application(TypedDict):
    id: str
    name: str
    team: str
    environment: str
    description: str
    status: str
    grants: list[Grant]
    key_id: str
    public_key: NotRequired[str]
    kept_here: bool
    certificate_key_sha256: NotRequired[str]
    created_by: str
    created_at: str
    tokens_revoked_at: NotRequired[str]


class Grant(TypedDict):
    context: str
    encrypt: NotRequired[bool]
    decrypt: NotRequired[bool]
    compromised: NotRequired[bool]
    budget: NotRequired[GrantBudget]


class ApplicationIncident(TypedDict):
    application: str
    disable: NotRequired[bool]
    plan: NotRequired[str]


class PersonIncident(TypedDict):
    user: str
    left: NotRequired[bool]
    revoke_applications: NotRequired[bool]
    hand_over_to: NotRequired[str]
    plan: NotRequired[str]


class NodeIncident(TypedDict):
    node: str
    force: NotRequired[bool]
    plan: NotRequired[str]


class RecoveryIncident(TypedDict):
    who: str
    plan: NotRequired[str]


class IncidentPlan(TypedDict):
    incident: str
    id: str
    name: str
    done: bool
    plan: str
    ends: list[IncidentItem]
    stays: list[IncidentItem]
    to_do: list[IncidentItem]


class IncidentItem(TypedDict):
    what: str
    count: NotRequired[int]
    things: NotRequired[list[str]]
    next: NotRequired[str]


class GrantBudget(TypedDict):
    records: NotRequired[int]
    bytes: NotRequired[int]
    seconds: NotRequired[int]


class ApplicationsResponse(TypedDict):
    applications: list[Application]
    next: NotRequired[str]


class ApplicationKey(TypedDict):
    public_key: NotRequired[str]
    client_certificate: NotRequired[str]
    proof: NotRequired[str]


class CreateApplicationRequest(TypedDict):
    name: str
    team: NotRequired[str]
    environment: NotRequired[str]
    description: NotRequired[str]
    grants: NotRequired[list[Grant]]
    public_key: NotRequired[str]
    client_certificate: NotRequired[str]
    proof: NotRequired[str]


class ChangeApplicationRequest(TypedDict):
    team: str
    description: str
    grants: list[Grant]
    previous_grants: NotRequired[list[Grant]]


class IssuedApplication(TypedDict):
    application: Application
    access_token: NotRequired[str]
    token_type: NotRequired[str]
    expires_at: NotRequired[str]
    refresh_token: NotRequired[str]
    refresh_expires_at: NotRequired[str]


class TokensResponseRefreshFamilies(TypedDict):
    created_at: str
    expires_at: str
    refreshed: int


class TokensResponse(TypedDict):
    algorithm: str
    key_id: str
    kept_here: bool
    access_seconds: int
    refresh_seconds: int
    refresh_families: list[TokensResponseRefreshFamilies]
    tokens_revoked_at: NotRequired[str]


class RegisterRequest(TypedDict):
    app_name: str
    team: NotRequired[str]
    environment: NotRequired[str]
    contexts: NotRequired[list[str]]
    description: NotRequired[str]


class RegisterResponse(TypedDict):
    app_id: str
    app_name: str
    environment: str
    access_token: str
    refresh_token: str
    contexts: list[str]
    is_new: bool
    message: str
    servers: NotRequired[list[str]]


class TokenVerifyRequest(TypedDict):
    access_token: str


class TokenVerifyResponse(TypedDict):
    valid: bool
    app_id: NotRequired[str]
    app_name: NotRequired[str]
    team: NotRequired[str]
    environment: NotRequired[str]
    contexts: NotRequired[list[str]]
    expires_at: NotRequired[str]


class TokenRevokeRequest(TypedDict):
    token: str


class LoginRequest(TypedDict):
    tenant: NotRequired[str]
    username: str
    password: str


class SessionResponse(TypedDict):
    token: str
    expires_at: str
    user: User
    passkey_needed: NotRequired[str]


class User(TypedDict):
    id: str
    name: str
    email: str
    display_name: str
    roles: list[str]
    status: str
    has_password: bool
    passkeys: NotRequired[int]
    issuer: str
    created_at: str


class UsersResponse(TypedDict):
    users: list[User]
    next: NotRequired[str]


class CreateUserRequest(TypedDict):
    name: str
    email: NotRequired[str]
    roles: list[str]
    password: NotRequired[str]


class RolesRequest(TypedDict):
    roles: list[str]


class PasswordRequest(TypedDict):
    password: str


class ChangePasswordRequest(TypedDict):
    current: str
    new: str


class Role(TypedDict):
    role: str
    actions: list[str]


class RolesResponse(TypedDict):
    roles: list[Role]


class BeginPasskeySignInRequest(TypedDict):
    confirm: NotRequired[bool]


class PasskeyCeremony(TypedDict):
    options: str
    state: str


class PasskeyAnswer(TypedDict):
    state: str
    answer: str


class BeginPasskeyRequest(TypedDict):
    password: NotRequired[str]


class AddPasskeyRequest(TypedDict):
    state: str
    answer: str
    name: str


class Passkey(TypedDict):
    id: str
    name: str
    site: str
    synced: bool
    created_at: str
    used_at: NotRequired[str]


class PasskeysResponse(TypedDict):
    passkeys: list[Passkey]
    next: NotRequired[str]


class Session(TypedDict):
    id: str
    provider: str
    source: str
    created_at: str
    last_seen_at: str
    expires_at: str
    current: bool
    passkey: NotRequired[str]


class SessionsResponse(TypedDict):
    sessions: list[Session]
    next: NotRequired[str]


class WhoAmIResponse(TypedDict):
    user: User
    tenant: str
    tenant_id: str
    session: Session
    actions: list[str]
    passkey_needed: NotRequired[str]
    passkey_address: NotRequired[str]


class CreateInvitationRequest(TypedDict):
    email: NotRequired[str]
    roles: list[str]


class Invitation(TypedDict):
    id: str
    email: str
    roles: list[str]
    created_by: str
    created_at: str
    expires_at: str


class InvitationResponse(TypedDict):
    id: str
    email: str
    roles: list[str]
    created_by: str
    created_at: str
    expires_at: str
    code: str


class InvitationsResponse(TypedDict):
    invitations: list[Invitation]
    next: NotRequired[str]


class AcceptInvitationRequest(TypedDict):
    code: str
    name: str
    password: str


class Provider(TypedDict):
    name: str
    preset: str
    display_name: str
    login_path: str


class ProvidersResponse(TypedDict):
    providers: list[Provider]
    passkey_address: NotRequired[str]


class DeviceRequest(TypedDict):
    client: NotRequired[str]


class DeviceResponse(TypedDict):
    device_code: str
    user_code: str
    verification_uri: str
    expires_in: int
    interval: int


class DeviceTokenRequest(TypedDict):
    device_code: str


class DecideDeviceRequest(TypedDict):
    user_code: str
    approve: bool


class Device(TypedDict):
    user_code: str
    client: str
    source: str
    state: str
    created_at: str
    expires_at: str


class LayersDataIdentity(TypedDict):
    category: str
    subcategory: NotRequired[str]
    sensitivity: str
    usage_context: NotRequired[str]
    pii: NotRequired[bool]
    phi: NotRequired[bool]
    pci: NotRequired[bool]
    notification_required: NotRequired[bool]
    examples: NotRequired[list[str]]


class LayersRegulatoryDataResidency(TypedDict):
    allowed_regions: NotRequired[list[str]]
    prohibited_regions: NotRequired[list[str]]


class LayersRegulatoryRetention(TypedDict):
    minimum_days: NotRequired[int]
    maximum_days: NotRequired[int]
    deletion_method: NotRequired[str]


class LayersRegulatory(TypedDict):
    frameworks: NotRequired[list[str]]
    data_residency: NotRequired[LayersRegulatoryDataResidency]
    retention: NotRequired[LayersRegulatoryRetention]
    cross_border_allowed: NotRequired[bool]


class LayersThreatModel(TypedDict):
    adversaries: NotRequired[list[str]]
    attack_vectors: NotRequired[list[str]]
    protection_lifetime_days: NotRequired[int]


class LayersAccessPatterns(TypedDict):
    frequency: NotRequired[str]
    operations_per_second: NotRequired[int]
    latency_requirement_ms: NotRequired[int]
    batch_operations: NotRequired[bool]
    search_required: NotRequired[bool]


class Layers(TypedDict):
    data_identity: NotRequired[LayersDataIdentity]
    regulatory: NotRequired[LayersRegulatory]
    threat_model: NotRequired[LayersThreatModel]
    access_patterns: NotRequired[LayersAccessPatterns]


class DerivedSuite(TypedDict):
    signing: str
    hash: str
    kdf: str
    mac: str


class DerivedDetailFactors(TypedDict):
    field: NotRequired[str]
    input: str
    consequence: str


class DerivedDetailAlternatives(TypedDict):
    algorithm: str
    why_not: str


class DerivedDetail(TypedDict):
    summary: str
    factors: list[DerivedDetailFactors]
    alternatives: list[DerivedDetailAlternatives]


class Derived(TypedDict):
    minimum_security_bits: int
    quantum_resistant: bool
    rotation_days: int
    algorithm: str
    audit_level: str
    hardware_acceleration: bool
    suite: DerivedSuite
    rationale: list[str]
    detail: DerivedDetail


class ContextDetailVersions(TypedDict):
    key_id: str
    version: int
    state: str
    algorithm: str
    created_at: str


class ContextDetail(TypedDict):
    name: str
    description: str
    algorithm: str
    format: int
    derivation: str
    status: str
    key_id: str
    version: int
    created_at: str
    algorithm_policy: AlgorithmPolicy
    layers: NotRequired[Layers]
    rotation_days: int
    rotate_after: int
    self_service: bool
    consistency: str
    client_key_seconds: NotRequired[int]
    minimum_version: NotRequired[int]
    revision: int
    warnings: NotRequired[list[str]]
    derived: NotRequired[Derived]
    versions: list[ContextDetailVersions]
    grants: NotRequired[int]


class ChangeContextRequest(TypedDict):
    revision: int
    description: NotRequired[str]
    algorithm: NotRequired[str]
    format: NotRequired[int]
    algorithm_policy: NotRequired[AlgorithmPolicy]
    layers: NotRequired[Layers]
    rotation_days: NotRequired[int]
    rotate_after: NotRequired[int]
    self_service: NotRequired[bool]
    consistency: NotRequired[str]
    client_key_seconds: NotRequired[int]


class ExplainRequest(TypedDict):
    layers: Layers


class ExplainResponse(TypedDict):
    algorithm: str
    derived: Derived


class PolicySpec(TypedDict):
    description: NotRequired[str]
    expression: str
    message: NotRequired[str]
    enforcement: str
    contexts: NotRequired[list[str]]
    operations: NotRequired[list[str]]
    enabled: NotRequired[bool]


class CreatePolicyRequest(TypedDict):
    description: NotRequired[str]
    expression: str
    message: NotRequired[str]
    enforcement: str
    contexts: NotRequired[list[str]]
    operations: NotRequired[list[str]]
    enabled: NotRequired[bool]
    name: str


class Policy(TypedDict):
    description: str
    expression: str
    message: str
    enforcement: str
    contexts: list[str]
    operations: list[str]
    enabled: bool
    name: str
    created_at: NotRequired[str]
    updated_at: NotRequired[str]
    warnings: NotRequired[list[str]]


class PoliciesResponse(TypedDict):
    policies: list[Policy]
    next: NotRequired[str]


PolicyReplayRequest = TypedDict(
    "PolicyReplayRequest",
    {
        "name": "NotRequired[str]",
        "expression": "str",
        "contexts": "NotRequired[list[str]]",
        "operations": "NotRequired[list[str]]",
        "from": "str",
        "to": "NotRequired[str]",
        "after": "NotRequired[str]",
    },
)


class PolicyReplayResponseUnmet(TypedDict):
    subject: str
    name: NotRequired[str]
    action: str
    context: str
    calls: int
    first: str
    last: str
    error: NotRequired[str]


class PolicyReplayResponseLacking(TypedDict):
    input: str
    calls: int


class PolicyReplayResponseMissing(TypedDict):
    node: str
    reason: str


class PolicyReplayResponse(TypedDict):
    judged: int
    unmet: list[PolicyReplayResponseUnmet]
    refused_already: int
    unjudged: int
    lacking: list[PolicyReplayResponseLacking]
    searched_to: NotRequired[str]
    missing: list[PolicyReplayResponseMissing]
    next: NotRequired[str]


class PolicyTestRequest(TypedDict):
    context: str
    operation: str
    application: NotRequired[str]
    algorithm: NotRequired[str]
    expression: NotRequired[str]
    bytes: NotRequired[int]


class PolicyTestResponseDecisions(TypedDict):
    policy: str
    enforcement: str
    met: bool
    error: NotRequired[str]
    message: NotRequired[str]


class PolicyTestResponse(TypedDict):
    allowed: bool
    reason: NotRequired[str]
    decisions: list[PolicyTestResponseDecisions]
    algorithm: str
    warnings: list[str]


class VersionRecord(TypedDict):
    key_id: str
    version: int
    context: str
    key: NotRequired[str]
    state: str
    active: bool
    algorithm: str
    imported: bool
    created_at: str
    deactivated_at: NotRequired[str]
    destroy_at: NotRequired[str]
    destroyed_at: NotRequired[str]
    reason: NotRequired[str]
    protected: int
    processed: int
    last_protected_at: NotRequired[str]
    last_processed_at: NotRequired[str]
    shreddable: bool


class DestroyResponse(TypedDict):
    key_id: str
    version: int
    context: str
    key: NotRequired[str]
    state: str
    active: bool
    algorithm: str
    imported: bool
    created_at: str
    deactivated_at: NotRequired[str]
    destroy_at: NotRequired[str]
    destroyed_at: NotRequired[str]
    reason: NotRequired[str]
    protected: int
    processed: int
    last_protected_at: NotRequired[str]
    last_processed_at: NotRequired[str]
    shreddable: bool
    warnings: list[str]


class VersionsResponse(TypedDict):
    versions: list[VersionRecord]
    next: NotRequired[str]


class VersionChangeRequest(TypedDict):
    reason: NotRequired[str]


class CompromiseRequest(TypedDict):
    reason: str


class DestroyRequest(TypedDict):
    reason: str
    wait_days: NotRequired[int]


class MinimumVersion(TypedDict):
    version: int


class KeyRotation(TypedDict):
    days: int


class Approval(TypedDict):
    id: str
    act: str
    resource: str
    details: list[str]
    state: str
    required: int
    decisions: list[Decision]
    requester: str
    reason: str
    created_at: str
    expires_at: str
    decided_at: NotRequired[str]


class Decision(TypedDict):
    user: str
    at: str
    approve: bool
    reason: str


class ClusterCertificates(TypedDict):
    node: str
    use: str
    not_before: str
    not_after: str


class ClusterActivity(TypedDict):
    at: str
    answered: int
    refused: int
    within_us: int
    token_within_us: int


class Cluster(TypedDict):
    id: str
    created_at: str
    command_version: int
    master_kcv: str
    ca_fingerprint: str
    node: str
    leader: NotRequired[str]
    voters: int
    healthy: int
    majority: int
    can_fail: int
    fault_tolerance: str
    upgrade: NotRequired[str]
    notices: NotRequired[list[Reason]]
    backups: NotRequired[str]
    tokens: NotRequired[str]
    ca_certificate: NotRequired[str]
    members: list[ClusterMember]
    certificates: NotRequired[list[ClusterCertificates]]
    activity: NotRequired[list[ClusterActivity]]


class ClusterMember(TypedDict):
    id: str
    name: str
    status: str
    address: str
    api: NotRequired[str]
    key_fingerprint: str
    joined_at: str
    removed_at: NotRequired[str]
    command_version: int
    program: NotRequired[str]
    installed: NotRequired[str]
    token: NotRequired[MemberToken]
    now: NotRequired[MemberState]
    still_knows: NotRequired[str]


class MemberToken(TypedDict):
    profile: str
    keys: str
    answers: bool
    busy: int
    sessions: int
    median_us: int
    within_us: int
    lacks: list[str]


class Backups(TypedDict):
    targets: list[BackupTarget]
    backups: list[Backup]
    runs: list[BackupRun]
    schedule: NotRequired[BackupSchedule]
    problem: NotRequired[str]


class BackupTarget(TypedDict):
    name: str
    place: str
    problem: NotRequired[str]


class Backup(TypedDict):
    id: str
    target: str
    node: NotRequired[str]
    bytes: int
    stored_at: str
    manifest: NotRequired[BackupManifest]
    problem: NotRequired[str]
    rehearsed_at: NotRequired[str]
    rehearsal_failed: NotRequired[str]


class BackupManifest(TypedDict):
    cluster_id: str
    node_id: str
    created_at: str
    index: int
    term: int
    records: int
    state_digest: str
    master_kcv: str
    program_version: str
    command_version: int


class BackupRun(TypedDict):
    id: str
    kind: str
    state: str
    backup: NotRequired[str]
    target: str
    node: str
    at: str
    took_ms: int
    bytes: int
    index: int
    scheduled: bool
    reason: NotRequired[str]
    warning: NotRequired[str]


class CreateBackupRequest(TypedDict):
    target: NotRequired[str]


class RehearseBackupRequest(TypedDict):
    target: NotRequired[str]


class RestoreBackupRequest(TypedDict):
    target: NotRequired[str]
    force: NotRequired[bool]
    new_cluster: NotRequired[bool]
    reason: str


class BackupReportTables(TypedDict):
    name: str
    records: int


class BackupReport(TypedDict):
    backup: str
    manifest: BackupManifest
    records: int
    tables: list[BackupReportTables]
    problems_found: int
    problems: list[str]
    took_ms: int
    before: NotRequired[str]
    replaced: int
    kept: NotRequired[list[str]]
    kept_found: NotRequired[int]
    changed: NotRequired[list[str]]
    changed_found: NotRequired[int]
    tokens: NotRequired[str]


class BackupSchedule(TypedDict):
    every_minutes: int
    target: str
    keep: int
    days: int
    weeks: int
    months: int
    rehearse_minutes: int
    revision: int


class MemberState(TypedDict):
    reachable: bool
    healthy: bool
    reason: NotRequired[str]
    leader: bool
    voter: bool
    applied: int
    last_index: int
    term: int
    lease_ms: int
    skew_ms: int
    log_write_us: int


class SealRequest(TypedDict):
    node: NotRequired[str]
    all: NotRequired[bool]


class SealResponseNodes(TypedDict):
    id: str
    name: str
    sealed: bool
    reason: NotRequired[str]


class SealResponse(TypedDict):
    nodes: list[SealResponseNodes]


class ShutdownResponseNodes(TypedDict):
    id: str
    name: str
    stopping: bool
    reason: NotRequired[str]


class ShutdownResponse(TypedDict):
    nodes: list[ShutdownResponseNodes]


class UpgradeNodeRequest(TypedDict):
    node: NotRequired[str]
    interrupt: NotRequired[bool]


UpgradedNode = TypedDict(
    "UpgradedNode",
    {
        "id": "str",
        "from": "str",
        "to": "str",
    },
)


class InviteMemberRequest(TypedDict):
    expires_minutes: NotRequired[int]


class InvitedMember(TypedDict):
    id: str
    created_by: str
    created_at: str
    expires_at: str
    code: str


class JoinInvitation(TypedDict):
    id: str
    created_by: str
    created_at: str
    expires_at: str


class JoinInvitationsResponse(TypedDict):
    invitations: list[JoinInvitation]
    next: NotRequired[str]


class Join(TypedDict):
    id: str
    state: str
    fingerprint: str
    node: str
    name: str
    address: str
    api: NotRequired[str]
    method: str
    command_version: int
    program: NotRequired[str]
    created_at: str
    expires_at: str
    decided_by: NotRequired[str]
    decided_at: NotRequired[str]
    warnings: list[str]


class JoinsResponse(TypedDict):
    joins: list[Join]
    next: NotRequired[str]


class ApproveJoinRequest(TypedDict):
    fingerprint: str


class RemoveMemberRequest(TypedDict):
    force: NotRequired[bool]
    reason: NotRequired[str]


class TransferRequest(TypedDict):
    to: NotRequired[str]


class ClusterDigest(TypedDict):
    agreement: str
    nodes: list[NodeDigest]


class NodeDigest(TypedDict):
    id: str
    applied: int
    digest: NotRequired[str]
    reason: NotRequired[str]


class FinaliseRequest(TypedDict):
    version: int


class FinaliseResponse(TypedDict):
    command_version: int


class RotateCARequest(TypedDict):
    use: NotRequired[bool]


class RotateCAResponse(TypedDict):
    ca_certificate: str
    next_step: str


class RotateMasterKeyRequest(TypedDict):
    rotate_keys: NotRequired[bool]
    tenant: NotRequired[str]
    generation: NotRequired[int]


class RetireMasterKeyRequest(TypedDict):
    lose_backups: NotRequired[bool]
    delete_inherited: NotRequired[bool]
    abandon: NotRequired[bool]


class MasterKeys(TypedDict):
    active: int
    generations: list[MasterKey]
    next_step: NotRequired[str]


class MasterKey(TypedDict):
    generation: int
    kcv: NotRequired[str]
    tenant: NotRequired[str]
    tenant_id: NotRequired[str]
    protects: NotRequired[bool]
    began_at: str
    active_at: NotRequired[str]
    retired_at: NotRequired[str]
    abandoned: NotRequired[bool]
    key_versions: int
    needed_by: NotRequired[list[MasterKeyNeed]]
    nodes: list[MasterKeyNode]
    removed: NotRequired[list[str]]


class MasterKeyNeed(TypedDict):
    what: str
    state: NotRequired[str]
    count: int
    ends: str


class MasterKeyNode(TypedDict):
    id: str
    name: str
    holds: bool
    trouble: NotRequired[str]


class Settings(TypedDict):
    address_rate: Rate
    subject_rate: Rate
    context_rate: Rate
    decrypt_budget: NotRequired[Budget]
    approvals: list[ApprovalRule]
    destroy_wait_days: int
    passkey_roles: NotRequired[list[str]]
    revision: int


class ChangeSettingsRequest(TypedDict):
    address_rate: Rate
    subject_rate: Rate
    context_rate: Rate
    decrypt_budget: NotRequired[Budget]
    approvals: list[ApprovalRule]
    destroy_wait_days: int
    passkey_roles: NotRequired[list[str]]
    revision: int
    reason: NotRequired[str]


class Rate(TypedDict):
    per_second: int
    burst: int


class Budget(TypedDict):
    records: NotRequired[int]
    bytes: NotRequired[int]
    seconds: NotRequired[int]


class ApprovalRule(TypedDict):
    act: str
    approvers: int


class ApprovalsResponse(TypedDict):
    approvals: list[Approval]
    next: NotRequired[str]


class DecisionRequest(TypedDict):
    reason: NotRequired[str]
