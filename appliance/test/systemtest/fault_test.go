package systemtest

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"cryptoserve/api/wire"
	"cryptoserve/tools/dev/testenv"
)

// TestHSMUnavailable removes the SoftHSM2 token directory while the daemon is running, and then restores it.
func TestHSMUnavailable(t *testing.T) {
	testenv.Slow(t)
	testenv.HeavyUnderRace(t)
	t.Parallel()
	faults := map[string]struct {
		away, back func(t *testing.T, token string)
	}{
		"removed": {
			func(t *testing.T, token string) { rename(t, token, token+".away") },
			func(t *testing.T, token string) { rename(t, token+".away", token) },
		},
		"emptied": {
			func(t *testing.T, token string) { rename(t, filepath.Join(token, "tokens"), token+".tokens") },
			func(t *testing.T, token string) { rename(t, token+".tokens", filepath.Join(token, "tokens")) },
		},
		"made unreadable": {
			func(t *testing.T, token string) { chmod(t, filepath.Join(token, "tokens"), 0) },
			func(t *testing.T, token string) { chmod(t, filepath.Join(token, "tokens"), 0o700) },
		},
	}
	for name, f := range faults {
		t.Run(name, func(t *testing.T) {
			dir := filepath.Join(t.TempDir(), "D")
			dev(t, dir).stop()
			edit(t, filepath.Join(dir, "config.yaml"), "grace: 15m0s", "grace: 0s")
			d := startUnprivileged(t, dir)
			app := d.as("app.token")
			frame := app.encrypt("default", "before")

			f.away(t, filepath.Join(dir, "token"))
			waitFor(t, "the node to notice", func() bool {
				s := stateOf(d)
				return s.State == "failed" && s.Reasons[0].Code == "hsm-unavailable"
			})
			in := wire.EncryptRequest{Context: "default", Plaintext: []byte("x")}
			p := app.requireProblem(http.StatusServiceUnavailable, "hsm-unavailable", http.MethodPost, encryptPath, in)
			if !p.Retryable {
				t.Error("the problem does not say that it is retryable")
			}
			app.requireProblem(http.StatusServiceUnavailable, "hsm-unavailable", http.MethodPost, decryptPath,
				wire.DecryptRequest{Context: "default", Ciphertext: frame.Ciphertext})
			// New TLS connections must succeed even though the node's key is unavailable.
			d.as("app.token").requireProblem(http.StatusServiceUnavailable, "hsm-unavailable", http.MethodPost, encryptPath, in)
			if status, _, _ := d.as("").do(http.MethodGet, "/health/ready", nil); status != http.StatusServiceUnavailable {
				t.Errorf("ready answers %d", status)
			}

			f.back(t, filepath.Join(dir, "token"))
			waitFor(t, "the node to recover", func() bool {
				return stateOf(d).State == "operational"
			})
			app.requireDecrypts("default", frame.Ciphertext, "before")
			app.encrypt("default", "after")
			d.stop()
			verifyAudit(t, dir)
		})
	}
}

// stateOf fetches the node's state on a new connection. The handshake that first encounters the HSM failure fails,
// because its certificate was already chosen. Later handshakes use the standby certificate.
func stateOf(d *daemon) (s wire.State) {
	if _, _, raw, err := d.as("").try(http.MethodGet, "/health/state", nil); err == nil {
		if err := json.Unmarshal(raw, &s); err != nil {
			d.t.Fatal(err)
		}
	}
	return s
}

func rename(t *testing.T, from, to string) {
	t.Helper()
	if err := os.Rename(from, to); err != nil {
		t.Fatal(err)
	}
}

// TestGraceServesCachedKeys makes the HSM unavailable for less than the grace period.
func TestGraceServesCachedKeys(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "D")
	d := dev(t, dir)
	app := d.as("app.token")
	frame := app.encrypt("default", "before")
	token := filepath.Join(dir, "token")
	rename(t, token, token+".away")
	waitFor(t, "the node to notice", func() bool {
		return stateOf(d).State == "degraded"
	})
	app.requireDecrypts("default", frame.Ciphertext, "before")
	app.requireProblem(http.StatusServiceUnavailable, "hsm-unavailable", http.MethodPost, encryptPath, wire.EncryptRequest{Context: "general", Plaintext: []byte("x")})
	d.as("owner.token").requireProblem(http.StatusServiceUnavailable, "hsm-unavailable", http.MethodPost, "/api/v1/contexts/default/rotate", nil)
	rename(t, token+".away", token)
	waitFor(t, "the node to recover", func() bool {
		return stateOf(d).State == "operational"
	})
	app.encrypt("general", "after")
	d.stop()
}

