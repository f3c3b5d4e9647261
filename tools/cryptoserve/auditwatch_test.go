package main

import (
	"bufio"
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"cryptoserve/engine/audit/checkpoint"
	"cryptoserve/engine/audit/treetest"
	"cryptoserve/engine/audit/witness"
)

// watchProcess is a running 'audit watch'.
type watchProcess struct {
	lines    *bufio.Scanner
	url, key string
	end      func() int // stops it as a signal would and returns the exit code
}

// nextLine returns the next output line that contains text.
func (w *watchProcess) nextLine(t *testing.T, text string) string {
	t.Helper()
	for w.lines.Scan() {
		if strings.Contains(w.lines.Text(), text) {
			return w.lines.Text()
		}
	}
	t.Fatalf("the output ended without %q: %v", text, w.lines.Err())
	return ""
}

func startWatching(t *testing.T, args ...string) *watchProcess {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	out, in, err := os.Pipe() // the pipe buffers unread output
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = out.Close() })
	code := make(chan int, 1)
	go func() {
		c := run(ctx, append([]string{"audit", "watch", "--listen", "127.0.0.1:0"}, args...), func(string) string { return "" }, strings.NewReader(""), in, in)
		_ = in.Close()
		code <- c
	}()
	w := &watchProcess{lines: bufio.NewScanner(out)}
	w.end = func() int {
		cancel()
		_, _ = io.Copy(io.Discard, out)
		return <-code
	}
	t.Cleanup(cancel)
	w.url = strings.TrimPrefix(strings.TrimSpace(w.nextLine(t, "- url: ")), "- url: ")
	w.key = strings.TrimPrefix(strings.TrimSpace(w.nextLine(t, "key: ")), "key: ")
	return w
}

func TestAuditWatch(t *testing.T) {
	_, memory, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	token, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	node, err := checkpoint.NewSigner("cryptoserve/bank/node-1", memory, token)
	if err != nil {
		t.Fatal(err)
	}
	dir := filepath.Join(t.TempDir(), "witness")
	args := []string{"--dir", dir, "--name", "watch.example/w1", "--log", strings.Join(node.Keys(), ",")}

	// The printed configuration must be sufficient for a node.
	feed := func(w *watchProcess, tree *treetest.Tree) error {
		t.Helper()
		f, err := witness.NewFeeder(w.key, witness.PostTo(http.DefaultClient, w.url))
		if err != nil {
			t.Fatal(err)
		}
		signed, err := node.Sign(t.Context(), tree.Head())
		if err != nil {
			t.Fatal(err)
		}
		_, err = f.Feed(t.Context(), signed, tree)
		return err
	}
	w := startWatching(t, args...)
	var tree treetest.Tree
	for _, size := range []int64{10, 20} {
		tree.Grow(size)
		if err := feed(w, &tree); err != nil {
			t.Fatal(err)
		}
	}
	first := w.key
	if code := w.end(); code != exitOK || !strings.HasPrefix(first, "watch.example/w1+") {
		t.Errorf("ended with %d; its key is %q", code, first)
	}

	w = startWatching(t, args...)
	if w.key != first {
		t.Errorf("after a restart the key is %q, not %q", w.key, first)
	}
	var old treetest.Tree
	for _, size := range []int64{15, 16} {
		old.Grow(size)
		if _, ahead := errors.AsType[*witness.AheadError](feed(w, &old)); !ahead {
			t.Errorf("a log that was rolled back to %d records is not told so", size)
		}
	}
	// These can be anybody's, who repeats what the log once signed. Two trees of one size are of the log itself.
	var other treetest.Tree
	other.Add([]byte("another first record"))
	other.Grow(20)
	if err := feed(w, &other); err == nil {
		t.Error("another log with 20 records was cosigned")
	}
	line := w.nextLine(t, "ALARM")
	parts := regexp.MustCompile(`^20\S+Z ALARM: .*"cryptoserve/bank/node-1".* forked.* 20\b.*evidence: (.+)$`).FindStringSubmatch(line)
	if parts == nil {
		t.Fatalf("the line is %q", line)
	}
	if _, err := os.Stat(filepath.Join(parts[1], "shown.checkpoint")); err != nil {
		t.Error(err)
	}
	tree.Grow(21)
	if err := feed(w, &tree); err != nil {
		t.Fatal(err)
	}
	w.nextLine(t, `Z NOTE: log "cryptoserve/bank/node-1"`)
	if code := w.end(); code != exitOK {
		t.Errorf("ended with %d", code)
	}
}

// Monitoring scripts match the alarm line. A real rollback cannot be told from a replay, so it must raise one too.
func TestWatchAlarmsOnEveryConflict(t *testing.T) {
	for shown, want := range map[int64]string{15: "rolled back", 20: "forked", 25: "forked"} {
		var out, notes bytes.Buffer
		a := &app{stdout: &out, stderr: &notes}
		a.printAlarm(witness.Alarm{Origin: "log", Cosigned: 20, Shown: shown, Evidence: "dir"})
		if !strings.Contains(out.String(), ` ALARM: log "log" was `+want) || (notes.Len() == 0) != (shown == 20) {
			t.Errorf("%d records after 20: output %q, notes %q", shown, &out, &notes)
		}
	}
}

