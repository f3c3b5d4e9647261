//go:build lifecycle

package lifecycletest

import (
	"cryptoserve/api/client"
	"cryptoserve/api/wire"
)

// spareTenant is a tenant that exists to be deleted. It has only the predefined contexts.
type spareTenant struct {
	id, name string
	state    versionState
}

// deleteTenant deletes a tenant without a waiting period, and creates another one.
func deleteTenant(w *world) {
	t := find(w.model.spareTenants, func(t *spareTenant) bool { return t.state == live })
	w.note("delete %s", t.name)
	w.operator("delete "+t.name, func(c *client.Client) error {
		state, err := w.tenantState(c, t)
		if err == nil && state == live {
			_, err = c.DeleteTenant(w.ctx, t.id, wire.DeleteTenantRequest{Reason: "test", WaitDays: new(uint32(0))})
		}
		if err == nil && state != destroyed {
			return pending("it is %s", state)
		}
		return err
	})
	t.state = destroyed
	w.createSpareTenant()
}

func (w *world) createSpareTenant() {
	w.operator("create a tenant", func(c *client.Client) error {
		invited, err := c.CreateTenant(w.ctx, wire.CreateTenantRequest{Name: w.uniqueName("tenant")})
		if err == nil {
			w.model.spareTenants = append(w.model.spareTenants, &spareTenant{invited.Tenant.ID, invited.Tenant.Name, live})
		}
		return err
	})
}

func (w *world) tenantState(c *client.Client, t *spareTenant) (versionState, error) {
	list, err := c.Tenants(w.ctx)
	switch found := find(list, func(other wire.Tenant) bool { return other.ID == t.id }); {
	case found.ID == "":
		return destroyed, err
	case found.DeleteAt != "":
		return scheduled, err
	}
	return live, err
}

func (w *world) checkTenants() {
	w.t.Helper()
	for _, t := range w.model.spareTenants {
		w.operator("list tenants", func(c *client.Client) error {
			state, err := w.tenantState(c, t)
			if err == nil && state != t.state {
				w.t.Fatalf("%s is %s, want %s", t.name, state, t.state)
			}
			return err
		})
	}
}

// restoreTenants adds the lost tenants. A deletion that only the backup knows gets a waiting period.
func (m *model) restoreTenants(b *model) {
	for _, old := range cloneAll(b.spareTenants) {
		if t := find(m.spareTenants, func(t *spareTenant) bool { return t.id == old.id }); t == nil {
			m.spareTenants = append(m.spareTenants, old)
		} else if t.state == live && old.state == destroyed {
			t.state = scheduled
		}
	}
}