// TestCachedKeysServeAcrossHelperCrashes repeatedly kills the PKCS#11 helper process while applications encrypt.
func TestCachedKeysServeAcrossHelperCrashes(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	d := dev(t, filepath.Join(t.TempDir(), "D"))
	app := d.as("app.token")
	app.encrypt("default", "before") // from now on the key is cached
	stop := make(chan struct{})
	var callers sync.WaitGroup
	var served atomic.Int64
	for range 4 {
		callers.Go(func() {
			for {
				select {
				case <-stop:
					return
				default:
				}
				status, _, raw, err := app.try(http.MethodPost, encryptPath, wire.EncryptRequest{Context: "default", Plaintext: []byte("x")})
				if err != nil || status != http.StatusOK {
					t.Errorf("status %d, %v: %s", status, err, raw)
					return
				}
				served.Add(1)
			}
		})
	}
	for range 20 {
		time.Sleep(300 * time.Millisecond) // a helper that exits sooner is restarted with backoff
		module := childOf(t, d.cmd.Process.Pid)
		if err := unix.Kill(module, unix.SIGKILL); err != nil {
			t.Fatal(err)
		}
		waitFor(t, "another process of the module", func() bool {
			next := childOf(t, d.cmd.Process.Pid)
			return next != 0 && next != module
		})
		waitFor(t, "the node to recover", func() bool { return stateOf(d).State == "operational" })
	}
	close(stop)
	callers.Wait()
	if n := strings.Count(d.stderr.String(), `"HSM is unavailable"`); n != 20 {
		t.Errorf("the token was lost %d times", n)
	}
	t.Logf("%d encryptions", served.Load())
	d.stop()
}

// childOf returns the PID of a child of parent, or 0 if there is none.
func childOf(t *testing.T, parent int) int {
	t.Helper()
	paths, err := filepath.Glob("/proc/[0-9]*/stat")
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range paths {
		var pid, ppid int
		var name, state string
		raw, err := os.ReadFile(path)
		if err != nil {
			continue // the process has exited
		}
		if _, err := fmt.Sscan(string(raw), &pid, &name, &state, &ppid); err == nil && ppid == parent && state != "Z" {
			return pid
		}
	}
	return 0
}

func chmod(t *testing.T, path string, mode os.FileMode) {
	t.Helper()
	if err := os.Chmod(path, mode); err != nil {
		t.Fatal(err)
	}
}

// TestRejectedPINRequiresOperatorAction replaces the daemon's PKCS#11 token with one that has a different PIN. The node
// must report the problem and the fix, and serve again after a restart with the original token.
func TestRejectedPINRequiresOperatorAction(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	t.Parallel()
	dir, other := filepath.Join(t.TempDir(), "D"), filepath.Join(t.TempDir(), "other")
	dev(t, other).stop()
	d := dev(t, dir)
	frame := d.as("app.token").encrypt("default", "before")
	tokens := filepath.Join(dir, "token", "tokens")
	rename(t, tokens, tokens+".away")
	waitFor(t, "the node to notice", func() bool { return stateOf(d).State == "degraded" })
	rename(t, filepath.Join(other, "token", "tokens"), tokens)
	waitFor(t, "the node to say that the PIN was refused", func() bool {
		s := stateOf(d)
		return s.State == "degraded" && strings.Contains(s.Reasons[0].Detail, "rejected the PIN") &&
			strings.Contains(s.Reasons[0].NextStep, "Correct the PIN file") && strings.Contains(s.Reasons[0].NextStep, "restart the node")
	})
	rename(t, tokens, filepath.Join(other, "token", "tokens"))
	rename(t, tokens+".away", tokens)
	d.stop()
	d = dev(t, dir)
	d.as("app.token").requireDecrypts("default", frame.Ciphertext, "before")
	d.stop()
}

// TestInvariant01NoCoreDump checks that a running daemon has core dumps disabled and that its memory is accessible only
// to root, so other processes of the same user cannot read it.
func TestInvariant01NoCoreDump(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	dir := filepath.Join(t.TempDir(), "D")
	dev(t, dir).stop()
	d := startUnprivileged(t, dir)
	process := filepath.Join("/proc", strconv.Itoa(d.cmd.Process.Pid))
	limits, err := os.ReadFile(filepath.Join(process, "limits"))
	if err != nil {
		t.Fatal(err)
	}
	if !regexp.MustCompile(`(?m)^Max core file size +0 +0 +bytes`).Match(limits) {
		t.Errorf("core files are not switched off:\n%s", limits)
	}
	var memory unix.Stat_t
	if err := unix.Stat(filepath.Join(process, "mem"), &memory); err != nil || memory.Uid != 0 {
		t.Errorf("the memory of the daemon belongs to user %d, %v", memory.Uid, err)
	}
	d.stop()
}

