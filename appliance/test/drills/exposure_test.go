package drills

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"cryptoserve/tools/dev/testenv"
)

// tenantRotation matches the runbook's command for a tenant, which is in a block that the other drills skip.
var tenantRotation = regexp.MustCompile(`cryptoserve cluster rotate-master-key --tenant TENANT.*`)

// After the procedure for an exposed master key, the old shares open no later backup and decrypt no later data.
func TestOldSharesOpenNothingNew(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	t.Parallel()
	s := newSite(t, 1, "")
	node := s.hosts[0]
	s.placeholders["TENANT"], s.placeholders["CA"] = "default", filepath.Join(s.dir, "both-ca.pem")

	s.mustRun("cryptoserve cluster rotate-master-key --tenant TENANT --force")
	exposed := s.issueShares(node, "exposed")
	s.encryptSamples("before") // also moves one context from the cluster's master key to the tenant's
	earlier, old := s.backup(), len(s.samples)

	page, err := os.ReadFile("../../docs/runbooks/removed-node.md")
	s.must(err)
	_, afterShares, _ := strings.Cut(string(page), "### Replace exposed shares")
	if !strings.Contains(afterShares, "### Rotate the keys") {
		t.Fatal("the runbook must replace the shares before it rotates the keys")
	}

	s.issueShares(node, "new")
	commands := runbookCommands(t, "removed-node")
	s.follow(append([]string{commands[0], tenantRotation.FindString(afterShares)}, commands[1:]...), node)
	s.awaitRotatedKeys()
	s.encryptSamples("after")
	later := s.backup()
	s.decryptSamples()

	s.mustRun("cryptoserve cluster status")
	for _, notice := range []string{"keys-rotated", "custodians-changed"} {
		if !strings.Contains(s.output, notice) {
			t.Errorf("the status lacks the notice %s:\n%s", notice, s.output)
		}
	}

	other := s.newHost()
	s.prepare(other)
	s.stdin = func() string { return exposed }
	s.placeholders["BACKUP"] = later
	if out, err := s.recoverOn(other); err == nil {
		t.Fatalf("the old shares opened the later backup:\n%s", out)
	}
	s.placeholders["BACKUP"] = earlier
	s.expectRecovery(other, "recovered the keys")
	s.stdin = nil

	restore := "cryptoserved restore --config " + other.config() + " "
	if err := s.tryRun(restore + later); err == nil || !strings.Contains(s.output, "different master key") {
		t.Fatalf("restoring the later backup with the old master keys: %v\n%s", err, s.output)
	}

	s.mustRun(restore + earlier)
	s.stop(node)
	s.launch(other, "serve", "--config", other.config())
	s.awaitReady(other)
	s.target = other
	s.mustRun("cryptoserve login --user owner --password-stdin < " + node.dir + "/owner.password")
	s.renewTokens()
	for i, m := range s.samples {
		err := s.tryRun(fmt.Sprintf("cryptoserve decrypt --context %s --token-file %s %s", m.context, s.appToken(), m.file))
		if opens, want := err == nil, i < old; opens != want {
			t.Errorf("the old master keys decrypt %q: got %t, want %t\n%s", m.text, opens, want, s.output)
		}
	}
}

// issueShares follows the key ceremony on a host, and returns enough shares for a recovery.
func (s *site) issueShares(m *host, name string) string {
	s.t.Helper()
	dir := filepath.Join(s.dir, name)
	share := func(number int) string {
		text, _ := os.ReadFile(filepath.Join(dir, fmt.Sprintf("share-%d.txt", number))) // none before the first command
		return string(text)
	}

	s.placeholders["DIR"] = dir
	s.stdin = func() string { return share(1) }
	s.stop(m)
	s.followRunbook("../operate/ceremony", m)
	s.stdin = nil
	return share(1) + share(2) + share(3)
}

// awaitRotatedKeys waits until no active key version was created under a superseded master key.
func (s *site) awaitRotatedKeys() {
	s.t.Helper()
	s.until(func() bool {
		return s.tryRun("cryptoserve cluster master-key") == nil && !strings.Contains(s.output, "were created under")
	})
}
