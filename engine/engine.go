package engine

import (
	"cmp"
	"context"
	"crypto/fips140"
	"errors"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/maypok86/otter/v2"

	"cryptoserve/engine/access/quota"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/auditquery"
	"cryptoserve/engine/clock"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/crypto/kem"
	"cryptoserve/engine/crypto/signature"
	"cryptoserve/engine/fleet"
	"cryptoserve/engine/iam"
	"cryptoserve/engine/inventory"
	"cryptoserve/engine/kmipobjects"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/secrets"
	"cryptoserve/engine/sensitive"
	"cryptoserve/engine/usecase"
)

// HSM is the engine's interface to the HSM. Its methods return fault.HSMUnavailable while the HSM is unavailable.
type HSM interface {
	// ExpandWith returns n bytes (1 to 8160) of HKDF-Expand-SHA256 output (RFC 5869 section 2.3), computed in the HSM.
	// The PRK is the master key with the given generation number.
	//
	// Generation returns the generation number of the master key that protects a tenant's new keys. If tenant is empty,
	// it returns the number of the cluster's master key. Methods that take a tenant wrap their results under that
	// master key.
	ExpandWith(ctx context.Context, generation uint32, info []byte, n int) (sensitive.Bytes, error)
	Generation(tenant string) uint32
	Held() []uint32 // master key generations in the HSM, newest first
	// Random returns n bytes from the HSM's random number generator.
	Random(ctx context.Context, n int) ([]byte, error)
	// Supports returns an error if the HSM cannot generate and use keys for an algorithm.
	Supports(name algs.Name) error
	// GenerateKey generates a key in the HSM. It returns the public key (DER SubjectPublicKeyInfo, nil for a secret
	// key) and a wrapped key blob that only this cluster's HSMs can unwrap. The methods below take such blobs.
	GenerateKey(ctx context.Context, tenant string, name algs.Name) (public, blob []byte, err error)
	// SignDigest signs a digest. It returns r || s for ECDSA and the raw signature for RSA.
	SignDigest(ctx context.Context, name algs.Name, blob, public []byte, hash algs.Name, digest []byte) ([]byte, error)
	// Agree returns the raw shared secret for a peer's public key, given as an uncompressed point.
	Agree(ctx context.Context, name algs.Name, blob, peer []byte) (sensitive.Bytes, error)
	DecryptOAEP(ctx context.Context, name algs.Name, blob, ciphertext, label []byte) ([]byte, error)
	// EncryptGCM returns nonce (12 bytes) || ciphertext || tag (16 bytes).
	EncryptGCM(ctx context.Context, blob, plaintext, associated []byte) ([]byte, error)
	DecryptGCM(ctx context.Context, blob, sealed, associated []byte) ([]byte, error)
	MAC(ctx context.Context, name algs.Name, blob, message []byte) ([]byte, error)
	// ImportPair generates an RSA key pair for importing wrapped keys (PKCS#11 v3.0 CKM_RSA_AES_KEY_WRAP) and returns
	// the OAEP hash to use with it. ImportWrapped takes a key that was wrapped with that pair's public key and returns
	// it as a key blob like those from GenerateKey.
	ImportPair(ctx context.Context, tenant string) (public, blob []byte, hash algs.Name, err error)
	ImportWrapped(ctx context.Context, tenant string, pair []byte, name algs.Name, wrapped, public []byte) (spki, blob []byte, err error)
	// These methods handle master secrets imported from upstream CryptoServe. UnwrapLegacy converts a wrapped secret
	// into a key blob without leaving an object in the HSM. KeepLegacy stores the secret as the PKCS#11 token object
	// cs-legacy-<number>. LegacyExpand is like ExpandWith, but its PRK is the imported secret, taken from the token
	// object or from the blob.
	UnwrapLegacy(ctx context.Context, tenant string, pair, wrapped []byte) (blob, kcv []byte, err error)
	KeepLegacy(ctx context.Context, number uint32, kcv, pair, wrapped []byte) error
	LegacyExpand(ctx context.Context, number uint32, blob, kcv, info []byte, n int) (sensitive.Bytes, error)
	// DropLegacy deletes the object that KeepLegacy created. A missing object is not an error.
	DropLegacy(ctx context.Context, number uint32, kcv []byte) error
	// DownSince reports whether the HSM is unresponsive, and since when. It does not call the HSM.
	DownSince() (since time.Time, down bool)
}