func TestWatchChecksItsCertificate(t *testing.T) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	past, future := time.Now().Add(-24*time.Hour), time.Now().Add(24*time.Hour)
	for name, c := range map[string]struct {
		leafEnd, caEnd  time.Time
		rejected, warns bool
	}{
		"valid":          {future, future, false, false},
		"expired":        {past, future, true, false},
		"CA has expired": {future, past, false, true},
	} {
		ca := &x509.Certificate{
			Subject: pkix.Name{CommonName: "CA"}, NotAfter: c.caEnd, IsCA: true, BasicConstraintsValid: true,
		}
		leaf := &x509.Certificate{DNSNames: []string{"witness.example"}, NotAfter: c.leafEnd}
		_, caKey, _ := ed25519.GenerateKey(nil)
		leafDER, leafErr := x509.CreateCertificate(rand.Reader, leaf, ca, key.Public(), caKey)
		caDER, caErr := x509.CreateCertificate(rand.Reader, ca, ca, caKey.Public(), caKey)
		keyDER, keyErr := x509.MarshalPKCS8PrivateKey(key)
		file := filepath.Join(t.TempDir(), "tls.pem")
		if err := errors.Join(leafErr, caErr, keyErr, os.WriteFile(file, slices.Concat(
			pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: leafDER}),
			pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: caDER}),
			pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER}),
		), 0o600)); err != nil {
			t.Fatal(err)
		}
		warned := false
		w := auditWatch{listen: "127.0.0.1:0", certFile: file, keyFile: file}
		listener, err := w.listener(func(string, ...any) { warned = true })
		if err == nil {
			_ = listener.Close()
		}
		if (err != nil) != c.rejected || warned != c.warns {
			t.Errorf("%s: error %v, warning %v", name, err, warned)
		}
	}
}

// TestWitnessOfASingleNode checks that adding a witness makes the trust policy require its cosignature, and that the
// log obtains it.
func TestWitnessOfASingleNode(t *testing.T) {
	dir, out := t.TempDir(), t.TempDir()
	server, end := startDaemonIn(t, dir)
	command := func(args ...string) (string, int) {
		t.Helper()
		var stdout, stderr bytes.Buffer
		code := run(t.Context(), append(args, "--server", server, "--ca", filepath.Join(dir, "ca.pem"), "--token-file", filepath.Join(dir, "owner.token")),
			func(string) string { return "" }, strings.NewReader(""), &stdout, &stderr)
		return stdout.String() + stderr.String(), code
	}
	before, code := command("audit", "policy")
	if code != exitOK || !strings.Contains(before, "quorum none") {
		t.Fatalf("without a witness: %d\n%s", code, before)
	}
	if said, code := command("audit", "policy", "--require-witness"); code != exitError || !strings.Contains(said, "audit.witnesses") {
		t.Errorf("requiring a witness that is not configured: %d\n%s", code, said)
	}
	var keys []string
	for line := range strings.SplitSeq(before, "\n") {
		if key, ok := strings.CutPrefix(line, "log "); ok {
			keys = append(keys, key)
		}
	}
	end()
	w := startWatching(t, "--dir", filepath.Join(out, "witness"), "--name", "watch.example/w1", "--log", strings.Join(keys, ","))

	path := filepath.Join(dir, "config.yaml")
	config, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	with := strings.Replace(string(config), "\naudit:\n", "\naudit:\n  witnesses:\n  - key: "+w.key+"\n    url: "+w.url+"\n", 1)
	if err := os.WriteFile(path, []byte(with), 0o600); err != nil {
		t.Fatal(err)
	}
	server, end = startDaemonIn(t, dir)
	defer end()
	policy := filepath.Join(out, "policy")
	if said, code := command("audit", "policy", "--require-witness", "-o", policy); code != exitOK {
		t.Fatalf("audit policy: got exit code %d, want success:\n%s", code, said)
	}
	if file, err := os.ReadFile(policy); err != nil || !strings.Contains(string(file), w.key) || !strings.Contains(string(file), "quorum outside") {
		t.Fatalf("with a witness: %v\n%s", err, file)
	}
	for i := 0; ; i++ { // a busy witness may cosign a later checkpoint
		export := filepath.Join(out, strconv.Itoa(i))
		if said, code := command("audit", "export", "-o", export); code != exitOK && !strings.Contains(said, "too few witnesses") {
			t.Fatalf("audit export: got exit code %d, want success or too few witnesses:\n%s", code, said)
		}
		said, code := command("audit", "verify", export, "--policy", policy)
		if code == exitOK {
			break
		}
		if !strings.Contains(said, "too few witnesses") {
			t.Fatalf("want a report of too few witnesses, got:\n%v", said)
		}
	}
}
