package transit_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/service/contexts"
	"cryptoserve/engine/service/encryption"
	"cryptoserve/engine/service/keyops"
	"cryptoserve/engine/service/namedkeys"
	"cryptoserve/engine/service/transit"
)

// secondSite returns another cluster that has the current records of a fixture.
func secondSite(t *testing.T, first *testbed.Fixture) *testbed.Fixture {
	t.Helper()
	w := testbed.New(t)
	w.Propose(command.StartHistory{History: 3, At: 1})
	first.Propose(command.StartHistory{History: 5, At: 1})
	w.RestoreState(first.ForkedBackup())
	w.Tenant = first.Tenant
	w.App = w.NewTransitManager("second", "t-")
	return w
}

// storedValue reports whether a site accepts a value under a key's name.
type storedValue func(w *testbed.Fixture, name string) bool

// useNames creates a key of each kind, and returns their outputs by name.
func useNames(w *testbed.Fixture, convergent bool, other algs.Name) map[string]storedValue {
	ctx, e, input := w.T.Context(), w.Engine, []byte("p")
	values := map[string]storedValue{}

	w.CreateTransitKey(transit.KeySpec{Name: "t-aes", Derived: convergent, Convergent: convergent})
	sealed := w.TransitSealed(transit.Request{Key: "t-aes", Context: map[bool][]byte{true: input}[convergent]})
	tag := hmacOf(w, "t-aes")
	values["t-aes"] = func(w *testbed.Fixture, name string) bool {
		opened, _ := w.TransitDecrypt(transit.Request{Key: name, Context: sealed.Context, Data: sealed.Data})
		out, _ := w.Engine.Transit.VerifyHMAC(ctx, w.Call(), &transit.HMACRequest{Key: name}, tag)
		return out.Valid && bytes.Equal(opened.Data, input)
	}

	w.CreateTransitKey(transit.KeySpec{Name: "t-sign", Type: entity.TransitEd25519})
	signed, err := e.Transit.Sign(ctx, w.Call(), &transit.SignRequest{Key: "t-sign"})
	w.Check(err)
	values["t-sign"] = func(w *testbed.Fixture, name string) bool {
		out, _ := w.Engine.Transit.Verify(ctx, w.Call(), &transit.SignRequest{Key: name}, signed.Data)
		return out.Valid
	}

	w.NewContext(w.Tenant, contexts.ContextSpec{Name: "t-native"})
	frame, stream := w.MustEncrypt("t-native", "p", "").Ciphertext, w.EncryptStream("t-native", input, "")
	values["t-native"] = func(w *testbed.Fixture, name string) bool {
		out, _ := w.Decrypt(name, frame, "")
		streamed, _, _ := w.DecryptStream(&encryption.StreamRequest{Context: name}, stream)
		return bytes.Equal(out.Plaintext, input) && bytes.Equal(streamed, input)
	}

	owner := w.Owner()
	for key, algorithm := range map[string]algs.Name{"same": algs.Ed25519, "other": other} {
		spec := namedkeys.KeySpec{Name: key, Context: "t-native", Algorithm: string(algorithm), Protection: keys.Host}
		w.Check(testbed.Second(e.NamedKeys.CreateKey(ctx, owner, spec)))
		signed, err := e.KeyOps.Sign(ctx, w.Call(), &keyops.SignRequest{Key: key, Message: input})
		w.Check(err)
		values[key] = func(w *testbed.Fixture, name string) bool {
			in := keyops.VerifyRequest{SignRequest: keyops.SignRequest{Key: name, Message: input}, Signature: signed.Signature}
			out, _ := w.Engine.KeyOps.Verify(ctx, w.Call(), &in)
			return out.Valid
		}
	}
	return values
}

func hmacOf(w *testbed.Fixture, name string) []byte {
	tag, err := w.Engine.Transit.HMAC(w.T.Context(), w.Call(), &transit.HMACRequest{Key: name})
	w.Check(err)
	return tag.Data
}

func namesakeOf(w *testbed.Fixture, name string) string {
	tenant, span := w.Store.View().Tenant(w.Tenant), entity.Span{Prefix: entity.NamesakePrefix(name)}
	for c := range tenant.ContextsIn(span) {
		return c.Name
	}
	for o := range tenant.NamedKeysIn(span) {
		return o.Name
	}
	return ""
}

