package main

import (
	"encoding/base64"
	"io"
	"maps"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	kmsapi "k8s.io/kms/apis/v2"

	"cryptoserve/api/wire"
	"cryptoserve/engine/enginetest"
)

func TestRotation(t *testing.T) {
	t.Parallel()
	a := newAppliance(t, 1)
	p := a.startPlugin()
	initial, first := p.requireStatus("ok"), p.encrypt()
	if first.KeyId != initial || initial == "" {
		t.Errorf("Encrypt used %q, Status reported %q", first.KeyId, initial)
	}

	want := a.rotate()
	p.clock.Advance(healthyTTL)
	if got := p.requireStatus("ok"); got != want {
		t.Errorf("Status reports %s after the rotation to %s", got, want)
	}
	second := p.encrypt()

	want = a.rotate() // Encrypt notices this rotation first
	third := p.encrypt()
	if got := p.requireStatus("ok"); got != want || third.KeyId != want {
		t.Errorf("Status reports %s and Encrypt used %s after the rotation to %s", got, third.KeyId, want)
	}

	a.Check(p.stop())
	restarted := a.startPlugin()
	restarted.requireDecrypts(first, second, third)
	log := p.log.String() + restarted.log.String()
	for _, secret := range [][]byte{[]byte(first.seed), a.key.PrivateKey} {
		if strings.Contains(log, string(secret)) || strings.Contains(log, base64.StdEncoding.EncodeToString(secret)) {
			t.Error("the log contains a secret")
		}
	}
}

func TestLaggingNodeDoesNotRevertKeyID(t *testing.T) {
	t.Parallel()
	a := newAppliance(t, 1)
	lagging := apiHandler(enginetest.Open(t, a.State.Snapshot()), time.Now)
	want := a.rotate()
	var stale atomic.Int32 // the number of encryptions that the lagging node will serve
	a.interceptWith(func(w http.ResponseWriter, r *http.Request) bool {
		if !strings.HasSuffix(r.URL.Path, "/encrypt") || stale.Add(-1) < 0 {
			return false
		}
		lagging.ServeHTTP(w, r)
		return true
	})
	p := a.startPlugin()
	for range 2 { // at startup, and in a later round trip
		stale.Store(1)
		if got := p.requireStatus("ok"); got != want {
			t.Errorf("Status reports %s, want %s", got, want)
		}
		p.clock.Advance(roundTripTTL)
	}
	stale.Store(1)
	if got := p.encrypt().KeyId; got != want {
		t.Errorf("Encrypt used %s, want %s", got, want)
	}
	stale.Store(100)
	if _, err := p.Encrypt(t.Context(), &kmsapi.EncryptRequest{Plaintext: []byte("seed")}); status.Code(err) != codes.Unavailable {
		t.Errorf("Encrypt on a node that never catches up: %v", err)
	}
}

// A site that is rebuilt from an old backup has an earlier active version, and cannot decrypt the canary.
func TestStatusFollowsRebuiltSite(t *testing.T) {
	t.Parallel()
	a := newAppliance(t, 1)
	p := a.startPlugin()
	old := p.encrypt()
	rebuilt := apiHandler(enginetest.Open(t, a.State.Snapshot()), time.Now)
	a.rotate()
	p.encrypt()
	a.interceptWith(func(w http.ResponseWriter, r *http.Request) bool { rebuilt.ServeHTTP(w, r); return true })
	p.clock.Advance(healthyTTL)
	if got := p.requireStatus("ok"); got != old.KeyId {
		t.Errorf("Status reports %s, want %s", got, old.KeyId)
	}
	p.requireDecrypts(old)
}

func TestStatusCostIsBounded(t *testing.T) {
	t.Parallel()
	a := newAppliance(t, 1)
	p := a.startPlugin()
	for range roundTripTTL / (healthyTTL / 2) {
		var callers sync.WaitGroup
		for range 3 {
			callers.Go(func() { p.requireStatus("ok") })
		}
		callers.Wait()
		p.clock.Advance(healthyTTL / 2)
	}
	got := map[string]int{}
	for _, r := range a.Audit.Records() {
		if r.Subject == a.appID {
			got[string(r.Action)]++
		}
	}
	if want := map[string]int{"crypto.encrypt": 1, "crypto.decrypt": 1, "crypto.rewrap": 20}; !maps.Equal(got, want) {
		t.Errorf("ten minutes of Status calls wrote the audit records %v, want %v", got, want)
	}
}

