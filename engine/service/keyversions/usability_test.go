package keyversions_test

import (
	"cmp"
	"slices"
	"testing"
	"time"

	"cryptoserve/engine"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/service/transit"
	"cryptoserve/engine/usecase"
)

// usedKey is a key whose first version has protected a message. The requests use the Vault-compatible API, which can
// select the most versions.
type usedKey struct {
	*testbed.Fixture

	node      *engine.Engine
	name, id  string
	signs     bool
	protected []byte
}

func (k *usedKey) protect() (transit.Result, error) {
	if k.signs {
		return k.node.Transit.Sign(k.T.Context(), k.Call(), &transit.SignRequest{Key: k.name, Version: 1})
	}
	return k.node.Transit.Encrypt(k.T.Context(), k.Call(), &transit.Request{Key: k.name, Version: 1, Data: []byte("m")})
}

func (k *usedKey) processes() bool {
	if !k.signs {
		_, err := k.node.Transit.Decrypt(k.T.Context(), k.Call(), &transit.Request{Key: k.name, Data: slices.Clone(k.protected)})
		return err == nil
	}

	out, err := k.node.Transit.Verify(k.T.Context(), k.Call(), &transit.SignRequest{Key: k.name}, k.protected)
	return err == nil && out.Valid
}

// listed returns what each listing says about the first version.
func (k *usedKey) listed() map[string]keys.Usability {
	ctx := k.T.Context()
	version, err := k.node.KeyVersions.Version(ctx, k.Owner(), k.id)
	k.Check(err)
	found := map[string]keys.Usability{"version": version.Usability}

	if k.signs {
		key, err := k.node.NamedKeys.Key(ctx, k.Owner(), k.name)
		k.Check(err)
		found["key"] = key.UsabilityOf[k.id]
	} else {
		detail, err := k.node.Contexts.Context(ctx, k.Owner(), k.name)
		k.Check(err)
		found["context"] = detail.UsabilityOf[k.id]
	}

	inventory, err := k.node.Compliance.Inventory(ctx, k.Owner(), usecase.Range{})
	k.Check(err)
	for _, item := range inventory {
		if item.ID == k.id {
			found["inventory"] = *item.Usability
		}
	}
	return found
}

func (k *usedKey) rotate() {
	k.SkipAhead(time.Second) // a deactivation in the same millisecond would count as part of the rotation

	if k.signs {
		k.Check(testbed.ErrorOf(k.Engine.NamedKeys.RotateKey(k.T.Context(), k.Owner(), k.name)))
		return
	}
	k.Rotate(k.name)
}

func (k *usedKey) setMinimum() {
	set := k.Engine.KeyVersions.SetContextMinimum
	if k.signs {
		set = k.Engine.KeyVersions.SetKeyMinimum
	}
	k.Check(testbed.Second(set(k.T.Context(), testbed.Forced(k.Owner()), k.name, 2)))
}

func (k *usedKey) disableContext() {
	k.Propose(command.SetContextStatus{Tenant: k.Tenant, Name: k.Version(k.id).Context, Status: entity.Disabled})
}

func (k *usedKey) disable() {
	k.Propose(command.SetKeyDisabled{Tenant: k.Tenant, Name: k.name, Disabled: true})
}

func (k *usedKey) withdraw() {
	k.Propose(command.WithdrawVersion{Tenant: k.Tenant, Key: k.id})
}

func (k *usedKey) scheduleDestruction() {
	k.Check(testbed.ErrorOf(k.Engine.KeyVersions.DestroyVersion(k.T.Context(), testbed.Forced(k.Owner()), k.id, "old", new(30))))
}

func (k *usedKey) destroy() {
	k.Check(k.VersionOperations(k.Owner)["destroy"](k.id))
	k.MustRunTasks()
}

func (k *usedKey) suspendCurrent() {
	k.Check(k.VersionOperations(k.Owner)["suspend"](k.ActiveKey(k.name)))
}

func (k *usedKey) setEncryptionMinimum() {
	k.Check(testbed.ErrorOf(k.ConfigureTransitKey(k.name, transit.KeyConfig{MinEncryptionVersion: new(uint32(2))})))
}

func (k *usedKey) forbidTransitFormat() {
	k.SetSettings(func(s *entity.Settings) { s.ForbidTransitFormat = true })
}

func (k *usedKey) enableFIPS() {
	node, err := engine.New(engine.Config{HSM: k.HSM, Store: k.Store, AuditLog: k.Audit, FIPS: algs.Enabled})
	k.Check(err)
	k.T.Cleanup(func() { node.Close() })
	k.node = node
}

