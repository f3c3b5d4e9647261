package enginetest

import (
	"crypto/x509"
	"testing"
	"time"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/crypto/keywrap"
	"cryptoserve/engine/material/derive"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/keys"
	"cryptoserve/tools/dev/testkeys"
)

// HostImportID is the ID of the import that HostImport returns.
const HostImportID = "import_00000000000000aa"

// HostImport returns a pending import with host protection, and a function that wraps keys for it. Unlike
// Imports.CreateImport, it uses a fixed RSA key.
func HostImport(tb testing.TB, h derive.HSM, tenant string, now time.Time) (command.CreateImport, func(key []byte) []byte) {
	tb.Helper()
	check := func(err error) {
		if err != nil {
			tb.Fatal(err)
		}
	}
	private := testkeys.RSA(2048, 1)
	i := keys.Import{
		ID: HostImportID, Tenant: tenant, Protection: keys.Host, Hash: algs.SHA256, CreatedAt: now.UnixMilli(),
		ExpiresAt: now.Add(time.Hour).UnixMilli(),
	}
	var err error
	i.Public, err = x509.MarshalPKIXPublicKey(private.Public())
	check(err)
	owner := derive.Owner{Tenant: tenant, KeyID: i.ID, Version: 1, Algorithm: "RSA"}
	i.Sealed, err = derive.Seal(tb.Context(), h, owner, x509.MarshalPKCS1PrivateKey(private))
	check(err)
	return command.CreateImport{Import: i}, func(key []byte) []byte {
		wrapped, err := keywrap.Wrap(&private.PublicKey, i.Hash, key)
		check(err)
		return wrapped
	}
}

// AddHostImport stores a HostImport in the default tenant and returns the function that wraps keys for it.
func (n *Node) AddHostImport() func(key []byte) []byte {
	n.tb.Helper()
	h, err := sharedHSM()
	n.Check(err)
	create, wrap := HostImport(n.tb, h, TenantID, n.Clock.Now())
	n.Apply(create)
	return wrap
}
