package hsm

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/miekg/pkcs11"

	"cryptoserve/hsm/internal/p11"
	"cryptoserve/hsm/internal/p11/p11test"
	"cryptoserve/tools/dev/testenv"
)

// killedTransfer runs a transfer and kills its own process before the PKCS#11 call that o.Label names. The security
// officer's calls have the prefix "SO ".
func killedTransfer(o childRequest) error {
	calls := []string{"C_Login", "C_CreateObject", "C_WrapKey", "C_DestroyObject", "C_Logout"}
	arm := func(faults *p11test.Injector, prefix string) *p11test.Injector {
		for _, call := range calls {
			if prefix+call == o.Label {
				faults.Set(call, p11test.Fault{Hook: func() { _ = syscall.Kill(os.Getpid(), syscall.SIGKILL) }})
			}
		}
		return faults
	}

	var faults *p11test.Injector
	user := o.config()
	user.NodeID = "node_1"
	user.wrapModule = func(m p11.Module) p11.Module {
		faults = p11test.NewInjector(m)
		return faults
	}
	officer := o.config()
	officer.PIN = pin(testSOPIN)
	officer.wrapModule = func(m p11.Module) p11.Module { return arm(p11test.NewInjector(m), "SO ") }

	ctx := context.Background()
	token, err := Open(ctx, user)
	if err != nil {
		return err
	}
	if err := token.Load(ctx); err != nil {
		return err
	}

	_, err = token.TransferKeys(ctx, hostJoinKey(), SHA1, func(_ context.Context, label string) error {
		arm(faults, "")
		return Trust(officer, label, JoinFingerprint(hostJoinKey()))
	})
	return err
}

func (r *fixture) sweep(t *testing.T) {
	t.Helper()
	if err := r.DeleteJoinKeys(t.Context()); err != nil {
		t.Fatal(err)
	}
}

// sweepAfter runs a sweep as if d had passed.
func (r *fixture) sweepAfter(t *testing.T, d time.Duration) {
	t.Helper()
	for key, since := range r.joinKeys.firstSeen {
		r.joinKeys.firstSeen[key] = since.Add(-d)
	}
	r.sweep(t)
}

func (r *fixture) wantJoinKeys(t *testing.T, stored, reported int) {
	t.Helper()
	got := slices.Concat(r.has(t, joinPrefix), r.has(t, labelProbe))
	if len(got) != stored {
		t.Fatalf("the HSM holds %q, want %d join keys", got, stored)
	}
	if got := r.LeftoverJoinKeys(); len(got) != reported {
		t.Fatalf("reported %q, want %d join keys", got, reported)
	}
}

// leaveTrustedKey stores hostJoinKey as the security officer. The fixture must not be open.
func (r *fixture) leaveTrustedKey(t *testing.T, label, cluster string) {
	t.Helper()
	officer := fixtureFor(t, r.cfg.Module, r.store, r.cfg.TokenLabel)
	officer.cfg.NoLogin = true
	officer.cfg.publicSession = true
	officer.cfg.Cluster = func() Cluster { return Cluster{ID: cluster} }
	officer.open(t)

	public, err := parseJoinKey("test", hostJoinKey())
	if err != nil {
		t.Fatal(err)
	}
	o := joinPublicKeyObject(public)
	o.attributes = append(o.attributes, trustedAttribute(true))

	withSession(t, officer, func(s *session) {
		if err := officer.module.Login(s.handle, pkcs11.CKU_SO, []byte(testSOPIN)); err != nil {
			t.Fatal(err)
		}
		if _, err := officer.module.CreateObject(s.handle, o.template(label)); err != nil {
			t.Fatal(err)
		}
	})
	officer.closeNow(t)
}