func TestSecondDaemonIsRefused(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	dir := filepath.Join(t.TempDir(), "D")
	d := dev(t, dir)
	requireStartFails(t, []string{"dev", "--dir", dir, "--listen", "127.0.0.1:0"}, "another cryptoserved process is using "+dir)
	requireStartFails(t, []string{"serve", "--config", filepath.Join(dir, "config.yaml")}, "another cryptoserved process is using "+dir)
	d.as("app.token").encrypt("default", "x")
	d.stop()
}

func TestWrongPIN(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	dir := filepath.Join(t.TempDir(), "D")
	d := dev(t, dir)
	frame := d.as("app.token").encrypt("default", "x")
	d.stop()
	pinFile := filepath.Join(dir, "token.pin")
	pin, err := os.ReadFile(pinFile)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(pinFile, []byte("00000000000000000000000000000000"), 0o600); err != nil {
		t.Fatal(err)
	}
	requireStartFailsWith(t, 3, []string{"dev", "--dir", dir, "--listen", "127.0.0.1:0"}, "PIN", "not retried")
	if err := os.WriteFile(pinFile, pin, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Chmod(pinFile, 0o644); err != nil {
		t.Fatal(err)
	}
	requireStartFails(t, []string{"dev", "--dir", dir, "--listen", "127.0.0.1:0"}, "accessible to other users", "chmod 600")
	if err := os.Chmod(pinFile, 0o600); err != nil {
		t.Fatal(err)
	}
	d = dev(t, dir)
	d.as("app.token").requireDecrypts("default", frame.Ciphertext, "x")
	d.stop()
}

// TestInvariant02NothingReadableWithoutTheToken inspects every file of a used node, and tries to start a copy of the
// node without its HSM and with a different one. TestInvariant02NoFileHoldsAKey also covers snapshots.
func TestInvariant02NothingReadableWithoutTheToken(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	dir := filepath.Join(t.TempDir(), "D")
	d := dev(t, dir)
	app := d.as("app.token")
	const plaintext = "the quick brown fox 4711"
	app.requireDecrypts("user-pii", app.encrypt("user-pii", plaintext).Ciphertext, plaintext)
	tokens := []string{d.file("app.token"), d.file("app.refresh"), d.file("owner.token")}
	d.stop()

	handOver := map[string]bool{"ca.pem": true, "app.token": true, "app.refresh": true, "owner.token": true, "app.json": true}
	names := []string{"user-pii", "payment-data", "general", "demo"}
	looked := 0
	err := filepath.WalkDir(dir, func(path string, e os.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		raw, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		looked++
		inAudit := strings.HasPrefix(path, filepath.Join(dir, "audit"))
		for _, name := range names {
			// app.json is the application's credential file, which names the application.
			if !inAudit && e.Name() != "app.json" && bytes.Contains(raw, []byte(name)) {
				t.Errorf("%s holds the name %q", path, name)
			}
		}
		if bytes.Contains(raw, []byte(plaintext)) {
			t.Errorf("%s holds a plaintext", path)
		}
		for _, token := range tokens {
			if !handOver[e.Name()] && bytes.Contains(raw, []byte(token)) {
				t.Errorf("%s holds a token", path)
			}
		}
		return nil
	})
	if err != nil || looked < 10 {
		t.Fatalf("looked into %d files: %v", looked, err)
	}

	without := copyTree(t, dir)
	if err := os.RemoveAll(filepath.Join(without, "token")); err != nil {
		t.Fatal(err)
	}
	requireStartFails(t, []string{"dev", "--dir", without, "--listen", "127.0.0.1:0"}, "token", "cannot start without it")

	other := filepath.Join(t.TempDir(), "other")
	dev(t, other).stop()
	for _, name := range []string{"token", "token.pin"} {
		if err := os.RemoveAll(filepath.Join(without, name)); err != nil {
			t.Fatal(err)
		}
		rename(t, filepath.Join(other, name), filepath.Join(without, name))
	}
	requireStartFails(t, []string{"dev", "--dir", without, "--listen", "127.0.0.1:0"}, "different master key")
}

// TestInvariant02FlippedBytesAreNamed corrupts single bytes throughout the Raft files of a stopped node. The node must
// either refuse to start and name the damaged item or, if the byte was unused, start with all acknowledged data intact.
func TestInvariant02FlippedBytesAreNamed(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "D")
	d := dev(t, dir)
	frame := d.as("app.token").encrypt("user-pii", "hello")
	requestOK[wire.RotateResponse](d.as("owner.token"), http.MethodPost, "/api/v1/contexts/user-pii/rotate", nil)
	d.stop()
	log := filepath.Join("raft", "raft.db")
	raw, err := os.ReadFile(filepath.Join(dir, log))
	if err != nil {
		t.Fatal(err)
	}
	used := usedBytes(raw)
	const tries = 12
	refused := 0
	for i := range tries {
		at := used[len(used)*(2*i+1)/(2*tries)]
		t.Run(fmt.Sprint("byte ", at), func(t *testing.T) {
			damaged := copyTree(t, dir)
			b := bytes.Clone(raw)
			b[at] ^= 0x10
			if err := os.WriteFile(filepath.Join(damaged, log), b, 0o600); err != nil {
				t.Fatal(err)
			}
			d, lines := launch(t, "dev", "--dir", damaged, "--listen", "127.0.0.1:0")
			d.dir = damaged
			line, ready := <-lines
			if !ready {
				err := d.process.Wait()
				refused++
				if err == nil || !corruptionPattern.MatchString(d.stderr.String()) || strings.Contains(d.stderr.String(), "goroutine ") {
					t.Errorf("the refusal does not say what is damaged, or is a panic:\n%s", d.stderr)
				}
				return
			}
			d.url = strings.TrimPrefix(line, "ready ")
			got := requestOK[wire.DecryptResponse](d.as("app.token"), http.MethodPost, decryptPath, wire.DecryptRequest{Context: "user-pii", Ciphertext: frame.Ciphertext})
			if string(got.Plaintext) != "hello" || !got.Rewrap {
				t.Errorf("the node started with other data: %+v", got)
			}
			d.stop()
		})
	}
	if refused < tries/4 { // bolt leaves much of its file unused
		t.Errorf("only %d of %d flipped bytes were noticed", refused, tries)
	}
}