// Config configures an Engine. Vault, Ledger and Audit are required.
type Config struct {
	HSM   HSM
	Store usecase.Store
	Audit usecase.AuditLog
	Log   *slog.Logger // nil disables logging
	// NodeID is this node's ID. Nodes and Keys are required for other nodes to join the cluster.
	NodeID string
	Nodes  fleet.Nodes
	Keys   fleet.KeyExporter
	// Standalone returns this node's member record if the node runs without a cluster port. On any other node, the
	// field is nil.
	Standalone func() entity.Member
	// Masters is required for master key rotation.
	Masters fleet.MasterKeyStore
	// Resident manages the keys that the HSM stores as persistent objects. KeepsKeys reports that the HSM cannot wrap
	// keys, so that it stores every HSM-protected key as such an object. KeyPeers is required in a multi-node cluster.
	Resident  ResidentStore
	KeepsKeys bool
	KeyPeers  KeyPeers
	// KeyStores gives access to the key stores. If it is nil, no keys can be adopted.
	KeyStores KeyStores
	// Archive and Targets are required for backups; target names must be unique. Program is the software version.
	Archive fleet.Archive
	Targets []fleet.BackupTarget
	Program string
	// Seal, Shutdown, Upgrade and Authority are copied to the fleet.Config fields of the same names. The Facts field
	// becomes fleet.Config.NodeInfo, and the Elsewhere field becomes fleet.Config.RemoteTargets.
	Seal      func(ctx context.Context, ids []string, by string) []error
	Shutdown  func(ctx context.Context, ids []string, by string) []error
	Upgrade   func(ctx context.Context, id, by string, interrupt bool) (from, to string, err error)
	Restart   func(ctx context.Context, id, by string, interrupt bool) error // copied like Upgrade
	Facts     func(ctx context.Context) []fleet.NodeInfo
	Elsewhere func(ctx context.Context) []fleet.BackupTarget
	Authority func() []byte
	// These functions query the nodes' audit logs and are copied to auditquery.Config. The Trails field becomes its
	// Search field, and the Work field becomes its Usage field. Extents and Lines keep their names.
	Trails  func(ctx context.Context, q *audit.Query, only string, from map[string]uint64) []auditquery.NodeResult
	Work    func(ctx context.Context, q *audit.UsageQuery) []auditquery.NodeUsage
	Extents func(ctx context.Context, from, to time.Time) []auditquery.NodeExtent
	Lines   func(ctx context.Context, node string, q audit.LinesQuery) (lines []byte, known bool, err error)
	// The Signed and Witnesses fields are copied to auditquery.Config.
	Signed    auditquery.SignedLogs
	Witnesses []string
	// Settings is required for changes to the cluster settings.
	Settings fleet.SettingsNodes
	// NewAuthority is passed to fleet.Config.
	NewAuthority func(ctx context.Context) (entity.Authority, error)
	// ClientCA is required to issue certificates to KMIP clients.
	ClientCA iam.ClientCA
	// FIPS controls the use of non-approved algorithms. The zero value allows all of them.
	FIPS algs.Mode
	// ValidatedOnly restricts new protection to approved services; see algs.Policy.
	ValidatedOnly bool
	// FIPSNodes extends CheckFIPS to the hosts and to other members. It may be nil.
	FIPSNodes FIPSNodes
	// Grace is how long cached keys remain usable after the HSM stops responding. If it is 0, requests fail as soon as
	// the HSM stops responding.
	Grace time.Duration
	// CachedKeys is the maximum number of cached data keys (default 100,000). CacheIdle is how long an unused key stays
	// cached (default 15 minutes).
	CachedKeys int
	CacheIdle  time.Duration
	// DestroyMinimum is the minimum waiting period before a key version is destroyed (default seven days). A negative
	// value removes the minimum, for development.
	DestroyMinimum time.Duration
	// HSMCalls is the maximum number of concurrent HSM calls on behalf of clients (default 6). It should be less than
	// the number of HSM sessions.
	HSMCalls int
	// Now is the clock; nil means time.Now.
	Now func() time.Time
	// Clock protects irreversible operations, such as key destruction, from jumps of the system clock. It must read the
	// same clock as Now. If it is nil, Now is trusted.
	Clock *clock.Guard
	// RelyingParty is the WebAuthn relying party ID, a DNS name. If it is empty, passkeys are disabled.
	RelyingParty string
	// VerifyPassword verifies user passwords; nil means password.Verify.
	VerifyPassword iam.VerifyPassword
}

const defaultHSMCalls = 6

// objectService lets Engine embed a second type that is named Service.
type objectService = kmipobjects.Service

// Engine implements the use cases. It is safe for concurrent use.
type Engine struct {
	*usecase.Admission
	*iam.Manager
	*fleet.Fleet
	*auditquery.Queries
	*secrets.Service
	*objectService

	base     *usecase.Base
	store    usecase.Store
	log      *slog.Logger
	now      func() time.Time
	hsm      HSM
	stores   storeSet
	fips     algs.Policy
	plans    *otter.Cache[planKey, *plan]
	hotPlans hotPlanCache
	budgets  messageBudgets
	counters usageCounters
	// coarseNow is the current time in Unix milliseconds, used to record when a key was last used. updateCoarseNow sets
	// it about once per second.
	coarseNow   atomic.Int64
	tasks       taskState
	resident    residentState
	sweepWindow sweepWindow
	fipsCheck   fipsCheckState
	// minDestroyWait is Config.DestroyMinimum in milliseconds.
	minDestroyWait int64
	// policyCache holds each tenant's compiled policies.
	policyCache *policyCache
	// Key caches, indexed by key version ID.
	deks           *keyCache[sensitive.Bytes]
	signingKeys    *keyCache[*signature.PrivateKey]
	decryptionKeys *keyCache[*kem.PrivateKey]
	decoys         map[algs.Name]decapsulator
}

