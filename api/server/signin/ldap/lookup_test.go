//go:build enterprise

package ldap

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"cryptoserve/api/server/signin/ldap/ldaptest"
	"cryptoserve/engine/service/users"
)

// addUsers adds n users and returns their names.
func addUsers(s *ldaptest.Server, n int) (names []string) {
	for i := range n {
		names = append(names, fmt.Sprint("user", i))
		s.AddUser(names[i])
	}
	return names
}

// byName makes user names serve as subjects.
func byName(c *Config) { c.IDAttribute = "uid" }

func lookup(t *testing.T, d *Directory, subjects ...string) []users.DirectoryUser {
	t.Helper()
	users, err := d.Lookup(t.Context(), subjects)
	if err != nil || len(users) != len(subjects) {
		t.Fatalf("lookup: %+v, %v", users, err)
	}
	return users
}

func requireProblem(t *testing.T, d *Directory, want string) {
	t.Helper()
	if got := strings.Join(d.Problems(), "\n"); !strings.Contains(got, want) || want == "" && got != "" {
		t.Errorf("problems: %q, want %q", got, want)
	}
}

func TestMappedGroupIsVerified(t *testing.T) {
	t.Parallel()
	s := ldaptest.Start(t)
	d := open(t, s, func(c *Config) { c.DefaultRoles, c.OutageGrace = []string{"viewer"}, time.Hour })
	subject := login(t, d, "alice", ldaptest.Password, "").Subject
	for _, target := range []string{"attrs=member", "dn.children=" + ldaptest.Groups} {
		s.Hide(target)
		requireState(t, d, subject, "[admin]")
		requireProblem(t, d, ldaptest.Admins)
	}
	s.Hide()
	requireState(t, d, subject, "[admin]")
	requireProblem(t, d, "")

	s.Set(ldaptest.Admins, "member", ldaptest.Service)
	requireState(t, d, subject, "[viewer]")
	s.Hide("attrs=member")
	requireState(t, d, subject, "[viewer]")
	s.Hide()

	s.Set(ldaptest.Admins, "member", "uid=alice,"+ldaptest.People)
	requireState(t, d, subject, "[admin]")
	s.Rename(ldaptest.Admins, "cn=renamed")
	requireState(t, d, subject, "[admin]")
	d.cfg.OutageGrace = 0
	requireState(t, d, subject, "[viewer]")
	requireProblem(t, d, ldaptest.Admins)
}

func TestServerWithoutUsers(t *testing.T) {
	t.Parallel()
	first, second := ldaptest.Start(t), ldaptest.Start(t)
	names := addUsers(first, 2)
	addUsers(second, 2)
	d := open(t, first, byName, func(c *Config) {
		c.URLs = append(c.URLs, second.URL)
		c.Credentials = trusting(ldaptest.ServicePassword, first.CAFile, second.CAFile)
	})
	first.Hide("dn.children=" + ldaptest.People)
	if users := lookup(t, d, names...); slices.ContainsFunc(users, isAbsent) {
		t.Errorf("the second server was not used: %+v", users)
	}
	second.Stop()
	if users := lookup(t, d, names...); !users[0].Missing() || !users[1].Missing() {
		t.Errorf("hidden users: %+v", users)
	}
	requireProblem(t, d, "base_dn")
}

func TestPermissionsChangeDuringLookup(t *testing.T) {
	t.Parallel()
	s := ldaptest.Start(t)
	names, d := addUsers(s, 2), open(t, s, byName)
	for _, lost := range []bool{false, true} {
		if lost {
			s.Hide("dn.children=" + ldaptest.People)
		}
		entries := []users.DirectoryUser{{Subject: names[0]}, {Denied: causeUser}}
		err := d.withServer(t.Context(), 0, func(c *conn) error { d.recheck(t.Context(), c, names, entries); return nil })
		if err != nil || entries[0].Missing() != lost || entries[1].Missing() != lost {
			t.Errorf("lost is %t: %+v, %v", lost, entries, err)
		}
	}
}

func TestOneUsersFailureIsNoOutage(t *testing.T) {
	t.Parallel()
	s := ldaptest.Start(t)
	d := open(t, s, byName)
	// Requests for an entry of the class errAuxObject fail as its attributes specify.
	s.Reconfigure("access to * by * read", "overlay retcode", "retcode-parent ou=errors,"+ldaptest.Base, "retcode-indir")
	s.AddUser("unbindable", "objectClass: errAuxObject", "errOp: bind", "errCode: 64")
	login(t, d, "unbindable", ldaptest.Password, causePassword)
	s.AddUser("refused", "objectClass: errAuxObject", "errOp: search", "errCode: 53")
	if _, err := d.Authenticate(t.Context(), "refused", []byte(ldaptest.Password)); !errors.Is(err, users.ErrUserRefused) {
		t.Errorf("login: %v", err)
	}
	s.AddUser("busy", "objectClass: errAuxObject", "errOp: search", "errCode: 51")
	if users := lookup(t, d, "refused", "busy", "alice"); !users[0].Unchecked || !users[1].Unchecked || isAbsent(users[2]) {
		t.Errorf("lookup: %+v", users)
	}
}

func TestLookupOfManyUsers(t *testing.T) {
	t.Parallel()
	s := ldaptest.Start(t)
	names := addUsers(s, 200)
	s.Delete("uid=user7," + ldaptest.People)
	for i, u := range lookup(t, open(t, s, byName), names...) {
		if u.Missing() != (i == 7) || i != 7 && u.Name != names[i] {
			t.Errorf("%s: got %+v, want that user (missing: %v)", names[i], u, i == 7)
		}
	}
	if n := strings.Count(s.Log(), `BIND dn="`+ldaptest.Service+`" method`); n < maxLookupConnections {
		t.Errorf("the lookup used %d connections", n)
	}
}

func TestAttributesFollowTheSchema(t *testing.T) {
	t.Parallel()
	s := ldaptest.Start(t)
	d := open(t, s, func(c *Config) {
		c.NameAttributes = []string{"userid", "commonName"}
		c.RoleMapping = map[string][]string{
			"commonName=posix," + ldaptest.Groups: {"developer"}, "cn=unique," + ldaptest.Groups: {"auditor"},
		}
	})
	bob := s.AddUser("bob", "uid: robert", "uid: bob", "uid: rob", "cn;lang-de: Bert", "x500UniqueIdentifier: '01'B")
	s.Add("cn=posix,"+ldaptest.Groups, "objectClass: posixGroup", "gidNumber: 100", "memberUid: rob")
	s.Add("cn=unique,"+ldaptest.Groups, "objectClass: groupOfUniqueNames", "uniqueMember: "+bob+"#'01'B")
	for _, name := range []string{"bob", "robert", "Bert"} {
		if u := login(t, d, name, ldaptest.Password, ""); u.Name != "bob" || fmt.Sprint(u.Roles) != "[auditor developer]" {
			t.Errorf("%s: got %+v, want bob with roles auditor and developer", name, u)
		}
	}
	lookup(t, d)
	requireProblem(t, d, "")
}