func TestStatusRequiresDecryption(t *testing.T) {
	t.Parallel()
	a := newAppliance(t, 1)
	p := a.startPlugin()
	s := p.encrypt()

	a.grant(wire.Grant{Encrypt: true})
	p.clock.Advance(healthyTTL)
	if keyID := p.requireStatus("decrypt grants"); keyID != "" {
		t.Errorf("the key ID %s lets kube-apiserver write what it could not read after a restart", keyID)
	}
	a.grant(wire.Grant{Encrypt: true, Decrypt: true})
	p.clock.Advance(rejectedTTL)
	p.requireStatus("ok")

	// This policy does not apply to rewraps.
	_, err := a.owner.CreatePolicy(t.Context(), wire.CreatePolicyRequest{Name: "no-reads", PolicySpec: wire.PolicySpec{
		Expression: "false", Enforcement: "enforce", Operations: []string{"crypto.decrypt"},
	}})
	a.Check(err)
	if _, err := p.Decrypt(t.Context(), s.request()); status.Code(err) != codes.PermissionDenied {
		t.Errorf("Decrypt: %v", err)
	}
	p.requireStatus("no-reads")
}

func TestStatusReportsExhaustedBudget(t *testing.T) {
	t.Parallel()
	a := newAppliance(t, 1)
	a.grant(wire.Grant{Encrypt: true, Decrypt: true, Budget: &wire.GrantBudget{Records: 2, Seconds: 3600}})
	p := a.startPlugin()
	s := p.encrypt()
	p.requireDecrypts(s)
	if _, err := p.Decrypt(t.Context(), s.request()); status.Code(err) != codes.ResourceExhausted {
		t.Errorf("Decrypt: %v", err)
	}
	p.requireStatus("decryption budget")
}

func TestOutage(t *testing.T) {
	t.Parallel()
	a := newAppliance(t, 1)
	a.seal()
	p := a.startPlugin()
	p.requireStatus("sealed")

	a.intercept.Store(nil)
	p.clock.Advance(outageTTL)
	keyID, s := p.requireStatus("ok"), p.encrypt()

	a.seal()
	p.clock.Advance(healthyTTL)
	if got := p.requireStatus("sealed"); got != keyID {
		t.Errorf("Status reports the key ID %q during an outage, so kube-apiserver would stop writing", got)
	}
	if _, err := p.Decrypt(t.Context(), s.request()); status.Code(err) != codes.Unavailable {
		t.Errorf("Decrypt: %v", err)
	}
	a.intercept.Store(nil)
	p.requireDecrypts(s) // does not wait for the next check
}

func TestFailover(t *testing.T) {
	t.Parallel()
	hang := func(r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body) // the server notices a closed connection only after the body
		<-r.Context().Done()
	}
	for name, tt := range map[string]struct {
		config       string
		fail         func(*http.Request)
		healthRoutes bool // still respond
	}{
		"dead":          {config: "node_timeout: 1m", fail: func(*http.Request) { panic(http.ErrAbortHandler) }},
		"frozen":        {config: "node_timeout: 1m", fail: hang},
		"stuck request": {fail: hang, healthRoutes: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a := newAppliance(t, 2)
			a.configure(tt.config)
			p := a.startPlugin()
			s := p.encrypt()
			var victim atomic.Value // the address that receives the next decryption
			a.interceptWith(func(_ http.ResponseWriter, r *http.Request) bool {
				health := strings.HasPrefix(r.URL.Path, "/health/")
				if !health {
					victim.CompareAndSwap(nil, r.Host)
				}
				if victim.Load() != r.Host || health && tt.healthRoutes {
					return false
				}
				tt.fail(r)
				panic(http.ErrAbortHandler)
			})
			p.requireDecrypts(s)
		})
	}
}

