package clustertest

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha1" // #nosec G505 -- that of the token
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	kwp "github.com/tink-crypto/tink-go/v2/kwp/subtle"
	"golang.org/x/sys/unix"

	"cryptoserve/engine/sensitive"
	"cryptoserve/hsm"
	"cryptoserve/softhsm"
	"cryptoserve/tools/dev/testenv"
)

// TestInvariant01JoinShowsNoMasterKey creates a cluster on an HSM with known keys and joins two nodes to it. It
// searches the captured network traffic, every file, and the memory of each daemon and its child processes, both during
// the joins and when idle. None may contain the master key or a wrapping key in any encoding. The only exception is
// SoftHSM2 itself, which is the HSM: during a computation, it holds the key outside the Go heap of a node's PKCS#11
// helper process. The security officer's child process uses no key and has no exception.
func TestInvariant01JoinShowsNoMasterKey(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	testenv.Require(t, testenv.CanInspectProcesses())
	planted := make([]byte, 32)
	rand.Read(planted)
	for i := range planted {
		planted[i] |= 1 // environment variables cannot contain NUL
	}
	w := &keyScanner{planted: keyEncodings(planted)}
	var env []string
	for i, f := range w.planted {
		env = append(env, fmt.Sprintf("CLUSTERTEST_PLANTED_%d=%s", i, f.text))
	}
	c := prepareCluster(t, 3, env...)
	w.cluster = c
	keys := createKnownHSM(t, c.dirs[0])
	for _, key := range keys {
		w.keys = append(w.keys, keyEncodings(key)...)
	}
	capture := NewCapture(t, c.nodes[0].Network)

	c.bootstrap(t, "--adopt-token")
	if node, err := os.ReadFile(filepath.Join(c.dirs[0], "node.json")); err != nil ||
		!strings.Contains(string(node), hex.EncodeToString(masterKCV(keys[0]))) {
		t.Fatalf("the node does not use the known master key: %v\n%s", err, node)
	}
	w.scanIdle(t, "alone", 1)
	for i := 1; i < len(c.nodes); i++ {
		w.scanDuring(t, func() { c.join(t, i) })
		w.scanIdle(t, "joined", i+1)
	}
	if err := c.awaitHealthy(t.Context(), len(c.nodes)); err != nil {
		t.Fatal(err)
	}
	useEveryNode(t, c)
	w.scanIdle(t, "used", len(c.nodes))
	w.scanFiles(t, planted)

	// Split the value so that the scan finds it only if it reassembles TCP streams.
	sendInPieces(t, c.nodes[0].Host.Addr.String()+":8444", planted)
	if err := capture.Close(); err != nil {
		t.Fatal(err)
	}
	w.scanTraffic(t, capture)
	t.Log(w)
}

// keyScanner searches memory, files and network traffic for keys.
type keyScanner struct {
	cluster *realCluster
	keys    []keyEncoding
	planted []keyEncoding // in the environment of every daemon

	memories, working, officers, scanned, inLibrary int
	text                                            []string
}

func (w *keyScanner) String() string {
	return fmt.Sprintf("%d memories looked at, %d of them during a join, %d of the security officer's child, %d MiB in all; "+
		"%d copies in the token's library while it computed. %s",
		w.memories, w.working, w.officers, w.scanned>>20, w.inLibrary, strings.Join(w.text, "; "))
}

// requireNoKey fails the test if a key is anywhere in a memory dump.
func (w *keyScanner) requireNoKey(t *testing.T, when string, m *memory) {
	t.Helper()
	if found := w.scanMemory(t, when, m); len(found) > 0 {
		t.Errorf("%s: a key is in the memory of process %d: %v", when, m.pid, found)
	}
}

// scanMemory searches a memory dump for keys and returns the matches that may be temporary copies in the PKCS#11
// library.
func (w *keyScanner) scanMemory(t *testing.T, when string, m *memory) (library []memoryLocation) {
	t.Helper()
	w.memories++
	w.scanned += m.size
	found := m.find(w.keys)
	heap, err := m.heap(w.planted)
	for _, p := range found {
		if err != nil || p.form != "raw" || within(heap, p.at) {
			t.Errorf("%s: a key is in the memory of process %d: %v", when, m.pid, p)
			continue
		}
		library = append(library, p)
	}
	return library
}

