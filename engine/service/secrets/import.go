package secrets

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"time"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/usecase"
)

// Import describes a secret in another system, with at most one of its versions. If Path is empty, it holds only the
// settings of the store. Times are in Unix milliseconds.
type Import struct {
	Ref
	Labels     map[string]string
	RequireCAS bool
	Retention  entity.SecretRetention
	CreatedAt  int64 // 0 if unknown, in which case the import cannot be continued
	Current    uint32
	Version    *ImportVersion
	DryRun     bool
	// Recreate allows a secret that was imported before, and deleted together with its store.
	Recreate bool
}

// ImportVersion is a version that is readable in the other system.
type ImportVersion struct {
	Number               uint32
	CreatedAt, ExpiresAt int64
	Value                []byte
	// Equals reports whether a stored value means the same as Value.
	Equals func(stored []byte) bool
}

// ImportResult is the outcome of an import.
type ImportResult struct {
	Changed bool
	// Differences describes the existing metadata that differs from the import's, and was kept.
	Differences []string
}

func importConflict(detail string) error { return fault.New(fault.Conflict, op, detail) }

var (
	errImportVersion = fault.NeedsVersion(op, "importing secrets requires", 6)
	errOtherSecret   = importConflict("another secret has this path; import it under another one")
	errOtherValue    = importConflict("a different value exists here; import the secret under another path")
	errDeletedHere   = importConflict("it was deleted or destroyed here, and stays so")
	errStoreDeleted  = importConflict("it was destroyed here together with its store; --recreate copies it again")
	errNumberSpent   = importConflict("the version was destroyed here, or a recovery has set its number aside")
	errChangedHere   = importConflict("the secret was written or deleted here, so it takes no newer versions")
	errMayBeErased   = importConflict("the secret may have been destroyed here, because the store no longer has a " +
		"record of every destroyed secret; import it into another store")
)

// ImportSecret stores a version under its original number and times, or compares it with the stored one. It never
// changes an existing version or setting.
//
// The comparison confirms a guessed value, so it is only for the roles that can grant themselves read access.
func (s *Service) ImportSecret(ctx context.Context, c *usecase.Call, in *Import) (ImportResult, error) {
	action := rbac.ImportSecret
	if in.DryRun {
		action = rbac.CheckSecretImport
	}
	err := s.base.BarrierOnce(ctx, c)
	r := in.begin(c, action)
	if in.Version != nil {
		r.KeyID, r.In = auditVersion(in.Version.Number), len(in.Version.Value)
	}
	var user *entity.User
	if err == nil {
		user, err = s.base.AuthorizeUser(c, action)
	}
	if err != nil {
		return ImportResult{}, s.base.Finish(c, &r, err)
	}
	cmd, differences, err := s.planImport(ctx, c, in)
	writes := err == nil && cmd != nil && !in.DryRun
	if writes {
		cmd, err = s.base.GuardCommand(c.Subject, user, cmd)
	}
	if writes && err == nil {
		err = s.base.CommitRecorded(ctx, c, &r, cmd)
	} else { // the permission may have been revoked while the comparison waited for the HSM
		err = s.base.Finish(c, &r, cmp.Or(s.base.RecheckUser(c, action), err))
	}
	if err != nil {
		return ImportResult{}, err
	}
	return ImportResult{Changed: cmd != nil, Differences: differences}, nil
}

// planImport returns the command of an import, or nil if nothing changes, and the differences that remain.
func (s *Service) planImport(ctx context.Context, c *usecase.Call, in *Import) (command.Command, []string, error) {
	view := s.base.Store.View()
	if !view.Cluster().Since6() {
		return nil, nil, errImportVersion
	}
	tenant := view.Tenant(c.Tenant())
	store, err := findStore(tenant, in.Store)
	if in.DryRun && errors.Is(err, ErrNoStore) { // the migration will create it
		store, err = &entity.SecretStore{Name: in.Store}, nil
	}
	if err == nil {
		err = s.validateImport(store, in)
	}
	if err != nil {
		return nil, nil, err
	}
	if in.Path == "" {
		cmd, differences := planStoreImport(tenant, store, in)
		return cmd, differences, nil
	}
	now := s.base.Now().UnixMilli()
	cmd := command.ImportSecret{
		Secret: in.in(c), CreatedAt: cmp.Or(in.CreatedAt, now), Labels: in.Labels, RequireCAS: in.RequireCAS,
		Retention: in.Retention, Current: in.Current, By: c.Subject.ID, At: now,
	}
	add, differences := in.Version, []string(nil)
	if record := tenant.Secret(in.Store, in.Path); record != nil {
		if add, differences, err = s.compareImport(ctx, tenant, record, in); err != nil {
			return nil, nil, err
		}
		if cmd.Replaces = record.Versions; add == nil && in.Current <= record.Versions {
			return nil, differences, nil
		}
	} else if store.MayHaveErased(in.CreatedAt) {
		return nil, nil, errMayBeErased
	} else if !in.Recreate && tenant.ImportDeleted(in.Store, in.Path) {
		return nil, nil, errStoreDeleted
	}
	if add != nil {
		if err := CheckSize(s.base, len(add.Value)); err != nil {
			return nil, nil, err
		}
		cmd.Version = &entity.SecretVersion{
			SecretRef: cmd.Secret, Number: add.Number, CreatedAt: cmp.Or(add.CreatedAt, now), CreatedBy: cmd.By,
			ExpiresAt: add.ExpiresAt,
		}
		err = s.config.Encrypt(ctx, cmd.Version, add.Value)
	}
	return cmd, differences, err
}