// corruptionPattern matches the damaged item in an error: a log entry, a database page, the database or a record.
var corruptionPattern = regexp.MustCompile(`raft: (log entry \d+|page \d+ of raft\.db|raft\.db|Raft record \S+|the Raft log) is damaged: `)

// usedBytes returns the offsets of nonzero bytes, because free pages of the Raft log are mostly zero.
func usedBytes(raw []byte) []int {
	var used []int
	for i, b := range raw {
		if b != 0 {
			used = append(used, i)
		}
	}
	return used
}

// mountSmall mounts a file system of the given size at path, preserving the directory's contents.
func mountSmall(t *testing.T, path string, bytes int) {
	t.Helper()
	testenv.Require(t, testenv.CanMount())
	saved := path + ".saved"
	rename(t, path, saved)
	if err := os.Mkdir(path, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := unix.Mount("tmpfs", path, "tmpfs", 0, fmt.Sprintf("size=%d,mode=700", bytes)); err != nil {
		t.Fatalf("mount a small file system: %v", err)
	}
	t.Cleanup(func() {
		if err := unix.Unmount(path, unix.MNT_DETACH); err != nil {
			t.Error(err)
		}
	})
	if err := os.CopyFS(path, os.DirFS(saved)); err != nil {
		t.Fatal(err)
	}
}

// fillDisk fills the file system that contains path and returns a function that frees the space.
func fillDisk(t *testing.T, path string) (free func()) {
	t.Helper()
	name := filepath.Join(path, "filler")
	f, err := os.Create(name)
	if err != nil {
		t.Fatal(err)
	}
	for _, size := range []int{1 << 20, 4096, 1} {
		block := make([]byte, size)
		for err = nil; err == nil; {
			_, err = f.Write(block)
		}
	}
	if err := f.Close(); err != nil {
		t.Fatal(err)
	}
	return func() {
		if err := os.Remove(name); err != nil {
			t.Fatal(err)
		}
	}
}

// TestAuditDiskFull fills the audit disk. Operations continue until the preallocated segment is full and are then
// rejected. Every acknowledged request must have an audit record, and the node must recover when space is freed.
func TestAuditDiskFull(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "D")
	dev(t, dir).stop()
	mountSmall(t, filepath.Join(dir, "audit"), 48<<20)
	d := serve(t, dir, "segment_bytes: 16777216", "segment_bytes: 4194304")
	app := d.as("app.token")
	frame := app.encrypt("default", "before")
	free := fillDisk(t, filepath.Join(dir, "audit"))

	transport := d.transport()
	defer transport.CloseIdleConnections()
	client := &http.Client{Transport: transport}
	token := d.file("app.token")
	// Fill most of the segment with large batch records, and the remainder with small records.
	batches := 0
	long := &longLog{daemon: d}
	long.token.Store(token)
	for status := http.StatusOK; status == http.StatusOK; batches++ {
		var err error
		if status, err = long.send(client, failingBatch()); err != nil || batches > 20_000 ||
			status != http.StatusOK && status != http.StatusServiceUnavailable {
			t.Fatalf("batch %d on a disk that has room for some: status %d, %v", batches, status, err)
		}
	}
	answered := 0
	for {
		if _, err := encryptOnce(client, d.url, token, "x", nil); err != nil {
			break
		}
		answered++
		if answered > 200_000 {
			t.Fatal("the audit log takes more records than the disk has room for")
		}
	}
	if batches < 10 || answered == 0 {
		t.Errorf("there was room for %d batches and %d messages", batches, answered)
	}
	app.requireProblem(http.StatusServiceUnavailable, "audit-unavailable", http.MethodPost, encryptPath, wire.EncryptRequest{Context: "default", Plaintext: []byte("x")})
	if s := stateOf(d); s.State != "failed" || s.Reasons[0].Code != "audit-unavailable" {
		t.Errorf("state while the disk is full: %+v", s)
	}
	if status, _, _ := d.as("").do(http.MethodGet, "/health/ready", nil); status != http.StatusServiceUnavailable {
		t.Errorf("ready answers %d while the disk is full", status)
	}

	login := wire.LoginRequest{Username: "owner", Password: d.file("owner.password")}
	session, _ := requestOK[map[string]any](d.with(""), http.MethodPost, "/api/v1/auth/login", login)["token"].(string)
	requestOK[wire.ClusterSettings](d.with(session), http.MethodGet, "/api/v1/cluster/settings", nil)

	free()
	waitFor(t, "the node to serve again", func() bool {
		_, err := encryptOnce(client, d.url, token, "x", nil)
		return err == nil
	})
	app.requireDecrypts("default", frame.Ciphertext, "before")
	d.stop()
	verifyAudit(t, dir)
	if n := strings.Count(auditText(t, dir), `"action":"crypto.encrypt"`); n < answered {
		t.Errorf("%d records for %d answers", n, answered)
	}
}

