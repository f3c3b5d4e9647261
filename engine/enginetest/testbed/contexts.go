package testbed

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"slices"
	"strings"
	"testing"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/users"
	"cryptoserve/engine/usecase"
)

// ContextName derives a context name from an algorithm and format.
func ContextName(name algs.Name, format uint8) string {
	s := strings.ToLower(strings.NewReplacer("+", "-", "/", "-").Replace(string(name)))
	if format == 3 {
		s += "-v3"
	}
	return s
}

// Writable returns the algorithms that a context can encrypt with.
func Writable() []algs.Row {
	return slices.DeleteFunc(slices.Clone(algs.Rows()), func(r algs.Row) bool {
		return r.ReadOnly || r.Class != algs.ClassAEAD && r.Class != algs.ClassHybrid
	})
}

// Owner returns a call by an owner of the fixture's tenant.
func (w *Fixture) Owner() *usecase.Call { return w.UserCall(w.Tenant, entity.Owner) }

func (w *Fixture) UserCall(tenant string, role entity.Role) *usecase.Call {
	w.T.Helper()
	name := string(role) + "-" + tenant
	var user *entity.User
	for _, u := range w.Store.Node.View().Tenant(tenant).Users() {
		if u.Name == name {
			user = u
		}
	}
	hash := [32]byte([]byte((name + strings.Repeat("x", 32))[:32]))
	if user == nil {
		var err error
		if user, err = w.Engine.Users.CreateUser(w.T.Context(), w.Appliance(tenant), users.UserSpec{Name: name, Roles: []entity.Role{role}}); err != nil {
			w.T.Fatal(err)
		}
		// SeenAt is far in the future so that the session never hits the idle timeout.
		session := entity.Session{Hash: hash, User: user.ID, Tenant: tenant, CreatedAt: 1, SeenAt: 1 << 59, ExpiresAt: 1 << 60}
		if err := w.Engine.Users.StartSession(w.T.Context(), w.Appliance(tenant), session); err != nil {
			w.T.Fatal(err)
		}
	}
	return CallOf(&rbac.Subject{Kind: rbac.KindUser, ID: user.ID, Tenant: tenant, Session: hash})
}

// NewP256 returns a PKCS#8 private key and the matching SubjectPublicKeyInfo.
func NewP256(t *testing.T) (private, public []byte) {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	if private, err = x509.MarshalPKCS8PrivateKey(key); err != nil {
		t.Fatal(err)
	}
	if public, err = x509.MarshalPKIXPublicKey(&key.PublicKey); err != nil {
		t.Fatal(err)
	}
	return private, public
}
