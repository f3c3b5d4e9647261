package bench

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"syscall"
	"testing"
	"time"

	"cryptoserve/api/wire"
)

// scaleRestore backs up a node, rebuilds its site from that backup, and decrypts there. The --beside daemon
// restores the same backup concurrently. It also creates that backup, because it may be unable to read a newer one.
func (s *bench) scaleRestore(b *testing.B, records int) {
	source, backupRow := s, "backup"
	if s.options.beside != "" {
		source, backupRow = s.besideBuild(), "backup-beside"
	}

	lost := source.seededNode(b, population{keys: records}).start(b)
	lost.verifySeed(b, population{keys: records})
	var encrypted struct{ Data struct{ Ciphertext string } }
	fatalIf(b, lost.call(lost.token, firstEncryption.path+customer(0), firstEncryption.body, &encrypted))

	var run wire.BackupRun
	before, began := lost.totalCPU(b), time.Now()
	fatalIf(b, lost.call(lost.owner, "/api/v1/backups", object{}, &run))
	show(b, backupRow, metrics{
		"cpu-s": (lost.totalCPU(b) - before).Seconds(), "total-s": time.Since(began).Seconds(),
		"peak-MB": lost.peakMB(b), "file-MB": float64(run.Bytes) / 1e6,
	})
	fatalIf(b, lost.stop())

	rebuilt, config := s.spareNode(b, lost)
	file := filepath.Join(lost.dir, "backups", run.Backup+".csbackup")
	waitForOwn := startRestore(b, s.daemon, config, file)
	var other metrics
	if s.options.beside != "" {
		_, otherConfig := s.spareNode(b, lost)
		waitForOther := startRestore(b, s.options.beside, otherConfig, file)
		other = waitForOther()
		show(b, "restore-beside", other)
	}

	own := waitForOwn()
	own["audit-MB"] = directoryMB(b, filepath.Join(rebuilt.dir, "audit"))
	if other != nil {
		own["cpu-of-beside"] = own["cpu-s"] / other["cpu-s"]
		own["peak-of-beside"] = own["peak-MB"] / other["peak-MB"]
	}
	show(b, "restore", own)

	var err error
	rebuilt.server, err = start(b.Context(), "rebuilt", lost.dir, s.daemon, "serve", "--config", config)
	fatalIf(b, err)
	show(b, "start", rebuilt.startupCost(b))
	request := object{"ciphertext": encrypted.Data.Ciphertext}
	fatalIf(b, rebuilt.call(lost.token, "/v1/transit/decrypt/"+customer(0), request, nil))
}

// startRestore starts a site restore. wait returns its cost.
func startRestore(b *testing.B, daemon, config, file string) (wait func() metrics) {
	restore := exec.CommandContext(b.Context(), daemon, "restore", "--config", config, file)
	var (
		running sync.WaitGroup
		out     []byte
		err     error
		elapsed time.Duration
	)
	running.Go(func() {
		began := time.Now()
		out, err = restore.CombinedOutput()
		elapsed = time.Since(began)
	})
	b.Cleanup(running.Wait)

	return func() metrics {
		running.Wait()
		if err != nil {
			b.Fatalf("%s restore: %v\n%s", daemon, err, out)
		}

		used := restore.ProcessState
		return metrics{
			"cpu-s": (used.UserTime() + used.SystemTime()).Seconds(), "total-s": elapsed.Seconds(),
			"peak-MB": float64(used.SysUsage().(*syscall.Rusage).Maxrss) * 1024 / 1e6,
		}
	}
}

// spareNode returns an unprovisioned node with a copy of another's HSM, and its configuration file.
func (s *bench) spareNode(b *testing.B, lost *scaleNode) (n *scaleNode, config string) {
	n = s.newNode(b)
	files, err := filepath.Glob(filepath.Join(lost.dir, "token*"))
	fatalIf(b, err)
	fatalIf(b, exec.CommandContext(b.Context(), "cp", append([]string{"-at", n.dir}, files...)...).Run())
	n.dir, err = filepath.Abs(n.dir)
	fatalIf(b, err)
	text := fmt.Appendf(nil, "{version: 1, data_dir: %q, listen: %q, vault: {enabled: true}, hsm: {softhsm_dir: %q}}",
		n.dir, freeAddress(b), filepath.Join(n.dir, "token"))
	fatalIf(b, os.WriteFile(n.dir+".yaml", text, 0o600))
	return n, n.dir + ".yaml"
}

func directoryMB(b *testing.B, dir string) (size float64) {
	fatalIf(b, filepath.Walk(dir, func(_ string, info os.FileInfo, err error) error {
		if err == nil {
			size += float64(info.Size()) / 1e6
		}
		return err
	}))
	return size
}
