package statetest

import (
	"crypto/sha256"
	"fmt"
	"testing"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

// PaddingPrefix starts the names and IDs of padding records.
const PaddingPrefix = "padding-"

// Padding describes unrelated records, which must not change the cost of an operation.
type Padding struct {
	Tenant  string
	Records int // in each table that grows with a tenant
	// Application, if not empty, created all transit keys.
	Application string
	// Store and KMIPStore hold the secrets and KMIP objects. If Issuer is not empty, it gets workload bindings.
	Store, KMIPStore, Issuer string
}

// Insert adds the records. They bypass the record counts, so they use up no tenant or cluster quota.
func (p Padding) Insert(tb testing.TB, txn *memdb.Txn) {
	tb.Helper()
	add := func(table string, record any) {
		if err := txn.Insert(table, record); err != nil {
			tb.Fatal(err)
		}
	}
	for i := range p.Records {
		name := fmt.Sprintf("%s%06d", PaddingPrefix, i)
		p.addKeys(name, add)
		p.addCredentials(name, add)
	}
}

func (p Padding) addKeys(name string, add func(table string, record any)) {
	c, k := NewContext(p.Tenant, name, KeyID(name, 1)), NewKey(p.Tenant, name, name+"-key", KeyID(name, 2))
	c.Context.Transit = &entity.TransitKey{Type: entity.TransitAES256, CreatedBy: p.Application}
	add("contexts", &c.Context)
	add("versions", &c.Version)
	add("objects", &k.NamedKey)
	add("versions", &k.Version)
	add("usage", &keys.Usage{Key: c.Version.ID, Tenant: p.Tenant, Protected: 1})

	s, o := NewSecret(p.Tenant, name, 1).Version, NewKMIPObject(p.Tenant, name, name).Objects[0]
	s.Store, o.Version.Store, o.Version.KMIP = p.Store, p.KMIPStore, true
	add("secrets", &entity.Secret{SecretRef: s.SecretRef, Versions: 1})
	add("secretversions", &s)
	add("secrets", &entity.Secret{SecretRef: o.Version.SecretRef, Versions: 1, KMIP: &o.Object})
	add("secretversions", &o.Version)
}

func (p Padding) addCredentials(name string, add func(table string, record any)) {
	const future = entity.NoExpiry - 1
	hash := sha256.Sum256([]byte(name))
	token := NewLoginToken(p.Tenant, name, entity.TokenCertificate, "kid").Token
	token.Application, token.ExpiresAt, token.NotAfter = name, future, future
	add("applications", new(NewApplication(p.Tenant, name, name).Application))
	add("tokens", &token)
	add("refresh", &entity.RefreshFamily{ID: name, Tenant: p.Tenant, Application: name, ExpiresAt: future})
	add("revoked", &entity.RevokedToken{Token: hash, Tenant: p.Tenant, Application: name, ExpiresAt: future})
	if p.Issuer != "" {
		add("bindings", &entity.WorkloadBinding{ID: name, Tenant: p.Tenant, Application: name, Issuer: p.Issuer, Subject: name})
	}
	add("users", &entity.User{
		ID: name, Tenant: p.Tenant, Name: name, Roles: []entity.Role{entity.Developer}, Status: entity.Enabled,
		CreatedAt: future,
	})
	add("sessions", &entity.Session{Hash: hash, User: name, Tenant: p.Tenant, ExpiresAt: future})
}