func TestCiphertextLimit(t *testing.T) {
	t.Parallel()
	a := newAppliance(t, 1)
	p := a.startPlugin()
	all := []stored{p.encrypt()}
	for _, algorithm := range []string{"AES-256-CBC", "X25519MLKEM768+AES-256-GCM", "AES-256-GCM+ML-KEM-1024"} {
		current, err := a.owner.Context(t.Context(), testContext)
		a.Check(err)
		_, err = a.owner.ChangeContext(t.Context(), testContext, wire.ChangeContextRequest{
			Revision: current.Revision, Algorithm: algorithm,
		})
		a.Check(err)
		s := p.encrypt()
		if len(s.Ciphertext) >= 1024 || (len(s.Annotations) > 0) != strings.Contains(algorithm, "KEM") {
			t.Errorf("%s: %d bytes and %d annotations", algorithm, len(s.Ciphertext), len(s.Annotations))
		}
		all = append(all, s)
	}
	p.requireDecrypts(all...)
}

// TestStoredFormat pins what existing etcd data depends on.
func TestStoredFormat(t *testing.T) {
	t.Parallel()
	a := newAppliance(t, 1)
	_, key, err := (&options{file: a.path("config.yaml")}).open(t.Context())
	a.Check(err)
	e, err := key.client.Encrypt(t.Context(), wire.EncryptRequest{
		Context: testContext, Plaintext: []byte("seed"), AssociatedData: []byte("kubernetes-kms-v2"),
	})
	a.Check(err)
	a.startPlugin().requireDecrypts(stored{seed: "seed", EncryptResponse: &kmsapi.EncryptResponse{
		KeyId: e.KeyID, Ciphertext: e.Ciphertext[:100],
		Annotations: map[string][]byte{"v1.tail.kms.cryptoserve": e.Ciphertext[100:]},
	}})
}

func TestBadRequests(t *testing.T) {
	t.Parallel()
	a := newAppliance(t, 1)
	p := a.startPlugin()
	s := p.encrypt()
	for name, tt := range map[string]struct {
		request *kmsapi.DecryptRequest
		want    codes.Code
	}{
		"other key ID": {&kmsapi.DecryptRequest{Ciphertext: s.Ciphertext, KeyId: a.rotate()}, codes.InvalidArgument},
		"no key ID":    {&kmsapi.DecryptRequest{Ciphertext: s.Ciphertext}, codes.InvalidArgument},
		"one byte":     {&kmsapi.DecryptRequest{Ciphertext: s.Ciphertext[:1], KeyId: s.KeyId}, codes.FailedPrecondition},
		"truncated":    {&kmsapi.DecryptRequest{Ciphertext: s.Ciphertext[:50], KeyId: s.KeyId}, codes.FailedPrecondition},
		"oversized":    {&kmsapi.DecryptRequest{Ciphertext: make([]byte, maxRequestBytes)}, codes.ResourceExhausted},
	} {
		a.interceptWith(func(_ http.ResponseWriter, r *http.Request) bool {
			if strings.HasSuffix(r.URL.Path, "/decrypt") {
				t.Errorf("%s: the appliance was asked to decrypt", name)
			}
			return false
		})
		if _, err := p.Decrypt(t.Context(), tt.request); status.Code(err) != tt.want {
			t.Errorf("%s: %v, want %v", name, err, tt.want)
		}
	}
	a.intercept.Store(nil)
	_, err := p.Encrypt(t.Context(), &kmsapi.EncryptRequest{Plaintext: make([]byte, maxPlaintextBytes+1)})
	if status.Code(err) != codes.InvalidArgument {
		t.Errorf("oversized plaintext: %v", err)
	}
	p.requireStatus("ok")
}

func TestShutdownCompletesRequests(t *testing.T) {
	t.Parallel()
	a := newAppliance(t, 1)
	p := a.startPlugin()
	s := p.encrypt()
	a.interceptWith(func(http.ResponseWriter, *http.Request) bool {
		go func() { _ = p.stop() }() // the cleanup checks the result
		for range time.Tick(time.Millisecond) {
			if !exists(a.path("kms.sock")) {
				break
			}
		}
		return false
	})
	p.requireDecrypts(s)
}
