//go:build enterprise || samba

package ldap

import (
	"crypto/x509"
	"fmt"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"cryptoserve/api/server/signin/ldap/ldaptest"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/sensitive"
	"cryptoserve/engine/service/users"
)

// trusting returns a Config.Credentials function.
func trusting(password string, caFiles ...string) func() (sensitive.Bytes, *x509.CertPool, error) {
	return func() (sensitive.Bytes, *x509.CertPool, error) {
		pool := x509.NewCertPool()
		for _, file := range caFiles {
			text, err := os.ReadFile(file)
			if err != nil {
				return sensitive.Bytes{}, nil, err
			}
			pool.AppendCertsFromPEM(text)
		}
		return sensitive.New([]byte(password)), pool, nil
	}
}

func open(t *testing.T, s *ldaptest.Server, changes ...func(*Config)) *Directory {
	t.Helper()
	c := Config{
		URLs: []string{s.URL}, BindDN: ldaptest.Service, BaseDN: ldaptest.Base, Timeout: LoginTimeout,
		Credentials: trusting(ldaptest.ServicePassword, s.CAFile),
		RoleMapping: map[string][]string{ldaptest.Admins: {"admin"}},
	}
	for _, change := range changes {
		change(&c)
	}
	d, err := New(c)
	if err != nil {
		t.Fatal(err)
	}
	return d
}

func login(t *testing.T, d *Directory, name, password string, want fault.Cause) users.DirectoryUser {
	t.Helper()
	user, err := d.Authenticate(t.Context(), name, []byte(password))
	if err != nil || user.Denied != want {
		t.Fatalf("login as %q: %+v, %v; want the cause %q", name, user, err, want)
	}
	return user
}

// requireState checks the cause of a subject's denial, or else the subject's roles.
func requireState(t *testing.T, d *Directory, subject string, want any) {
	t.Helper()
	users, err := d.Lookup(t.Context(), []string{subject})
	if err != nil || len(users) != 1 {
		t.Fatalf("lookup: %+v, %v", users, err)
	}
	got := string(users[0].Denied)
	if got == "" {
		got = fmt.Sprint(users[0].Roles)
	}
	if got != fmt.Sprint(want) {
		t.Errorf("lookup: %s, want %s", got, want)
	}
}

func TestLogin(t *testing.T) {
	t.Parallel()
	s := ldaptest.Start(t)
	for _, url := range []string{s.URL, s.StartTLSURL} {
		d := open(t, s, func(c *Config) { c.URLs = []string{url} })
		u := login(t, d, " ALICE", ldaptest.Password, "")
		if u.Name != "alice" || len(u.Subject) != 36 || fmt.Sprint(u.Roles) != "[admin]" {
			t.Errorf("%s: got %+v, want alice with a 36-character subject and role admin", url, u)
		}
	}
	d := open(t, s)
	login(t, d, "alice", "wrong", causePassword)
	login(t, d, "alice", "", causePassword)
	for _, name := range []string{"nobody", "", "*", "al*", "alice)(uid=*", `\61lice`, "alice\x00", "\xff"} {
		login(t, d, name, ldaptest.Password, causeUser)
	}
	const odd = `o'neil, (ops)* \ é`
	s.Set(ldaptest.Admins, "member", s.AddUser(odd))
	if u := login(t, d, odd, ldaptest.Password, ""); len(u.Roles) != 1 {
		t.Errorf("a name with special characters: %+v", u)
	}
	for i := range 2 { // the second duplicate exceeds the search's size limit
		s.Add(fmt.Sprintf("cn=twin%d,%s", i, ldaptest.People), "objectClass: inetOrgPerson", "sn: twin", "uid: alice")
		login(t, d, "alice", ldaptest.Password, causeAmbiguous)
	}
	// The server ignores hyphens in this attribute, but the throttle does not.
	s.AddUser("bob", "telephoneNumber: 1234")
	d = open(t, s, func(c *Config) { c.NameAttributes = []string{"uid", "telephoneNumber"} })
	login(t, d, "1234", ldaptest.Password, "")
	login(t, d, "12-34", ldaptest.Password, causeUser)
}

