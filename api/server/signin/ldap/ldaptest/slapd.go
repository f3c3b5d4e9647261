// Package ldaptest runs OpenLDAP's slapd on loopback for tests. It needs Debian's slapd package, either installed or
// unpacked in the directory that TEST_SERVERS names; see 'make test-enterprise'.
package ldaptest

import (
	"crypto/tls"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	goldap "github.com/go-ldap/ldap/v3"

	"cryptoserve/appliance/test/programs"
)

// Entries that every Server starts with. The user "alice" is a member of Admins.
const (
	Base    = "dc=example,dc=org"
	People  = "ou=people," + Base
	Groups  = "ou=groups," + Base
	Admins  = "cn=key-admins," + Groups
	Service = "cn=cryptoserve," + Base
	// Password is the password of every user, and ServicePassword that of the service account.
	Password        = "directory password 1"
	ServicePassword = "service-password-1" // #nosec G101 -- a test fixture

	root = "cn=root," + Base
)

const slapdConfig = `include %[2]s/etc/ldap/schema/core.schema
include %[2]s/etc/ldap/schema/cosine.schema
include %[2]s/etc/ldap/schema/inetorgperson.schema
include %[2]s/etc/ldap/schema/nis.schema
modulepath %[2]s/usr/lib/ldap
moduleload back_mdb
moduleload ppolicy
moduleload retcode
TLSCertificateFile %[1]s/server.pem
TLSCertificateKeyFile %[1]s/server.key
# Like Active Directory, accept a name with an empty password as an anonymous bind.
allow bind_anon_dn
security simple_bind=128
database mdb
dbnosync
directory %[1]s
suffix "` + Base + `"
rootdn "` + root + `"
rootpw "` + ServicePassword + `"
include %[1]s/extra.conf
access to attrs=userPassword by anonymous auth
access to * by dn.exact="` + Service + `" read by anonymous auth
overlay ppolicy
`

var servers = os.Getenv("TEST_SERVERS")

// Server is a slapd process with its own database and certificate.
type Server struct {
	URL          string // ldaps://127.0.0.1:PORT
	StartTLSURL  string // ldap://127.0.0.1:PORT
	CAFile       string
	PasswordFile string // holds ServicePassword

	tb    testing.TB
	dir   string
	tls   *tls.Config
	admin *goldap.Conn
	slapd *programs.Process // nil while the server is stopped
}

// Start runs a server until the end of the test.
func Start(tb testing.TB) *Server {
	tb.Helper()
	dir := tb.TempDir()
	s := &Server{
		URL: "ldaps://" + programs.FreeAddress(tb), StartTLSURL: "ldap://" + programs.FreeAddress(tb),
		CAFile: filepath.Join(dir, "server.pem"), PasswordFile: filepath.Join(dir, "password"), tb: tb, dir: dir,
	}
	s.tls = &tls.Config{RootCAs: WriteCertificate(tb, dir), MinVersion: tls.VersionTLS12}
	must(tb, os.WriteFile(s.PasswordFile, []byte(ServicePassword+"\n"), 0o600))
	must(tb, os.WriteFile(filepath.Join(dir, "slapd.conf"), fmt.Appendf(nil, slapdConfig, dir, servers), 0o600))
	tb.Cleanup(s.Stop)
	s.Reconfigure()
	s.Add(Base, "objectClass: dcObject", "objectClass: organization", "o: Example")
	s.Add(People, "objectClass: organizationalUnit")
	s.Add(Groups, "objectClass: organizationalUnit")
	s.Add(Service, "objectClass: person", "sn: service", "userPassword: "+ServicePassword)
	s.AddGroup(Admins, s.AddUser("alice"))
	return s
}

func must(tb testing.TB, err error) {
	tb.Helper()
	if err != nil {
		tb.Fatal(err)
	}
}

// Resume starts a stopped server with its previous entries and addresses, and waits until it accepts a bind.
func (s *Server) Resume() {
	s.tb.Helper()
	log, err := os.Create(filepath.Join(s.dir, "log"))
	must(s.tb, err)
	defer func() { _ = log.Close() }()
	// #nosec G204 -- the arguments are the fixture's own
	cmd := exec.Command(servers+"/usr/sbin/slapd", "-d", "stats", "-f", filepath.Join(s.dir, "slapd.conf"),
		"-h", s.URL+" "+s.StartTLSURL)
	cmd.Stderr = log
	s.slapd, err = programs.Start(cmd)
	must(s.tb, err)
	dialer := goldap.DialWithDialer(&net.Dialer{Timeout: time.Minute})
	var dialErr error
	err = s.slapd.Await(time.Minute, func() bool {
		s.admin, dialErr = goldap.DialURL(s.URL, goldap.DialWithTLSConfig(s.tls), dialer)
		return dialErr == nil
	})
	if err != nil {
		s.tb.Fatalf("%v%v\n%s", err, dialErr, s.Log())
	}
	must(s.tb, s.admin.Bind(root, ServicePassword))
}

