package recoverytest

import (
	"cmp"
	"encoding/hex"
	"slices"
	"strconv"
	"strings"

	"cryptoserve/cluster/state"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

// permit is something that a record allows. Every restriction is expressed as the absence of a permit. The subject
// identifies the record on all sites, even if its name is used again.
type permit struct{ subject, what string }

const (
	exists = "exists"
	// usable means that a user, application or credential works, or that a tenant or key material has no deadline.
	usable = "is usable"
	// accepts starts the permits for the credentials within a record, which a restore may add.
	accepts = "accepts "
)

// endsWithUser reports whether the permit ends with any change of its user's roles or status, and does not come back.
func (p permit) endsWithUser() bool {
	return strings.HasPrefix(p.subject, "session") || strings.HasPrefix(p.subject, "invitation") ||
		strings.HasPrefix(p.subject, "approval")
}

// description is what the oracle knows about a record.
type description struct {
	record          any
	subject, tenant string
	permits         []string
	material        bool // the record holds key material
	credential      bool // deleting the record revokes it
	deadline        int64
}

func (d *description) is(tenant string, subject ...string) {
	d.tenant, d.subject, d.permits = tenant, strings.Join(subject, " "), append(make([]string, 0, 8), exists)
}

func (d *description) allow(what string, condition bool) {
	if condition {
		d.permits = append(d.permits, what)
	}
}

func (d *description) isCredential(valid bool, tenant string, subject ...string) {
	d.is(tenant, subject...)
	d.credential = true
	d.allow(usable, valid)
}

func (d *description) isMaterial(deadline int64, tenant string, subject ...string) {
	d.is(tenant, subject...)
	d.material, d.deadline = true, deadline
	d.allow(usable, deadline == 0)
}

func (d *description) allowNumbers(minimum uint32) {
	d.allow("allows version 1", minimum <= 1)
	d.allow("allows version 2", minimum <= 2)
	d.allow("allows version 3", minimum <= 3)
}

func number(n int64) string { return strconv.FormatInt(n, 10) }

// payload returns a sealed value without its master key generation.
func payload(sealed []byte) string {
	_, rest := keys.SealedUnder(sealed)
	return strings.TrimRight(string(rest), " ")
}

// describe returns the description of a record. It has no subject if the rules do not concern the record.
func describe(record any) (d description) {
	d.record = record
	switch r := record.(type) {
	case *entity.Tenant:
		d.describeTenant(r)
	case *entity.User:
		d.describeUser(r)
	case *entity.Application:
		d.describeApplication(r)
	case *entity.Context:
		d.describeContext(r)
	case *keys.NamedKey:
		d.is(r.Tenant, "key", cmp.Or(r.FormerName, r.Name), number(r.CreatedAt))
		d.allow("is enabled", !r.Disabled)
		d.allowNumbers(r.MinimumVersion)
	case *keys.Version:
		if r.State != keys.Destroyed {
			d.isMaterial(r.DestroyAt, r.Tenant, r.ID)
			d.allow("decrypts", r.Allows(keys.Process, false))
			d.allow("is not compromised", r.State != keys.Compromised)
			d.allow("is not withdrawn", !r.Withdrawn)
		}
	case *keys.Certificate:
		d.is(r.Tenant, r.ID)
	case *keys.LegacyMaster:
		if !r.Destroyed() {
			d.isMaterial(r.DestroyAt, r.Tenant, "imported master key", number(r.CreatedAt))
		}
	case *keys.LegacyKey:
		d.is(r.Tenant, r.KeyID)
	case *entity.SecretStore:
		d.is(r.Tenant, r.ID)
	case *entity.SecretVersion:
		d.isMaterial(r.DestroyAt, r.Tenant, payload(r.Sealed))
		d.allow("is readable", r.DeletedAt == 0 && r.DestroyAt == 0)
		d.allow("stays readable", r.DeletedAt == 0 && r.DestroyAt == 0 && r.ExpiresAt == 0)
	case *entity.Secret:
		if o := r.KMIP; o != nil && !o.Erased {
			d.is(r.Tenant, r.Path)
			d.allow("is not deactivated", o.State < entity.ObjectDeactivated)
			d.allow("is not compromised", o.State < entity.ObjectCompromised)
			d.allow("is extractable", !o.NotExtractable)
		}
	case *entity.WorkloadIssuer:
		d.is(r.Tenant, r.ID)
		d.allow(accepts+"discovered keys", r.UsesDiscovery())
		for _, k := range r.Keys {
			d.allow(accepts+k.ID, true)
		}
	case *entity.AuditHold:
		d.is(r.Tenant, r.ID)
	case *entity.Approval:
		d.isCredential(r.State == entity.ApprovalPending, r.Tenant, r.ID)
	case *entity.Session:
		d.isCredential(true, r.Tenant, "session", hex.EncodeToString(r.Hash[:4]), "of", r.User)
	case *entity.Invitation:
		d.isCredential(true, r.Tenant, r.ID)
	case *entity.RefreshFamily:
		d.isCredential(!r.Revoked, r.Tenant, r.ID)
	case *entity.OpaqueToken:
		d.isCredential(true, r.Tenant, r.ID)
	case *entity.WorkloadBinding:
		d.isCredential(true, r.Tenant, r.ID)
	}
	return d
}

func (d *description) describeTenant(r *entity.Tenant) {
	d.is(r.ID, r.ID)
	s := r.EffectiveSettings()
	d.deadline = r.DeleteAt
	d.allow(usable, r.DeleteAt == 0)
	d.allow("is enabled", r.Status == entity.Enabled)
	d.allow("deletes without approval", s.Approvers(entity.ActionDeleteTenant) == 0)
	d.allow("waits only a week", s.DestructionDelay() <= entity.DefaultDestroyWait)
	d.allow("has no rate limit", s.SubjectRate.PerSecond == 0)
	d.allow("allows the transit format", !s.ForbidTransitFormat)
}

func (d *description) describeUser(r *entity.User) {
	d.is(r.Tenant, r.ID)
	d.allow(usable, r.Status == entity.Enabled)
	d.allow("is an owner", r.Has(entity.Owner))
	d.allow("administers", r.Administers())
	d.allow("is an operator", r.Has(entity.Operator))
	d.allow(accepts+strings.TrimRight(r.Password, "+"), r.Password != "") // a rehash appends "+"
	for _, k := range r.Passkeys {
		d.allow(accepts+k.ID, true)
	}
}

func (d *description) describeApplication(r *entity.Application) {
	d.is(r.Tenant, r.ID)
	d.allow(usable, r.Status == entity.Enabled)
	d.allow(accepts+r.KeyID, true)
	d.allow(accepts+"its creator "+r.CreatedBy, true)
	for _, k := range r.ClientKeys {
		d.allow(accepts+k.Name, true)
	}
	for _, name := range contextNames {
		if g, ok := r.EffectiveGrant(name); ok {
			d.allow("encrypts in "+name, g.Encrypt)
			d.allow("decrypts in "+name, g.Decrypt)
			d.allow("manages "+name, r.Manages(name))
		}
	}
	for _, g := range r.SigningGrants {
		d.allow("stores certificates in "+g.Context, true)
		d.allow("creates keys in "+g.Context, g.MaxKeys > 0)
	}
	for _, g := range r.SecretGrants {
		d.allow("reads "+g.Store, g.Read)
		d.allow("writes "+g.Store, g.Write)
	}
}

func (d *description) describeContext(r *entity.Context) {
	d.is(r.Tenant, "context", r.FirstName(), number(r.CreatedAt))
	d.allow("is enabled", r.Status == entity.Enabled)
	d.allow("is self-service", r.SelfService)
	d.allow("uses leases", r.Consistency == entity.Leased)
	d.allow("issues client keys", r.ClientKeySeconds > 0)
	d.allow("may be deleted", r.Transit != nil && r.Transit.DeletionAllowed)
	d.allow("allows short keys", r.Enforcement != entity.EnforceAll || r.MinimumBits <= 128)
	d.allowNumbers(r.MinimumVersion)
}

var algorithms = []algs.Name{algs.AES256GCM, algs.AES128GCM, algs.ChaCha20Poly1305}

// keyOf returns the subject of the context or named key that has a version.
func keyOf(view *state.View, v *keys.Version) string {
	if v.KeyName != "" {
		return describe(view.Tenant(v.Tenant).NamedKey(v.KeyName)).subject
	}
	return describe(view.Tenant(v.Tenant).Context(v.Context)).subject
}

// facts describes a whole state. The slices are in the state's order, so that a seed always reports the same violation.
type facts struct {
	*state.View
	digest    [32]byte // set by checkValid
	records   []any
	subjects  []*description
	bySubject map[string]*description
	list      []permit
	permits   map[permit]bool
}

func factsOf(v *state.View) *facts {
	f := &facts{View: v, bySubject: make(map[string]*description, 64)}
	for _, record := range v.Records() {
		f.records = append(f.records, record)
		if d := describe(record); d.subject != "" {
			f.subjects, f.bySubject[d.subject] = append(f.subjects, &d), &d
			for _, what := range d.permits {
				f.list = append(f.list, permit{d.subject, what})
			}
		}
	}
	f.permits = make(map[permit]bool, len(f.list))
	for _, p := range f.list {
		f.permits[p] = true
	}
	return f
}

func (f *facts) has(subject string) bool { return f.bySubject[subject] != nil }

func recordsOf[R any](f *facts) (list []*R) {
	for _, record := range f.records {
		if r, ok := record.(*R); ok {
			list = append(list, r)
		}
	}
	return slices.Clip(list)
}
