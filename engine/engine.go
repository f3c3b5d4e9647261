package engine

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"runtime"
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
	"cryptoserve/engine/record/directory"
	"cryptoserve/engine/secret"
	"cryptoserve/engine/usecase"
)

// Vault is the token. Its errors have the kind fault.HSMUnavailable while the token cannot be used.
type Vault interface {
	// ExpandWith returns n bytes of HKDF-Expand-SHA256 (RFC 5869 section 2.3) with the master key of a generation as PRK, computed in
	// the token. n is 1 to 8160. Generation is that under which new keys of a tenant are made, or of the cluster for an empty one; the calls
	// with a tenant wrap what they return under it.
	ExpandWith(ctx context.Context, generation uint32, info []byte, n int) (secret.Bytes, error)
	Generation(tenant string) uint32
	Held() []uint32 // the generations that the token has, the newest first
	// Random returns n bytes of the token's random generator.
	Random(ctx context.Context, n int) ([]byte, error)
	// Supports reports whether keys of an algorithm can be made and used in the token; the error says why not.
	Supports(name algs.Name) error
	// GenerateKey makes a key in the token and returns its public half (SubjectPublicKeyInfo in DER, nil for a secret key)
	// and the key as a blob that only tokens of this cluster open. The following calls use such blobs.
	GenerateKey(ctx context.Context, tenant string, name algs.Name) (public, blob []byte, err error)
	// SignDigest signs a digest: r || s for ECDSA, the block for RSA.
	SignDigest(ctx context.Context, name algs.Name, blob, public []byte, hash algs.Name, digest []byte) ([]byte, error)
	// Agree returns the raw shared secret with a peer's public key, an uncompressed point.
	Agree(ctx context.Context, name algs.Name, blob, peer []byte) (secret.Bytes, error)
	DecryptOAEP(ctx context.Context, name algs.Name, blob, ciphertext, label []byte) ([]byte, error)
	// EncryptGCM returns nonce (12) || ciphertext || tag (16).
	EncryptGCM(ctx context.Context, blob, plaintext, associated []byte) ([]byte, error)
	DecryptGCM(ctx context.Context, blob, sealed, associated []byte) ([]byte, error)
	MAC(ctx context.Context, name algs.Name, blob, message []byte) ([]byte, error)
	// ImportPair makes an RSA pair that receives wrapped keys (PKCS#11 v3.0 CKM_RSA_AES_KEY_WRAP), and returns its OAEP hash.
	// ImportWrapped turns a wrapped key into a blob.
	ImportPair(ctx context.Context, tenant string) (public, blob []byte, hash algs.Name, err error)
	ImportWrapped(ctx context.Context, tenant string, pair []byte, name algs.Name, wrapped, public []byte) (spki, blob []byte, err error)
	// UnwrapLegacy turns a wrapped secret into a blob and leaves nothing behind; KeepLegacy makes it the token object
	// cs-legacy-<number>; LegacyExpand expands it, by the object or the blob, as Expand does the master key.
	UnwrapLegacy(ctx context.Context, tenant string, pair, wrapped []byte) (blob, kcv []byte, err error)
	KeepLegacy(ctx context.Context, number uint32, kcv, pair, wrapped []byte) error
	LegacyExpand(ctx context.Context, number uint32, blob, kcv, info []byte, n int) (secret.Bytes, error)
	// DropLegacy removes that object. It is no error when there is none.
	DropLegacy(ctx context.Context, number uint32, kcv []byte) error
	// DownSince returns the time since when the token has not answered; down is false while it answers. It makes no call to the
	// token.
	DownSince() (since time.Time, down bool)
}