// Hide restarts the server with access rules that hide the targets from the service account, such as "attrs=member".
// The rules replace those of earlier calls.
func (s *Server) Hide(targets ...string) {
	s.tb.Helper()
	var rules []string
	for _, target := range targets {
		rules = append(rules, "access to "+target+" by anonymous auth")
	}
	s.Reconfigure(rules...)
}

// Reconfigure restarts the server with further directives for its database, which replace those of earlier calls.
func (s *Server) Reconfigure(directives ...string) {
	s.tb.Helper()
	s.Stop()
	must(s.tb, os.WriteFile(filepath.Join(s.dir, "extra.conf"), []byte(strings.Join(directives, "\n")+"\n"), 0o600))
	s.Resume()
}

// Stop stops the server if it is running.
func (s *Server) Stop() {
	if s.admin != nil {
		_ = s.admin.Close()
	}
	if s.slapd != nil {
		must(s.tb, s.slapd.Stop(syscall.SIGTERM))
	}
	s.admin, s.slapd = nil, nil
}

// Log returns the operations that the server has logged since it last started.
func (s *Server) Log() string {
	text, err := os.ReadFile(filepath.Join(s.dir, "log"))
	must(s.tb, err)
	return string(text)
}

// ProviderYAML returns a sign_in section for a node's configuration file. Members of Admins get the admin role in the
// default tenant.
func (s *Server) ProviderYAML() string {
	return fmt.Sprintf(`sign_in:
  providers:
  - name: corp
    preset: ldap
    tenant: default
    urls: [%q]
    ca_file: %q
    bind_dn: %q
    bind_password_file: %q
    base_dn: %q
    role_mapping: {%q: [admin]}
`, s.URL, s.CAFile, Service, s.PasswordFile, Base, Admins)
}

// Add adds an entry. Each attribute has the form "name: value".
func (s *Server) Add(dn string, attributes ...string) {
	s.tb.Helper()
	values := map[string][]string{}
	for _, a := range attributes {
		name, value, _ := strings.Cut(a, ": ")
		values[name] = append(values[name], value)
	}
	request := goldap.NewAddRequest(dn, nil)
	for name, list := range values {
		request.Attribute(name, list)
	}
	must(s.tb, s.admin.Add(request))
}

// AddUser adds a user with Password and any further attributes, and returns the user's DN.
func (s *Server) AddUser(name string, attributes ...string) string {
	s.tb.Helper()
	dn := "uid=" + goldap.EscapeDN(name) + "," + People
	s.Add(dn, append([]string{
		"objectClass: inetOrgPerson", "objectClass: shadowAccount", "cn: " + name, "sn: " + name,
		"userPassword: " + Password,
	}, attributes...)...)
	return dn
}

// AddGroup adds a groupOfNames with at least one member.
func (s *Server) AddGroup(dn string, members ...string) {
	s.tb.Helper()
	attributes := []string{"objectClass: groupOfNames"}
	for _, m := range members {
		attributes = append(attributes, "member: "+m)
	}
	s.Add(dn, attributes...)
}

// Set replaces the values of an attribute, including an operational one. Without values, it removes the attribute.
func (s *Server) Set(dn, attribute string, values ...string) {
	s.tb.Helper()
	request := goldap.NewModifyRequest(dn, nil)
	request.Replace(attribute, values)
	must(s.tb, s.admin.Modify(request))
}

// Rename gives an entry a new relative DN.
func (s *Server) Rename(dn, rdn string) {
	s.tb.Helper()
	must(s.tb, s.admin.ModifyDN(goldap.NewModifyDNRequest(dn, rdn, true, "")))
}

// Delete deletes an entry.
func (s *Server) Delete(dn string) {
	s.tb.Helper()
	must(s.tb, s.admin.Del(goldap.NewDelRequest(dn, nil)))
}
