package secrets

import (
	"context"
	"iter"
	"maps"
	"slices"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/erasure"
	"cryptoserve/engine/usecase"
)

// Version describes a version of a secret without its value. Times are in Unix milliseconds.
type Version struct {
	Number    uint32
	Size      int
	CreatedAt int64
	CreatedBy string
	DeletedAt int64
	DestroyAt int64
	// ExpiresAt is the time of an automatic soft deletion. Once it has passed, DeletedAt is set too.
	ExpiresAt int64
	// Pruned means that a version limit has scheduled the destruction. Only users see such a version.
	Pruned bool
	// Destroyed is set once the destruction is scheduled. After the version is erased, only Number is set besides.
	Destroyed bool
}

// Readable reports whether the version is neither deleted nor destroyed.
func (v Version) Readable() bool { return v.DeletedAt == 0 && !v.Destroyed }

// versionOf describes a version whose record is nil if it was erased.
func (s *Service) versionOf(number uint32, v *entity.SecretVersion) Version {
	if v == nil {
		return Version{Number: number, Destroyed: true}
	}
	out := Version{
		Number: number, Size: v.Size, CreatedAt: v.CreatedAt, CreatedBy: v.CreatedBy, DeletedAt: v.DeletedAt,
		DestroyAt: v.DestroyAt, Destroyed: v.DestroyAt != 0, ExpiresAt: v.ExpiresAt, Pruned: v.Pruned,
	}
	if v.DeletedAt == 0 && v.ExpiresAt != 0 && v.ExpiresAt <= s.base.Now().UnixMilli() {
		out.DeletedAt = v.ExpiresAt
	}
	return out
}

// Metadata describes a secret and its versions.
type Metadata struct {
	Ref
	// Current and Oldest are version numbers, or 0 if the secret has no versions.
	Current, Oldest      uint32
	CreatedAt, UpdatedAt int64
	Labels               map[string]string // must not be modified
	RequireCAS           bool
	// Retention holds the secret's own settings, and Effective the limits that result with those of its store.
	Retention, Effective entity.SecretRetention
	// Newest describes the current version, if there is one.
	Newest Version
	// Removed means that the whole secret awaits destruction. Only users see such a secret.
	Removed bool
	// Versions is in ascending order. It omits erased versions other than the current one. It reads lazily, because a
	// secret may have tens of thousands of versions.
	Versions iter.Seq[Version]
	// ErasureOf returns the date that results from a version's scheduled destruction. It may query the audit logs.
	ErasureOf func(Version) erasure.Date
}

// SecretMetadata describes a secret.
func (s *Service) SecretMetadata(ctx context.Context, c *usecase.Call, ref Ref) (Metadata, error) {
	return read(ctx, s, c, rbac.ReadSecretMetadata, ref, func(a access) (Metadata, error) {
		record, err := ref.findVisible(c, a)
		if err != nil {
			return Metadata{}, err
		}
		m := Metadata{
			Ref: ref, Current: record.Current(), CreatedAt: record.CreatedAt, UpdatedAt: record.UpdatedAt,
			Labels: record.Labels, RequireCAS: record.RequireCAS, Removed: record.Removed,
			Retention: record.Retention, Effective: a.SecretStore(ref.Store).RetentionOf(record),
			Newest: s.versionOf(record.Current(), a.SecretVersion(ref.Store, ref.Path, record.Current())),
		}
		m.Versions = s.versionsOf(a, record)
		m.ErasureOf = s.erasureDates(ctx, a, record)
		for v := range m.Versions {
			m.Oldest = v.Number
			break
		}
		return m, nil
	})
}

func (s *Service) versionsOf(a access, record *entity.Secret) iter.Seq[Version] {
	return func(yield func(Version) bool) {
		for v := range a.SecretVersionsOf(record.Store, record.Path) {
			if (a.app == nil || v.Number > record.RemovedThrough && !v.Pruned) && !yield(s.versionOf(v.Number, v)) {
				return
			}
		}
		if current := record.Current(); current != 0 && a.SecretVersion(record.Store, record.Path, current) == nil {
			yield(s.versionOf(current, nil))
		}
	}
}

// erasureDates returns a function that dates a secret's versions, which it expects in ascending order.
func (s *Service) erasureDates(ctx context.Context, a access, record *entity.Secret) func(Version) erasure.Date {
	dateOf := erasure.ForList(ctx, s.config.Erasures, func(from *entity.SecretVersion) iter.Seq[*entity.SecretVersion] {
		return func(yield func(*entity.SecretVersion) bool) {
			for v := range a.SecretVersionsOf(record.Store, record.Path) {
				if v.Number > from.Number && v.DestroyAt != 0 && !yield(v) {
					return
				}
			}
		}
	})

	return func(v Version) erasure.Date {
		if v.DestroyAt == 0 {
			return erasure.Date{}
		}
		return dateOf(a.SecretVersion(record.Store, record.Path, v.Number))
	}
}

// MetadataChange is an update of a secret's metadata. A nil field keeps the current value.
type MetadataChange struct {
	// Labels replaces all labels. If Merge is set, it is added to the current ones instead, after those named in Remove
	// are removed.
	Labels     map[string]string
	Merge      bool
	Remove     []string
	RequireCAS *bool
	Retention  entity.RetentionChange
	// MustExist makes the update fail with ErrNoSecret instead of creating the secret.
	MustExist bool
}

// SetSecretMetadata updates a secret's metadata. If the secret does not exist, it is created without versions.
func (s *Service) SetSecretMetadata(ctx context.Context, c *usecase.Call, ref Ref, change MetadataChange) error {
	return s.change(ctx, c, rbac.SetSecretMetadata, ref, func(tenant usecase.TenantView) (command.Command, error) {
		record, err := ref.find(tenant)
		if err != nil {
			return nil, err
		}
		if change.MustExist && (record == nil || record.Removed) {
			return nil, ErrNoSecret
		}
		remove := map[string]string{}
		for _, name := range change.Remove {
			remove[name] = ""
		}
		for _, labels := range []map[string]string{change.Labels, remove} {
			if err := entity.CheckSecretLabels(labels); err != nil {
				return nil, fault.BadField("labels", err.Error())
			}
		}
		return command.SetSecretMetadata{
			Secret: ref.in(c), Labels: change.Labels, Remove: slices.Sorted(maps.Keys(remove)),
			Clear: change.Labels != nil && !change.Merge, RequireCAS: change.RequireCAS, Retention: change.Retention,
			By: c.Subject.ID, At: s.base.Now().UnixMilli(),
		}, nil
	})
}