func TestNestedGroups(t *testing.T) {
	t.Parallel()
	s := ldaptest.Start(t)
	group := func(name string) string { return "cn=" + name + "," + ldaptest.Groups }
	d := open(t, s, func(c *Config) {
		c.DefaultRoles = []string{"viewer"}
		c.RoleMapping = map[string][]string{
			`CN=\C3\89QUIPE\2c (EU), OU=Groups, DC=Example, DC=Org`: {"admin"},
			group("posix"): {"developer"}, group("unique"): {"auditor"},
		}
	})
	bob := s.AddUser("bob")
	subject := login(t, d, "bob", ldaptest.Password, "").Subject
	requireState(t, d, subject, "[viewer]")
	outer := group(`équipe\, (eu)`)
	s.AddGroup(group("inner"), strings.ToUpper(bob), outer) // a cycle
	s.AddGroup(outer, group("inner"))
	requireState(t, d, subject, "[admin]")
	s.Add(group("posix"), "objectClass: posixGroup", "gidNumber: 100", "memberUid: bob")
	s.Add(group("unique"), "objectClass: groupOfUniqueNames", "uniqueMember: "+outer)
	requireState(t, d, subject, "[admin auditor developer]")
	s.Set(group("inner"), "member", outer)
	requireState(t, d, subject, "[developer]")

	member := bob
	for depth := 1; depth <= maxDepth+1; depth++ {
		requireState(t, d, subject, "[developer]")
		s.AddGroup(group(fmt.Sprint("level", depth)), member)
		member = group(fmt.Sprint("level", depth))
	}
	requireState(t, d, subject, causeGroups)

	// Neither level exceeds the server's size limit, but together they exceed maxGroups.
	carol := s.AddUser("carol")
	for i := range 340 {
		member := carol
		for _, level := range []string{"a", "b", "c"} {
			s.AddGroup(group(fmt.Sprint(level, i)), member)
			member = group(fmt.Sprint(level, i))
		}
	}
	login(t, d, "carol", ldaptest.Password, causeGroups)
}

func TestAccountChanges(t *testing.T) {
	t.Parallel()
	s := ldaptest.Start(t)
	d := open(t, s)
	dn := s.AddUser("bob")
	subject := login(t, d, "bob", ldaptest.Password, "").Subject
	for _, change := range []struct {
		attribute, value string
		want             fault.Cause
	}{
		{"pwdAccountLockedTime", "000001010000Z", causeDisabled},
		{"pwdEndTime", "20200101000000Z", causeExpired},
		{"shadowExpire", "1", causeExpired},
	} {
		s.Set(dn, change.attribute, change.value)
		requireState(t, d, subject, change.want)
		login(t, d, "bob", ldaptest.Password, change.want)
		s.Set(dn, change.attribute)
	}
	s.Rename(dn, "uid=robert")
	requireState(t, d, subject, "[]")
	s.Delete("uid=robert," + ldaptest.People)
	s.AddUser("bob") // another person
	requireState(t, d, subject, causeUser)
}

func TestFailuresAreNotDenials(t *testing.T) {
	t.Parallel()
	s := ldaptest.Start(t)
	silent, err := net.Listen("tcp", "127.0.0.1:0") // never accepts, so requests time out
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	hangs := func(scheme string) func(*Config) {
		return func(c *Config) {
			c.URLs, c.Timeout = []string{scheme + silent.Addr().String()}, 100*time.Millisecond
		}
	}
	for name, change := range map[string]func(*Config){
		"untrusted LDAPS": func(c *Config) { c.Credentials = trusting(ldaptest.ServicePassword) },
		"untrusted StartTLS": func(c *Config) {
			c.URLs, c.Credentials = []string{s.StartTLSURL}, trusting(ldaptest.ServicePassword)
		},
		"other host name":        func(c *Config) { c.URLs[0] = strings.Replace(s.URL, "127.0.0.1", "localhost", 1) },
		"wrong service password": func(c *Config) { c.Credentials = trusting("wrong", s.CAFile) },
		"empty service password": func(c *Config) { c.Credentials = trusting("", s.CAFile) },
		"no read permission": func(c *Config) {
			c.BindDN, c.Credentials = "uid=alice,"+ldaptest.People, trusting(ldaptest.Password, s.CAFile)
		},
		"missing base":    func(c *Config) { c.BaseDN, c.GroupBaseDN = "ou=gone,"+ldaptest.Base, ldaptest.Base },
		"silent LDAPS":    hangs("ldaps://"),
		"silent StartTLS": hangs("ldap://"),
	} {
		d := open(t, s, change)
		if user, err := d.Authenticate(t.Context(), "alice", []byte(ldaptest.Password)); err == nil {
			t.Errorf("%s: login returned %+v", name, user)
		}
		if users, err := d.Lookup(t.Context(), []string{"1"}); err == nil || len(users) > 0 {
			t.Errorf("%s: lookup returned %+v, %v", name, users, err)
		}
	}
}

func TestFailover(t *testing.T) {
	t.Parallel()
	first, second := ldaptest.Start(t), ldaptest.Start(t)
	d := open(t, first, func(c *Config) {
		c.URLs = append(c.URLs, second.StartTLSURL)
		c.Credentials = trusting(ldaptest.ServicePassword, first.CAFile, second.CAFile)
	})
	second.Set("uid=alice,"+ldaptest.People, "userPassword", "only on the second")
	login(t, d, "alice", "only on the second", causePassword)
	if strings.Contains(second.Log(), `BIND dn="uid=alice`) {
		t.Error("a wrong password was retried on the second server")
	}
	first.Stop()
	login(t, d, "alice", "only on the second", "")
	first.Resume()
	login(t, d, "alice", "only on the second", "")
	if _, err := d.Lookup(t.Context(), nil); err != nil {
		t.Fatal(err)
	}
	login(t, d, "alice", ldaptest.Password, "") // back on the first server
}