func TestReusedNameKeepsBothKeys(t *testing.T) {
	t.Parallel()
	first := testbed.NewTransitKeyFixture(t)
	w := secondSite(t, first)
	lost, current := useNames(first, true, algs.ECDSAP256), useNames(w, false, algs.Ed25519)
	check := func(holders, namesakes map[string]storedValue, tag []byte) {
		t.Helper()
		for name, holder := range holders {
			aside := namesakeOf(w, name)
			if !holder(w, name) || holder(w, aside) || !namesakes[name](w, aside) {
				t.Errorf("%s and %q are not two working keys", name, aside)
			}
			if namesakes[name](w, name) != (name != "other") {
				t.Errorf("%s must accept its namesake's values exactly if the algorithm is the same", name)
			}
		}
		if !bytes.Equal(hmacOf(w, "t-aes"), tag) {
			t.Error("the wrong key holds the name")
		}
	}
	backup, tag := first.ForkedBackup(), hmacOf(w, "t-aes")
	w.RestoreState(backup)
	check(current, lost, tag)
	w.RestoreState(backup, entity.AllKeys)
	check(lost, current, hmacOf(first, "t-aes"))

	aside := namesakeOf(w, "t-native")
	testbed.WantError(t, testbed.Second(w.Encrypt(aside, "p", "")), fault.Forbidden, "")
	w.Propose(command.SetContextStatus{Tenant: w.Tenant, Name: aside, Status: entity.Disabled})
	if current["t-native"](w, "t-native") {
		t.Error("a disabled namesake decrypts")
	}
	w.App = w.NewTransitManager("stranger", "_")
	for name, value := range current {
		if value(w, namesakeOf(w, name)) {
			t.Errorf("the namesake of %s needs no grant", name)
		}
	}
}

func TestMinimumVersionWarnsOfNamesake(t *testing.T) {
	t.Parallel()
	first := testbed.NewTransitKeyFixture(t)
	w := secondSite(t, first)
	lost := useNames(first, false, algs.Ed25519)
	useNames(w, false, algs.Ed25519)
	w.RestoreState(first.ForkedBackup())
	ctx, e := t.Context(), w.Engine

	// check sets the minimum by each route, and expects the advice exactly while the namesake's values are accepted.
	check := func(noun, name string, want bool) {
		t.Helper()
		plan, err := e.Confirmation.PlanAction(ctx, w.Owner(), noun+".minimum-version", name, nil)
		w.Check(err)
		info, err := w.ConfigureTransitKey(name, transit.KeyConfig{MinDecryptionVersion: new(uint32(2))})
		w.Check(err)

		set := e.KeyVersions.SetContextMinimum
		if noun == "key" {
			set = e.KeyVersions.SetKeyMinimum
		}
		warning, err := set(ctx, w.Owner(), name, 2)
		w.Check(err)

		if got := lost[name](w, name); got != want {
			t.Errorf("%s accepts its namesake's values: got %t, want %t", name, got, want)
		}
		advice := "cryptoserve " + noun + " disable " + namesakeOf(w, name)
		for route, got := range map[string]any{"plan": plan.Effects, "transit": info.Warnings, "native": warning} {
			if strings.Contains(fmt.Sprint(got), advice) != want {
				t.Errorf("%s, %s: got %q, want a warning: %t", name, route, got, want)
			}
		}
	}

	w.Check(testbed.Second(e.Transit.RotateKey(ctx, w.Call(), "t-aes")))
	check("context", "t-aes", true)
	w.Check(testbed.Second(e.Contexts.SetContextDisabled(ctx, w.Owner(), namesakeOf(w, "t-aes"), true)))
	check("context", "t-aes", false)

	w.Check(testbed.Second(e.Transit.RotateKey(ctx, w.Call(), "t-sign")))
	check("key", "t-sign", true)
	w.Check(testbed.Second(e.NamedKeys.SetKeyDisabled(ctx, w.Owner(), namesakeOf(w, "t-sign"), true)))
	check("key", "t-sign", false)
}