// Config holds what an Engine works with. Vault, Ledger and Audit are required.
type Config struct {
	Vault  Vault
	Ledger usecase.Store
	Audit  usecase.AuditLog
	Log    *slog.Logger // nil discards
	// NodeID is this node's id; Nodes and Keys are needed for a cluster that others can join.
	NodeID string
	Nodes  fleet.Nodes
	Keys   fleet.KeyExporter
	// Standalone returns the member record of a node without a cluster port. It is nil on any other node.
	Standalone func() directory.Member
	// Masters is needed to replace the master key.
	Masters fleet.MasterKeyStore
	// Archive and Targets are needed for backups; the names of targets are different. Program is the version of the program.
	Archive fleet.Archive
	Targets []fleet.BackupTarget
	Program string
	// Seal, Shutdown, Upgrade, Facts, Elsewhere and Authority are those of fleet.Config.
	Seal      func(ctx context.Context, ids []string, by string) []error
	Shutdown  func(ctx context.Context, ids []string, by string) []error
	Upgrade   func(ctx context.Context, id, by string, interrupt bool) (from, to string, err error)
	Facts     func(ctx context.Context) []fleet.NodeInfo
	Elsewhere func(ctx context.Context) []fleet.BackupTarget
	Authority func() []byte
	// Trails, Work, Extents and Lines are Search, Usage, Extents and Lines of auditquery.Config.
	Trails  func(ctx context.Context, q *audit.Query, only string, from map[string]uint64) []auditquery.NodeResult
	Work    func(ctx context.Context, q *audit.UsageQuery) []auditquery.NodeUsage
	Extents func(ctx context.Context, from, to time.Time) []auditquery.NodeExtent
	Lines   func(ctx context.Context, node string, q audit.LinesQuery) (lines []byte, known bool, err error)
	// Signed and Witnesses are those of auditquery.Config.
	Signed    auditquery.SignedLogs
	Witnesses []string
	// NewAuthority is that of fleet.Config.
	NewAuthority func(ctx context.Context) (directory.Authority, error)
	// FIPS is how algorithms that are not approved are treated; the zero Mode restricts nothing.
	FIPS algs.Mode
	// Grace is how long cached keys serve after the token stopped answering; 0 refuses at once.
	Grace time.Duration
	// CachedKeys bounds the data keys held in memory (0 means 10,000); CacheIdle is how long an unused one stays (0 means
	// 15 minutes).
	CachedKeys int
	CacheIdle  time.Duration
	// DestroyMinimum is the least waiting period of the destruction of a key version: 0 means seven days, and a negative one
	// that there is none, which is for development.
	DestroyMinimum time.Duration
	// TokenCalls is how many calls to the token may run at once for callers; 0 means 6. It is to be less than the token has sessions.
	TokenCalls int
	// Now is the clock; nil means time.Now.
	Now func() time.Time
	// Clock guards Now for irreversible operations and must read the same clock. Nil trusts Now.
	Clock *clock.Guard
	// RelyingParty is the DNS name that passkeys are made for; empty means that there are none.
	RelyingParty string
	// VerifyPassword compares the passwords of people; nil means password.Verify.
	VerifyPassword iam.VerifyPassword
}

const defaultHSMCalls = 6

// Engine carries out the use cases. All methods may be called by many goroutines at once.
type Engine struct {
	*usecase.Admission
	*iam.Manager
	*fleet.Fleet
	*auditquery.Queries

	base     *usecase.Base
	store    usecase.Store
	log      *slog.Logger
	now      func() time.Time
	hsm      Vault
	fips     algs.Mode
	plans    *otter.Cache[planKey, *plan]
	hotPlans hotPlanCache
	budgets  messageBudgets
	counters usageCounters
	// coarseNow is the time that uses are stamped with, in Unix milliseconds: updateCoarseNow sets it every second or
	// so.
	coarseNow   atomic.Int64
	tasks       taskState
	sweepWindow sweepWindow
	// minDestroyWait is Config.DestroyMinimum in milliseconds.
	minDestroyWait int64
	// policyCache holds the policies of tenants, compiled.
	policyCache *policyCache
	// Keys in memory by the id of their version: secret keys, and private keys that sign and that open.
	deks           *keyCache[secret.Bytes]
	signingKeys    *keyCache[*signature.PrivateKey]
	decryptionKeys *keyCache[*kem.PrivateKey]
	decoys         map[algs.Name]decapsulator
	// slowQueue gives turns at computations that take a processor for long: fewer than there are processors, so that
	// everything else goes on.
	slowQueue *quota.Queue
}

