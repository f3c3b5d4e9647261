package systemtest

import (
	"bufio"
	"bytes"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"cryptoserve/api/wire"
	"cryptoserve/engine/audit"
	"cryptoserve/tools/dev/testenv"
)

// TestAuditSinks forwards the audit log to an HTTPS collector, a file, and a collector that never responds.
func TestAuditSinks(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	t.Parallel()
	const token, key = "b4c5-token-of-a-test", "d6e7-key-of-a-test"
	var mu sync.Mutex
	var got []audit.Entry // in the order of their arrival, each once
	collector := httptest.NewTLSServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		mac := hmac.New(sha256.New, []byte(key))
		mac.Write(body)
		if want := "sha256=" + hex.EncodeToString(mac.Sum(nil)); err != nil || r.Header.Get("Audit-Signature") != want || r.Header.Get("Authorization") != "Splunk "+token {
			t.Errorf("headers %v, %v", r.Header, err)
		}
		mu.Lock()
		defer mu.Unlock()
		got = entries(t, got, body)
	}))
	t.Cleanup(collector.Close)
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = silent.Close() })

	dir, files := t.TempDir(), t.TempDir()
	dev(t, dir).stop()
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: collector.Certificate().Raw})
	for name, text := range map[string]string{"ca.pem": string(ca), "token": token + "\n", "key": key + "\n"} {
		if err := os.WriteFile(filepath.Join(files, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	d := serve(t, dir, "audit:\n", fmt.Sprintf(`audit:
  sinks:
    - {name: siem, kind: https, url: "%s/in?x=1", ca_file: %s/ca.pem, token_file: %s/token, token_scheme: Splunk, hmac_key_file: %s/key}
    - {name: agent, kind: file, path: %s/audit.ndjson}
    - {name: silent, kind: relp, unencrypted: true, address: "%s"}
`, collector.URL, files, files, files, files, silent.Addr()), "log:\n", "metrics:\n  listen: 127.0.0.1:0\nlog:\n")
	app := d.as("app.token")
	for range 20 {
		app.encrypt("user-pii", "hello")
	}
	_, header, _ := app.do(http.MethodPost, "/api/v1/crypto/encrypt", wire.EncryptRequest{Context: "user-pii", Plaintext: []byte("hello")})
	receipt := header.Get("Audit-Receipt")
	has := func(list []audit.Entry) bool {
		for i := range list {
			if e := &list[i]; fmt.Sprintf("%s/%d/%s", e.Node, e.Sequence, e.Hash) == receipt {
				return list[0].Sequence == 1
			}
		}
		return false
	}
	waitFor(t, "the collector to have the record of the receipt", func() bool {
		mu.Lock()
		defer mu.Unlock()
		return has(got)
	})
	waitFor(t, "the file to have it", func() bool {
		text, err := os.ReadFile(filepath.Join(files, "audit.ndjson"))
		return err == nil && has(entries(t, nil, text[:bytes.LastIndexByte(text, '\n')+1]))
	})

	transport := d.transport()
	t.Cleanup(transport.CloseIdleConnections)
	waitFor(t, "the metrics to say what waits for the silent one", func() bool {
		a, err := (&http.Client{Transport: transport, Timeout: startTimeout}).Get(d.metricsURL())
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = a.Body.Close() }()
		text, err := io.ReadAll(a.Body)
		if err != nil {
			t.Fatal(err)
		}
		waiting, late := 0.0, 0.0
		for line := range strings.Lines(string(text)) {
			_, _ = fmt.Sscanf(line, `cryptoserve_audit_sink_waiting_records{sink="silent"} %g`, &waiting)
			_, _ = fmt.Sscanf(line, `cryptoserve_audit_sink_lag_seconds{sink="silent"} %g`, &late)
		}
		return waiting > 20 && late > 0
	})
	d.stop()
	for _, secret := range []string{token, key} {
		if strings.Contains(d.stderr.String(), secret) {
			t.Errorf("the log has the secret %q", secret)
		}
	}

	// Records written during shutdown and startup are delivered after the restart.
	d = start(t, dir, d.cmd.Args[1:]...)
	defer d.stop()
	_, header, _ = d.as("app.token").do(http.MethodPost, "/api/v1/crypto/encrypt", wire.EncryptRequest{Context: "user-pii", Plaintext: []byte("hello")})
	receipt = header.Get("Audit-Receipt")
	waitFor(t, "the collector to have the first record after the restart", func() bool {
		mu.Lock()
		defer mu.Unlock()
		return has(got)
	})
}

// entries appends the new records of a batch to list and checks that there are no gaps.
func entries(t *testing.T, list []audit.Entry, batch []byte) []audit.Entry {
	t.Helper()
	lines := bufio.NewScanner(bytes.NewReader(batch))
	lines.Buffer(nil, 1<<20)
	for lines.Scan() {
		var e audit.Entry
		if err := json.Unmarshal(lines.Bytes(), &e); err != nil {
			t.Errorf("%v in %s", err, lines.Text())
		}
		switch next := uint64(len(list) + 1); {
		case e.Sequence > next:
			t.Errorf("record %d came where %d is next", e.Sequence, next)
		case e.Sequence == next:
			list = append(list, e)
		}
	}
	return list
}