func TestKilledTransferLeavesNoJoinKeyAfterRestart(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for step, left := range map[string]int{
		"SO C_Login": 1, "SO C_DestroyObject": 1, "SO C_CreateObject": 0, "SO C_Logout": 1,
		"C_WrapKey": 1, "C_DestroyObject": 1,
	} {
		t.Run(step, func(t *testing.T) {
			r, _ := newPair(t)
			err := child(t.Context(), "killed transfer", childRequest{
				Module: r.cfg.Module, Env: r.cfg.Env, Token: r.cfg.TokenLabel, PIN: []byte(testPIN), Label: step,
			})
			if exit, ok := errors.AsType[*exec.ExitError](err); !ok || exit.Exited() {
				t.Fatalf("got %v, want a killed process", err)
			}

			r.cfg.NodeID = "node_1"
			r.open(t).wantJoinKeys(t, left, 0)
			r.sweep(t)
			r.wantJoinKeys(t, 0, 0)
		})
	}
}

func TestSweepDeletesOnlyUnclaimedJoinKeys(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	released := JoinLabel(JoinFingerprint(hostJoinKey()))
	own := (&Token{cfg: Config{NodeID: "node_1"}}).newJoinLabel(JoinFingerprint(hostJoinKey()))

	for name, c := range map[string]struct {
		label, cluster string
		shared         bool
		want           joinKeyClaim
	}{
		"own, shared HSM":         {own, "cluster_1", true, unclaimed},
		"own, earlier cluster ID": {own, "cluster_2", false, unclaimed},
		"1.4.0":                   {released, "cluster_1", false, unclaimed},
		"1.4.0, abandoned setup":  {released, "cluster_0", false, unclaimed},
		"1.4.0, shared HSM":       {released, "cluster_1", true, peerClaim},
		"untagged":                {released, "", false, unclaimed},
		"probe":                   {"cs-probe-AAAAAAAA-04", "probe", false, unclaimed},
		"another node":            {released + "-00000000-000000", "cluster_1", true, peerClaim},
		"another cluster":         {released, "cluster_2", false, foreignClaim},
		"another application":     {"cs-join-partner", "", false, foreignClaim},
	} {
		t.Run(name, func(t *testing.T) {
			r, _ := newPair(t)
			r.leaveTrustedKey(t, c.label, c.cluster)
			r.cfg.NodeID = "node_1"
			r.cfg.Cluster = func() Cluster { return Cluster{ID: "cluster_1", AbandonedID: "cluster_0"} }
			if c.shared {
				r.cfg.NodeLabel = LabelNode + "-second"
			}
			r.open(t).sweep(t)

			switch c.want {
			case unclaimed:
				r.wantJoinKeys(t, 0, 0)
			case peerClaim:
				r.sweepAfter(t, joinKeyRecheck)
				r.wantJoinKeys(t, 1, 1)
				r.sweepAfter(t, r.joinKeyGrace(joinKey{trusted: true}))
				r.wantJoinKeys(t, 0, 0)
			case foreignClaim:
				r.sweepAfter(t, 24*time.Hour)
				r.wantJoinKeys(t, 1, 1)
			}
		})
	}
}

