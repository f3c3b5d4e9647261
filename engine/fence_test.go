package engine_test

import (
	"context"
	"errors"
	"fmt"
	"math"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"cryptoserve/engine"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/fleet"
	"cryptoserve/engine/iam"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/usecase"
	"cryptoserve/tools/dev/testenv"
)

// fencedStore wraps the real store to simulate a node in a multi-node cluster, with expiring leases and possibly stale
// state. It records the engine's calls.
type fencedStore struct {
	usecase.Store

	mu    sync.Mutex
	steps []string // calls received, in order
	// cut is the number of calls before the lease expires, and caughtUp is the number before the node catches up and
	// gets a new lease. Negative means never. At the cut, the rest of the cluster applies edits.
	cut, caughtUp int
	edits         *edits
	// down makes all leases and barriers fail. runsOut is the first clock check that finds the lease expired.
	down    bool
	alone   bool // no lease, but barriers succeed
	atLog   bool // the node catches up on a barrier
	runsOut int
	checks  int
	fenced  time.Duration
	atLease func(n int) // if set, runs on each lease request, counting from 1
	leases  int
}

const never = -1

func newFencedFixture(t *testing.T) (*fixture, *fencedStore) {
	t.Helper()
	l := &fencedStore{cut: never, caughtUp: never}
	w := newFixture(t, func(c *engine.Config) {
		withCluster(t, c)
		l.Store = c.Store
		c.Store = l
	})
	return w, l
}

// reset clears the recorded calls and injected failures.
func (l *fencedStore) reset() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.alone, l.atLog, l.atLease, l.leases = false, false, nil, 0
	l.steps, l.cut, l.caughtUp, l.edits, l.down, l.runsOut, l.checks, l.fenced = nil, never, never, nil, false, 0, 0, 0
}

func (l *fencedStore) step(what string) (ended, fresh bool) {
	n := len(l.steps)
	l.steps = append(l.steps, what)
	return l.cut >= 0 && n >= l.cut, l.caughtUp >= 0 && n >= l.caughtUp
}

func (l *fencedStore) asked() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.steps)
}

const firstLease, secondLease = 1, 2

func (l *fencedStore) Lease() int64 {
	l.leases++
	if l.atLease != nil {
		l.atLease(l.leases)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	_, fresh := l.step("lease")
	switch {
	case l.down, l.alone:
		return 0
	case fresh:
		return secondLease
	default:
		return firstLease
	}
}

func (l *fencedStore) Expired(lease int64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	ended, _ := l.step("expired")
	l.checks++
	return l.down || l.alone || l.runsOut > 0 && l.checks >= l.runsOut || ended && lease == firstLease
}

func (l *fencedStore) Epoch() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	_, fresh := l.step("epoch")
	if fresh {
		return l.Store.Epoch() + 1<<32
	}
	return l.Store.Epoch()
}

func (l *fencedStore) View() usecase.View {
	l.mu.Lock()
	defer l.mu.Unlock()
	if _, fresh := l.step("view"); fresh && l.edits != nil {
		return editedView{l.Store.View(), l.edits}
	}
	return l.Store.View()
}

func (l *fencedStore) Barrier(ctx context.Context) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.step("barrier")
	if l.down {
		return errors.New("no leader answers")
	}
	if l.atLog {
		l.caughtUp = len(l.steps)
	}
	return l.Store.Barrier(ctx)
}

func (l *fencedStore) Propose(ctx context.Context, c command.Command) (command.Outcome, error) {
	l.mu.Lock()
	l.step("propose")
	fenced := l.fenced
	l.mu.Unlock()
	out, err := l.Store.Propose(ctx, c)
	out.Fenced = fenced
	return out, err
}

