package secrets

import (
	"context"
	"errors"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/sensitive"
	"cryptoserve/engine/usecase"
)

// Value is a version of a secret together with the secret's labels, which the caller must not modify.
type Value struct {
	Version
	Labels map[string]string
	// Data is set only by a successful ReadSecret. The caller must call its Destroy method.
	Data sensitive.Bytes
}

// ReadSecret returns a version of a secret to an application; version 0 is the current one. If the version is deleted
// or destroyed, ReadSecret returns its metadata together with ErrUnreadable.
func (s *Service) ReadSecret(ctx context.Context, c *usecase.Call, ref Ref, version uint32) (Value, error) {
	r := ref.begin(c, rbac.ReadSecret)
	value, err := s.readValue(ctx, c, &r, ref, version)
	if err = s.base.Finish(c, &r, err); err != nil && !errors.Is(err, ErrUnreadable) {
		value.Data.Destroy()
		return Value{}, err
	}
	return value, err
}

func (s *Service) readValue(ctx context.Context, c *usecase.Call, r *audit.Record, ref Ref, number uint32) (Value, error) {
	if err := s.base.BarrierOnce(ctx, c); err != nil {
		return Value{}, err
	}
	_, tenant, err := s.base.AuthorizeApplication(c, rbac.ReadSecret, ref.target())
	if err != nil {
		return Value{}, err
	}
	if err := Charge(s.base, c, ref.Store); err != nil {
		return Value{}, err
	}
	value, stored, err := s.findVersion(tenant, ref, number)
	r.KeyID = audit.SecretKeyID(value.Number)
	if errors.Is(err, ErrNoSecret) {
		attributeMiss(r, tenant, ref, number)
	}
	if err != nil {
		return value, err
	}
	if number != 0 && !stored.Recovered && tenant.SecretStore(ref.Store).Unversioned && number != tenant.Secret(ref.Store, ref.Path).Current() {
		return Value{}, ErrNoSecret
	}
	if err := SpendBudget(s.base, c, tenant, ref.Store, stored.Size); err != nil {
		return Value{}, err
	}
	data, err := s.config.Decrypt(ctx, stored)
	if err != nil {
		return Value{}, err
	}
	if value, err = s.recheckRead(ctx, c, ref, stored, number == 0); err != nil {
		data.Destroy()
		return value, err
	}
	value.Data, r.Out = data, data.Len()
	return value, nil
}

// recheckRead repeats the checks of a read under a new lease, because the grant or the version may have been revoked
// while the read waited for the HSM.
func (s *Service) recheckRead(ctx context.Context, c *usecase.Call, ref Ref, read *entity.SecretVersion, wantsCurrent bool) (Value, error) {
	if err := s.base.RenewLease(ctx, c, false); err != nil {
		return Value{}, err
	}
	_, tenant, err := s.base.AuthorizeApplication(c, rbac.ReadSecret, ref.target())
	if err != nil {
		return Value{}, err
	}
	if v := tenant.SecretVersion(ref.Store, ref.Path, read.Number); wantsCurrent && v != nil && v.Pruned && v.Stamps.Born == read.Stamps.Born {
		// A concurrent write must not make the secret seem absent.
		if current, _, err := s.findVersion(tenant, ref, 0); err == nil {
			return Value{Version: s.versionOf(read.Number, read), Labels: current.Labels}, nil
		}
	}
	value, stored, err := s.findVersion(tenant, ref, read.Number)
	if err == nil && stored.Stamps.Born != read.Stamps.Born { // a new secret has taken the path
		return Value{}, ErrNoSecret
	}
	return value, err
}

// findVersion returns a version that applications can read. With ErrUnreadable, it still returns the metadata.
func (s *Service) findVersion(tenant usecase.TenantView, ref Ref, number uint32) (Value, *entity.SecretVersion, error) {
	record, err := ref.find(tenant)
	if err != nil {
		return Value{}, nil, err
	}
	if number == 0 {
		number = record.Current()
	}
	if record == nil || number <= record.RemovedThrough || number > record.Versions {
		return Value{}, nil, ErrNoSecret
	}
	stored := tenant.SecretVersion(ref.Store, ref.Path, number)
	// A version that an import left out counts as destroyed, and one that a recovery skipped as unknown.
	if stored == nil && number != record.Versions && !record.Imported && !record.ErasedNumbers().Contains(number) {
		return Value{}, nil, ErrNoSecret
	}
	if stored != nil && stored.Pruned {
		return Value{}, nil, ErrNoSecret
	}
	value := Value{Version: s.versionOf(number, stored), Labels: record.Labels}
	if !value.Readable() {
		return value, nil, ErrUnreadable
	}
	return value, stored, nil
}

