package hsm

import (
	"bytes"
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"math/big"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/miekg/pkcs11"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/fault"
	"cryptoserve/hsm/internal/p11"
	"cryptoserve/hsm/internal/p11/p11test"
	"cryptoserve/softhsm"
	"cryptoserve/softhsm/softhsmtest"
	"cryptoserve/tools/dev/testenv"
	"cryptoserve/tools/dev/testkeys"
)

// childVariable is the environment variable that makes the test binary run one of the functions in children instead of
// the tests.
const childVariable = "CRYPTOSERVE_TEST_CHILD"

// childRequest is the input that a child process reads from stdin.
type childRequest struct {
	Module, Token, Label string
	Env                  []string
	PIN                  []byte
	Fingerprint          []byte
	Masked, Mask         []byte
}

func (o childRequest) config() Config {
	return Config{Module: o.Module, Env: o.Env, TokenLabel: o.Token, PIN: pin(string(o.PIN))}
}

var children = map[string]func(childRequest) error{
	"trust": func(o childRequest) error {
		return Trust(o.config(), o.Label, [sha256.Size]byte(o.Fingerprint))
	},
	"killed transfer": killedTransfer,
	"known master":    makeKnownMaster,
	"open and wait":   openAndWait,
}

func TestMain(m *testing.M) {
	if name := os.Getenv(childVariable); name != "" {
		var o childRequest
		err := json.NewDecoder(os.Stdin).Decode(&o)
		if err == nil {
			err = children[name](o)
		}
		if err != nil {
			fmt.Fprint(os.Stderr, err)
			os.Exit(1)
		}
		os.Exit(0)
	}
	code := softhsmtest.RunWithRSAKeys(m)
	for _, dir := range []string{transferTemplate.dir, provisionedTemplate.dir} {
		if dir != "" {
			_ = os.RemoveAll(dir)
		}
	}
	os.Exit(code)
}

// child runs the named function of children in a separate process. On failure, the error includes the process's output.
func child(ctx context.Context, name string, o childRequest) error {
	line, err := json.Marshal(o)
	if err != nil {
		return err
	}
	c := exec.CommandContext(ctx, "/proc/self/exe")
	c.Env = append(os.Environ(), childVariable+"="+name)
	c.Stdin = bytes.NewReader(line)
	if said, err := c.CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, said)
	}
	return nil
}

// The labels of the two tokens in one store.
const (
	donorLabel  = "giver"
	joinerLabel = "joiner"
)

// template is a store with a provisioned token and a token prepared by PrepareJoin. It is created once because
// generating RSA-4096 keys takes seconds.
type template struct {
	once     sync.Once
	dir      string
	join     JoinKeys
	transfer Transfer
	other    []byte // a blob for another join key
	err      error
}

var transferTemplate template

func (p *template) make(tb testing.TB, module string, store *softhsm.Store) {
	p.err = func() (err error) {
		if p.dir, err = os.MkdirTemp("", "cryptoserve-transfer-"); err != nil {
			return err
		}
		for _, label := range []string{donorLabel, joinerLabel} {
			if err := fixtureFor(tb, module, store, label).initToken(label, testSOPIN, testPIN); err != nil {
				return err
			}
		}
		ctx := context.Background()
		joiner := fixtureFor(tb, module, store, joinerLabel)
		if joiner.Token, err = Open(ctx, joiner.cfg); err != nil {
			return err
		}
		if p.join, err = joiner.PrepareJoin(ctx); err != nil {
			return err
		}
		if err := joiner.Close(ctx); err != nil {
			return err
		}
		giver := fixtureFor(tb, module, store, donorLabel)
		if giver.Token, err = Open(ctx, giver.cfg); err != nil {
			return err
		}
		if err := giver.Provision(ctx); err != nil {
			return err
		}
		if p.transfer, err = giver.TransferKeys(ctx, p.join.Join, p.join.OAEPHash, giver.officer(p.join.Join)); err != nil {
			return err
		}
		another, err := giver.TransferKeys(ctx, hostJoinKey(), p.join.OAEPHash, giver.officer(hostJoinKey()))
		if err != nil {
			return err
		}
		p.other = another.Master
		if err := giver.Close(ctx); err != nil {
			return err
		}
		return os.CopyFS(filepath.Join(p.dir, "tokens"), os.DirFS(store.Tokens()))
	}()
}

