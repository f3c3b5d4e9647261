package membership_test

import (
	"bytes"
	"testing"
	"time"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/applications"
	"cryptoserve/engine/service/authn"
)

// issueCredentials returns, for several new credentials, a function that presents the credential.
func (d *departure) issueCredentials(name string) map[string]func() error {
	hash := [32]byte{name[0]}
	key := d.Engine.Applications.NewClientKey(nil, &applications.ClientKeySpec{PublicKey: bytes.Clone(hash[:])})
	d.Propose(command.AddClientKey{Tenant: d.Tenant, Application: d.app.ID, Key: *key})

	family := entity.RefreshFamily{
		ID: "fam_" + name, Tenant: d.Tenant, Application: d.app.ID, Hash: hash,
		CreatedAt: d.Now().UnixMilli(), ExpiresAt: d.Now().Add(entity.RefreshLifetime).UnixMilli(),
	}
	d.Propose(command.CreateRefresh{Family: family})

	present := func(s rbac.Subject) func() error {
		s.Kind = rbac.KindApplication
		s.ID = d.app.ID
		s.Tenant = d.Tenant
		return func() error {
			_, err := d.Engine.Authn.VerifyToken(d.T.Context(), testbed.CallOf(&s), nil)
			return err
		}
	}
	later := d.Now().Add(time.Hour).Unix()
	return map[string]func() error{
		"client key":             present(rbac.Subject{ByClientKey: true, Credential: key.ID}),
		"access token":           present(rbac.Subject{Credential: d.app.KeyID, IssuedAt: d.Now().Unix()}),
		"refreshed access token": present(rbac.Subject{Credential: d.app.KeyID, IssuedAt: later, Family: family.ID}),
		"refresh token": func() error {
			return d.Engine.Authn.RotateRefresh(d.T.Context(), testbed.CallOf(nil), authn.RefreshRotation{
				Family: family.ID, Presented: hash, Next: [32]byte{name[0], 1}, ExpiresAt: d.Now().Add(entity.RefreshLifetime),
			})
		},
	}
}

func TestOverlapDeadlineRejectsOnlyOldCredentials(t *testing.T) {
	t.Parallel()
	for clockName, ahead := range map[string]time.Duration{"correct clock": 0, "corrected clock": 3 * time.Hour} {
		t.Run(clockName, func(t *testing.T) {
			d := newDeparture(t)
			old := d.issueCredentials("old")
			d.jump(ahead)
			for range 10 { // the reference time follows in steps
				d.pass(time.Hour)
				d.MustRunTasks()
			}
			d.jump(-ahead)

			d.Check(d.handOver())
			d.pass(time.Minute)
			replacements := d.issueCredentials("new")
			d.Check(old["client key"]())

			d.jump(20 * time.Hour) // downtime, after which no periodic task has run
			for kind, present := range old {
				if err := present(); fault.Of(err) != fault.Unauthenticated {
					t.Errorf("old %s: got %v, want it rejected", kind, err)
				}
				if err := replacements[kind](); err != nil {
					t.Errorf("new %s: got %v, want it accepted", kind, err)
				}
			}
		})
	}
}