func TestLostRotationChangesNoHMACInUse(t *testing.T) {
	t.Parallel()
	first := testbed.NewTransitKeyFixture(t)
	first.CreateTransitKey(transit.KeySpec{Name: "t-unused"})
	first.CreateTransitKey(transit.KeySpec{Name: "t-used"})
	first.NewContext(first.Tenant, contexts.ContextSpec{Name: "t-index"})
	first.NewContext(first.Tenant, contexts.ContextSpec{Name: "t-ordinary"})
	w := secondSite(t, first)
	returns := map[string]bool{"t-unused": true, "t-used": false, "t-index": false, "t-ordinary": true}
	for name := range returns {
		first.Rotate(name)
	}
	hmacOf(w, "t-index")
	w.Flush()
	w.Restart()
	hmacOf(w, "t-used") // not recorded yet
	w.MustEncrypt("t-ordinary", "p", "")
	for _, choices := range [][]string{nil, {entity.AllKeys}} {
		w.RestoreState(first.ForkedBackup(), choices...)
		for name, byDefault := range returns {
			if got := w.ActiveKey(name) == first.ActiveKey(name); got != (byDefault || choices != nil) {
				t.Errorf("choices %q: the rotation of %s returned: %t", choices, name, got)
			}
		}
	}
}

// The cluster's version may be older than a lost rotation period, and an automatic rotation would preempt the choice.
func TestLostRotationPeriodWaitsForTheChoice(t *testing.T) {
	t.Parallel()
	first, names := testbed.NewTransitKeyFixture(t), []string{"t-aes", "t-hmac"}
	first.CreateTransitKey(transit.KeySpec{Name: "t-aes"})
	first.CreateTransitKey(transit.KeySpec{Name: "t-hmac", Type: entity.TransitHMAC})
	w, period := secondSite(t, first), 48*time.Hour
	for _, name := range names {
		first.Check(testbed.Second(first.ConfigureTransitKey(name, transit.KeyConfig{RotationPeriod: &period})))
		first.Check(testbed.Second(first.Engine.Transit.RotateKey(t.Context(), first.Call(), name)))
		hmacOf(w, name)
	}
	check := func(want time.Duration, choices ...string) {
		t.Helper()
		w.RestoreState(first.ForkedBackup(), choices...)
		for _, name := range names {
			info, err := w.Engine.Transit.ReadKey(t.Context(), w.Call(), name)
			if w.Check(err); info.RotationPeriod() != want {
				t.Errorf("choices %q: %s rotates after %v, want %v", choices, name, info.RotationPeriod(), want)
			}
		}
	}
	check(0)
	check(period, entity.AllKeys)
}

// Release 1.3.0 added a lost key's versions to the key that had its name.
func TestCombinedKeysBothVerify(t *testing.T) {
	t.Parallel()
	const versionsTable = 4
	first := testbed.NewTransitKeyFixture(t)
	w := secondSite(t, first)
	lost := *first.CreateTransitKey(transit.KeySpec{Name: "t-key"}).Versions[0]
	w.CreateTransitKey(transit.KeySpec{Name: "t-key"})
	lost.State, lost.Shadowed = keys.Deactivated, true
	encoded, err := command.Marshal(&lost)
	w.Check(err)
	begun, err := w.Store.Propose(t.Context(), command.BeginRestore{})
	w.Check(err)
	step := command.RestoreStep{Writes: []command.RestoreWrite{{Table: versionsTable, New: encoded}}}
	w.Propose(command.RestoreRecords{Restore: begun.Total, Steps: []command.RestoreStep{step}})
	w.Check(testbed.Second(w.TransitDecrypt(first.TransitSealed(transit.Request{Key: "t-key"}))))
	for site, tag := range map[string][]byte{"lost": hmacOf(first, "t-key"), "current": hmacOf(w, "t-key")} {
		out, err := w.Engine.Transit.VerifyHMAC(t.Context(), w.Call(), &transit.HMACRequest{Key: "t-key"}, tag)
		if w.Check(err); !out.Valid {
			t.Errorf("the HMAC of the %s key is invalid", site)
		}
	}
}