// hostJoinKey returns a public join key with a random modulus and no known private key.
var hostJoinKey = sync.OnceValue(func() []byte {
	n := new(big.Int).Lsh(big.NewInt(1), joinKeyBits-1)
	var low [64]byte
	rand.Read(low[:])
	return spki(&rsa.PublicKey{N: n.Or(n, new(big.Int).SetBytes(low[:])).SetBit(n, 0, 1), E: rsaExponent})
})

func spki(pub any) []byte {
	der, err := x509.MarshalPKIXPublicKey(pub)
	if err != nil {
		panic(err)
	}
	return der
}

// newPair returns two unopened tokens in a new store: one holds the cluster keys and the other is prepared to receive
// them.
func newPair(tb testing.TB) (giver, joiner *fixture) {
	tb.Helper()
	module, store := softhsmtest.New(tb)
	transferTemplate.once.Do(func() { transferTemplate.make(tb, module, store) })
	if transferTemplate.err != nil {
		tb.Fatal(transferTemplate.err)
	}
	fill(tb, store, transferTemplate.dir)
	return durableFixture(tb, module, store, donorLabel), durableFixture(tb, module, store, joinerLabel)
}

// durableFixture is like fixtureFor but syncs the token files after each login, as the appliance does.
func durableFixture(tb testing.TB, module string, store *softhsm.Store, label string) *fixture {
	tb.Helper()
	r := fixtureFor(tb, module, store, label)
	r.cfg.AfterLogin = store.Sync
	return r
}

// withOwnSession runs f in a new session outside the Token's pool, whose sessions may all be in use.
func (r *fixture) withOwnSession(tb testing.TB, f func(*session)) {
	tb.Helper()
	h, err := r.module.OpenSession(r.slot, sessionFlags)
	if err != nil {
		tb.Fatal(err)
	}
	defer func() {
		if err := r.module.CloseSession(h); err != nil {
			tb.Error(err)
		}
	}()
	f(&session{handle: h})
}

// openDonor opens the HSM that holds the keys of the cluster.
func openDonor(tb testing.TB) *fixture {
	tb.Helper()
	giver, _ := newPair(tb)
	if err := giver.open(tb).Load(tb.Context()); err != nil {
		tb.Fatal(err)
	}
	return giver
}

// officer returns a callback that marks the join key as trusted by running Trust in a child process.
func (r *fixture) officer(join []byte) func(context.Context, string) error {
	fingerprint := JoinFingerprint(join)
	return func(ctx context.Context, label string) error {
		return child(ctx, "trust", childRequest{Module: r.cfg.Module, Env: r.cfg.Env, Token: r.cfg.TokenLabel,
			PIN: []byte(testSOPIN), Label: label, Fingerprint: fingerprint[:]})
	}
}

func (r *fixture) closeNow(tb testing.TB) {
	tb.Helper()
	if err := r.Close(tb.Context()); err != nil {
		tb.Fatal(err)
	}
}

// has returns the labels of all objects of the token that begin with the prefix.
func (r *fixture) has(tb testing.TB, prefix string) (labels []string) {
	tb.Helper()
	withSession(tb, r, func(s *session) {
		all, err := r.module.Find(s.handle, nil)
		if err != nil {
			tb.Fatal(err)
		}
		for _, h := range all {
			label, err := readAttribute(r.module, s, h, pkcs11.CKA_LABEL)
			if err != nil {
				tb.Fatal(err)
			}
			if strings.HasPrefix(string(label), prefix) {
				labels = append(labels, string(label))
			}
		}
	})
	slices.Sort(labels)
	return labels
}

