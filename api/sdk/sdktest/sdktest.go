// Package sdktest runs a development node for an application's tests, as package httptest runs an HTTP server.
//
//	node := sdktest.New(t, sdktest.Config{Manifest: "tenant.yaml"})
//	ciphertext, err := node.App.EncryptText(t.Context(), "orders", "hello")
//
// While a node runs, sdk.Open rejects a server that comes from the environment or the saved credentials with which the
// process started, so that a test cannot reach a real cluster by accident. After such an Open, no node starts.
//
// It needs the cryptoserved binary and SoftHSM2, which the server's package installs.
package sdktest

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"cryptoserve/api/client"
	"cryptoserve/api/sdk"
	"cryptoserve/api/sdk/internal/testguard"
)

// Config configures a node. The zero value gives one with only the built-in contexts.
type Config struct {
	// Manifest is a file or directory for 'cryptoserve apply', or the text of a manifest.
	Manifest string
	// Binary is the path of the server. The default is cryptoserved in PATH.
	Binary string
	// Args holds further flags of 'cryptoserved dev', such as --vault. It must not contain --dir.
	Args []string
}

// Node is a running development node with its own keys, on a free loopback port.
type Node struct {
	// App may use every context, and the manifest's secret stores.
	App *sdk.App
	// URL, CA and Token configure other clients as App is configured. CA is in PEM.
	URL   string
	CA    []byte
	Token string
	// Dir holds ca.pem, owner.token and the other files of 'cryptoserved dev', until the node stops.
	Dir string

	stop func() error
}

// New starts a node that runs until the test ends. It fails the test if the node does not start.
func New(t testing.TB, cfg Config) *Node {
	t.Helper()
	node, err := Start(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}

	t.Cleanup(func() {
		if err := node.Close(); err != nil {
			t.Error(err)
		}
	})
	return node
}

// Start starts a node that several tests can share, and waits until it is ready. ctx applies only to this call. The node
// runs until Close is called or this process ends.
func Start(ctx context.Context, cfg Config) (*Node, error) {
	secret := make([]byte, 32)
	rand.Read(secret)
	node := &Node{Token: "cs_token_" + base64.RawURLEncoding.EncodeToString(secret)}

	unguard, err := testguard.AddNode()
	if err != nil {
		return nil, fmt.Errorf("sdktest: %w", err)
	}

	output, err := node.launch(cfg, unguard)
	if err != nil {
		unguard()
		return nil, fmt.Errorf("sdktest: %w", err)
	}

	keepRunning := context.AfterFunc(ctx, func() { _ = node.Close() }) // the call below returns its error
	err = node.connect(ctx, output)
	if !keepRunning() {
		err = context.Cause(ctx)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("sdktest: %w", err), node.Close())
	}
	return node, nil
}

// Close stops the node, which deletes its directory. If the node has failed, the error includes its log.
func (n *Node) Close() error { return n.stop() }

// supervise is a shell script that becomes the node, and stops it when standard input closes. That also happens if the
// test process is killed.
const supervise = `exec 3<&0; { read -r _ <&3; kill $$; } >/dev/null 2>&1 & exec "$@" </dev/null 3<&-`

// launch starts the process and returns its standard output. Close calls stopped.
func (n *Node) launch(cfg Config, stopped func()) (io.Reader, error) {
	binary, err := exec.LookPath(cmp.Or(cfg.Binary, "cryptoserved"))
	if err != nil {
		return nil, fmt.Errorf("%w; install the package cryptoserve, or set Config.Binary", err)
	}

	args := []string{"-c", supervise, "sh", binary, "dev", "--listen", "127.0.0.1:0"}
	if cfg.Manifest != "" {
		args = append(args, "--manifest", cfg.Manifest)
	}
	cmd := exec.Command("/bin/sh", append(args, cfg.Args...)...) //nolint:noctx,gosec // the test's own command, which outlives Start
	cmd.Env = append(os.Environ(), "CRYPTOSERVE_DEV_TOKEN="+n.Token)
	var log bytes.Buffer
	cmd.Stderr = &log

	lifeline, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	output, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}

	n.stop = sync.OnceValue(func() error {
		defer stopped()

		if err := cmp.Or(lifeline.Close(), cmd.Wait()); err != nil {
			return fmt.Errorf("sdktest: the node failed: %w\n%s", err, &log)
		}
		return nil
	})
	return output, cmd.Start()
}

// connect waits until the node has printed its address and directory, and opens the application.
func (n *Node) connect(ctx context.Context, output io.Reader) (err error) {
	for lines := bufio.NewScanner(output); n.Dir == "" && lines.Scan(); {
		switch word, rest, _ := strings.Cut(lines.Text(), " "); word {
		case "ready":
			n.URL = rest
		case "dir":
			n.Dir = rest
		}
	}
	if n.Dir == "" {
		return errors.New("the node stopped before it was ready")
	}

	if n.CA, err = os.ReadFile(filepath.Join(n.Dir, "ca.pem")); err != nil {
		return err
	}
	n.App, err = sdk.Open(ctx, sdk.Config{Client: client.Config{Server: n.URL, CA: n.CA, Token: client.StaticToken(n.Token)}})
	return err
}
