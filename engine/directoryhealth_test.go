package engine_test

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"cryptoserve/engine/iam"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/tools/dev/testenv"
)

// selectiveDirectory is a fakeDirectory with other results for some subjects.
type selectiveDirectory struct {
	*fakeDirectory
	results map[string]iam.DirectoryUser
	asked   []string // subjects of the last lookup
}

func (s *selectiveDirectory) Lookup(ctx context.Context, subjects []string) ([]iam.DirectoryUser, error) {
	s.asked = subjects
	users, err := s.fakeDirectory.Lookup(ctx, subjects)
	for i := range users {
		if result, ok := s.results[subjects[i]]; ok {
			users[i] = result
		}
	}
	return users, err
}

// newTwoUserFixture logs in the subjects id-1 and id-2. The returned function runs a check after some time, and compares
// the number of users who have sessions, and the number who have departed.
func newTwoUserFixture(t *testing.T) (*selectiveDirectory, *iam.DirectoryProvider, func(time.Duration, int, int)) {
	w, f := newFixture(t), &selectiveDirectory{fakeDirectory: newFakeDirectory()}
	d := w.useDirectory(f.fakeDirectory)
	d.Directory = f
	var ids []string
	for _, subject := range []string{"id-1", "id-2"} {
		f.user.Subject = subject
		id := "user_" + subject
		w.propose(command.CreateUser{User: entity.User{
			ID: id, Tenant: w.tenant, Name: subject, Status: entity.Enabled, Issuer: "ldap:corp", Subject: subject,
			Roles: f.user.Roles, CreatedAt: w.now().UnixMilli(),
		}})
		w.skipAhead(time.Second) // past the minimum interval between attempts
		_, err := w.login(callFrom("192.0.2.1"), "first", "bob", directoryPassword)
		w.check(err)
		ids = append(ids, id)
	}
	return f, d, func(after time.Duration, loggedIn, departed int) {
		t.Helper()
		w.skipAhead(after)
		w.check(w.engine.CheckDirectory(t.Context(), d))
		var got [2]int
		for _, id := range ids {
			got[0] += len(w.store.View().Tenant(w.tenant).Sessions(id))
			if w.currentUser(id).Departed {
				got[1]++
			}
		}
		if got != [2]int{loggedIn, departed} {
			t.Fatalf("%d users are logged in and %d have departed, want %d and %d", got[0], got[1], loggedIn, departed)
		}
	}
}

func requireDirectoryState(t *testing.T, d *iam.DirectoryProvider, want ...string) {
	t.Helper()
	var got []string
	for state, applies := range map[string]bool{
		"unavailable": d.Unavailable(), "misconfigured": d.Misconfigured(), "incomplete": d.Incomplete(),
	} {
		if applies {
			got = append(got, state)
		}
	}
	if !slices.Equal(got, want) {
		t.Fatalf("the directory is %v, want %v", got, want)
	}
}

func TestLossOfAllDirectoryUsersIsAnOutage(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	t.Parallel()
	f, d, check := newTwoUserFixture(t)
	f.user.Denied = iam.CauseAttributes
	check(0, 2, 0)
	requireDirectoryState(t, d, "unavailable")
	f.user.Denied = ""
	check(30*time.Minute, 2, 0)
	requireDirectoryState(t, d)

	f.user.Denied = iam.CauseNoEntry
	check(time.Minute, 2, 0)
	check(58*time.Minute, 2, 0)
	check(2*time.Minute, 0, 2)
	requireDirectoryState(t, d, "unavailable")
	f.user.Denied = ""
	check(0, 0, 0)
	requireDirectoryState(t, d)
}

func TestOneDirectoryUserIsNoOutage(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	t.Parallel()
	f, d, check := newTwoUserFixture(t)
	f.results = map[string]iam.DirectoryUser{"id-2": {Unchecked: true}}
	check(0, 2, 0)
	requireDirectoryState(t, d, "incomplete")
	check(2*time.Hour, 1, 0)
	if fmt.Sprint(f.asked) != "[id-2 id-1]" {
		t.Errorf("the unchecked user does not come first: %v", f.asked)
	}
	f.results["id-2"] = iam.DirectoryUser{Denied: iam.CauseNoEntry}
	check(0, 1, 1)
	f.user.Denied = iam.CauseNoEntry
	check(0, 0, 2)
	requireDirectoryState(t, d)

	f.problems = []string{"a group is missing"}
	check(0, 0, 2)
	requireDirectoryState(t, d, "misconfigured")
	f.problems, d.Tenant = nil, "First"
	check(0, 0, 2)
	requireDirectoryState(t, d, "misconfigured")
}