func TestTransferBetweenTokens(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	giver, joiner := newPair(t)
	if err := giver.open(t).Load(t.Context()); err != nil {
		t.Fatal(err)
	}
	giver.run(t)
	want, kcvs := giver.mustExpand(t), giver.KeyCheckValues()

	// The token must keep serving requests during the transfer.
	stop, stopped := make(chan struct{}), make(chan error, 1)
	go func() {
		defer close(stopped)
		for {
			select {
			case <-stop:
				return
			case <-time.After(time.Millisecond):
			}
			if out, err := giver.Expand(t.Context(), []byte("info"), 32); err != nil || !bytes.Equal(out.Reveal(), want) {
				stopped <- fmt.Errorf("during the transfer: %w", err)
				return
			}
		}
	}()
	start := time.Now()
	transfer, err := giver.TransferKeys(t.Context(), transferTemplate.join.Join, transferTemplate.join.OAEPHash, giver.officer(transferTemplate.join.Join))
	t.Logf("transfer: %v", time.Since(start))
	close(stop)
	if err := <-stopped; err != nil {
		t.Error(err)
	}
	if err != nil {
		t.Fatal(err)
	}
	if left := giver.has(t, LabelJoin); len(left) > 0 {
		t.Errorf("the giver keeps %v", left)
	}
	if giver.log.count("HSM is unavailable") > 0 {
		t.Error("the token was down")
	}
	giverBlob, giverMAC := wrappedMAC(t, giver)
	pub, pairBlob, err := giver.GenerateWrapped(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	giver.closeNow(t)

	joiner.open(t)
	if provisioned, err := joiner.Provisioned(t.Context()); provisioned || err != nil {
		t.Errorf("Provisioned before: %v, %v", provisioned, err)
	}
	start = time.Now()
	if err := joiner.ReceiveKeys(t.Context(), transfer); err != nil {
		t.Fatal(err)
	}
	t.Logf("receive: %v", time.Since(start))
	if left := joiner.has(t, LabelJoin); len(left) > 0 {
		t.Errorf("the joiner keeps %v", left)
	}
	if got := joiner.has(t, "cs-"); !slices.Equal(got, []string{LabelMaster, LabelNode, LabelNode, LabelWrapPrivate, LabelWrapSecret}) {
		t.Errorf("the joiner has %v", got)
	}
	if !bytes.Equal(joiner.mustExpand(t), want) {
		t.Error("the tokens derive different keys")
	}
	if label, differs := kcvs.differs(joiner.KeyCheckValues()); differs {
		t.Errorf("another check value of %s", label)
	}
	if got, err := joiner.MAC(t.Context(), algs.HMACSHA256, giverBlob, []byte("m")); err != nil || !bytes.Equal(got, giverMAC) {
		t.Errorf("the giver's secret key: %v", err)
	}
	digest := sha256.Sum256([]byte("m"))
	signature, err := joiner.WrappedSigner(pub, pairBlob).Sign(rand.Reader, digest[:], crypto.SHA256)
	if err != nil || !ecdsa.VerifyASN1(pub, digest[:], signature) {
		t.Errorf("the giver's pair: %v", err)
	}
	node := spki(joiner.NodeSigner().Public())
	if !bytes.Equal(node, transferTemplate.join.Node) {
		t.Error("the node key is not the announced one")
	}
	joinerBlob, joinerMAC := wrappedMAC(t, joiner)
	if err := joiner.ReceiveKeys(t.Context(), transfer); err != nil {
		t.Errorf("the same transfer again: %v", err)
	}
	joiner.closeNow(t)

	// After a restart, a token that received its keys must load like a provisioned one.
	if provisioned, err := joiner.open(t).Provisioned(t.Context()); !provisioned || err != nil {
		t.Errorf("Provisioned afterwards: %v, %v", provisioned, err)
	}
	if err := joiner.Load(t.Context()); err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(joiner.mustExpand(t), want) {
		t.Error("another key after a new start")
	}
	// The joiner can in turn transfer the keys to another token.
	again, err := joiner.TransferKeys(t.Context(), hostJoinKey(), SHA1, joiner.officer(hostJoinKey()))
	if err != nil || len(again.Master) != joinKeyBits/8 {
		t.Errorf("a transfer from the second token: %v", err)
	}
	joiner.closeNow(t)

	if err := giver.open(t).Load(t.Context()); err != nil {
		t.Fatal(err)
	}
	if got, err := giver.MAC(t.Context(), algs.HMACSHA256, joinerBlob, []byte("m")); err != nil || !bytes.Equal(got, joinerMAC) {
		t.Errorf("the joiner's secret key: %v", err)
	}
}

// wrappedMAC generates an HMAC key and returns its blob and the MAC of "m".
func wrappedMAC(tb testing.TB, r *fixture) (blob, mac []byte) {
	tb.Helper()
	_, blob, err := r.GenerateKey(tb.Context(), "", algs.HMACSHA256)
	if err != nil {
		tb.Fatal(err)
	}
	if mac, err = r.MAC(tb.Context(), algs.HMACSHA256, blob, []byte("m")); err != nil {
		tb.Fatal(err)
	}
	return blob, mac
}

// Only the security officer can mark a key as trusted, and only a trusted key can wrap the cluster keys.
func TestOnlyATrustedKeyWraps(t *testing.T) {
	t.Parallel()
	r := openDonor(t)
	pub, err := parseJoinKey("test", hostJoinKey())
	if err != nil {
		t.Fatal(err)
	}
	o := joinPublicKeyObject(pub)
	withSession(t, r, func(s *session) {
		template := o.template("cs-join-x")
		if _, err := r.module.CreateObject(s.handle, append(template, encodeAttributes([]attribute{trustedAttribute(true)})...)); err == nil {
			t.Error("the user made a trusted key")
		}
		h, err := r.module.CreateObject(s.handle, template)
		if err != nil {
			t.Fatal(err)
		}
		if err := r.module.SetAttributeValue(s.handle, h, encodeAttributes([]attribute{trustedAttribute(true)})); err == nil {
			t.Error("the user marked a key as trusted")
		}
		keys := r.keys.Load()
		for _, key := range []pkcs11.ObjectHandle{keys.master, keys.wrapPrivate, keys.wrapSecret} {
			_, err := r.module.WrapKey(s.handle, importOAEP[1].mechanism(nil), h, key)
			if !errors.Is(err, pkcs11.Error(pkcs11.CKR_KEY_NOT_WRAPPABLE)) {
				t.Errorf("wrapped by a key that nobody trusts: %v", err)
			}
		}
	})
	// The leftover join key is cleaned up as it would be after a crash.
	if err := r.DeleteJoinKeys(t.Context()); err != nil {
		t.Fatal(err)
	}
	if left := r.has(t, LabelJoin); len(left) > 0 {
		t.Errorf("left: %v", left)
	}
}

func TestTransferRefusesJoinKeys(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	t.Parallel()
	r := openDonor(t)
	good, err := parseJoinKey("test", hostJoinKey())
	if err != nil {
		t.Fatal(err)
	}
	short := testkeys.RSA(2048, 0)
	ec, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	cases := []struct {
		name, says string
		key        []byte
		hash       algs.Name
	}{
		{"nothing", "SubjectPublicKeyInfo", nil, SHA1},
		{"no key", "SubjectPublicKeyInfo", []byte("no key"), SHA1},
		{"more behind it", "SubjectPublicKeyInfo", append(bytes.Clone(hostJoinKey()), 0), SHA1},
		{"EC", "wrong algorithm", spki(&ec.PublicKey), SHA1},
		{"2048 bits", "modulus", spki(&short.PublicKey), SHA1},
		{"even modulus", "modulus", spki(&rsa.PublicKey{N: new(big.Int).Sub(good.N, big.NewInt(1)), E: good.E}), SHA1},
		{"exponent 3", "exponent", spki(&rsa.PublicKey{N: good.N, E: 3}), SHA1},
		{"even exponent", "exponent", spki(&rsa.PublicKey{N: good.N, E: 65538}), SHA1},
		{"hash", "SHA-256", hostJoinKey(), "MD5"},
	}
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			created := r.faults.Calls("C_CreateObject")
			_, err := r.TransferKeys(t.Context(), c.key, c.hash, func(context.Context, string) error {
				t.Error("trust was asked for")
				return nil
			})
			if !errors.Is(err, fault.Malformed) || !strings.Contains(err.Error(), c.says) {
				t.Errorf("got %v, want Malformed containing %q", err, c.says)
			}
			if r.faults.Calls("C_CreateObject") != created {
				t.Error("the key reached the token")
			}
		})
	}
}

