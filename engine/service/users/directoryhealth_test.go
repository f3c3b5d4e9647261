package users_test

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/users"
	"cryptoserve/tools/dev/testenv"
)

// selectiveDirectory is a FakeDirectory with other results for some subjects.
type selectiveDirectory struct {
	*testbed.FakeDirectory
	results map[string]users.DirectoryUser
	asked   []string // subjects of the last lookup
}

func (s *selectiveDirectory) Lookup(ctx context.Context, subjects []string) ([]users.DirectoryUser, error) {
	s.asked = subjects
	users, err := s.FakeDirectory.Lookup(ctx, subjects)
	for i := range users {
		if result, ok := s.results[subjects[i]]; ok {
			users[i] = result
		}
	}
	return users, err
}

// newTwoUserFixture logs in the subjects id-1 and id-2. The returned function runs a check after some time, and compares
// the number of users who have sessions, and the number who have departed.
func newTwoUserFixture(t *testing.T) (*selectiveDirectory, *users.DirectoryProvider, func(time.Duration, int, int)) {
	w, f := testbed.New(t), &selectiveDirectory{FakeDirectory: newFakeDirectory()}
	d := w.UseDirectory(f.FakeDirectory)
	d.Directory = f
	var ids []string
	for _, subject := range []string{"id-1", "id-2"} {
		f.User.Subject = subject
		id := "user_" + subject
		w.Propose(command.CreateUser{User: entity.User{
			ID: id, Tenant: w.Tenant, Name: subject, Status: entity.Enabled, Issuer: "ldap:corp", Subject: subject,
			Roles: f.User.Roles, CreatedAt: w.Now().UnixMilli(),
		}})
		w.SkipAhead(time.Second) // past the minimum interval between attempts
		_, err := w.Login(testbed.CallFrom("192.0.2.1"), "first", "bob", testbed.DirectoryPassword)
		w.Check(err)
		ids = append(ids, id)
	}
	return f, d, func(after time.Duration, loggedIn, departed int) {
		t.Helper()
		w.SkipAhead(after)
		w.Check(w.Engine.Users.CheckDirectory(t.Context(), d))
		var got [2]int
		for _, id := range ids {
			got[0] += len(w.Store.View().Tenant(w.Tenant).Sessions(id))
			if w.CurrentUser(id).Departed {
				got[1]++
			}
		}
		if got != [2]int{loggedIn, departed} {
			t.Fatalf("%d users are logged in and %d have departed, want %d and %d", got[0], got[1], loggedIn, departed)
		}
	}
}

func requireDirectoryState(t *testing.T, d *users.DirectoryProvider, want ...string) {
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
	f.User.Denied = users.CauseAttributes
	check(0, 2, 0)
	requireDirectoryState(t, d, "unavailable")
	f.User.Denied = ""
	check(30*time.Minute, 2, 0)
	requireDirectoryState(t, d)

	f.User.Denied = users.CauseNoEntry
	check(time.Minute, 2, 0)
	check(58*time.Minute, 2, 0)
	check(2*time.Minute, 0, 2)
	requireDirectoryState(t, d, "unavailable")
	f.User.Denied = ""
	check(0, 0, 0)
	requireDirectoryState(t, d)
}

func TestOneDirectoryUserIsNoOutage(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	t.Parallel()
	f, d, check := newTwoUserFixture(t)
	f.results = map[string]users.DirectoryUser{"id-2": {Unchecked: true}}
	check(0, 2, 0)
	requireDirectoryState(t, d, "incomplete")
	check(2*time.Hour, 1, 0)
	if fmt.Sprint(f.asked) != "[id-2 id-1]" {
		t.Errorf("the unchecked user does not come first: %v", f.asked)
	}
	f.results["id-2"] = users.DirectoryUser{Denied: users.CauseNoEntry}
	check(0, 1, 1)
	f.User.Denied = users.CauseNoEntry
	check(0, 0, 2)
	requireDirectoryState(t, d)

	f.Reported = []string{"a group is missing"}
	check(0, 0, 2)
	requireDirectoryState(t, d, "misconfigured")
	f.Reported, d.Tenant = nil, "First"
	check(0, 0, 2)
	requireDirectoryState(t, d, "misconfigured")
}