func TestListedUsabilityIsThatOfRequests(t *testing.T) {
	t.Parallel()
	type steps = []func(*usedKey)
	state := func(operation string) func(*usedKey) {
		return func(k *usedKey) { k.Check(k.VersionOperations(k.Owner)[operation](k.id)) }
	}
	rotate := (*usedKey).rotate
	const aes, chacha, ed25519, native = entity.TransitAES256, entity.TransitChaCha20, entity.TransitEd25519, ""

	cases := []struct {
		want    keys.Obstacle
		keyType entity.TransitType
		steps   steps
	}{
		{"", aes, nil},
		{"", aes, steps{rotate}},
		{"", native, nil},
		{keys.BySuspension, aes, steps{state("suspend")}},
		{keys.ByCompromise, aes, steps{state("compromise")}},
		{keys.ByDeactivation, aes, steps{state("deactivate")}},
		{keys.ByDeactivation, aes, steps{state("deactivate"), rotate}},
		{keys.ByPendingDestruction, aes, steps{rotate, (*usedKey).scheduleDestruction}},
		{keys.ByDestruction, aes, steps{rotate, (*usedKey).destroy}},
		{keys.ByDisabledContext, aes, steps{(*usedKey).disableContext}},
		{keys.ByDisabledContext, native, steps{(*usedKey).disableContext}},
		{keys.ByDisabledKey, native, steps{(*usedKey).disable}},
		{keys.ByMinimum, aes, steps{rotate, (*usedKey).setMinimum}},
		{keys.ByMinimum, native, steps{rotate, (*usedKey).setMinimum}},
		{keys.ByFIPSMode, chacha, steps{(*usedKey).enableFIPS}},
		{keys.ByReplacement, native, steps{rotate}},
		{keys.ByWithdrawal, ed25519, steps{rotate, (*usedKey).withdraw}},
		{keys.ByStoppedKey, aes, steps{rotate, (*usedKey).suspendCurrent}},
		{keys.ByEncryptionMinimum, aes, steps{rotate, (*usedKey).setEncryptionMinimum}},
		{keys.ByForbiddenFormat, aes, steps{(*usedKey).forbidTransitFormat}},
	}

	covered := map[keys.Obstacle]bool{keys.ByPreActivation: true} // no request creates such a version
	for _, c := range cases {
		covered[c.want] = true
		t.Run(string(cmp.Or(c.want, "usable"))+"/"+string(cmp.Or(c.keyType, "native")), func(t *testing.T) {
			t.Parallel()
			k := newUsedKey(t, c.keyType)
			for _, step := range c.steps {
				step(k)
			}

			_, err := k.protect()
			want := keys.Usability{Protect: err == nil, Process: k.processes(), Obstacle: c.want}
			for listing, got := range k.listed() {
				if got != want {
					t.Errorf("the %s listing says %+v, want %+v (%v)", listing, got, want, err)
				}
			}
		})
	}

	for obstacle := range keys.ObstacleReasons {
		if !covered[obstacle] {
			t.Errorf("no case compares the obstacle %q with requests", obstacle)
		}
	}
}

// newUsedKey creates a transit key, or a native signing key if the type is empty.
func newUsedKey(t *testing.T, keyType entity.TransitType) *usedKey {
	t.Helper()
	w := testbed.NewTransitKeyFixture(t, testbed.NoWait)
	k := &usedKey{Fixture: w, node: w.Engine, name: "t-key", signs: !keyType.Symmetric()}
	if keyType == "" {
		k.name, k.signs = w.NewKey(algs.Ed25519, keys.Host), true
		w.App = w.NewApplication(w.Tenant, "signer", "user-pii")
	} else {
		w.CreateTransitKey(transit.KeySpec{Name: k.name, Type: keyType})
	}

	out, err := k.protect()
	w.Check(err)
	k.protected = out.Data
	k.id = w.Audit.Last.Load().KeyID
	return k
}

func TestFIPSModeMakesAnX25519KeyUnusable(t *testing.T) {
	t.Parallel()
	w := testbed.NewTransitKeyFixture(t, testbed.NoWait)
	k := &usedKey{Fixture: w, node: w.Engine, name: w.NewKey(algs.X25519, keys.Host), signs: true} // listed as a named key
	key, err := w.Engine.NamedKeys.Key(t.Context(), w.Owner(), k.name)
	w.Check(err)
	k.id = key.Versions[0].ID

	expect := func(want keys.Usability) {
		for listing, got := range k.listed() {
			if got != want {
				t.Errorf("the %s listing says %+v, want %+v", listing, got, want)
			}
		}
	}
	expect(keys.Usability{Protect: true, Process: true})

	k.enableFIPS()
	expect(keys.Usability{Obstacle: keys.ByFIPSMode})
}