// The transfer must fall back to SHA-1 because SoftHSM2 does not support RSA-OAEP with SHA-256.
func TestTransferTakesTheHashOfTheToken(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	t.Parallel()
	r := openDonor(t)
	transfer, err := r.TransferKeys(t.Context(), transferTemplate.join.Join, algs.SHA256, r.officer(transferTemplate.join.Join))
	if err != nil || transfer.OAEPHash != SHA1 {
		t.Errorf("transfer OAEP hash: got %s, %v, want %s", transfer.OAEPHash, err, SHA1)
	}
}

// A failed transfer must return no keys. It must also delete the join key, or report that the key may remain.
func TestTransferFailsHalfWay(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	full, gone := pkcs11.Error(pkcs11.CKR_DEVICE_MEMORY), pkcs11.Error(pkcs11.CKR_DEVICE_REMOVED)
	noPIN := errors.New("no PIN")
	nobody := func(context.Context, string) error { return nil }
	r := openDonor(t)
	r.run(t)
	officer := r.officer(hostJoinKey())
	cases := []struct {
		name  string
		call  string
		fault p11test.Fault
		trust func(context.Context, string) error
		want  error
		says  string // checked if want is nil
	}{
		{"the disk is full", "C_CreateObject", p11test.Fault{Err: full, Times: 1}, officer, full, ""},
		{"reading back", "C_GetAttributeValue", p11test.Fault{Err: full, Times: 1}, officer, full, ""},
		{"not trusted", "", p11test.Fault{}, nobody, nil, "CKA_TRUSTED"},
		{"the officer says no", "", p11test.Fault{}, func(context.Context, string) error { return noPIN }, noPIN, ""},
		{"another key meanwhile", "", p11test.Fault{}, func(ctx context.Context, label string) error {
			swapJoinKey(t, r, label)
			return nil
		}, nil, "CKA_MODULUS"},
		{"gone meanwhile", "", p11test.Fault{}, func(_ context.Context, label string) error {
			r.withOwnSession(t, func(s *session) {
				if err := r.deleteLabel(s, label); err != nil {
					t.Error(err)
				}
			})
			return nil
		}, nil, "0 objects"},
		{"the third key", "C_WrapKey", p11test.Fault{Err: full, After: 3, Times: 1}, officer, full, ""},
		{"the token is gone for a moment", "C_WrapKey", p11test.Fault{Err: gone, After: 2, Times: 1}, officer, nil, "may remain"},
		{"the join key stays", "C_DestroyObject", p11test.Fault{Err: full, Times: 1}, officer, nil, "may remain"},
	}
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			if c.call != "" {
				r.faults.Set(c.call, c.fault)
			}
			transfer, err := r.TransferKeys(t.Context(), hostJoinKey(), SHA1, c.trust)
			if c.want != nil && !errors.Is(err, c.want) {
				t.Errorf("TransferKeys: got %v, want %v", err, c.want)
			}
			if c.want == nil && (err == nil || !strings.Contains(err.Error(), c.says)) {
				t.Errorf("TransferKeys: got %v, want an error containing %q", err, c.says)
			}
			if transfer.Master != nil || transfer.WrapPrivate != nil || transfer.WrapSecret != nil {
				t.Error("keys came out")
			}
			r.faults.Clear()
			r.waitUp(t)
			if strings.Contains(c.says, "may remain") {
				if left := r.has(t, LabelJoin); len(left) == 0 {
					t.Error("the error says that a join key may be left, and none is")
				}
				// The next transfer deletes it.
				if _, err := r.TransferKeys(t.Context(), transferTemplate.join.Join, SHA1, r.officer(transferTemplate.join.Join)); err != nil {
					t.Errorf("the next transfer: %v", err)
				}
			}
			if left := r.has(t, LabelJoin); len(left) > 0 {
				t.Errorf("left: %v", left)
			}
		})
	}
	r.mustExpand(t)
}

