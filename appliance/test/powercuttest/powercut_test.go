//go:build powercut && linux

package powercuttest

import (
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"cryptoserve/api/evidence"
	"cryptoserve/api/wire"
	"cryptoserve/appliance/test/programs"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/sys/atomicfile"
)

const (
	// cutsPerOperation is the number of cuts that must fall inside each operation.
	cutsPerOperation = 5
	// maxAttempts limits the cuts that aim at one operation. On a busy host, some come after it has finished.
	maxAttempts = 30
)

// finishedCommands write files that must survive a cut right after the command.
var finishedCommands = []string{
	"cryptoserve audit export --format json --out new/export",
	"cryptoserve audit report --out new/pack",
	"cryptoserve app create shop --grant user-pii --out-dir new/credentials",
	"cryptoserved custodians new --shares 3 --needed 2 new/shares >instructions",
	"cryptoserve app create billing --grant user-pii --output json >credentials.json",
}

func TestPowerCuts(t *testing.T) {
	s := &site{disk: newDisk(t), address: programs.FreeAddress(t)}
	s.boot()
	defer func() {
		if t.Failed() {
			t.Logf("the node's log after %d cuts:\n%s", s.cuts, s.node.Output)
		}
	}()

	for _, script := range finishedCommands {
		s.cutAfter(script)
	}
	s.repeatCuts("a backup", s.cutBackup)
	s.repeatCuts("an export", s.cutExport)
	s.repeatCuts("a master key rotation", s.cutRotation)

	receipts := len(s.acked.receipts)
	s.checkReceipts()
	s.checkMessages()
	t.Logf("checked %d key versions, %d ciphertexts and %d audit records after %d power cuts",
		len(s.acked.keyIDs), len(s.acked.messages), receipts, s.cuts)
}

// repeatCuts calls cut until enough cuts have fallen inside an operation. The stage, from 0 to cutsPerOperation-1,
// selects how far the operation gets.
func (s *site) repeatCuts(operation string, cut func(stage int) (inside bool)) {
	hits := 0
	for attempt := range maxAttempts {
		inside := cut(attempt % cutsPerOperation)
		s.t.Logf("cut %d inside %s: %t", s.cuts, operation, inside)
		if inside {
			hits++
		}
		if hits == cutsPerOperation {
			return
		}
	}
	s.t.Fatalf("%d of %d cuts fell inside %s, want %d", hits, maxAttempts, operation, cutsPerOperation)
}

// powerCycle cuts the power under load as soon as await returns, and restarts the node. The function that await returns
// must release the disk.
func (s *site) powerCycle(await func() (release func())) {
	stopClients := s.startClients()
	defer stopClients()
	release := await()

	s.acked.setPowered(false)
	s.cutPower()
	s.lastCut = time.Now()
	s.cuts++

	must(s.t, s.node.Stop(syscall.SIGKILL))
	stopClients()
	release()
	s.unmount()

	s.mount()
	s.boot()
	s.checkKeyVersions()
}

// cutDuring cuts the power once a script has caused count files to be created in dir. That proves that its operation had
// begun. The caller checks that it had not finished.
func (s *site) cutDuring(script, dir string, count int) {
	s.powerCycle(func() func() {
		var cli *programs.Process
		events := s.awaitCreations(dir, count, func() {
			cli = programs.StartUntilCleanup(s.t, s.shell(s.dir, "exec "+script), syscall.SIGKILL)
		})

		return func() {
			must(s.t, cli.Stop(syscall.SIGKILL))
			must(s.t, events.Close())
		}
	})
}

func (s *site) newDir() string {
	dir := s.path(fmt.Sprint("cut-", s.cuts+1))
	must(s.t, atomicfile.MkdirAll(dir, 0o700))
	return dir
}

func (s *site) cutAfter(script string) {
	dir := s.newDir()
	var written map[string]string
	s.powerCycle(func() func() {
		run(s.t, s.shell(dir, script))
		written = s.contents(dir)
		return func() {}
	})

	s.t.Logf("cut %d after %s", s.cuts, script)
	if len(written) == 0 {
		s.t.Error("the command wrote no file")
	}

	survived := s.contents(dir)
	for path, want := range written {
		if got := survived[path]; got != want {
			s.t.Errorf("%s is damaged: it has %d of %d bytes", path, len(got), len(want))
		}
	}
}

// cutBackup cuts while a backup's temporary file is being written, soon after another backup was acknowledged.
func (s *site) cutBackup(int) (inside bool) {
	const backups = "node/backups/*.csbackup"

	acknowledged, err := s.owner.CreateBackup(s.t.Context(), wire.CreateBackupRequest{})
	must(s.t, err)
	before := len(s.glob(backups))

	s.cutDuring("cryptoserve backup create", s.path("node/backups"), 1)

	report, err := s.owner.RehearseBackup(s.t.Context(), acknowledged.Backup, wire.RehearseBackupRequest{})
	must(s.t, err)
	if report.ProblemsFound > 0 {
		s.t.Errorf("the acknowledged backup has problems: %q", report.Problems)
	}

	list, err := s.owner.Backups(s.t.Context())
	must(s.t, err)
	for _, b := range list.Backups {
		if b.Problem != "" || b.Held {
			s.t.Errorf("got %+v, want a usable backup without unseen writes", b)
		}
	}
	return len(s.glob(backups)) == before
}

// cutExport cuts an export, and requires the same command to complete it in place.
func (s *site) cutExport(stage int) (inside bool) {
	dir := s.newDir()
	script := "cryptoserve audit export --format csv --out " + filepath.Base(dir)
	s.cutDuring(script, dir, 1+2*stage)

	inside = true
	if _, err := os.Stat(filepath.Join(dir, "export.json")); err == nil {
		report, err := evidence.Verify(dir, evidence.Check{})
		must(s.t, err)
		if report.Verdict == evidence.Tampered {
			s.t.Errorf("an interrupted export counts as tampered:\n%s", report)
		}
		inside = !report.Manifest.Complete
	}

	run(s.t, s.shell(s.dir, script)) // succeeds only if the export verifies
	if damaged := s.glob("*.damaged-*"); len(damaged) > 0 {
		s.t.Errorf("the cut truncated a finished file in %s", damaged)
	}
	return inside
}

// cutRotation cuts while the HSM stores the new keys, and requires the restarted node to finish the rotation.
func (s *site) cutRotation(stage int) (inside bool) {
	before, err := s.owner.MasterKeys(s.t.Context())
	must(s.t, err)

	token := s.glob("node/token/tokens/*")[0]
	s.cutDuring("cryptoserve cluster rotate-master-key --force --yes", token, 1+stage)

	eventually(s.t, func() error {
		after, err := s.owner.MasterKeys(s.t.Context())
		if err == nil && after.Active <= before.Active {
			return fmt.Errorf("the rotation has not finished: %+v", after)
		}
		return err
	})

	sinceCut := wire.AuditQuery{Action: string(rbac.ActivateMasterKey), From: s.lastCut.Format(time.RFC3339Nano)}
	activations, err := s.owner.SearchAudit(s.t.Context(), sinceCut)
	must(s.t, err)
	return len(activations.Records) > 0
}
