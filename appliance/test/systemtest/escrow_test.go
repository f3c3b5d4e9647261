package systemtest

import (
	"fmt"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"cryptoserve/api/wire"
	"cryptoserve/appliance/test/programs"
	"cryptoserve/engine/backupfile"
	"cryptoserve/hsm/hsmtest"
	"cryptoserve/tools/dev/testenv"
)

// newVendorHost returns a host with its own simulated HSM. All daemons that the test starts afterward use that HSM.
func newVendorHost(t *testing.T, vendor string) *freshHost {
	t.Helper()
	vendors := hsmtest.Vendors()
	token := vendors[slices.IndexFunc(vendors, func(v hsmtest.Vendor) bool { return v.Name == vendor })].Token(t)
	f := newFreshHost(t)
	hsmConfig, err := os.ReadFile(writeTokenConfig(t, token))
	if err != nil {
		t.Fatal(err)
	}
	f.write(f.config, fmt.Sprintf("%sdata_dir: %s/data\nlisten: %s\ncluster: {listen: %q, name: %s}\n"+
		"backup: {targets: [{name: local, directory: %[2]s/backups}]}\n",
		hsmConfig, f.dir, programs.FreeAddress(t), programs.FreeAddress(t), "node-"+filepath.Base(f.dir)))
	if err := os.Mkdir(filepath.Join(f.dir, "backups"), 0o700); err != nil {
		t.Fatal(err)
	}
	f.write(f.answers, "version: 1\n")
	return f
}

func (f *freshHost) chooseCustodians(custodians string) {
	f.write(f.answers, "version: 1\nowners: [alice]\ncustodians: "+custodians+"\n")
}

// offline runs a cryptoserved command with shares on its standard input.
func offline(shares []string, args ...string) (string, error) {
	c := exec.Command(binary, args...)
	c.Stdin = strings.NewReader(strings.Join(shares, ""))
	out, err := c.CombinedOutput()
	return string(out), err
}

func mustRunOffline(t *testing.T, shares []string, args ...string) {
	t.Helper()
	if out, err := offline(shares, args...); err != nil {
		t.Fatalf("%v: %v\n%s", args, err, out)
	}
}

// Setup rejects custodians before it creates anything if the HSM cannot support them, and warns that doing without
// them is permanent.
func TestSetupOnHSMWithoutEscrow(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	f := newVendorHost(t, "nshield")
	d, _ := f.serve("unprovisioned")
	args := []string{"init", "--file", f.answers, "--setup", f.dir + "/data/setup.json", "-o", f.out}
	f.chooseCustodians("2 of 3")
	procedure := hsmtest.Vendor{Name: "nshield"}.Profile(t).BackupProcedure()
	if out, code := f.run("", args...); code == 0 || !strings.Contains(out, procedure) {
		t.Errorf("init ended with %d and does not name the backup procedure:\n%s", code, out)
	}
	if _, err := os.Stat(filepath.Join(d.dir, "audit")); !os.IsNotExist(err) {
		t.Errorf("the rejected setup created files: %v", err)
	}
	f.chooseCustodians(wire.NoCustodians)
	if out, code := f.run("", args...); code != 0 || !strings.Contains(out, procedure) {
		t.Errorf("init ended with %d and does not warn:\n%s", code, out)
	}
	d.stop()
}

// TestCustodiansWithoutTrustedWrapping takes a cluster on simulated Luna HSMs through setup, new shares, a second node
// with its own HSM, and a master key rotation.
func TestCustodiansWithoutTrustedWrapping(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	f := newVendorHost(t, "luna")
	d, _ := f.serve("unprovisioned")
	f.chooseCustodians("2 of 2")
	record := f.init()
	d.stop()

	d, _ = f.serve("ready")
	owner := f.signIn(d, &record)
	rotateMasterKey(t, owner, wire.RotateMasterKeyRequest{Tenant: "default"})
	dir := filepath.Join(t.TempDir(), "ceremony")
	renew := []string{"custodians", "new", "--shares", "2", "--needed", "2", "--from", f.backUp(owner), dir}
	mustRunOffline(t, record.Shares, renew...)
	d.stop()
	mustRunOffline(t, nil, "custodians", "set", "--config", f.config, filepath.Join(dir, "ceremony.pem"))
	d, _ = f.serve("ready")
	owner = f.signIn(d, &record)
	file := f.backUp(owner)
	renewed := &daemon{t: t, dir: dir}
	shares := []string{renewed.file("share-1.txt") + "\n", renewed.file("share-2.txt") + "\n"}

	second := newVendorHost(t, "luna")
	if out, err := offline(record.Shares, "recover", "--config", second.config, file); err == nil {
		t.Fatalf("the previous shares recovered a new backup:\n%s", out)
	}
	mustRunOffline(t, shares, "recover", "--config", second.config, file)
	member := second.joinPreloaded(owner)

	newest := rotateMasterKey(t, owner, wire.RotateMasterKeyRequest{}) // active only once both HSMs have it
	file = f.backUp(owner)
	member.stop()
	d.stop()
	site := newVendorHost(t, "luna")
	mustRunOffline(t, shares, "recover", "--config", site.config, file)
	mustRunOffline(t, nil, "restore", "--config", site.config, file) // the backup is encrypted under the newest key
	if newest.Generation != 4 {                                      // replacing the shares created generation 3
		t.Errorf("the newest master key is %+v", newest)
	}
}

