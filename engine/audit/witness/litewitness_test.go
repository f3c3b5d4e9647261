//go:build witnesses

package witness

import (
	"bytes"
	"crypto/ed25519"
	"crypto/rand"
	"errors"
	"flag"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/crypto/ssh"
	"golang.org/x/crypto/ssh/agent"

	"cryptoserve/appliance/test/programs"
	"cryptoserve/engine/audit/checkpoint"
	"cryptoserve/engine/audit/treetest"
)

var programDir = flag.String("witnesses", "", "directory with litewitness and witnessctl, from 'make test-witnesses'")

// TestLitewitness has a witness that others wrote and run, torchwood's litewitness, cosign a log of ours and refuse what does not extend it.
func TestLitewitness(t *testing.T) {
	if *programDir == "" {
		t.Fatal("-witnesses is not set: run 'make test-witnesses'")
	}
	log := newLog(t, "cryptoserve/bank/node-1")
	url, key := startLitewitness(t, log)
	policy, err := checkpoint.ParsePolicy([]byte("log " + log.Keys()[0] + "\nwitness lite " + key + " " + url + "\nquorum lite\n"))
	if err != nil {
		t.Fatal(err)
	}
	post := PostTo(http.DefaultClient, url)
	newFeeder := func() *Feeder {
		f, err := NewFeeder(key, post)
		if err != nil {
			t.Fatal(err)
		}
		return f
	}

	var tree treetest.Tree
	f := newFeeder()
	for _, size := range []int64{1, 7, 7, 300} {
		signed := sign(t, log, tree.Grow(size))
		line, err := f.Feed(t.Context(), signed, &tree)
		if err != nil {
			t.Fatalf("size %d: %v", size, err)
		}
		if c, err := policy.Check(append(signed, line...)); err != nil || c.N != size {
			t.Fatalf("size %d: %+v, %v", size, c, err)
		}
		t.Logf("litewitness cosigned %d records: %s", size, line)
		f = newFeeder() // which has to ask for the size first
	}

	var old, forked treetest.Tree
	_, err = newFeeder().Feed(t.Context(), sign(t, log, old.Grow(200)), &old)
	if ahead, ok := errors.AsType[*AheadError](err); !ok || ahead.Known != 300 {
		t.Errorf("a log that was rolled back: %v, want an AheadError", err)
	}
	t.Logf("rolled back: %v", err)
	forked.Add([]byte("another first record"))
	_, err = newFeeder().Feed(t.Context(), sign(t, log, forked.Grow(400)), &forked)
	if rejection, ok := errors.AsType[*RejectionError](err); !ok || rejection.Status != http.StatusUnprocessableEntity {
		t.Errorf("a log that was forked: %v, want a refusal with the status 422", err)
	}
	t.Logf("forked: %v", err)
}

// startLitewitness returns the URL and the verifier key of a litewitness that knows a log.
func startLitewitness(t *testing.T, log *checkpoint.Signer) (url, key string) {
	t.Helper()
	dir := t.TempDir()
	database, socket := filepath.Join(dir, "witness.db"), filepath.Join(dir, "agent")
	fingerprint := serveAgent(t, socket)
	for _, args := range [][]string{
		{"add-log", "-db", database, "-origin", log.Origin()},
		{"add-key", "-db", database, "-origin", log.Origin(), "-key", log.Keys()[0]}, // it knows Ed25519 only
	} {
		if out, err := exec.Command(filepath.Join(*programDir, "witnessctl"), args...).CombinedOutput(); err != nil {
			t.Fatalf("witnessctl %s: %v\n%s", args[0], err, out)
		}
	}
	for range 10 { // somebody else may take the port before litewitness does
		free, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		address := free.Addr().String()
		_ = free.Close()
		said, err := os.Create(filepath.Join(dir, "said"))
		if err != nil {
			t.Fatal(err)
		}
		cmd := exec.Command(filepath.Join(*programDir, "litewitness"),
			"-db", database, "-ssh-agent", socket, "-key", fingerprint, "-name", "witness.example/lite", "-listen", address)
		cmd.Stdout, cmd.Stderr = said, said
		server := programs.StartUntilCleanup(t, cmd, syscall.SIGKILL)
		_ = said.Close()
		err = server.Await(0, func() bool {
			conn, err := net.Dial("tcp", address)
			if err == nil {
				_ = conn.Close()
			}
			return err == nil
		})
		if err == nil && !server.Exited() { // otherwise another program may listen there
			text, err := os.ReadFile(said.Name())
			if err != nil {
				t.Fatal(err)
			}
			found := regexp.MustCompile(`vkeys=(\S+)`).FindSubmatch(text)
			if found == nil {
				t.Fatalf("litewitness said no key:\n%s", text)
			}
			return "http://" + address, strings.Trim(string(found[1]), `"`)
		}
		if text, err := os.ReadFile(said.Name()); err != nil || !bytes.Contains(text, []byte("address already in use")) {
			t.Fatalf("litewitness ended: %v\n%s", err, text)
		}
	}
	t.Fatal("no port stayed free")
	return "", ""
}

// serveAgent is an ssh-agent with one new key, which is where litewitness wants its key to be. It returns the key's fingerprint.
func serveAgent(t *testing.T, socket string) string {
	t.Helper()
	_, private, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	keys := agent.NewKeyring()
	if err := keys.Add(agent.AddedKey{PrivateKey: private}); err != nil {
		t.Fatal(err)
	}
	public, err := ssh.NewPublicKey(private.Public())
	if err != nil {
		t.Fatal(err)
	}
	listener, err := net.Listen("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = listener.Close() })
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			go func() {
				_ = agent.ServeAgent(keys, conn) // ends with the connection
				_ = conn.Close()
			}()
		}
	}()
	return ssh.FingerprintSHA256(public)
}