// scanIdle scans each idle daemon and its PKCS#11 helper process.
func (w *keyScanner) scanIdle(t *testing.T, when string, nodes int) {
	t.Helper()
	for _, n := range w.cluster.nodes[:nodes] {
		m, err := pausedMemory(n)
		if err != nil || m == nil {
			t.Fatalf("%s: the memory of %s: %v", when, n.Name, err)
		}
		w.requireNoKey(t, when+", idle", m)
		planted := m.find(w.planted)
		for _, f := range w.planted {
			if !slices.ContainsFunc(planted, func(p memoryLocation) bool { return p.form == f.name }) {
				t.Errorf("the search does not find what was planted in %s as %s", n.Name, f.name)
			}
		}
		if _, err := m.heap(w.planted); err != nil {
			t.Errorf("%s: %v", n.Name, err)
		}
		w.awaitCleanHelper(t, when, n)
	}
}

// awaitCleanHelper requires that a node's PKCS#11 helper process keeps no key between calls. Any single scan may
// interrupt the HSM health check, which uses the master key every second.
func (w *keyScanner) awaitCleanHelper(t *testing.T, when string, n *Node) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	for {
		var found []memoryLocation
		scanned := false
		for _, pid := range children(n.Process.PID()) {
			if m := stoppedMemory(pid); m != nil {
				found = append(found, w.scanMemory(t, when+", idle helper process", m)...)
				scanned = scanned || len(m.find(w.planted)) > 0
			}
		}
		if scanned && len(found) == 0 {
			return
		}
		if sleep(ctx, 100*time.Millisecond) != nil {
			t.Fatalf("%s: the idle helper process of %s holds a key or cannot be scanned: %v", when, n.Name, found)
		}
	}
}

// officerChildren returns the security officer's processes, given a daemon's children before and during a join. They
// have the same command line as the node's own PKCS#11 helper process, but start while it is running.
func officerChildren(before, now []int) []int {
	started := slices.DeleteFunc(slices.Clone(now), func(pid int) bool { return slices.Contains(before, pid) })
	if len(started) == len(now) {
		return nil // the node is starting, or has restarted its helper process
	}
	return started
}

func TestOfficerChildren(t *testing.T) {
	for name, test := range map[string]struct{ before, now, want []int }{
		"own helper process":       {[]int{10}, []int{10}, nil},
		"key transfer":             {[]int{10}, []int{10, 11}, []int{11}},
		"joining node":             {nil, []int{11}, nil},
		"restarted helper process": {[]int{10}, []int{11}, nil},
	} {
		if got := officerChildren(test.before, test.now); !slices.Equal(got, test.want) {
			t.Errorf("%s: got %v, want %v", name, got, test.want)
		}
	}
}

// appendDumps appends a memory dump of each running process, up to a limit that bounds the test's cost.
func appendDumps(list []*memory, pids []int) []*memory {
	for _, pid := range pids {
		if len(list) >= 8 {
			break
		}
		if m := stoppedMemory(pid); m != nil {
			list = append(list, m)
		}
	}
	return list
}

func pausedMemory(n *Node) (*memory, error) {
	if n.Process.PID() == 0 {
		return nil, nil
	}
	err := n.Process.Pause()
	var m *memory
	if err == nil {
		m, err = dumpMemory(n.Process.PID())
	}
	return m, errors.Join(err, n.Process.Resume())
}

// scanDuring scans the daemons and their child processes in turn while f runs.
func (w *keyScanner) scanDuring(t *testing.T, f func()) {
	t.Helper()
	stop := make(chan struct{})
	before := map[*Node][]int{}
	for _, n := range w.cluster.nodes {
		before[n] = children(n.Process.PID())
	}
	var working, helpers, officers []*memory
	var failed error
	var watcher sync.WaitGroup
	watcher.Go(func() {
		// Scan as often as possible without starving the nodes.
		for i := 0; ; i++ {
			select {
			case <-stop:
				return
			case <-time.After(10 * time.Millisecond):
			}
			for _, n := range w.cluster.nodes {
				if len(before[n]) == 0 {
					continue // the node has not joined, so it transfers no keys
				}
				now := children(n.Process.PID())
				started := officerChildren(before[n], now)
				if len(started) == 0 && len(now) > 0 {
					before[n] = now // follow a restart of the helper process
				}
				officers = appendDumps(officers, started)
			}
			if i%20 == 0 && len(working) < 20 {
				n := w.cluster.nodes[i/20%len(w.cluster.nodes)]
				helpers = appendDumps(helpers, children(n.Process.PID()))
				m, err := pausedMemory(n)
				if err != nil {
					failed = errors.Join(failed, err)
				} else if m != nil {
					working = append(working, m)
				}
			}
		}
	})
	defer func() {
		close(stop)
		watcher.Wait()
		if failed != nil {
			t.Errorf("the memory of a daemon: %v", failed)
		}
		for _, m := range working {
			w.requireNoKey(t, "during the join", m)
		}
		for _, m := range helpers {
			w.inLibrary += len(w.scanMemory(t, "a helper process during the join", m))
		}
		for _, m := range officers { // the child is short-lived and may be missed on a busy host
			w.requireNoKey(t, "the security officer's child", m)
		}
		control := slices.ContainsFunc(slices.Concat(helpers, officers), func(m *memory) bool { return len(m.find(w.planted)) > 0 })
		if !control || len(working) == 0 {
			t.Errorf("scanned %d dumps of daemons and %d of their children; planted value found: %v",
				len(working), len(helpers)+len(officers), control)
		}
		w.working, w.officers = w.working+len(working), w.officers+len(officers)
	}()
	f()
}

