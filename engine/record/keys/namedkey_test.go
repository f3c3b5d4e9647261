package keys

import (
	"strings"
	"testing"

	"cryptoserve/engine/crypto/algs"
)

func validObject() NamedKey {
	return NamedKey{
		Tenant: "t", Name: "invoices", Context: "user-pii", Purpose: PurposeSign, Algorithm: algs.Ed25519, Protection: Host,
	}
}

func TestObjectValidate(t *testing.T) {
	o := validObject()
	if err := o.Validate(); err != nil {
		t.Fatal(err)
	}
	for name, breakIt := range map[string]func(*NamedKey){
		"no tenant":          func(o *NamedKey) { o.Tenant = "" },
		"no context":         func(o *NamedKey) { o.Context = "" },
		"name":               func(o *NamedKey) { o.Name = "-a" },
		"algorithm":          func(o *NamedKey) { o.Algorithm = "DES" },
		"a hash":             func(o *NamedKey) { o.Algorithm = algs.SHA256 },
		"read only":          func(o *NamedKey) { o.Algorithm = algs.AES256XTS },
		"no purpose":         func(o *NamedKey) { o.Purpose = PurposeUnknown },
		"other purpose":      func(o *NamedKey) { o.Purpose = PurposeKEM },
		"no protection":      func(o *NamedKey) { o.Protection = ProtectionUnknown },
		"unknown protection": func(o *NamedKey) { o.Protection = 3 },
		"data on the host":   func(o *NamedKey) { o.Algorithm, o.Purpose = algs.AES256GCM, PurposeEncrypt },
		"description":        func(o *NamedKey) { o.Description = strings.Repeat("x", DescriptionMax+1) },
	} {
		t.Run(name, func(t *testing.T) {
			o := validObject()
			breakIt(&o)
			if o.Validate() == nil {
				t.Fatal("accepted")
			}
		})
	}
	o.Algorithm, o.Purpose, o.Protection = algs.AES256GCM, PurposeEncrypt, HSM
	if err := o.Validate(); err != nil {
		t.Fatalf("data in the token: %v", err)
	}
}

// TestPurposes writes out what each class of algorithm has keys for.
func TestPurposes(t *testing.T) {
	want := map[algs.Class]Purpose{
		algs.ClassAEAD: PurposeEncrypt, algs.ClassPublicEncryption: PurposeEncrypt, algs.ClassSignature: PurposeSign, algs.ClassMAC: PurposeMAC,
		algs.ClassKEM: PurposeKEM, algs.ClassAgreement: PurposeAgree,
	}
	for _, row := range algs.Rows() {
		p := want[row.Class]
		if row.ReadOnly {
			p = PurposeUnknown
		}
		if PurposeOf(row) != p {
			t.Errorf("%s: got %s, want purpose %s", row.Name, PurposeOf(row), p)
		}
	}
	for p := PurposeSign; p <= PurposeEncrypt; p++ {
		if ParsePurpose(p.String()) != p {
			t.Errorf("%s is not read back", p)
		}
	}
	for _, p := range []Protection{Host, HSM} {
		if ParseProtection(p.String()) != p {
			t.Errorf("%s is not read back", p)
		}
	}
	if ParsePurpose("unknown") != PurposeUnknown || ParseProtection("unknown") != ProtectionUnknown || ParsePurpose("") != PurposeUnknown {
		t.Error("an unknown name has a meaning")
	}
}

func TestVersionMaterial(t *testing.T) {
	object := func(change func(*Version)) Version {
		v := Version{
			ID: NewID("user-pii", [8]byte{1}), Tenant: "t", Context: "user-pii", Number: 1, State: Active, Algorithm: algs.Ed25519,
			KeyName: "invoices", Public: []byte{1}, Sealed: []byte{2},
		}
		change(&v)
		return v
	}
	context := func(change func(*Version)) Version {
		v := validVersion()
		change(&v)
		return v
	}
	for name, c := range map[string]struct {
		v  Version
		ok bool
	}{
		"sealed":                      {object(func(*Version) {}), true},
		"wrapped":                     {object(func(v *Version) { v.Sealed, v.Wrapped = nil, []byte{3} }), true},
		"both":                        {object(func(v *Version) { v.Wrapped = []byte{3} }), false},
		"neither":                     {object(func(v *Version) { v.Sealed = nil }), false},
		"a salt too":                  {object(func(v *Version) { v.Salt = make([]byte, SaltBytes) }), false},
		"impossible name":             {object(func(v *Version) { v.KeyName = "-a" }), false},
		"too much":                    {object(func(v *Version) { v.Sealed = make([]byte, maxSecret+1) }), false},
		"too much public":             {object(func(v *Version) { v.Public = make([]byte, maxPublic+1) }), false},
		"context: derived":            {context(func(*Version) {}), true},
		"context: 128 bits, format 4": {context(func(v *Version) { v.Algorithm = algs.AES128GCM }), true},
		"context: 128 bits, format 3": {context(func(v *Version) { v.Algorithm, v.Bits = algs.AES128GCM, 128 }), true},
		"context: other bits":         {context(func(v *Version) { v.Algorithm, v.Bits = algs.AES128GCM, 192 }), false},
		"context: stored":             {context(func(v *Version) { v.Sealed = []byte{1} }), false},
		"context: signs":              {context(func(v *Version) { v.Algorithm = algs.Ed25519 }), false},
		"context: read only":          {context(func(v *Version) { v.Algorithm, v.Bits = algs.AES256XTS, 512 }), false},
		"hybrid": {context(func(v *Version) {
			v.Algorithm, v.Salt, v.Public, v.Sealed = algs.AES256GCMMLKEM768, nil, []byte{1}, []byte{2}
		}), true},
		"hybrid: no pair": {context(func(v *Version) { v.Algorithm, v.Salt = algs.AES256GCMMLKEM768, nil }), false},
		"hybrid: salt":    {context(func(v *Version) { v.Algorithm, v.Public, v.Sealed = algs.AES256GCMMLKEM768, []byte{1}, []byte{2} }), false},
		"hybrid: wrapped": {context(func(v *Version) {
			v.Algorithm, v.Salt, v.Public, v.Wrapped = algs.AES256GCMMLKEM768, nil, []byte{1}, []byte{2}
		}), false},
	} {
		if err := c.v.Validate(); (err == nil) != c.ok {
			t.Errorf("%s: got %v, want valid = %v", name, err, c.ok)
		}
	}
}
