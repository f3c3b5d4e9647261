package users

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"cryptoserve/engine/record/entity"
)

// Unavailable reports whether this node's last request to the directory failed, or the directory has lost all users.
func (d *DirectoryProvider) Unavailable() bool { return d.unavailable.Load() || d.usersLost.Load() }

// Misconfigured reports whether the last check on this node missed the tenant, a mapped group or any readable user.
func (d *DirectoryProvider) Misconfigured() bool { return d.misconfigured.Load() }

// Incomplete reports whether the last check on this node left users unchecked although the directory is available.
func (d *DirectoryProvider) Incomplete() bool { return d.incomplete.Load() }

// noteDirectoryResult records the outcome of a request to a directory, and logs the start and end of an outage.
func (s *Service) noteDirectoryResult(d *DirectoryProvider, err error) {
	if errors.Is(err, ErrUserRefused) {
		s.log.Warn("directory refused a search for one user", "provider", d.Name, "error", err)
		return
	}
	switch was := d.unavailable.Swap(err != nil); {
	case err != nil && !was:
		s.log.Warn("directory is unavailable", "provider", d.Name, "error", err)
	case err == nil && was:
		s.log.Info("directory is available again", "provider", d.Name)
	}
}

// noteLookup records the outcome of a check's lookup. Running out of time is no outage if the directory was responding.
func (s *Service) noteLookup(d *DirectoryProvider, found []DirectoryUser, err error, timedOut bool) {
	unchecked := 0
	for i := range found {
		if found[i].Unchecked {
			unchecked++
		}
	}
	if timedOut && unchecked < len(found) {
		err = nil
	}
	s.noteDirectoryResult(d, err)
	if incomplete := err == nil && unchecked > 0; !d.incomplete.Swap(incomplete) && incomplete {
		s.log.Warn("directory check is incomplete", "provider", d.Name, "unchecked", unchecked, "users", len(found),
			"timed_out", timedOut)
	}
}

// noteProblems records the mistakes in a provider's configuration, and logs each new one.
func (s *Service) noteProblems(d *DirectoryProvider) {
	problems := slices.Clone(d.Directory.Problems())
	if s.store.View().TenantNamed(d.Tenant) == nil {
		problems = append(problems, fmt.Sprintf("tenant: no tenant is named %q", d.Tenant))
	}
	for _, problem := range problems {
		if !slices.Contains(d.problems, problem) {
			s.log.Warn("directory is misconfigured", "provider", d.Name, "problem", problem)
		}
	}
	d.problems = problems
	d.misconfigured.Store(len(problems) > 0)
}

// noteLoss detects that the directory has lost all users at once, which more likely means that the service account lost
// its permissions than that everyone left. The loss lasts until the directory returns one of the users.
func (s *Service) noteLoss(d *DirectoryProvider, users []*entity.User, found []DirectoryUser) {
	lost, present := 0, false
	for i := range found {
		switch {
		case found[i].Unchecked:
		case !found[i].Missing():
			present = true
		case !users[i].Departed && !d.checks[users[i].ID].missing:
			lost++
		}
	}
	switch was := d.usersLost.Load(); {
	case was && (present || len(users) == 0):
		d.lostSince = time.Time{}
		s.log.Info("directory returns users again", "provider", d.Name)
	case !was && !present && lost > 1: // one missing user is an ordinary removal
		d.lostSince = s.now()
		s.log.Warn("directory returns none of its users; check the service account's permissions, base_dn and "+
			"user_filter", "provider", d.Name, "users", lost)
	}
	d.usersLost.Store(!d.lostSince.IsZero())
}
