package api

import (
	"context"
	"io"

	"cryptoserve/engine"
	"cryptoserve/engine/access/rights"
	"cryptoserve/engine/crypto/kdf"
	"cryptoserve/engine/record/directory"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/usecase"
)

// Engine is the cryptographic service as the API needs it. Each use case writes its own audit record and leaves the
// receipt in the call. It is engine.Engine.
type Engine interface {
	DataEngine
	KeyUseEngine
	ComputeEngine
	ContextEngine
	KeyEngine
	SystemEngine
	TenantEngine
	ApplicationEngine
	AccountEngine
	PolicyEngine
	LifecycleEngine
	SettingsEngine
	ClusterEngine
	BackupEngine
	IncidentEngine
	ActEngine
	OverviewEngine
	AuditEngine
	ProofEngine
	HoldEngine
	ReplayEngine

	// What a request passes before its use case: see usecase.Admission.
	Admit(call *usecase.Call, action rights.Action) error
	CatchUp(ctx context.Context, call *usecase.Call, action rights.Action) error
	Reconsider(ctx context.Context, call *usecase.Call, refusal error) error
	MayBring(ctx context.Context, call *usecase.Call, action rights.Action) error
	Refuse(ctx context.Context, call *usecase.Call, action rights.Action, resource string, refusal error) error
}

// DataEngine protects data in contexts.
type DataEngine interface {
	Encrypt(ctx context.Context, call *usecase.Call, in *engine.EncryptRequest) (engine.EncryptResult, error)
	Decrypt(ctx context.Context, call *usecase.Call, in *engine.DecryptRequest) (engine.DecryptResult, error)
	Rewrap(ctx context.Context, call *usecase.Call, in *engine.RewrapRequest) (engine.EncryptResult, error)
	EncryptBatch(ctx context.Context, call *usecase.Call, in *engine.BatchRequest) (engine.BatchResult, error)
	DecryptBatch(ctx context.Context, call *usecase.Call, in *engine.BatchRequest) (engine.BatchResult, error)
	RewrapBatch(ctx context.Context, call *usecase.Call, in *engine.BatchRequest) (engine.BatchResult, error)
	EncryptStream(ctx context.Context, call *usecase.Call, in *engine.StreamRequest, src io.Reader, begin engine.Begin) error
	DecryptStream(ctx context.Context, call *usecase.Call, in *engine.StreamRequest, src io.Reader, begin engine.Begin) error
	DataKey(ctx context.Context, call *usecase.Call, in *engine.DataKeyRequest, plaintext bool) (engine.DataKeyResult, error)
	MessageKey(ctx context.Context, call *usecase.Call, in *engine.MessageKeyRequest) (engine.MessageKeyResult, error)
	OpenMessageKey(ctx context.Context, call *usecase.Call, in *engine.MessageKeyRequest) (engine.MessageKeyResult, error)
}

// KeyUseEngine works with key objects.
type KeyUseEngine interface {
	Sign(ctx context.Context, call *usecase.Call, in *engine.SignRequest) (engine.SignResult, error)
	Verify(ctx context.Context, call *usecase.Call, in *engine.VerifyRequest) (engine.VerifyResult, error)
	MAC(ctx context.Context, call *usecase.Call, in *engine.MACRequest) (engine.MACResult, error)
	VerifyMAC(ctx context.Context, call *usecase.Call, in *engine.MACVerifyRequest) (engine.VerifyResult, error)
	Encapsulate(ctx context.Context, call *usecase.Call, key string) (engine.EncapsulateResult, error)
	Decapsulate(ctx context.Context, call *usecase.Call, use engine.KeyUse, ciphertext []byte) (engine.SecretResult, error)
	Agree(ctx context.Context, call *usecase.Call, in *engine.AgreeRequest) (engine.SecretResult, error)
	KeyEncrypt(ctx context.Context, call *usecase.Call, in *engine.KeyEncryptRequest) (engine.KeyEncryptResult, error)
	KeyDecrypt(ctx context.Context, call *usecase.Call, in *engine.KeyDecryptRequest) (engine.SecretResult, error)
}

// ComputeEngine computes with what a request holds.
type ComputeEngine interface {
	Hash(ctx context.Context, call *usecase.Call, algorithm string, data []byte, outputBytes int) (engine.ComputeResult, error)
	DeriveKey(ctx context.Context, call *usecase.Call, algorithm string, params *kdf.Params) (engine.ComputeResult, error)
	Random(ctx context.Context, call *usecase.Call, n int) ([]byte, error)
	HashPassword(ctx context.Context, call *usecase.Call, algorithm string, pass []byte) (engine.PasswordResult, error)
	VerifyPassword(ctx context.Context, call *usecase.Call, encoded string, pass []byte) (engine.PasswordCheck, error)
}

// ContextEngine manages contexts.
type ContextEngine interface {
	Contexts(ctx context.Context, call *usecase.Call, part usecase.Part) (usecase.List[engine.ContextInfo], error)
	CreateContext(ctx context.Context, call *usecase.Call, spec engine.ContextSpec) (*directory.Context, error)
	RotateContext(ctx context.Context, call *usecase.Call, name string) (engine.RotateResult, error)
}

// KeyEngine manages key objects.
type KeyEngine interface {
	Keys(ctx context.Context, call *usecase.Call, part usecase.Part) (usecase.List[engine.KeyInfo], error)
	Key(ctx context.Context, call *usecase.Call, name string) (engine.KeyInfo, error)
	CreateKey(ctx context.Context, call *usecase.Call, spec engine.KeySpec) (engine.KeyInfo, error)
	RotateKey(ctx context.Context, call *usecase.Call, name string) (engine.KeyInfo, error)
	SetKeyDisabled(ctx context.Context, call *usecase.Call, name string, disabled bool) (engine.KeyInfo, error)
	CreateImport(ctx context.Context, call *usecase.Call, protection keys.Protection) (*keys.Import, error)
	Imports(ctx context.Context, call *usecase.Call, part usecase.Part) (usecase.List[*keys.Import], error)
	DropImport(ctx context.Context, call *usecase.Call, id string) error
	ImportKey(ctx context.Context, call *usecase.Call, spec engine.KeySpec, in engine.ImportRequest) (engine.KeyInfo, error)
	ImportLegacy(ctx context.Context, call *usecase.Call, in *engine.LegacyRequest) (engine.LegacyResult, error)
	Legacies(ctx context.Context, call *usecase.Call) ([]engine.LegacyInfo, error)
	DestroyLegacy(ctx context.Context, call *usecase.Call, master uint32, reason string) (*directory.Approval, error)
	CancelLegacyDestruction(ctx context.Context, call *usecase.Call, master uint32) error
}

// SystemEngine says what the node can do.
type SystemEngine interface {
	Algorithms(ctx context.Context, call *usecase.Call) ([]engine.AlgorithmInfo, error)
	FIPS(ctx context.Context, call *usecase.Call) (engine.FIPSStatus, error)
}