// TestRaftDiskFull fills the Raft disk and checks that writes are rejected while encryption and decryption continue.
func TestRaftDiskFull(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "D")
	dev(t, dir).stop()
	mountSmall(t, filepath.Join(dir, "raft"), 8<<20)
	d := serve(t, dir)
	app, owner := d.as("app.token"), d.as("owner.token")
	frame := app.encrypt("default", "before")
	free := fillDisk(t, filepath.Join(dir, "raft"))
	refused := false
	var acknowledged uint32
	for range 5_000 {
		status, _, raw := owner.do(http.MethodPost, "/api/v1/contexts/default/rotate", nil)
		if status != http.StatusOK {
			if status != http.StatusServiceUnavailable || !bytes.Contains(raw, []byte("ledger-unavailable")) {
				t.Errorf("rotate on a full disk: %d %s", status, raw)
			}
			refused = true
			break
		}
		acknowledged++
	}
	if !refused {
		t.Fatal("the log takes more entries than the disk has room for")
	}
	app.requireDecrypts("default", frame.Ciphertext, "before")
	app.encrypt("default", "meanwhile")
	free()
	waitFor(t, "changes to work again", func() bool {
		status, _, _ := owner.do(http.MethodPost, "/api/v1/contexts/default/rotate", nil)
		return status == http.StatusOK
	})
	d.stop()
	d = serve(t, dir)
	for _, c := range requestOK[wire.ContextsResponse](d.as("app.token"), http.MethodGet, "/api/v1/contexts", nil).Contexts {
		if c.Name == "default" && c.Version < acknowledged+2 {
			t.Errorf("version %d after %d acknowledged rotations", c.Version, acknowledged+1)
		}
	}
	d.as("app.token").requireDecrypts("default", frame.Ciphertext, "before")
	d.stop()
}
