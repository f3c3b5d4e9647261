//go:build samba

package ldap

import (
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"cryptoserve/api/server/signin/ldap/ldaptest"
	"cryptoserve/appliance/test/programs"
)

// sambaNamespace runs its arguments with only a loopback interface, and with the unpacked Samba packages visible at
// their installed paths.
const sambaNamespace = `ip link set lo up
mount -t overlay overlay -o "lowerdir=$TEST_SERVERS/usr:/usr" /usr
mount -t tmpfs tmpfs /run
mount -t tmpfs tmpfs /var/log
exec "$@"`

// TestSamba checks the Active Directory defaults against a Samba domain controller. Samba's ports are fixed, so the
// test runs itself again in new namespaces, whose processes end with it.
func TestSamba(t *testing.T) {
	run := func(args ...string) {
		t.Helper()
		if output, err := exec.Command(args[0], args[1:]...).CombinedOutput(); err != nil {
			t.Fatalf("%v: %v\n%s", args, err, output)
		}
	}
	if os.Getpid() != 1 {
		run("unshare", "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc",
			"sh", "-ec", sambaNamespace, "sh", os.Args[0], "-test.run=^TestSamba$")
		return
	}
	const password, users = "Directory-password-1", "CN=Users,DC=corp,DC=test"
	dir := t.TempDir()
	ldaptest.WriteCertificate(t, dir)
	ca, config := filepath.Join(dir, "server.pem"), filepath.Join(dir, "etc", "smb.conf")
	run("samba-tool", "domain", "provision", "--targetdir", dir, "--realm=CORP.TEST", "--domain=CORP", "--host-name=dc1",
		"--dns-backend=NONE", "--adminpass", password, "--option=server services=ldap",
		"--option=vfs objects=dfs_samba4 acl_xattr xattr_tdb", "--option=tls cafile=", "--option=tls certfile="+ca,
		"--option=tls keyfile="+filepath.Join(dir, "server.key"))
	tool := func(args ...string) {
		t.Helper()
		run(append(append([]string{"samba-tool"}, args...), "--configfile", config)...)
	}
	tool("user", "create", "svc", password)
	tool("user", "create", "alice", password, "--given-name=Alice (ops)", "--surname=Liddell")
	tool("group", "add", "Inner")
	tool("group", "add", "Key Admins EU")
	tool("group", "add", "News", "--group-type=Distribution")
	tool("group", "addmembers", "Inner", "alice,Key Admins EU") // a cycle
	tool("group", "addmembers", "Key Admins EU", "Inner")
	tool("group", "addmembers", "News", "alice")

	samba := exec.Command("samba", "--interactive", "--model=single", "--configfile", config)
	samba.Stdout, samba.Stderr = os.Stdout, os.Stderr
	if _, err := samba.StdinPipe(); err != nil { // Samba exits at the end of its input
		t.Fatal(err)
	}
	programs.StartUntilCleanup(t, samba, syscall.SIGKILL)

	var d *Directory
	var subject string
	for _, url := range []string{"ldaps://127.0.0.1", "ldap://127.0.0.1"} {
		var err error
		if d, err = New(Config{
			ActiveDirectory: true, URLs: []string{url}, BindDN: "svc@corp.test", BaseDN: "dc=corp,dc=test",
			Credentials: trusting(password, ca), Timeout: LoginTimeout,
			RoleMapping: map[string][]string{
				"cn=key admins eu," + users: {"admin"}, "CN=Domain Users," + users: {"viewer"}, "CN=News," + users: {"owner"},
			},
		}); err != nil {
			t.Fatal(err)
		}
		for deadline := time.Now().Add(time.Minute); ; time.Sleep(100 * time.Millisecond) {
			if _, err := d.Lookup(t.Context(), nil); err == nil {
				break
			} else if time.Now().After(deadline) {
				t.Fatalf("got %v, want a successful lookup within a minute", err)
			}
		}
		subject = login(t, d, "Alice", password, "").Subject
	}
	for _, name := range []string{"alice@corp.test", `CORP\alice`} {
		if u := login(t, d, name, password, ""); u.Subject != subject || u.Name != "alice" {
			t.Errorf("login as %s: %+v", name, u)
		}
	}
	login(t, d, `OTHER\alice`, password, causeUser)
	login(t, d, "alice", "wrong", causePassword)
	login(t, d, "ali*", password, causeUser)
	login(t, d, "dc1$", password, causeUser) // a computer account
	requireState(t, d, subject, "[admin viewer]")
	tool("group", "removemembers", "Inner", "alice")
	requireState(t, d, subject, "[viewer]")
	tool("user", "setexpiry", "alice", "--days=0")
	requireState(t, d, subject, causeExpired)
	tool("user", "disable", "alice")
	requireState(t, d, subject, causeDisabled)
	tool("user", "delete", "alice")
	requireState(t, d, subject, causeUser)
}
