package derive

import (
	"bytes"
	"context"
	"crypto/hkdf"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"testing"

	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/sensitive"
)

// masters is an HSM whose master key of generation n is 32 times the byte n.
type masters struct{}

func (masters) ExpandWith(_ context.Context, generation uint32, info []byte, n int) (sensitive.Bytes, error) {
	master := bytes.Repeat([]byte{1, 1, 2}[generation:][:1], 32)
	key, err := hkdf.Expand(sha256.New, master, string(info), n)
	return sensitive.New(key), err
}

func (masters) Generation(string) uint32 { return 2 }
func (masters) Held() []uint32           { return []uint32{2, 1} }

// TestKnownAnswers pins every derivation, because a change would make stored data unreadable. The answers were computed
// with Python's hmac module from the tables in appliance/docs: reference/keys.md and internals/derivations.md.
func TestKnownAnswers(t *testing.T) {
	ctx := t.Context()
	reveal := func(key sensitive.Bytes, err error) []byte {
		if err != nil {
			t.Fatal(err)
		}
		return key.Reveal()
	}
	key := func(purpose string, parts ...string) []byte {
		return reveal(For(masters{}, purpose).Key(ctx, 1, parts...))
	}
	salted := &keys.Version{
		Tenant: "tenant", Context: "cards", Number: 3, Bits: 256, Salt: []byte("salt"), Generation: 2, TransitFormat: true,
	}
	unsalted := &keys.Version{Tenant: "tenant", Context: "cards", Number: 1, Bits: 128}
	proof, err := CustodianProof(ctx, masters{}, 2, []byte("a"), []byte("bc"))
	if err != nil {
		t.Fatal(err)
	}
	for want, got := range map[string][]byte{
		"5ceff4ae0a5a0c53c93ed44124356a4faf289ba3b681785a74326038cf6e6b3d": key(RefreshToken),
		"7b298105e3e9c6382f942c190a4cb78ad926b2aae79f9b3dd0252edc67e2e13a": key(Storage, "cluster"),
		"77f7a50978b5d9199f5b5ac57382f459d56a9c81ced84cefb49e2678b35a45d6": key(Session, "cluster"),
		"f87775ef4d79a0ea7890bee3dfcb8c3ccf7ed149c123c5178be2952cd2dec990": key(Backup),
		"34dc47aa5b60341d2bd7a81d638dde63d9bcbd5ec514b7a7b4b38570776d2c21": key(Authority),
		"3f5ffb81639a59cbaa32b4601e41cf21ba51633fc21e8aba69bd25378dd0ba55": key(Settings),
		"4aa69075e92b08b8ba29e3c7a5c6a727e47e03c8e5045c9ba4ad085d18c8489d": key(KMIPServer, "node"),
		"a7622dd4e6a02a44a28f03558b98a6fe449779ccc8683cfb11046229ddfcece2": key(Owner{}.purpose(), "tenant"),
		"2ecdf36bb7a46584cc6901f95d531b0a74b86b03f250f4c41c7a1cfab2695efd": key(
			Owner{Algorithm: storedSecret}.purpose(), "tenant"),
		"e533017dcf3d2ed4fc55b3808f8181c03e2aa080135221babdda1deba624817b": reveal(
			For(masters{}, Backup).Key(ctx, 2)),
		"3bedde5a360dbb962d2d50acf3ee7a7d40f7f2877578c94a63eb14949f0958e9": reveal(DEK(ctx, masters{}, salted)),
		"f1993f5c38bf8681fa67a4faf7cdd7f3":                                 reveal(DEK(ctx, masters{}, unsalted)),
		"d1f7a0cdb2d4b60df8fd0217f496e550e7325112834adc2059519f121a42ccc7": reveal(HMACKey(ctx, masters{}, salted)),
		"eae74431f9cea4de069b0bc71d7daeacfc614b560bb6135b790469f809da3724": proof,
	} {
		if hex.EncodeToString(got) != want {
			t.Errorf("got %x, want %s", got, want)
		}
	}
}

func TestRecordOwners(t *testing.T) {
	secret := &entity.SecretVersion{SecretRef: entity.SecretRef{Tenant: "t", Store: "s", Path: "p"}, Number: 2}
	for want, record := range map[string]any{
		"\x00\x01t\x00\x01k\x00\x00\x00\x02\x00\x01A":               &keys.Version{Tenant: "t", ID: "k", Number: 2, Algorithm: "A"},
		"\x00\x01t\x00\x01k\x00\x00\x00\x01\x00\x01A":               &keys.LegacyKey{Tenant: "t", KeyID: "k", Number: 1, Algorithm: "A"},
		"\x00\x01t\x00\x01k\x00\x00\x00\x01\x00\x07Ed25519":         &entity.Application{Tenant: "t", KeyID: "k"},
		"\x00\x01t\x00\x01k\x00\x00\x00\x01\x00\x03RSA":             &keys.Import{Tenant: "t", ID: "k"},
		"\x00\x01t\x00\x03s/p\x00\x00\x00\x02\x00\x0dstored-secret": secret,
	} {
		owner := RecordOwner(record)
		if got := string(owner.associatedData()); got != want {
			t.Errorf("%T: got the associated data %q, want %q", record, got, want)
		}
		sealed, err := Seal(t.Context(), masters{}, owner, []byte("private"))
		if err != nil {
			t.Fatal(err)
		}
		if got, err := Unseal(t.Context(), masters{}, owner, sealed); err != nil || string(got.Reveal()) != "private" {
			t.Errorf("%T: the key does not decrypt: %v", record, err)
		}
		owner.KeyID = "other"
		if _, err := Unseal(t.Context(), masters{}, owner, sealed); !errors.Is(err, fault.Internal) {
			t.Errorf("%T: another record decrypts the key: %v", record, err)
		}
	}
}