// New validates c, applies its defaults and returns an Engine.
func New(c Config) (*Engine, error) {
	if c.HSM == nil || c.Store == nil || c.Audit == nil {
		return nil, errors.New("engine: Config.Vault, Config.Ledger and Config.Audit are required")
	}
	if c.Grace < 0 || c.CachedKeys < 0 || c.CacheIdle < 0 {
		return nil, errors.New("engine: Config.Grace, Config.CachedKeys and Config.CacheIdle must not be negative")
	}
	if c.Log == nil {
		c.Log = slog.New(slog.DiscardHandler)
	}
	if c.Now == nil {
		c.Now = time.Now
	}
	if c.DestroyMinimum == 0 {
		c.DestroyMinimum = entity.DefaultDestroyWait * time.Millisecond
	}
	plans, err := otter.New(&otter.Options[planKey, *plan]{
		MaximumSize: maxPlans,
		// Expire unused authorization decisions, because each one keeps a snapshot of the replicated state in memory.
		ExpiryCalculator: otter.ExpiryAccessing[planKey, *plan](defaultCacheIdle),
	})
	if err != nil {
		return nil, err
	}
	cache, err := newPolicyCache()
	if err != nil {
		return nil, err
	}
	observer := &inventory.Observer{AuditLog: c.Audit}
	base := usecase.New(c.Store, observer, c.Log, c.Now, c.RelyingParty)
	base.Guard = c.Clock
	hsm := queuedHSM{c.HSM, quota.NewQueue(quota.HSMWork(), 0, int64(cmp.Or(c.HSMCalls, defaultHSMCalls)))}
	fips := algs.Policy{Mode: c.FIPS, ValidatedOnly: c.ValidatedOnly, Enforced: fips140.Enforced()}
	e := &Engine{
		Admission: usecase.NewAdmission(base), base: base, store: c.Store, log: c.Log, now: c.Now,
		hsm: hsm, fips: fips, plans: plans, policyCache: cache,
		stores:         newStoreSet(c.KeyStores),
		minDestroyWait: max(0, c.DestroyMinimum.Milliseconds()),
	}
	e.Manager = iam.New(base, hsm, c.FIPS, c.DestroyMinimum, c.VerifyPassword, c.ClientCA, e.createDefaultContext)
	e.fipsCheck.nodes, e.fipsCheck.observer, e.fipsCheck.startedAt = c.FIPSNodes, observer, c.Now().UnixMilli()
	e.Fleet = fleet.New(base, fleet.Config{
		Standalone: c.Standalone, Settings: c.Settings,
		HSM: hsm, NodeID: c.NodeID, Nodes: c.Nodes, Keys: c.Keys, MasterKeys: c.Masters, Archive: c.Archive,
		Targets: c.Targets, Version: c.Program,
		Seal: c.Seal, Upgrade: c.Upgrade, NodeInfo: c.Facts, RemoteTargets: c.Elsewhere, Authority: c.Authority,
		NewAuthority: c.NewAuthority, Restart: c.Restart,
		Shutdown: c.Shutdown, CheckKey: e.checkKeyOf, CheckKeysOn: e.checkKeysOn, FIPSSetting: e.fipsSettingOf,
		CheckFIPS: e.countFIPSIssues, FIPS: fips,
	})
	e.Queries = auditquery.New(base, auditquery.Config{
		Search: c.Trails, Usage: c.Work, Extents: c.Extents, Lines: c.Lines, Signed: c.Signed, Witnesses: c.Witnesses,
	})
	storage := secrets.Config{HSM: e.secretsHSM, DestroyWait: e.destroyWait}
	e.Service = secrets.New(base, storage)
	e.objectService = kmipobjects.New(base, kmipobjects.Config{
		Config: storage, Random: hsm.Random, CheckFIPS: e.checkFIPS,
		SlowWork: e.SlowWork,
	})
	e.resident.store, e.resident.peers, e.resident.keepsKeys = c.Resident, c.KeyPeers, c.KeepsKeys
	e.tasks.retryAt, e.tasks.droppedLegacy = map[string]time.Time{}, map[uint32]bool{}
	e.updateCoarseNow()
	var errs [4]error
	e.deks, errs[0] = newKeyCache[sensitive.Bytes](c)
	e.signingKeys, errs[1] = newKeyCache[*signature.PrivateKey](c)
	e.decryptionKeys, errs[2] = newKeyCache[*kem.PrivateKey](c)
	e.decoys, errs[3] = newDecoys(fips)
	return e, errors.Join(errs[:]...)
}

// Close evicts and zeroizes all cached keys. In-flight operations finish with the keys they hold. Usage counts not yet
// written by FlushUsage are lost.
func (e *Engine) Close() {
	e.StopBackups()
	e.base.WaitBackground()
	e.evictAllKeys()
}
