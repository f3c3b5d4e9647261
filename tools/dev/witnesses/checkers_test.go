// Package witnesses verifies a running node's audit log with unmodified third-party tools.
package witnesses

import (
	"bufio"
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"filippo.io/torchwood"
	"golang.org/x/mod/sumdb/note"
)

var (
	daemon = flag.String("cryptoserved", "", "the daemon, which 'make test-witnesses' builds")
	fsck   = flag.String("fsck", "", "the program of transparency-dev/tessera that checks a log, which 'make test-witnesses' builds")
)

// records is the minimum log size: about twenty full tiles and a partial tile above them.
const records = 6000

// TestCheckers has a node write records while third-party tools read its whole log from the public endpoint, as a
// monitor would.
func TestCheckers(t *testing.T) {
	if *daemon == "" || *fsck == "" {
		t.Fatal("-cryptoserved or -fsck is missing: run this test with 'make test-witnesses'")
	}
	n := startNode(t)
	receipt := n.encrypt(t)
	last := ""
	for range records {
		last = n.encrypt(t)
	}
	n.get(t, n.url+"/api/v1/audit/proofs/"+last) // waits until a signed checkpoint covers the record
	// Keep writing records while the log is checked.
	stop := make(chan struct{})
	var writing sync.WaitGroup
	writing.Go(func() {
		for {
			select {
			case <-stop:
				return
			default:
				n.encrypt(t)
			}
		}
	})
	defer writing.Wait()
	defer close(stop)

	name, rest, _ := strings.Cut(receipt, "/")
	number, hash, _ := strings.Cut(rest, "/")
	index, err := strconv.ParseInt(number, 10, 64)
	check(t, err)
	index-- // records count from 1, leaves from 0
	log := n.url + "/tlog/" + name + "/"
	keys := regexp.MustCompile(`(?m)^log (\S+)`).FindAllSubmatch(n.get(t, n.url+"/api/v1/audit/policy"), -1)
	if len(keys) != 2 {
		t.Fatalf("the log has %d keys, want one in memory and one in the token", len(keys))
	}
	for _, key := range keys {
		n.fsck(t, log, string(key[1]))
	}

	verifier, err := note.NewVerifier(string(keys[0][1]))
	check(t, err)
	signed, err := note.Open(n.get(t, log+"checkpoint"), note.VerifierList(verifier))
	check(t, err)
	head, err := torchwood.ParseCheckpoint(signed.Text)
	check(t, err)
	fetcher, err := torchwood.NewTileFetcher(log, torchwood.WithHTTPClient(n.http))
	check(t, err)
	client, err := torchwood.NewClient(fetcher)
	check(t, err)
	next := int64(0)
	for next < head.N { // the client defers the last partial tile
		before := next
		for i, entry := range client.Entries(t.Context(), head.Tree, next) {
			if i != next || len(entry) != 32 {
				t.Fatalf("entry %d has %d bytes, want entry %d with a hash", i, len(entry), next)
			}
			next++
		}
		check(t, client.Err())
		if next == before {
			t.Fatalf("torchwood reads no entry from %d on, of %d", next, head.N)
		}
	}
	entry, _, err := client.Entry(t.Context(), head.Tree, index) // verifies the inclusion proof
	check(t, err)
	if hex.EncodeToString(entry) != hash {
		t.Errorf("entry %d is %x, and the receipt of its answer says %s", index, entry, hash)
	}
	t.Logf("torchwood read %d entries and found that of the receipt %s", next, receipt)
}

// fsck runs Tessera's checker on the whole log.
func (n *node) fsck(t *testing.T, log, key string) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "key")
	check(t, os.WriteFile(file, []byte(key), 0o600))
	c := exec.CommandContext(t.Context(), *fsck, "-storage_url", log, "-public_key", file, "-ui=false")
	c.Env = append(os.Environ(), "SSL_CERT_FILE="+filepath.Join(n.dir, "ca.pem"))
	out, err := c.CombinedOutput()
	said := regexp.MustCompile(`Successfully fsck'd log with size (\d+)`).FindSubmatch(out)
	if err != nil || said == nil { // fsck exits with 0 even on failure
		t.Fatalf("fsck with %s: %v\n%s", key, err, out)
	}
	if size, err := strconv.Atoi(string(said[1])); err != nil || size < records {
		t.Errorf("fsck checked %d records, want at least %d", size, records)
	}
	t.Logf("%s", said[0])
}

// node is a running development node.
type node struct {
	dir, url string
	http     *http.Client
	token    string
}

func startNode(t *testing.T) *node {
	t.Helper()
	n := &node{dir: filepath.Join(t.TempDir(), "node")}
	config := filepath.Join(t.TempDir(), "config.yaml")
	check(t, os.WriteFile(config, []byte("version: 1\naudit:\n  public: true\n"), 0o600))
	cmd := exec.Command(*daemon, "dev", "--dir", n.dir, "--listen", "127.0.0.1:0", "--audit", "relaxed", "--config", config)
	var log bytes.Buffer
	cmd.Stderr = &log
	out, err := cmd.StdoutPipe()
	check(t, err)
	check(t, cmd.Start())
	t.Cleanup(func() {
		_ = cmd.Process.Signal(syscall.SIGTERM)
		if err := cmd.Wait(); err != nil || t.Failed() {
			t.Errorf("the node ended with %v:\n%s", err, &log)
		}
	})
	lines := bufio.NewScanner(out)
	for n.url == "" {
		if !lines.Scan() {
			t.Fatal("the node ended before it was ready")
		}
		n.url, _ = strings.CutPrefix(lines.Text(), "ready ")
	}
	ca, err := os.ReadFile(filepath.Join(n.dir, "ca.pem"))
	check(t, err)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca)
	n.http = &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, ForceAttemptHTTP2: true}, Timeout: time.Minute}
	token, err := os.ReadFile(filepath.Join(n.dir, "app.token"))
	check(t, err)
	n.token = strings.TrimSpace(string(token))
	return n
}

// encrypt makes the node write an audit record and returns its receipt.
func (n *node) encrypt(t *testing.T) string {
	_, header, err := n.ask(http.MethodPost, n.url+"/api/v1/crypto/encrypt", `{"context":"user-pii","plaintext":"aGVsbG8="}`)
	if err != nil {
		t.Error(err)
	}
	return header.Get("Audit-Receipt")
}

func (n *node) get(t *testing.T, url string) []byte {
	t.Helper()
	body, _, err := n.ask(http.MethodGet, url, "")
	check(t, err)
	return body
}

func (n *node) ask(method, url, body string) ([]byte, http.Header, error) {
	r, err := http.NewRequest(method, url, strings.NewReader(body))
	if err != nil {
		return nil, nil, err
	}
	r.Header.Set("Content-Type", "application/json")
	r.Header.Set("Authorization", "Bearer "+n.token)
	answer, err := n.http.Do(r)
	if err != nil {
		return nil, nil, err
	}
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	if err == nil && answer.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s %s: %s %s", method, url, answer.Status, text)
	}
	return text, answer.Header, err
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
