//go:build compat

package compat

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func unpacked(t *testing.T, version string) (string, *Manifest) {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "node")
	m, err := Unpack(version, MainNode, dir)
	if err != nil {
		t.Fatal(err)
	}
	return dir, m
}

// replay checks the selected requests against a daemon that runs at the current date, and returns their number.
func replay(t *testing.T, m *Manifest, dir, url string, selected func(*Request) bool) (count int) {
	t.Helper()
	client, err := Client(dir, time.Now)
	if err != nil {
		t.Fatal(err)
	}
	for i := range m.Requests {
		if q := &m.Requests[i]; selected(q) {
			count++
			if err := m.Check(t.Context(), client, url, q); err != nil {
				t.Errorf("%s: %v", q.Name, err)
			}
		}
	}
	if count == 0 {
		t.Fatal("the manifest has no such requests")
	}
	return count
}

// usesVaultToken selects the operations on transit keys and the reads of secrets, whose token never expires. It omits
// the responses that show a scheduled destruction, which may have taken place by now.
func usesVaultToken(q *Request) bool {
	return q.As == "vault" && !strings.HasSuffix(q.Name, afterRestore) && q.Status == http.StatusOK &&
		!strings.Contains(q.Path, "/metadata/")
}

// TestCompatCustodianRecovery recovers a release's backup into a new HSM with three of that release's shares, and
// decrypts the ciphertexts of its main application. It also uses the transit keys, secrets and adopted keys, if there are any.
func TestCompatCustodianRecovery(t *testing.T) {
	t.Parallel()
	daemon, cli := buildCurrent(t)
	eachRelease(t, "v3", func(t *testing.T, version string) {
		lost, m := unpacked(t, version)
		backups, err := filepath.Glob(filepath.Join(lost, backupDir, "*.csbackup"))
		if err != nil || len(backups) != 1 {
			t.Fatalf("backups: %v, %v", backups, err)
		}
		config := relocatedConfig(t, lost, t.TempDir())
		var shares string
		for _, n := range []int{5, 1, 3} {
			shares += read(t, lost, ceremonyDir, fmt.Sprintf("share-%d.txt", n))
		}
		u := newUser(t)
		u.run(shares, daemon, "recover", "--config", config, backups[0])
		u.run("", daemon, "restore", "--config", config, backups[0])
		checked := u.useRebuiltSite(cli, serve(t, daemon, "serve", "--config", config), lost, m)
		Report(t, "backup and shares of "+version, "requests after custodian recovery", checked)
	})
}

// TestCompatSiteRestore rebuilds a site from a release's backup, configuration file and HSM.
func TestCompatSiteRestore(t *testing.T) {
	t.Parallel()
	daemon, cli := buildCurrent(t)
	eachRelease(t, "v2", func(t *testing.T, version string) {
		lost, m := unpacked(t, version)
		dir, u := t.TempDir(), newUser(t)
		u.run("", "sh", "-c", `cp -a "$0"/token* "$0"/backups "$1"`, lost, dir)
		config := relocatedConfig(t, lost, dir)
		u.run("", daemon, "restore", "--config", config)
		checked := u.useRebuiltSite(cli, serve(t, daemon, "serve", "--config", config), lost, m)
		Report(t, "backup and HSM of "+version, "requests after a site restore", checked)
	})
}

// relocatedConfig returns the path of a lost node's configuration file, rewritten for another data directory.
func relocatedConfig(t *testing.T, lost, dir string) string {
	t.Helper()
	config := filepath.Join(t.TempDir(), configFile)
	store := filepath.Join(lost, keyStoreDir) // another HSM, which is not lost
	moved := strings.NewReplacer(store, store, lost, dir).Replace(read(t, lost, configFile))
	if err := os.WriteFile(config, []byte(moved), 0o600); err != nil {
		t.Fatal(err)
	}
	return config
}