// The console warns that doing without custodians is permanent. An operator who reconsiders before confirming the setup
// gets a new master key, which the shares recover.
func TestCustodiansChosenInBrowser(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	f := newVendorHost(t, "luna")
	d, _ := f.serve("unprovisioned")
	access := f.shown()
	b := newInstaller(t, access)
	b.open("/console/setup/code", url.Values{"code": {access.Code}}, http.StatusOK)
	provision := func(custodians string, notes ...string) {
		answers := url.Values{"owners": {"alice"}, "custodians": {custodians}, "config.fips": {"disabled"}}
		review := b.open("/console/setup", answers, http.StatusOK, notes...)
		b.open("/console/setup/make", url.Values{"plan": answersPlan.FindStringSubmatch(review)[1:]}, http.StatusOK)
	}
	provision(wire.NoCustodians, hsmtest.Vendor{Name: "luna"}.Profile(t).BackupProcedure())
	provision("2 of 2")
	var shares []string
	for i := range 2 {
		page := b.open(fmt.Sprint("/console/setup/papers/", i+1), nil, http.StatusOK)
		shares = append(shares, shareDigits.FindStringSubmatch(page)[1]+"\n")
	}
	record := b.open("/console/setup/papers", url.Values{"kept": {"yes"}}, http.StatusOK)
	b.accept(regexp.MustCompile(`(?s)-----BEGIN CERTIFICATE-----.*?-----END CERTIFICATE-----`).FindString(record))
	b.open("/console/setup/record", url.Values{}, http.StatusOK)
	var files []string
	waitFor(t, "the first backup", func() bool {
		files, _ = filepath.Glob(filepath.Join(f.dir, "backups", backupfile.FileName("*"))) // the pattern is valid
		return len(files) > 0
	})
	d.stop()
	site := newVendorHost(t, "luna")
	mustRunOffline(t, shares, "recover", "--config", site.config, files[0])
	mustRunOffline(t, nil, "restore", "--config", site.config, files[0])
}

func (f *freshHost) signIn(d *daemon, record *wire.FirstRunRecord) *caller {
	f.t.Helper()
	f.write(filepath.Join(d.dir, "ca.pem"), record.CA)
	login := wire.LoginRequest{Username: record.Owners[0].Name, Password: record.Owners[0].Password}
	token, _ := requestOK[map[string]any](d.retrying(""), "POST", "/api/v1/auth/login", login)["token"].(string)
	return d.retrying(token)
}

// backUp creates a backup and returns the path of its file.
func (f *freshHost) backUp(owner *caller) string {
	f.t.Helper()
	made := postCreated[wire.BackupRun](owner, "/api/v1/backups", struct{}{})
	return filepath.Join(f.dir, "backups", backupfile.FileName(made.Backup))
}

// joinPreloaded starts the host's node, joins it to the cluster and approves the join. The default method must be
// rejected with a hint at the one that works.
func (f *freshHost) joinPreloaded(owner *caller) *daemon {
	f.t.Helper()
	d, _ := f.serve("unprovisioned")
	invited := postCreated[wire.InvitedMember](owner, "/api/v1/cluster/invitations", wire.InviteMemberRequest{})
	args := []string{"join", invited.Code, "--file", f.answers, "--setup", f.dir + "/data/setup.json"}
	if out, code := f.run("", args...); code == 0 || !strings.Contains(out, "cryptoserved recover") || strings.Contains(out, "algorithms") {
		f.t.Fatalf("a join by wrapping ended with %d:\n%s", code, out)
	}
	cmd := exec.Command(f.cli, append(args, "--method", "preloaded")...)
	cmd.Env = append(os.Environ(), "CRYPTOSERVE_HOME="+f.home)
	join := programs.StartUntilCleanup(f.t, cmd, syscall.SIGKILL)
	var request wire.Join
	waitFor(f.t, "the join request", func() bool {
		for _, request = range requestOK[wire.JoinsResponse](owner, "GET", "/api/v1/cluster/joins", nil).Joins {
			if request.Fingerprint != "" {
				return true
			}
		}
		return false
	})
	requestOK[wire.Join](owner, "POST", "/api/v1/cluster/joins/"+request.ID+"/approve", wire.ApproveJoinRequest{Fingerprint: request.Fingerprint})
	if err := join.Wait(); err != nil {
		f.t.Fatalf("join: %v\n%s", err, join.Output)
	}
	return d
}