func (s *Service) validateImport(store *entity.SecretStore, in *Import) error {
	v := in.Version
	pathErr, labelsErr := entity.CheckSecretPath(in.Store, in.Path), entity.CheckSecretLabels(in.Labels)
	switch ofSecret := in.Path != "" || v != nil || in.Current != 0 || in.CreatedAt != 0 || len(in.Labels) > 0; {
	case ofSecret && pathErr != nil:
		return fault.BadField("path", pathErr.Error())
	case labelsErr != nil:
		return fault.BadField("labels", labelsErr.Error())
	case in.Retention.MaxVersions > math.MaxInt32:
		return fault.BadField("max_versions", "must be at most 2147483647")
	case in.CreatedAt > s.base.Now().Add(time.Hour).UnixMilli():
		return fault.BadField("created_at", "is in the future; check the clocks of both servers")
	case in.Current > math.MaxInt32/2, v != nil && (v.Number == 0 || v.Number > in.Current):
		return fault.BadField("current_version", "must be at least the version's positive number, and below 2^30")
	case ofSecret && store.Unversioned && (v == nil || in.Current != 1 || v.ExpiresAt != 0):
		return fault.BadField("version", "must be version 1 without an expiry in a KV version 1 store")
	}
	return nil
}

// planStoreImport changes only an unused store, because new limits would prune or expire other secrets.
func planStoreImport(tenant usecase.TenantView, store *entity.SecretStore, in *Import) (command.Command, []string) {
	if store.RequireCAS == in.RequireCAS && store.Retention.SameLimits(in.Retention) {
		return nil, nil
	}
	configured := store.Unversioned || store.RequireCAS || !store.Retention.SameLimits(entity.SecretRetention{})
	if secrets, _, _ := tenant.SecretStoreUsage(store.Name); secrets > 0 || configured {
		return nil, []string{settingsDiffer(store.RequireCAS, store.Retention)}
	}
	change := entity.RetentionChange{DeleteAfter: &in.Retention.DeleteAfter}
	if in.Retention.MaxVersionsSet {
		change.MaxVersions = &in.Retention.MaxVersions
	}
	return command.ConfigureSecretStore{
		Tenant: store.Tenant, Name: store.Name, RequireCAS: &in.RequireCAS, Retention: change,
	}, nil
}

func settingsDiffer(requireCAS bool, r entity.SecretRetention) string {
	return fmt.Sprintf("the settings here differ: cas_required=%t max_versions=%d delete_version_after=%s",
		requireCAS, r.MaxVersions, r.Lifetime())
}

// compareImport compares an import with an existing secret, and returns its version if that must be added.
func (s *Service) compareImport(
	ctx context.Context, tenant usecase.TenantView, record *entity.Secret, in *Import,
) (add *ImportVersion, differences []string, err error) {
	if record.Removed {
		return nil, nil, errDeletedHere
	}
	store := tenant.SecretStore(in.Store)
	current := tenant.SecretVersion(in.Store, in.Path, record.Versions)
	var stored *entity.SecretVersion
	if store.Unversioned {
		stored = current
	} else if differences = metadataDifferences(store, record, in); in.Version != nil {
		stored = tenant.SecretVersion(in.Store, in.Path, in.Version.Number)
	}
	if stored == nil {
		add = in.Version
	} else if err := s.compareValue(ctx, stored, in.Version); err != nil {
		return nil, nil, err
	} else if stored.ExpiresAt != in.Version.ExpiresAt {
		differences = append(differences, fmt.Sprintf("the expiry of version %d differs here", stored.Number))
	}
	// Only applications write values, so a user's version is an imported one.
	untouched := current == nil && !record.Erasures.Contains(record.Versions) ||
		current != nil && current.DeletedAt == 0 && current.DestroyAt == 0 && tenant.User(current.CreatedBy) != nil
	switch raises := in.Current > record.Versions; {
	case (stored == nil || raises) && !record.ImportedFrom(in.CreatedAt):
		return nil, nil, errOtherSecret
	case raises && !untouched:
		return nil, nil, errChangedHere
	case add != nil && record.Spent(add.Number), raises && record.Spent(in.Current):
		return nil, nil, errNumberSpent
	}
	return add, differences, nil
}

func (s *Service) compareValue(ctx context.Context, stored *entity.SecretVersion, v *ImportVersion) error {
	if stored.DeletedAt != 0 || stored.DestroyAt != 0 {
		return errDeletedHere
	}
	value, err := s.config.Decrypt(ctx, stored)
	if err != nil {
		return err
	}
	defer value.Destroy()
	if !v.Equals(value.Reveal()) {
		return errOtherValue
	}
	return nil
}

func metadataDifferences(store *entity.SecretStore, record *entity.Secret, in *Import) (list []string) {
	if !maps.Equal(record.Labels, in.Labels) {
		list = append(list, "the labels (custom_metadata) differ here")
	}
	limits := store.RetentionOf(&entity.Secret{Retention: in.Retention})
	if record.RequireCAS != in.RequireCAS || !store.RetentionOf(record).SameLimits(limits) {
		list = append(list, settingsDiffer(record.RequireCAS, record.Retention))
	}
	if record.Versions > in.Current {
		list = append(list, fmt.Sprintf("the current version here is the newer version %d", record.Versions))
	}
	return list
}