// TestInvariant04NoAnswerWhenTheLeaseRunsOut expires the lease at each clock check, before and after the work. An
// operation that checked only once would respond from stale state.
func TestInvariant04NoAnswerWhenTheLeaseRunsOut(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	t.Parallel()
	w, l := newFencedFixture(t)
	for method, run := range w.localUseCases(t) {
		t.Run(method, func(t *testing.T) {
			defer l.reset()
			l.reset()
			if out, err := run(); err != nil || out == nil {
				t.Fatalf("before: %v, %v", out, err)
			}
			checks := l.checks
			if checks < 2 {
				t.Fatalf("the clock was read %d times: %v", checks, l.asked())
			}
			for n := 1; n <= checks; n++ {
				l.reset()
				l.runsOut = n
				w.audit.last.Store(nil)
				out, err := run()
				if partial := strings.HasSuffix(method, "Stream"); !errors.Is(err, fault.StaleReplica) || out != nil && !partial {
					t.Errorf("at check %d of %d: %v, %v", n, checks, out, err)
				}
				if method == "EncryptStream" && n == checks {
					continue // the check for the last segment, after the end record is written
				}
				if method == "WalkAudit" {
					continue // its callers write the audit record
				}
				if r := w.audit.last.Load(); r == nil || r.Code != "stale-replica" || r.Result.String() != "failed" {
					t.Errorf("at check %d the audit record is %+v, want a failure with stale-replica", n, r)
				}
			}
		})
	}
}

// TestInvariant04LeaseComesBeforeTheRecords partitions the node at each step of each operation, revokes the caller's
// permissions, and reconnects the node at each later step. The operation must not respond from stale records, as it
// would if it read the lease after the records.
func TestInvariant04LeaseComesBeforeTheRecords(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	t.Parallel()
	w, l := newFencedFixture(t)
	gone := &edits{
		tenant: func(r *entity.Tenant) { r.Status = entity.Disabled },
		joins:  func([]*entity.Join) []*entity.Join { return nil },
	}
	answers := w.localUseCases(t)
	delete(answers, "HashPassword") // slow, and shares Engine.compute with Hash
	for method, run := range answers {
		t.Run(method, func(t *testing.T) {
			defer l.reset()
			l.reset()
			if _, err := run(); err != nil {
				t.Fatal(err)
			}
			most := len(l.asked())
			for cut := range most {
				for back := cut; back <= most; back++ {
					l.reset()
					l.cut, l.caughtUp, l.edits = cut, back, gone
					_, err := run()
					// A partition after the last clock check does not affect the response.
					if steps := l.asked(); err == nil && cut < lastIndex(steps, "expired")+1 {
						t.Errorf("cut off at step %d, back at step %d of %v: it answers", cut, back, steps)
					}
					if k := fault.Of(err); err != nil && k != fault.StaleReplica && k != fault.Unauthenticated {
						t.Errorf("cut off at step %d, back at step %d: %v", cut, back, err)
					}
				}
			}
		})
	}
}

func lastIndex(list []string, what string) int {
	for i := len(list) - 1; i >= 0; i-- {
		if list[i] == what {
			return i
		}
	}
	return -1
}

// unfencedMethods need no lease, because they neither authorize a caller nor reveal the node's state, or because anyone
// can call them.
var unfencedMethods = []string{
	"Admit",           // node-local limits
	"NewListPacer",    // node-local limits
	"Reject",          // only rejects
	"CheckPlan",       // only rejects; the operation authorizes
	"CatchUp",         // only waits; the operation rejects
	"RetryCredential", // waits, or rejects based on its arguments
	"RecordOutcome",   // records what the API did
	"AdmitAnonymous",  // node-local limits
	"CreateDevice",    // open to anyone; decided by the Raft log
	"RevokeToken",     // open to the token holder; decided by the Raft log
}

// applianceOnly are those that only the appliance itself calls, whose commands name what they found.
var applianceOnly = []string{"ApplianceCall", "CreateCluster", "CreateTenant", "InitializeSettings", "RestoreSite", "StartSession"}

