package server_test

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"

	"cryptoserve/api/cbom"
	"cryptoserve/api/wire"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

// The native API shows a transit key's format, and accepts it back from a client that edits the context.
func TestTransitKeyInTheNativeAPI(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	name := "_" + strings.Repeat("K", entity.ContextNameMax-1)
	v := keys.Version{
		ID: keys.NewID(name, [8]byte{1}), Tenant: enginetest.TenantID, Context: name, Number: 1, State: keys.Active,
		Algorithm: algs.AES256GCM, Bits: 256, Salt: make([]byte, keys.SaltBytes), CreatedAt: enginetest.Start, TransitFormat: true,
	}
	f.Apply(command.CreateTransitKey{Versions: []keys.Version{v}, Context: entity.Context{
		Tenant: v.Tenant, Name: name, Algorithm: v.Algorithm, Format: entity.FormatTransit, Derivation: entity.Salted,
		Status: entity.Enabled, ActiveKey: v.ID, Versions: 1, CreatedAt: v.CreatedAt,
		Transit: &entity.TransitKey{Type: entity.TransitAES256, Derived: true},
	}})
	c := decodeResponse[wire.ContextDetail](t, f.do(t, "PUT", "/api/v1/contexts/"+name, `{"revision":0,"format":5}`), 200)
	if c.Format != entity.FormatTransit || c.Transit == nil || *c.Transit != (wire.TransitProperties{Type: "aes256-gcm96", Derived: true}) {
		t.Errorf("context %+v", c)
	}
	decodeResponse[wire.Key](t, f.do(t, "POST", "/api/v1/keys", `{"name":"`+name+`","context":"`+name+`","algorithm":"Ed25519"}`), 201)

	list := decodeResponse[wire.InventoryResponse](t, f.do(t, "GET", "/api/v1/inventory", ""), 200).Keys
	list = slices.DeleteFunc(list, func(k wire.InventoryKey) bool { return k.KeyCommitment == "" })
	if len(list) != 1 || list[0].ID != v.ID || list[0].KeyCommitment != "no" || list[0].CiphertextFormat != "transit" {
		t.Errorf("keys without commitment: %+v", list)
	}
	var document bytes.Buffer
	f.Check(cbom.Write(&document, list, time.Unix(0, 0)))
	if !strings.Contains(document.String(), "cryptoserve:key_commitment") {
		t.Errorf("the CBOM does not mention key commitment: %s", &document)
	}
}

func TestOmittedForbidTransitFormatIsKept(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	read := func() wire.Settings {
		return decodeResponse[wire.Settings](t, f.do(t, "GET", "/api/v1/settings", ""), 200)
	}
	for i, step := range []struct {
		sent *bool
		want bool
	}{{new(true), true}, {nil, true}, {new(false), false}} {
		s := read()
		s.ForbidTransitFormat = step.sent
		body, err := json.Marshal(s)
		f.Check(err)
		decodeResponse[wire.Settings](t, f.do(t, "PUT", "/api/v1/settings", string(body)), 200)
		if got := *read().ForbidTransitFormat; got != step.want {
			t.Errorf("step %d: forbid_transit_format is %v", i, got)
		}
	}
}
