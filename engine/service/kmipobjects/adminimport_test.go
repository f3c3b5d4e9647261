package kmipobjects_test

import (
	"bytes"
	"crypto/x509"
	"fmt"
	"strings"
	"testing"

	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/kmipobjects"
	"cryptoserve/tools/dev/testkeys"
)

func newImportFixture(t *testing.T) *fixture {
	f := newFixture(t)
	f.AddUser(entity.User{ID: "admin", Name: "admin", Roles: []entity.Role{entity.Admin}})
	return f
}

func aesImport(store string) kmipobjects.Import {
	return kmipobjects.Import{Store: store, Algorithm: "AES", Bits: 128, Material: []byte("0123456789abcdef")}
}

func (f *fixture) importKey(id string, in kmipobjects.Import) error {
	return errorOf(f.Engine.KMIP.ImportKMIPObject(f.t.Context(), enginetest.UserCall("admin"), id, in))
}

func TestImportKeepsTheIDsOfOtherServers(t *testing.T) {
	f, in := newImportFixture(t), aesImport("db")
	for _, id := range []string{
		"1", "01", "0B9F6C1E-5D0A-4C7E-9A53-2F1D8E7B6A40", "0b9f6c1e-5d0a-4c7e-9a53-2f1d8e7b6a40",
		"9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08", "Xk3vQ9zLm2Rt7YbN4cWp8HsJ6dFg1AeU",
	} {
		f.Check(f.importKey(id, in))
		if r := f.Audit.Last(t); r.Action != "kmip-object.import" || r.Resource != id {
			t.Errorf("%s: the audit record is %+v", id, r)
		}
		if !bytes.Equal(f.material(id), in.Material) || f.Audit.Last(t).Resource != id {
			t.Errorf("%s does not read back, or the audit record withholds it", id)
		}
		f.Check(errorOf(f.encrypt(id, gcm, kmipobjects.Message{Data: []byte("x")})))
	}
	for _, id := range []string{"", "a/b", "..", "*", "a b", "é", strings.Repeat("a", 129)} {
		f.fails(f.importKey(id, in), fault.Malformed)
	}
	if log := fmt.Sprintf("%+v", f.Audit.Records()); strings.Contains(log, string(in.Material)) {
		t.Error("the audit log has the key")
	}
}

func TestImportDescribesTheObject(t *testing.T) {
	f, rsa, key := newImportFixture(t), testkeys.RSA(2048, 0), make([]byte, 32)
	pkcs8, err := x509.MarshalPKCS8PrivateKey(rsa)
	f.Check(err)
	type in = kmipobjects.Import
	for i, c := range []struct {
		in   in
		want string // empty if it is rejected
	}{
		{in{Algorithm: "aes", Bits: 256, Material: key, State: "pre-active"}, "symmetric-key 256 1 pre-active"},
		{in{Algorithm: "HMAC-SHA256", Bits: 256, Material: key, State: "deactivated"}, "symmetric-key 256 1 deactivated"},
		{in{Algorithm: "AES", Bits: 256, Material: make([]byte, 128), Opaque: true}, "symmetric-key 256 2 active"},
		{in{Type: "secret-data", Material: make([]byte, 96), Names: []string{"a", "b"}}, "secret-data 0 1 active"},
		{in{Type: "private-key", Algorithm: "RSA", Material: pkcs8}, "private-key 2048 4 active"},
		{in{Type: "public-key", Algorithm: "RSA", Material: x509.MarshalPKCS1PublicKey(&rsa.PublicKey)}, "public-key 2048 3 active"},
		{in{Type: "private-key", Algorithm: "EC", Material: pkcs8}, ""},
		{in{Type: "private-key", Algorithm: "RSA", Material: key}, ""},
		{in{Type: "template", Material: key}, ""},
		{in{Type: "secret-data"}, ""},
		{in{Type: "secret-data", Material: key, Names: []string{"x", "x"}}, ""},
		{in{Algorithm: "AES", Material: key}, ""},
		{in{Algorithm: "AES", Bits: 128, Material: key}, ""},
		{in{Algorithm: "AES-256", Bits: 256, Material: key}, ""},
		{in{Algorithm: "AES", Bits: 256, Material: key, State: "destroyed"}, ""},
	} {
		id := fmt.Sprint(i)
		if c.in.Store = "db"; c.want == "" {
			f.fails(f.importKey(id, c.in), fault.Malformed)
			continue
		}
		f.Check(f.importKey(id, c.in))
		if o := f.describe(id); fmt.Sprint(o.Type, o.Length, o.Format, o.State) != c.want || len(o.Names) != len(c.in.Names) {
			t.Errorf("case %d: got %+v, want %s", i, o.KMIPObject, c.want)
		}
	}
	f.addStore(enginetest.TenantID, "kv", false)
	f.fails(f.importKey("x", aesImport("kv")), fault.NotFound)
	f.settings(entity.Settings{Approvals: []entity.ApprovalRule{{Act: entity.ActionEnrollKMIPClient, Approvers: 1}}})
	f.fails(f.importKey("x", aesImport("db")), fault.Forbidden)
}

func TestInvariant06ImportRejectsTheIDOfADestroyedObject(t *testing.T) {
	f := newImportFixture(t)
	f.addStore(enginetest.TenantID, "new", true)
	f.Check(f.importKey("17", aesImport("db")))
	ids := []string{"17", f.key()}
	for _, step := range []command.Command{
		command.Tick{},
		command.DestroyKMIPObjects{Tenant: enginetest.TenantID, Store: "db", CreatedThrough: f.now(), At: f.now()},
		command.ShredSecrets{Tenant: enginetest.TenantID, At: f.now()},
		command.DeleteSecretStore{Tenant: enginetest.TenantID, Name: "db", At: f.now()},
	} {
		f.Apply(step)
		for _, id := range ids {
			f.fails(f.importKey(id, aesImport("new")), fault.Conflict)
		}
	}
	f.Check(f.importKey("18", aesImport("new")))
	f.Check(f.importKey(entity.NewObjectID("another tenant", [12]byte{}), aesImport("new")))
}