// TestInvariant05NothingWithoutALease checks that every operation on a partitioned node fails without doing any work or
// revealing anything but the partition.
func TestInvariant05NothingWithoutALease(t *testing.T) {
	t.Parallel()
	w, l := newFencedFixture(t)
	owner := w.userNamed("ann", entity.Owner, entity.Operator)
	special := map[string][]any{
		"EncryptBatch": {&engine.BatchRequest{Context: "user-pii", Items: items("a")}},
		"DecryptBatch": {&engine.BatchRequest{Context: "user-pii", Items: items("a")}},
		"RewrapBatch":  {&engine.BatchRequest{Context: "user-pii", Items: items("a")}},
		"MACBatch":     {&engine.MACBatchRequest{Key: "tags", Items: items("a")}},
		"RestoreSite":  {&fleet.SiteBackup{Cluster: &entity.Cluster{}}},
		"Login":        {&iam.LoginRequest{Name: "ann", Password: []byte("correct horse")}},
	}
	for _, method := range []string{"TransitEncryptBatch", "TransitDecryptBatch", "TransitRewrapBatch"} {
		special[method] = []any{&engine.TransitBatchRequest{Key: "user-pii", Items: make([]engine.TransitItem, 1)}}
	}
	special["PreauthorizeTarget"] = []any{rbac.Encrypt, func() entity.Target { return entity.Target{Context: "user-pii"} }}
	special["TransitHMACBatch"] = []any{&engine.TransitHMACRequest{Key: "user-pii"}, [][]byte{nil}}
	of := reflect.TypeFor[*engine.Engine]()
	walked := 0
	for i := range of.NumMethod() {
		m := of.Method(i)
		if !takesCall(m) || slices.Contains(unfencedMethods, m.Name) {
			continue
		}
		for who, s := range map[string]*rbac.Subject{"application": subject(w.app), "user": owner.Subject} {
			if slices.Contains(applianceOnly, m.Name) && who == "application" {
				continue
			}
			t.Run(m.Name+"/"+who, func(t *testing.T) {
				walked++
				args := []reflect.Value{reflect.ValueOf(w.engine), reflect.ValueOf(t.Context()), reflect.ValueOf(callOf(s))}
				for n := 3; n < m.Type.NumIn(); n++ {
					in := m.Type.In(n)
					switch {
					case m.Type.IsVariadic() && n == m.Type.NumIn()-1: // pass no optional arguments
					case special[m.Name] != nil && n-3 < len(special[m.Name]):
						args = append(args, reflect.ValueOf(special[m.Name][n-3]))
					case in.Kind() == reflect.Pointer:
						args = append(args, reflect.New(in.Elem()))
					default:
						args = append(args, reflect.Zero(in))
					}
				}
				l.reset()
				l.down = true
				calls := w.hsm.calls.Load()
				out := m.Func.Call(args)
				l.down = false
				err, _ := out[len(out)-1].Interface().(error)
				if !errors.Is(err, fault.StaleReplica) || fault.RetryAfterOf(err) != time.Second {
					t.Errorf("got %v", err)
				}
				if n := w.hsm.calls.Load() - calls; n != 0 || slices.Contains(l.asked(), "propose") {
					t.Errorf("%d calls of the token, and %v", n, l.asked())
				}
			})
		}
	}
	if walked < 200 {
		t.Errorf("only %d use cases were walked", walked)
	}
}

func takesCall(m reflect.Method) bool {
	for n := range m.Type.NumIn() {
		if m.Type.In(n) == reflect.TypeFor[*usecase.Call]() {
			return true
		}
	}
	return false
}