func TestTransferSurvivesAnotherNodesStartAndTransfer(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	r := openDonor(t)
	peer := durableFixture(t, r.cfg.Module, r.store, donorLabel)
	peer.cfg.NodeID = "node_2"
	officer := r.officer(hostJoinKey())

	_, err := r.TransferKeys(t.Context(), hostJoinKey(), SHA1, func(ctx context.Context, label string) error {
		if err := officer(ctx, label); err != nil {
			return err
		}
		peer.open(t).sweep(t)
		peer.wantJoinKeys(t, 1, 0)

		if err := peer.Load(ctx); err != nil {
			return err
		}
		_, err := peer.TransferKeys(ctx, hostJoinKey(), SHA1, officer)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	r.wantJoinKeys(t, 0, 0)
}

func TestUndeletableJoinKeyIsReportedAndBlocksNoStart(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	r, _ := newPair(t)
	r.leaveTrustedKey(t, JoinLabel(JoinFingerprint(hostJoinKey())), "cluster_1")
	r.open(t)

	for _, failure := range []p11test.Fault{
		{Err: pkcs11.Error(pkcs11.CKR_DEVICE_ERROR)},
		{Times: 1, Hook: func() { r.client.Kill(errors.New("crash")) }},
	} {
		r.faults.Set("C_DestroyObject", failure)
		r.sweep(t)
		r.faults.Clear()

		if err := r.Load(t.Context()); err != nil {
			t.Fatal(err)
		}
		r.wantJoinKeys(t, 1, 1)
	}

	r.sweep(t)
	r.wantJoinKeys(t, 0, 0)
}

func TestFailingJoinKeySearchIsReported(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	r, _ := newPair(t)
	r.open(t)
	failure := p11test.Fault{Err: pkcs11.Error(pkcs11.CKR_FUNCTION_FAILED)}

	r.faults.Set("C_FindObjects", failure)
	for i := 1; i <= maxFailedSearches; i++ {
		r.sweep(t)
		if got, want := r.JoinKeySearchFails(), i == maxFailedSearches; got != want {
			t.Errorf("reported after %d failures: %t, want %t", i, got, want)
		}
	}

	r.faults.Clear()
	r.sweep(t)
	if r.JoinKeySearchFails() {
		t.Error("the failure is still reported after a successful search")
	}
	r.closeNow(t)

	r.cfg.wrapModule = func(m p11.Module) p11.Module {
		faults := p11test.NewInjector(m)
		faults.Set("C_FindObjects", failure)
		return faults
	}
	_, err := DeleteJoinKeysWithoutLogin(t.Context(), r.cfg)
	if err == nil || !strings.Contains(err.Error(), "failed to search") {
		t.Errorf("got %v without a login, want a failed search", err)
	}
}

// keepingModule returns err instead of deleting an object. After an error, it hides the object as SoftHSM2 does.
type keepingModule struct {
	cachingModule

	err      error
	repaired bool
}

func (m *keepingModule) DestroyObject(s pkcs11.SessionHandle, h pkcs11.ObjectHandle) error {
	if m.repaired {
		return m.Module.DestroyObject(s, h)
	}
	if m.err != nil {
		m.hidden = append(m.hidden, h)
	}

	return m.err
}

func TestSweepReportsJoinKeyThatOnlySeemsDeleted(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for name, module := range map[string]*keepingModule{
		"hidden":       {err: pkcs11.Error(pkcs11.CKR_FUNCTION_FAILED)},
		"still listed": {},
	} {
		t.Run(name, func(t *testing.T) {
			r, _ := newPair(t)
			r.leaveTrustedKey(t, JoinLabel(JoinFingerprint(hostJoinKey())), "cluster_1")
			inject := r.cfg.wrapModule
			r.cfg.wrapModule = func(m p11.Module) p11.Module {
				module.Module = m
				return inject(module)
			}
			r.open(t)

			for range 2 {
				r.sweep(t)
				if got := r.LeftoverJoinKeys(); len(got) != 1 {
					t.Fatalf("reported %q, want one join key", got)
				}
			}
			if got := r.log.count("failed to delete leftover join keys"); got != 1 {
				t.Errorf("logged %d failures, want 1", got)
			}

			module.repaired = true
			if err := r.doExclusive(t.Context(), "test", r.tryReopen); err != nil {
				t.Fatal(err)
			}
			r.sweep(t)
			r.wantJoinKeys(t, 0, 0)
		})
	}
}

func TestJoinKeyIsDeletedAfterHelperCrash(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	r := openDonor(t)
	r.faults.Set("C_WrapKey", p11test.Fault{After: 1, Times: 1, Hook: func() { r.client.Kill(errors.New("crash")) }})
	if _, err := r.TransferKeys(t.Context(), hostJoinKey(), SHA1, r.officer(hostJoinKey())); err == nil {
		t.Fatal("the transfer succeeded, want a crash")
	}

	ctx, stop := context.WithTimeout(t.Context(), 2*time.Minute)
	defer stop()
	var watcher sync.WaitGroup
	watcher.Go(func() { r.WatchJoinKeys(ctx) })
	r.run(t)

	for ticks := time.Tick(time.Millisecond); r.log.count("deleted join key") == 0 && ctx.Err() == nil; {
		<-ticks
	}
	stop()
	watcher.Wait()
	r.wantJoinKeys(t, 0, 0)
}