// swapJoinKey replaces the join key with a different key under the same label.
func swapJoinKey(tb testing.TB, r *fixture, label string) {
	tb.Helper()
	pub, err := parseJoinKey("test", transferTemplate.join.Join)
	if err != nil {
		tb.Fatal(err)
	}
	o := joinPublicKeyObject(pub)
	r.withOwnSession(tb, func(s *session) {
		if err := r.deleteLabel(s, label); err != nil {
			tb.Fatal(err)
		}
		if _, err := r.module.CreateObject(s.handle, o.template(label)); err != nil {
			tb.Fatal(err)
		}
	})
}

// ignoresTrust is a module that ignores CKA_WRAP_WITH_TRUSTED.
type ignoresTrust struct{ p11.Module }

func (ignoresTrust) WrapKey(pkcs11.SessionHandle, p11.Mechanism, pkcs11.ObjectHandle, pkcs11.ObjectHandle) ([]byte, error) {
	return make([]byte, joinKeyBits/8), nil
}

func TestTransferRefusesATokenThatWrapsForAnyKey(t *testing.T) {
	t.Parallel()
	r := openDonor(t)
	r.module.Module = ignoresTrust{r.module.Module}
	transfer, err := r.TransferKeys(t.Context(), hostJoinKey(), SHA1, func(context.Context, string) error {
		t.Error("trust was asked for")
		return nil
	})
	if !errors.Is(err, fault.Conflict) || !strings.Contains(err.Error(), "CKA_WRAP_WITH_TRUSTED") || transfer.Master != nil {
		t.Errorf("got %v, want Conflict naming CKA_WRAP_WITH_TRUSTED and no master key", err)
	}
	if left := r.has(t, LabelJoin); len(left) > 0 {
		t.Errorf("left: %v", left)
	}
}