// Every method that responds from local state must be covered by the lease expiry tests. The remaining methods are
// writes, which the Raft log orders.
func TestEveryUseCaseIsFenced(t *testing.T) {
	testenv.Slow(t)
	w, _ := newFencedFixture(t)
	answers := w.localUseCases(t)
	changes := []string{
		"AcceptInvitation", "AddPasskey", "CancelApproval", "CreateInitialTenant", "CancelDestruction", "ChangeApplication", "ChangeContext", "ChangePassword",
		"ChangePolicy", "ChangeSettings", "CompromiseVersion", "CreateApplication", "CreateContext", "CreateImport", "CreateInvitation",
		"CreateKey", "CreatePolicy", "CreateUser", "DeactivateVersion", "DecideApproval", "DecideDevice", "DeleteApplication",
		"DeleteContext", "DeletePolicy", "DeleteTenant", "DeleteUser", "DestroyLegacy", "DestroyVersion", "DropImport", "DropInvitation", "EndSession", "EndUserSessions",
		"AdoptKey", "CreateTenant", "ImportKey", "ImportLegacy", "InviteOwner", "Login", "Logout", "RedeemDevice", "ResetPassword", "RestoreTenant",
		"RecoverAccess", "RemovePasskey", "RemovePasskeys", "ResumeVersion", "RevokeToken", "RevokeTokens", "RotateContext", "RotateKey", "RotateRefresh", "RotateTokens",
		"SetApplicationStatus", "SetContextDisabled", "SetContextMinimum", "SetKeyDisabled", "SetKeyMinimum", "SetKeyRotation",
		"ApproveJoin", "DenyJoin", "DropJoinInvitation", "FinalizeVersion", "InviteMember", "RemoveMember", "TransferLeadership",
		"RequestJoin", "CompleteJoin", "AnnounceMember", "CreateBackup", "RehearseBackup", "RestoreBackup", "SetBackupSchedule", "SetCustodians",
		"RotateMasterKey", "CancelRotation", "WaiveStandbys", "RetireMasterKey", "ReplaceAuthority", "InviteFirst", "SetAuditHold", "ReleaseAuditHold",
		"SetTenantStatus", "SetUserDisabled", "FinishPasskeyLogin", "SetUserRoles", "SignIn", "StartRefresh", "SuspendVersion",
		"Preauthorize", "PreauthorizeTarget", "PreauthorizeTransit", // the operation authorizes again after reading the body
		"FindSecretStore", // likewise
		"CreateUnversionedStore", "RemoveSecret",
		"ContainApplication", "ContainUser", "ContainNode", "ContainRecovered", // their plans go through the Raft log
		"CreateTransitKey", "RotateTransitKey", "ConfigureTransitKey", "TrimTransitKey", "DeleteTransitKey",
		"UpgradeNode", "RestartNode", "ShutdownCluster", "SwitchOver",
		"ChangeClusterSettings", "AdoptClusterSettings", "ApproveClusterSettings", "RejectClusterSettings",
		"ImportTransitKey", "AddClientKey", "RemoveClientKey", "IssueCredential", "RevokeCredential",
		"CreateIssuer", "SetIssuerKeys", "DeleteIssuer", "CreateBinding", "DeleteBinding",
		"IssueOpaqueToken", "RevokeOpaqueToken", "LoginForToken", "RevokeOwnToken", "CreateChildToken",
		"RenewOwnToken", // a write, or reads like LookUpOwnToken
		"CreateSecretStore", "DeleteSecretStore", "WriteSecret", "PatchSecret", "SetSecretMetadata", "DeleteSecretVersions",
		"UndeleteSecretVersions", "ConfigureSecretStore", "DestroySecret", "CancelSecretDestruction",
		"EnrollKMIPClient", "RenewKMIPClient", "DestroyKMIPObject", "DestroyKMIPObjects", "RecoverKMIPObject", "UnlockKMIPObject",
		"CreateObject", "CreateObjectPair", "RegisterObject", "UpdateObject", "ActivateObject", "RevokeObject", "DestroyObject",
		"RekeyObject",
		// These replace an expired lease with a barrier; package kmipobjects has their tests for invariant 4.
		"GetObject", "DescribeObject", "CheckObject", "LocateObjects", "EncryptWithObject", "DecryptWithObject",
		"ConfirmClock", "CancelLegacyDestruction", "DeleteOrphanedKey",
		"SyncClock", // reads no records
		"Seal",      // stops nodes and returns only which ones
		"Approval",  // reads like Policy; needs settings that require approval
	}
	known := slices.Concat(changes, unfencedMethods, applianceOnly)
	of := reflect.TypeFor[*engine.Engine]()
	for i := range of.NumMethod() {
		m := of.Method(i)
		if takesCall(m) && answers[m.Name] == nil && !slices.Contains(known, m.Name) {
			t.Errorf("%s is in neither list", m.Name)
		}
	}
}

// A committed write succeeds even if it waits for the fence longer than a lease lasts.
func TestChangesNeedNoLeaseAtTheirEnd(t *testing.T) {
	t.Parallel()
	w, l := newFencedFixture(t)
	owner := w.userNamed("ann", entity.Owner)
	w.store.afterPropose = func(context.Context, command.Command) {
		l.mu.Lock()
		l.down = true
		l.mu.Unlock()
	}
	l.fenced = 1500 * time.Millisecond
	call := callOf(owner.Subject)
	if _, err := w.engine.SetContextDisabled(t.Context(), call, "closed", true); err != nil || call.FenceWait != 1500*time.Millisecond {
		t.Errorf("%v, fenced for %v", err, call.FenceWait)
	}
	w.store.afterPropose = nil
	l.reset()
	l.fenced = time.Millisecond
	operator := callOf(w.userNamed("olga", entity.Operator).Subject)
	if _, _, err := w.engine.CreateTenant(t.Context(), operator, "second", iam.OwnerInvitation{Hash: [32]byte{1}}); err != nil ||
		operator.FenceWait != 2*time.Millisecond {
		t.Errorf("two commands: %v, fenced for %v", err, operator.FenceWait)
	}
}

