package bench

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"testing"
	"time"

	"cryptoserve/engine/material/derive"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/sensitive"
)

// population is the size of a synthetic state. keys and secrets include the node's existing contexts and secrets.
type population struct{ keys, secrets, tokens int }

// The records per tenant leave room within the default quotas for the writes that are measured.
const (
	keysPerTenant    = 95_000
	secretsPerTenant = 44_000
	tokensPerTenant  = 72_000
	// loginRoles is the number of applications that log in. Each has its own rate limit.
	loginRoles = 8
)

// templateName names the transit key and the secret that the daemon creates and a seeder copies.
const templateName = "template"

func customer(i int) string { return fmt.Sprintf("customer-%07d", i) }

func randomBytes(n int) []byte {
	b := make([]byte, n)
	_, _ = rand.Read(b) // never fails
	return b
}

func randomID(prefix string) string { return prefix + hex.EncodeToString(randomBytes(8)) }

// seeder multiplies records that the daemon created, so that the copies have every field of real ones. It fills the
// development tenant first.
type seeder struct {
	b       *testing.B
	items   *snapshotItems
	hsm     derive.HSM
	tenants []seededTenant
}

type seededTenant struct {
	id  string
	ids map[string]string // IDs of this tenant's copies of applications and secret IDs, by the original's ID
}

func (t seededTenant) idOf(original string) string { return cmp.Or(t.ids[original], original) }

// seed adds records to the state of a stopped development node.
func seed(b *testing.B, dir string, p population) {
	rewriteSnapshot(b, dir, func(h derive.HSM, items *snapshotItems) {
		s := &seeder{b: b, items: items, hsm: &memoizedHSM{HSM: h}, tenants: []seededTenant{{id: originals[entity.Tenant](items)[0].ID}}}
		s.addKeys(p.keys)
		s.addSecrets(p.secrets)
		s.addTokens(p.tokens)
	})
}

// tenant returns the i-th tenant. A new one gets copies of the first tenant's store, applications and secret IDs.
func (s *seeder) tenant(i int) seededTenant {
	if i < len(s.tenants) {
		return s.tenants[i]
	}
	record := originals[entity.Tenant](s.items)[0]
	record.ID, record.Name = randomID(record.ID[:len(record.ID)-16]), fmt.Sprintf("tenant-%d", i)
	s.items.add(&record)
	t := seededTenant{id: record.ID, ids: map[string]string{}}
	for _, store := range originals[entity.SecretStore](s.items) {
		store.Tenant = t.id
		s.items.add(&store)
	}
	for _, app := range originals[entity.Application](s.items) {
		t.ids[app.ID] = randomID("app_" + app.Name + "_")
		app.ID, app.Tenant, app.CreatedBy = t.ids[app.ID], t.id, ""
		app.Grants, app.SigningGrants, app.ClientKeys, app.SealedKey = nil, nil, nil, nil // these are bound to the first tenant
		s.items.add(&app)
	}
	for _, token := range originals[entity.OpaqueToken](s.items) {
		if token.Kind == entity.TokenSecretID {
			t.ids[token.ID] = s.addToken(t, token)
		}
	}
	s.tenants = append(s.tenants, t)
	return t
}

// addKeys adds used transit keys: a context, a key version and a usage record each.
func (s *seeder) addKeys(total int) {
	var c entity.Context
	contexts := originals[entity.Context](s.items)
	for i := range contexts {
		if contexts[i].Name == templateName {
			c = contexts[i]
		}
	}
	var v keys.Version
	for _, candidate := range originals[keys.Version](s.items) {
		if candidate.ID == c.ActiveKey {
			v = candidate
		}
	}
	creator, now := c.Transit.CreatedBy, time.Now().UnixMilli()
	for i := range total - len(contexts) {
		t := s.tenant(i / keysPerTenant)
		c.Tenant, c.Name, c.Transit.CreatedBy = t.id, customer(i), t.idOf(creator)
		c.ActiveKey = randomID(keys.IDPrefix(c.Name))
		v.ID, v.Tenant, v.Context, v.Salt = c.ActiveKey, t.id, c.Name, randomBytes(len(v.Salt))
		s.items.add(&c)
		s.items.add(&v)
		s.items.add(&keys.Usage{Key: v.ID, Tenant: t.id, Protected: 1000, Processed: 1000, LastProtect: now, LastProcess: now})
	}
}

// addSecrets adds readable secrets with one version each, and spreads them over each tenant's applications.
func (s *seeder) addSecrets(total int) {
	record, v := originals[entity.Secret](s.items)[0], originals[entity.SecretVersion](s.items)[0]
	writers := originals[entity.Application](s.items)
	value, err := derive.Unseal(s.b.Context(), s.hsm, derive.SecretOwner(&v), v.Sealed)
	fatalIf(s.b, err)
	for i := range total - 1 {
		t := s.tenant(i / secretsPerTenant)
		record.Tenant, record.Path, record.CreatedBy = t.id, customer(i), t.idOf(writers[i%len(writers)].ID)
		v.SecretRef, v.CreatedBy = record.SecretRef, record.CreatedBy
		v.Sealed, err = derive.Seal(s.b.Context(), s.hsm, derive.SecretOwner(&v), value.Reveal())
		fatalIf(s.b, err)
		s.items.add(&record)
		s.items.add(&v)
	}
}

// addTokens adds unexpired tokens from AppRole logins.
func (s *seeder) addTokens(n int) {
	var logins []entity.OpaqueToken
	for _, token := range originals[entity.OpaqueToken](s.items) {
		if token.Kind.FromLogin() {
			logins = append(logins, token)
		}
	}
	for i := range n {
		s.addToken(s.tenant(i/tokensPerTenant), logins[i%len(logins)])
	}
}

func (s *seeder) addToken(t seededTenant, token entity.OpaqueToken) (id string) {
	token.ID, token.Hash, token.CreatedBy = randomID("token_"), [32]byte(randomBytes(32)), ""
	token.Tenant, token.Application, token.Parent = t.id, t.idOf(token.Application), t.idOf(token.Parent)
	s.items.add(&token)
	return token.ID
}

// memoizedHSM remembers the last derived key, so that encrypting a tenant's secrets takes one HSM call.
type memoizedHSM struct {
	derive.HSM

	info string
	key  sensitive.Bytes
}

func (m *memoizedHSM) ExpandWith(ctx context.Context, generation uint32, info []byte, n int) (sensitive.Bytes, error) {
	if m.info != string(info) {
		key, err := m.HSM.ExpandWith(ctx, generation, info, n)
		if err != nil {
			return key, err
		}
		m.info, m.key = string(info), key
	}
	return sensitive.New(append([]byte(nil), m.key.Reveal()...)), nil
}
