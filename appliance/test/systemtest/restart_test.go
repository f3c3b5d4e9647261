package systemtest

import (
	"context"
	"net/http"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
)

// restartUnderLoad runs 'cryptoserve cluster restart' while an application encrypts. The first node created the cluster.
func restartUnderLoad(t *testing.T, owner *caller, nodes []*daemon) {
	t.Helper()
	first := nodes[0]
	before := map[string]string{}
	waitFor(t, "the process of every node", func() bool {
		for _, m := range requestOK[wire.Cluster](owner, http.MethodGet, "/api/v1/cluster", nil).Members {
			if m.Process != nil {
				before[m.ID] = m.Process.ID
			}
		}
		return len(before) == len(nodes)
	})

	stop := encryptContinuously(t, nodes)
	defer stop()
	cmd := exec.CommandContext(t.Context(), cliPath(t), "cluster", "restart", "--wait", startTimeout.String(),
		"--server", first.url, "--ca", filepath.Join(first.dir, "ca.pem"), "--token-file", filepath.Join(first.dir, "owner.token"))
	cmd.Env = []string{"CRYPTOSERVE_HOME=" + t.TempDir()}
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("cluster restart: %v\n%s", err, out)
	}
	stop()

	waitFor(t, "a new process on every node", func() bool {
		replaced := 0
		for _, m := range requestOK[wire.Cluster](owner, http.MethodGet, "/api/v1/cluster", nil).Members {
			if m.Process != nil && m.Process.ID != before[m.ID] {
				replaced++
			}
		}
		return replaced == len(nodes)
	})
	for _, n := range nodes {
		if !strings.Contains(auditText(t, n.dir), `"node.restart"`) {
			t.Errorf("the audit log of %s does not record the restart", n.url)
		}
	}
}

// encryptContinuously encrypts up to 50 times per second through a client that knows all nodes, until stop is called.
// A failed call fails the test.
func encryptContinuously(t *testing.T, nodes []*daemon) (stop func()) {
	t.Helper()
	var urls []string
	for _, n := range nodes {
		urls = append(urls, n.url)
	}
	app, err := client.New(client.Config{
		Server: strings.Join(urls, ","), CA: []byte(nodes[0].file("ca.pem")),
		Token: client.StaticToken(nodes[0].file("app.token")),
		Retry: client.Retry{Attempts: 10}, // on a busy host, a cluster can lose its leader at any moment
	})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	var load sync.WaitGroup
	load.Go(func() {
		defer app.CloseIdleConnections()
		for pace := time.Tick(20 * time.Millisecond); ctx.Err() == nil; <-pace {
			request := wire.EncryptRequest{Context: "user-pii", Plaintext: []byte("hello")}
			if _, err := app.Encrypt(t.Context(), request); err != nil {
				t.Errorf("an encryption failed: %v", err)
				return
			}
		}
	})
	return func() {
		cancel()
		load.Wait()
	}
}
