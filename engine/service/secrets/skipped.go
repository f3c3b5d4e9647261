package secrets

import (
	"fmt"
	"slices"
	"time"

	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/usecase"
)

// The state machine skips the versions that it cannot change, as Vault does. A user's request fails instead, before it
// changes any version.

// versionCheck returns an error if a request would skip an existing version.
type versionCheck func(*entity.SecretVersion) error

// checkVersions rejects a user's request if one of the listed versions does not exist or fails the check. withdraws is set
// for a deletion or destruction, which also keeps a missing version from being imported later.
func checkVersions(
	c *usecase.Call, tenant usecase.TenantView, s *entity.Secret, numbers []uint32, withdraws bool, check versionCheck,
) error {
	if isApplication(c) {
		return nil
	}

	for _, number := range numbers {
		v := tenant.SecretVersion(s.Store, s.Path, number)
		importable := s.Imported && !s.Spent(number) && number > 0 && number <= s.Versions
		if v == nil && withdraws && importable {
			continue
		}
		if v == nil {
			return fault.New(fault.NotFound, op, fmt.Sprintf("nothing was changed, because version %d does not exist or was "+
				"erased; list the versions with 'cryptoserve secret show STORE/PATH'", number))
		}

		if err := check(v); err != nil {
			return err
		}
	}
	return nil
}

// canSetDeleted checks a deletion or its reversal.
func canSetDeleted(store *entity.SecretStore, s *entity.Secret, deleted bool) versionCheck {
	return func(v *entity.SecretVersion) error {
		overwritten := store.Unversioned && v.Number != s.Current() && !v.Recovered
		switch {
		case deleted && v.DeletedAt != 0:
			return nil
		case v.DestroyAt != 0:
			return cancelFirst(v, "is scheduled for destruction")
		case !deleted && overwritten:
			return cancelFirst(v, "was overwritten")
		default:
			return nil
		}
	}
}

// canSchedule checks a destruction. A scheduled version keeps its date, so a request for another day would be skipped.
func canSchedule(d Destruction, due time.Time) versionCheck {
	return func(v *entity.SecretVersion) error {
		otherDay := due.Sub(time.UnixMilli(v.DestroyAt)).Abs() >= 24*time.Hour
		if v.DestroyAt != 0 && d.WaitDays != nil && otherDay {
			return cancelFirst(v, "is already scheduled for destruction on another day")
		}
		return nil
	}
}

// canCancel checks the cancellation of a destruction, which also recovers an overwritten KV version 1 value.
func canCancel(store *entity.SecretStore, s *entity.Secret) versionCheck {
	return func(v *entity.SecretVersion) error {
		overwritten := store.Unversioned && v.Number != s.Current()
		if v.DestroyAt != 0 || overwritten {
			return nil
		}
		return fault.New(fault.Conflict, op, fmt.Sprintf("nothing was changed, because version %d is not scheduled for "+
			"destruction; list the versions with 'cryptoserve secret show STORE/PATH'", v.Number))
	}
}

func cancelFirst(v *entity.SecretVersion, state string) error {
	return fault.New(fault.Conflict, op, fmt.Sprintf("nothing was changed, because version %d %s; recover it first with "+
		"'cryptoserve secret cancel-destroy STORE/PATH --versions %[1]d'", v.Number, state))
}

// checkRecoveryLasts rejects the recovery of pruned versions if the next write would prune them again. From cluster
// protocol version 9, the state machine exempts them instead. A KV version 1 store has no limit that could be raised.
func (s *Service) checkRecoveryLasts(tenant usecase.TenantView, secret *entity.Secret, numbers []uint32) error {
	store := tenant.SecretStore(secret.Store)
	limit := int(store.RetentionOf(secret).MaxVersions)
	if s.base.Store.View().Cluster().Since9() || store.Unversioned || limit == 0 || NeedsApproval(tenant) {
		return nil
	}

	kept, recovered := 0, 0
	for v := range tenant.SecretVersionsOf(secret.Store, secret.Path) {
		if !v.Pruned {
			kept++
		} else if len(numbers) == 0 || slices.Contains(numbers, v.Number) {
			recovered++
		}
	}
	if recovered == 0 || kept+recovered < limit {
		return nil
	}

	return fault.NeedsVersion(op, "the next write would prune the version again, because keeping it beyond max_versions requires",
		9, fmt.Sprintf("first run 'cryptoserve secret set STORE/PATH --max-versions %d'", kept+recovered+1))
}