// A partitioned node cannot distinguish an invalid credential from a newly issued one.
func TestUnknownCredentialOnPartitionedNode(t *testing.T) {
	t.Parallel()
	w, l := newFencedFixture(t)
	unknown := fault.New(fault.Unauthenticated, "test", "who?")
	refuse := func() error { return w.engine.Reject(t.Context(), callOf(nil), rbac.Encrypt, "", unknown) }
	if err := refuse(); !errors.Is(err, fault.Unauthenticated) {
		t.Errorf("with a lease: %v", err)
	}
	l.down = true
	if err := refuse(); !errors.Is(err, fault.StaleReplica) {
		t.Errorf("without: %v", err)
	}
	if w.engine.HasLease() {
		t.Error("a node without a lease takes itself for current")
	}
}

// A session that was just created on another node can be revoked.
func TestRevokingASessionOfAnotherNode(t *testing.T) {
	t.Parallel()
	w, l := newFencedFixture(t)
	session := w.userNamed("ann", entity.Owner).Subject.Session
	lagging := &laggingStore{fencedStore: l}
	lagging.behind = true
	e, err := engine.New(engine.Config{HSM: w.hsm, Store: lagging, Audit: w.audit})
	if err != nil {
		t.Fatal(err)
	}
	defer e.Close()
	if err := e.RevokeToken(t.Context(), callOf(nil), iam.Revocation{Session: session}); err != nil {
		t.Fatal(err)
	}
	if w.store.View().Session(session) != nil {
		t.Error("the session lives")
	}
	// The first response may have been lost, so a retry must also go through the Raft log and wait.
	l.reset()
	lagging.behind = true
	if err := e.RevokeToken(t.Context(), callOf(nil), iam.Revocation{Session: session}); err != nil {
		t.Fatal(err)
	}
	if !slices.Contains(l.asked(), "propose") {
		t.Errorf("what has ended is not said to the others again: %v", l.asked())
	}
}

// A repeated revocation goes through the Raft log and waits, like the first.
func TestRevokingAFamilyAgain(t *testing.T) {
	t.Parallel()
	w, l := newFencedFixture(t)
	family := command.CreateRefresh{Family: entity.RefreshFamily{
		ID: "fam_1", Tenant: w.app.Tenant, Application: w.app.ID, Hash: [32]byte{1}, ExpiresAt: math.MaxInt64,
	}}
	if _, err := w.store.Propose(t.Context(), family); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		l.reset()
		if err := w.engine.RevokeToken(t.Context(), callOf(nil), iam.Revocation{Tenant: w.app.Tenant, Family: "fam_1"}); err != nil {
			t.Fatal(err)
		}
		if !slices.Contains(l.asked(), "propose") {
			t.Errorf("not by the log: %v", l.asked())
		}
	}
	if !w.store.View().RefreshFamily("fam_1").Revoked {
		t.Error("the family is not revoked")
	}
}

// laggingStore returns no sessions until it has caught up with the Raft log.
type laggingStore struct {
	*fencedStore

	behind bool
}

func (l *laggingStore) View() usecase.View {
	if l.behind {
		return withoutSessions{l.fencedStore.View()}
	}
	return l.fencedStore.View()
}

func (l *laggingStore) Barrier(ctx context.Context) error {
	err := l.fencedStore.Barrier(ctx)
	l.behind = err != nil
	return err
}

type withoutSessions struct{ usecase.View }

func (withoutSessions) Session([32]byte) *entity.Session { return nil }

// A single-node cluster has a lease that never expires, so it never checks the clock.
func TestOneNodeReadsNoClock(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	t.Parallel()
	l := &singleNodeStore{t: t}
	w := newFixture(t, func(c *engine.Config) {
		withCluster(t, c)
		l.Store = c.Store
		c.Store = l
	})
	useCases := w.localUseCases(t)
	delete(useCases, "HSMKeys") // waits for a barrier on purpose, so that a new key is never listed as an orphan
	for method, run := range useCases {
		if _, err := run(); err != nil {
			t.Errorf("%s: %v", method, err)
		}
	}
}

type singleNodeStore struct {
	usecase.Store

	t *testing.T
}

func (*singleNodeStore) Lease() int64 { return math.MaxInt64 }

func (l *singleNodeStore) Expired(int64) bool {
	l.t.Error("the clock was read")
	return false
}

func (l *singleNodeStore) Barrier(context.Context) error {
	l.t.Error("the log was asked")
	return fmt.Errorf("not needed")
}