// useRebuiltSite replays the requests that a site restore must preserve, and returns their number.
func (u user) useRebuiltSite(cli, url, lost string, m *Manifest) int {
	u.t.Helper()
	u.login(cli, url, lost, "user-owner")
	m.Tokens["application"] = accessToken(u.t, u.run("", cli, "app", "rotate", "everything", "--output", "json"))
	return replay(u.t, m, lost, url, func(q *Request) bool {
		return q.As == "application" && q.Kind == "ciphertext" && strings.Contains(q.Path, "decrypt") ||
			q.AwaitsKeyStore || usesVaultToken(q)
	})
}

// TestCompatAuditEvidence verifies a release's export. It then lets the current daemon continue that release's signed
// log, and verifies the whole log against the trust policy that an auditor saved before the upgrade.
func TestCompatAuditEvidence(t *testing.T) {
	t.Parallel()
	daemon, cli := buildCurrent(t)
	eachRelease(t, "v3", func(t *testing.T, version string) {
		dir, _ := unpacked(t, version)
		if version != "v3" {
			checkTalliedLog(newUser(t), daemon, cli, dir)
			Report(t, "signed audit log of "+version, "exports checked", 2)
			return
		}
		u, policy, export := newUser(t), filepath.Join(dir, policyFile), filepath.Join(t.TempDir(), "export")
		// The release wrote no tallies, so its withheld records are all that cannot be proven.
		onlyWithheld := func(args ...string) {
			t.Helper()
			out := u.expect(6, "", append([]string{cli, "audit"}, args...)...)
			if strings.Count(out, "not proven:") != 1 || !strings.Contains(out, "withheld records could belong") {
				t.Errorf("want withheld records as the only unproven item, got:\n%v", out)
			}
		}
		released := filepath.Join(dir, evidenceDir)
		onlyWithheld("verify", released, "--policy", policy)
		discloseWithheld(t, released, u.run("", daemon, "audit", "print", filepath.Join(dir, "audit")))
		u.run("", cli, "audit", "verify", released, "--policy", policy)

		u.login(cli, serve(t, daemon, "serve", "--config", filepath.Join(dir, configFile)), dir, "user-auditor")
		onlyWithheld("export", "--out", export)
		onlyWithheld("verify", export, "--policy", policy)
		Report(t, "signed audit log of "+version, "exports checked", 3)
	})
}

// checkTalliedLog is TestCompatAuditEvidence for a release that writes tallies, whose exports are complete.
func checkTalliedLog(u user, daemon, cli, dir string) {
	u.t.Helper()
	policy, export := filepath.Join(dir, policyFile), filepath.Join(u.t.TempDir(), "export")
	u.run("", cli, "audit", "verify", filepath.Join(dir, evidenceDir), "--policy", policy)

	url := serve(u.t, daemon, "serve", "--config", filepath.Join(dir, configFile))
	operator := newUser(u.t)
	operator.login(cli, url, dir, "user-operator")
	operator.serveStandby(daemon, cli, dir)
	u.login(cli, url, dir, "user-auditor")
	// An export is incomplete until the two nodes have cosigned each other's logs.
	u.await("a complete export", func(code int, _ string) bool {
		return code == 0 || os.RemoveAll(export) != nil
	}, cli, "audit", "export", "--out", export)
	u.run("", cli, "audit", "verify", export, "--policy", policy)
}

// discloseWithheld replaces the lines of a single node's export with the same records from its printed log.
func discloseWithheld(t *testing.T, export, log string) {
	t.Helper()
	parts, err := filepath.Glob(filepath.Join(export, "*", "*.ndjson"))
	if err != nil || len(parts) != 1 {
		t.Fatalf("got %v, %v, want one .ndjson file", parts, err)
	}
	records := strings.SplitAfter(log+"\n", "\n")[1:] // skip the header
	whole := strings.Join(records[:strings.Count(read(t, parts[0])+"\n", "}\n")], "")
	if err := os.WriteFile(parts[0], []byte(whole), 0o600); err != nil {
		t.Fatal(err)
	}
}