// WriteSecret stores data as the next version of a secret, and creates the secret if necessary. If cas is not nil, it
// must be the number of the current version, or 0 if there is none.
func (s *Service) WriteSecret(ctx context.Context, c *usecase.Call, ref Ref, data []byte, cas *uint32) (Value, error) {
	return s.write(ctx, c, ref, cas, func(usecase.TenantView) (sensitive.Bytes, error) { return sensitive.Copy(data), nil })
}

// PatchSecret is like WriteSecret, but computes the data from the current version, which must be readable. It needs
// only the write permission, so an error from patch must not depend on the old value. The function is called again
// after a concurrent write. Its argument and its result are zeroized afterward. With ErrUnreadable, PatchSecret returns
// the metadata of the current version. The size of the patch in bytes has the same limit as the result.
func (s *Service) PatchSecret(
	ctx context.Context, c *usecase.Call, ref Ref, cas *uint32, size int, patch func(old []byte) ([]byte, error),
) (Value, error) {
	var unreadable Value
	written, err := s.write(ctx, c, ref, cas, func(tenant usecase.TenantView) (sensitive.Bytes, error) {
		if err := CheckSize(s.base, size); err != nil {
			return sensitive.Bytes{}, err
		}
		current, stored, err := s.findVersion(tenant, ref, 0)
		if err != nil {
			unreadable = current
			return sensitive.Bytes{}, err
		}
		old, err := s.config.Decrypt(ctx, stored)
		if err != nil {
			return sensitive.Bytes{}, err
		}
		defer old.Destroy()
		data, err := patch(old.Reveal())
		defer clear(data)
		return sensitive.Copy(data), err
	})
	if errors.Is(err, ErrUnreadable) {
		return unreadable, err
	}
	return written, err
}

func (s *Service) write(
	ctx context.Context, c *usecase.Call, ref Ref, cas *uint32, next func(usecase.TenantView) (sensitive.Bytes, error),
) (Value, error) {
	r := ref.begin(c, rbac.WriteSecret)
	var written Value
	build := func(app *entity.Application, tenant usecase.TenantView) (command.Command, error) {
		if written.Number == 0 { // a retry is not charged again
			if err := Charge(s.base, c, ref.Store); err != nil {
				return nil, err
			}
		}
		record, err := s.findForWrite(tenant, ref, cas)
		if err != nil {
			return nil, err
		}
		data, err := next(tenant)
		defer data.Destroy()
		if err != nil {
			return nil, err
		}
		if err := CheckSize(s.base, data.Len()); err != nil {
			return nil, err
		}
		v := entity.SecretVersion{
			SecretRef: ref.in(c), Number: s.nextNumber(record), CreatedAt: s.base.Now().UnixMilli(), CreatedBy: app.ID,
		}
		if err := s.config.Encrypt(ctx, &v, data.Reveal()); err != nil {
			return nil, err
		}
		written = Value{Version: s.versionOf(v.Number, &v), Labels: record.Labels}
		r.KeyID = audit.SecretKeyID(v.Number)
		r.In = v.Size
		retention := tenant.SecretStore(ref.Store).RetentionOf(record)
		written.ExpiresAt = retention.Expiry(v.CreatedAt)
		put := command.PutSecret{Version: v, Replaces: record.Current(), Checked: cas != nil, SecretCreatedAt: record.CreatedAt}
		put.ErasePrunedAt, err = s.erasePrunedAt(tenant, retention)
		return put, err
	}
	w := usecase.ApplicationWrite{Action: rbac.WriteSecret, Target: ref.target(), Build: build, Rebuild: true}
	if err := s.base.ChangeAsApplication(ctx, c, &r, w); err != nil {
		return Value{}, err
	}
	return written, nil
}

// nextNumber returns the number of the version that a write adds to a secret.
func (s *Service) nextNumber(record *entity.Secret) uint32 {
	if record.Current() != 0 {
		return record.NextVersion()
	}
	return max(record.NextVersion(), s.base.ReservedForNewNames()+1)
}

// findForWrite returns the record that a write builds on, which is never nil, and applies check-and-set to it.
func (s *Service) findForWrite(tenant usecase.TenantView, ref Ref, cas *uint32) (*entity.Secret, error) {
	record, err := ref.find(tenant)
	switch {
	case err != nil:
		return nil, err
	case record == nil, record.Removed:
		record = &entity.Secret{}
	}
	switch {
	case cas == nil && (record.RequireCAS || tenant.SecretStore(ref.Store).RequireCAS):
		return nil, ErrCASRequired
	case cas != nil && *cas != record.Current():
		return nil, ErrCAS
	}
	return record, nil
}
