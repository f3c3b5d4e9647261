package secrets

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/usecase"
)

// Import describes a secret in another system, with at most one of its versions. If Path is empty, it holds only the
// settings of the store. Times are in Unix milliseconds.
type Import struct {
	Ref
	usecase.Migration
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
	// Updated means that the current version, the labels or the origin of an existing secret changed.
	Updated bool
	// Offset is the difference between the version numbers here and at the source.
	Offset uint32
	// Replaced is the version that keeps the previous value, if this import gives the source's value a new number.
	Replaced uint32
	// MetadataConflict says why different labels were kept. An import without a source has that in Differences.
	MetadataConflict error
}

func importConflict(detail string) error { return fault.New(fault.Conflict, op, detail) }

func changedHereConflict(detail string) error {
	return fault.Wrap(fault.Conflict, op, detail, usecase.CauseChangedHere)
}

var (
	errOtherSecret  = importConflict("another secret has this path; import it under another one")
	errOtherValue   = importConflict("a different value exists here; import the secret under another path")
	errDeletedHere  = changedHereConflict("it was deleted or destroyed here, and stays so")
	errStoreDeleted = importConflict("it was destroyed here together with its store; --recreate copies it again")
	errNumberSpent  = importConflict("the version was destroyed here, or a recovery has set its number aside")
	errChangedHere  = changedHereConflict("the secret was written or deleted here, so it takes no newer versions")
	errMayBeErased  = importConflict("the secret may have been destroyed here, because the store no longer has a " +
		"record of every destroyed secret; import it into another store")
)

// ImportSecret stores a version under its original number and times, or compares it with the stored one. It never
// changes an existing version or setting. An update stores a different value under a new number.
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
		r.KeyID, r.In = audit.SecretKeyID(in.Version.Number), len(in.Version.Value)
	}
	var user *entity.User
	if err == nil {
		user, err = s.base.AuthorizeUser(c, action)
	}
	if err != nil {
		return ImportResult{}, s.base.Finish(c, &r, err)
	}
	cmd, res, err := s.planImport(ctx, c, in)
	if imported, ok := cmd.(command.ImportSecret); ok && imported.Version != nil {
		r.KeyID = audit.SecretKeyID(imported.Version.Number) // an update may have renumbered it
	}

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

	res.Changed = cmd != nil
	return res, nil
}

// planImport returns the command of an import, or nil if nothing changes, and its outcome.
func (s *Service) planImport(ctx context.Context, c *usecase.Call, in *Import) (command.Command, ImportResult, error) {
	tenant := s.base.Store.View().Tenant(c.Tenant())
	store, err := findStore(tenant, in.Store)
	if in.DryRun && errors.Is(err, ErrNoStore) { // the migration will create it
		store, err = &entity.SecretStore{Name: in.Store}, nil
	}
	if err == nil {
		err = cmp.Or(s.validateImport(store, in), in.Check())
	}
	if err != nil {
		return nil, ImportResult{}, err
	}

	if in.Path == "" {
		cmd, differences := planStoreImport(tenant, store, in)
		return cmd, ImportResult{Differences: differences}, nil
	}

	now := s.base.Now().UnixMilli()
	var plan importPlan
	switch record := tenant.Secret(in.Store, in.Path); {
	case record != nil:
		plan, err = s.planExisting(ctx, newComparison(tenant, record, in))
	case store.MayHaveErased(in.CreatedAt):
		err = errMayBeErased
	case !in.Recreate && tenant.ImportDeleted(in.Store, in.Path):
		err = errStoreDeleted
	default:
		plan = planFirstCopy(in, now)
	}
	if err != nil || plan.cmd == nil {
		return nil, plan.ImportResult, err
	}

	cmd := *plan.cmd
	cmd.Secret = in.in(c)
	cmd.By = c.Subject.ID
	cmd.At = now
	if plan.add != 0 {
		err = s.encryptImported(ctx, &cmd, in.Version, plan.add)
	}
	return cmd, plan.ImportResult, err
}

// importPlan is what an import does to one secret.
type importPlan struct {
	ImportResult
	cmd *command.ImportSecret // nil if nothing changes; planImport completes it
	add uint32                // the number under which the request's version is stored, or 0
}

func planFirstCopy(in *Import, now int64) importPlan {
	plan := importPlan{cmd: &command.ImportSecret{
		CreatedAt: cmp.Or(in.CreatedAt, now), Labels: in.Labels, RequireCAS: in.RequireCAS, Retention: in.Retention,
		Current: in.Current,
	}}
	if in.Version != nil {
		plan.add = in.Version.Number
	}

	if in.HasSource() {
		plan.cmd.Origin = &entity.SecretOrigin{
			Source: in.Source, CreatedAt: plan.cmd.CreatedAt, Labels: entity.LabelDigest(in.Labels),
		}
	}
	return plan
}

// encryptImported adds a version to a command, under the given number.
func (s *Service) encryptImported(ctx context.Context, cmd *command.ImportSecret, v *ImportVersion, number uint32) error {
	if err := CheckSize(s.base, len(v.Value)); err != nil {
		return err
	}

	cmd.Version = &entity.SecretVersion{
		SecretRef: cmd.Secret, Number: number, CreatedAt: cmp.Or(v.CreatedAt, cmd.At), CreatedBy: cmd.By,
		ExpiresAt: v.ExpiresAt,
	}
	return s.config.Encrypt(ctx, cmd.Version, v.Value)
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