// stoppedMemory stops a process and dumps its memory. It returns nil if the process has exited.
func stoppedMemory(pid int) *memory {
	if unix.Kill(pid, unix.SIGSTOP) != nil {
		return nil
	}
	defer func() { _ = unix.Kill(pid, unix.SIGCONT) }()
	for range 100 {
		if stopped(pid) {
			break
		}
		time.Sleep(time.Millisecond)
	}
	m, err := dumpMemory(pid)
	if err != nil || m.size == 0 {
		return nil
	}
	return m
}

// scanFiles searches all files of the nodes, including their logs.
func (w *keyScanner) scanFiles(t *testing.T, planted []byte) {
	t.Helper()
	control := filepath.Join(w.cluster.dirs[2], "planted")
	if err := os.WriteFile(control, slices.Concat([]byte("before"), planted, []byte("after")), 0o600); err != nil {
		t.Fatal(err)
	}
	count, seen := 0, false
	for i, dir := range w.cluster.dirs {
		err := filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
			if err != nil || !e.Type().IsRegular() {
				return err
			}
			raw, err := os.ReadFile(path)
			if errors.Is(err, fs.ErrNotExist) {
				return nil // a running daemon may remove files
			}
			count++
			for _, h := range find(raw, w.keys) {
				t.Errorf("a key is in %s at %d, %s", path, h.at, h.form)
			}
			seen = seen || len(find(raw, w.planted)) > 0
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
		for _, h := range find([]byte(w.cluster.nodes[i].Process.LogTail(64<<20)), w.keys) {
			t.Errorf("a key is in the log of %s, %s", w.cluster.nodes[i].Name, h.form)
		}
	}
	if !seen {
		t.Error("the search does not find what was planted in a file")
	}
	w.text = append(w.text, fmt.Sprintf("%d files", count))
}

// scanTraffic checks that the captured traffic contains no key and that only the TLS hellos were unencrypted.
func (w *keyScanner) scanTraffic(t *testing.T, c *Capture) {
	t.Helper()
	var shown []byte
	total, sealed, controls := 0, 0, 0
	for _, s := range c.streams {
		total += len(s.data)
		for _, h := range find(s.data, w.keys) {
			t.Errorf("a key crossed the network, %s", h.form)
		}
		if len(find(s.data, w.planted)) > 0 {
			controls++
			continue
		}
		clearText, n, err := unencryptedRecords(s.data)
		if err != nil {
			t.Errorf("something crossed the network without TLS: %v", err)
		}
		shown, sealed = append(shown, clearText...), sealed+n
	}
	for _, h := range find(c.others, w.keys) {
		t.Errorf("a key crossed the network outside of TCP, %s", h.form)
	}
	if controls != 1 {
		t.Errorf("the capture has what was sent in clear %d times, want 1", controls)
	}
	for _, protocol := range []string{"cryptoserve-join/1", "cryptoserve-raft/1", "cryptoserve-node/1"} {
		if !bytes.Contains(shown, []byte(protocol)) {
			t.Errorf("the capture has no %s", protocol)
		}
	}
	w.text = append(w.text, fmt.Sprintf("%d packets, %d streams, %d KiB, of them %d KiB sealed and %d bytes in clear",
		c.packets, len(c.streams), total>>10, sealed>>10, len(shown)))
}

// sendInPieces connects to address and sends text in two TCP segments.
func sendInPieces(t *testing.T, address string, text []byte) {
	t.Helper()
	conn, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	for piece := range slices.Chunk(text, len(text)/2) {
		if _, err := conn.Write(piece); err != nil {
			t.Fatal(err)
		}
		time.Sleep(20 * time.Millisecond) // Go sets TCP_NODELAY
	}
}