// New returns an Engine.
func New(c Config) (*Engine, error) {
	if c.Vault == nil || c.Ledger == nil || c.Audit == nil {
		return nil, errors.New("engine: vault, ledger and audit log are required")
	}
	if c.Grace < 0 || c.CachedKeys < 0 || c.CacheIdle < 0 {
		return nil, errors.New("engine: grace, number of cached keys and idle time must not be negative")
	}
	if c.Log == nil {
		c.Log = slog.New(slog.DiscardHandler)
	}
	if c.Now == nil {
		c.Now = time.Now
	}
	if c.DestroyMinimum == 0 {
		c.DestroyMinimum = directory.DefaultDestroyWait * time.Millisecond
	}
	plans, err := otter.New(&otter.Options[planKey, *plan]{
		MaximumSize: maxPlans,
		// A plan keeps the state it was compiled from alive.
		ExpiryCalculator: otter.ExpiryAccessing[planKey, *plan](defaultCacheIdle),
	})
	if err != nil {
		return nil, err
	}
	cache, err := newPolicyCache()
	if err != nil {
		return nil, err
	}
	base := usecase.New(c.Ledger, c.Audit, c.Log, c.Now, c.RelyingParty)
	base.Guard = c.Clock
	hsm := queuedHSM{c.Vault, quota.NewQueue(quota.HSMWork(), 0, int64(cmp.Or(c.TokenCalls, defaultHSMCalls)))}
	e := &Engine{
		Admission: usecase.NewAdmission(base), base: base, store: c.Ledger, log: c.Log, now: c.Now,
		Manager: iam.New(base, hsm, c.FIPS, c.DestroyMinimum, c.VerifyPassword),
		hsm:     hsm, fips: c.FIPS, plans: plans, policyCache: cache,
		minDestroyWait: max(0, c.DestroyMinimum.Milliseconds()),
	}
	e.Fleet = fleet.New(base, fleet.Config{
		Standalone: c.Standalone,
		HSM:        hsm, NodeID: c.NodeID, Nodes: c.Nodes, Keys: c.Keys, MasterKeys: c.Masters, Archive: c.Archive,
		Targets: c.Targets, Version: c.Program,
		Seal: c.Seal, Upgrade: c.Upgrade, NodeInfo: c.Facts, RemoteTargets: c.Elsewhere, Authority: c.Authority,
		NewAuthority: c.NewAuthority, Restored: e.evictAllKeys,
		Shutdown: c.Shutdown,
	})
	e.Queries = auditquery.New(base, auditquery.Config{
		Search: c.Trails, Usage: c.Work, Extents: c.Extents, Lines: c.Lines, Signed: c.Signed, Witnesses: c.Witnesses,
	})
	e.tasks.retryAt, e.tasks.droppedLegacy = map[string]time.Time{}, map[uint32]bool{}
	e.updateCoarseNow()
	e.slowQueue = quota.NewQueue(quota.SlowWork(), 0, int64(max(1, runtime.GOMAXPROCS(0)/2)))
	var errs [4]error
	e.deks, errs[0] = newKeyCache[secret.Bytes](c)
	e.signingKeys, errs[1] = newKeyCache[*signature.PrivateKey](c)
	e.decryptionKeys, errs[2] = newKeyCache[*kem.PrivateKey](c)
	e.decoys, errs[3] = newDecoys()
	return e, errors.Join(errs[:]...)
}

// Close drops every cached key and overwrites it. Operations that run meanwhile finish with the keys they hold. What FlushUsage
// was not called for is forgotten.
func (e *Engine) Close() {
	e.StopBackups()
	e.base.WaitBackground()
	e.evictAllKeys()
}