// useEveryNode encrypts on each node and decrypts on the next one.
func useEveryNode(t *testing.T, c *realCluster) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	if a := c.Create(ctx, c.nodes[0], "watched"); a.Outcome != OK {
		t.Fatalf("create: %+v", a)
	}
	for i, n := range c.nodes {
		other := c.nodes[(i+1)%len(c.nodes)]
		for {
			made, a := c.Encrypt(ctx, n, "watched")
			if a.Outcome == OK {
				a = c.Decrypt(ctx, other, "watched", made)
			}
			if a.Outcome == OK && a.Detail != WrongPlaintext {
				break
			}
			if err := sleep(ctx, 50*time.Millisecond); err != nil { // the node may not have replicated the application yet
				t.Fatalf("encrypt at %s, decrypt at %s: %+v", n.Name, other.Name, a)
			}
		}
	}
}

// createKnownHSM provisions the SoftHSM2 token of a development directory and returns its master key followed by its
// wrapping keys. It obtains them by acting as a joining HSM.
func createKnownHSM(t *testing.T, dir string) [3][]byte {
	t.Helper()
	library, err := softhsm.Library()
	if err != nil {
		t.Fatal(err)
	}
	store, err := softhsm.Create(filepath.Join(dir, "token"))
	if err != nil {
		t.Fatal(err)
	}
	pin, soPIN := rand.Text(), rand.Text()
	for name, text := range map[string]string{"token.pin": pin, "token.so-pin": soPIN} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	config := hsm.Config{Module: library, Env: store.Env(), TokenLabel: "cryptoserve", PIN: sensitive.New([]byte(pin))}
	if err := hsm.InitTokenWith(config, sensitive.New([]byte(soPIN))); err != nil {
		t.Fatal(err)
	}
	token, err := hsm.Open(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := token.Close(context.WithoutCancel(t.Context())); err != nil {
			t.Error(err)
		}
	}()
	prepared, err := token.PrepareJoin(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	public, err := x509.ParsePKIXPublicKey(prepared.Join)
	if err != nil {
		t.Fatal(err)
	}
	hash := sha256.New()
	if prepared.OAEPHash == hsm.SHA1 {
		hash = sha1.New() // #nosec G401 -- that of the token
	}
	var keys [3][]byte
	var wrapped [3][]byte
	for i := range keys {
		keys[i] = make([]byte, 32)
		rand.Read(keys[i])
		if wrapped[i], err = rsa.EncryptOAEP(hash, rand.Reader, public.(*rsa.PublicKey), keys[i], nil); err != nil {
			t.Fatal(err)
		}
	}
	err = token.ReceiveKeys(t.Context(), hsm.Transfer{
		OAEPHash: prepared.OAEPHash, Master: wrapped[0], WrapPrivate: wrapped[1], WrapSecret: wrapped[2],
		KeyCheckValues: hsm.KCVs{Master: masterKCV(keys[0]), WrapPrivate: wrappingKCV(t, keys[1]), WrapSecret: wrappingKCV(t, keys[2])},
	})
	if err != nil {
		t.Fatal(err)
	}
	return keys
}

func masterKCV(key []byte) []byte {
	mac := hmac.New(sha256.New, key)
	mac.Write([]byte("cryptoserve/kcv"))
	return mac.Sum(nil)[:8]
}

func wrappingKCV(t *testing.T, key []byte) []byte {
	t.Helper()
	wrapping, err := kwp.NewKWP(key)
	if err != nil {
		t.Fatal(err)
	}
	wrapped, err := wrapping.Wrap(make([]byte, 32))
	if err != nil {
		t.Fatal(err)
	}
	sum := sha256.Sum256(wrapped)
	return sum[:8]
}

// TestKeyEncodingsAreFound checks that an encoded key is found at any offset within a longer text.
func TestKeyEncodingsAreFound(t *testing.T) {
	key := []byte("\xfb\xff\xfe0123456789abcdef0123456789\xfb\xff\xfe")
	for before := range 7 {
		text := slices.Concat(bytes.Repeat([]byte{0xa5}, before), key, []byte("after"))
		for name, b := range map[string][]byte{
			"raw": text, "hex": []byte(hex.EncodeToString(text)), "base64": []byte(base64.StdEncoding.EncodeToString(text)),
			"base64url": []byte(base64.URLEncoding.EncodeToString(text)),
		} {
			found := find(b, keyEncodings(key))
			if len(found) != 1 || !strings.HasPrefix(found[0].form, name) {
				t.Errorf("after %d bytes, %s: %v", before, name, found)
			}
		}
	}
	if found := find(bytes.Repeat([]byte("0123456789abcdef"), 100), keyEncodings(key)); len(found) > 0 {
		t.Errorf("found in another text: %v", found)
	}
}
