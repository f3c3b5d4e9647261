package appliance

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"cryptoserve/appliance/internal/datadir"
	"cryptoserve/appliance/internal/host"
	"cryptoserve/softhsm"
)

// firstRunNode returns a node that has just been provisioned in a directory of its own.
func firstRunNode(t *testing.T, change ...func(*Config)) *node {
	t.Helper()
	cfg, err := DevConfig{Dir: filepath.Join(t.TempDir(), "D"), Listen: "127.0.0.1:0"}.initialConfig()
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range change {
		c(&cfg)
	}
	n := &node{cfg: cfg, log: slog.New(slog.DiscardHandler)}
	t.Cleanup(func() {
		if err := n.Close(); err != nil {
			t.Error(err)
		}
	})
	if err := n.lock(); err != nil {
		t.Fatal(err)
	}
	if err := n.firstRun(t.Context()); err != nil {
		t.Fatal(err)
	}
	return n
}

// TestFirstRunEndsLate: a power cut came after the node was made and before the mark of its first run was removed. With that mark, a node that
// loses its identity some day would count as one that never was.
func TestFirstRunEndsLate(t *testing.T) {
	cfg, err := DevConfig{Dir: t.TempDir(), Listen: "127.0.0.1:0"}.initialConfig()
	if err != nil {
		t.Fatal(err)
	}
	id := datadir.NewIdentity()
	if err := errors.Join(cfg.Dir().WriteUnfinished(id), cfg.Dir().WriteIdentity(id)); err != nil {
		t.Fatal(err)
	}
	n := &node{cfg: cfg, log: slog.New(slog.DiscardHandler)}
	if err := errors.Join(n.prepare(), n.Close()); err != nil {
		t.Fatal(err)
	}
	if there, err := host.Exists(cfg.Dir().Path(datadir.UnfinishedFile)); there || err != nil {
		t.Errorf("%s is there: %v, %v", datadir.UnfinishedFile, there, err)
	}
}

// TestKeepToken has the files of a token stay in memory: whoever made keys or changed the PIN hears of it. Only a copy may fail.
func TestKeepToken(t *testing.T) {
	n := &node{log: slog.New(slog.DiscardHandler)}
	store, err := softhsm.Create(filepath.Join(t.TempDir(), "token"))
	if err != nil {
		t.Fatal(err)
	}
	own := n.keepToken("libsofthsm2.so", store)
	object := filepath.Join(store.Tokens(), "1", "token.object")
	if err := errors.Join(os.Mkdir(filepath.Dir(object), 0o700), os.WriteFile(object, []byte("token"), 0o600),
		os.WriteFile(filepath.Join(store.Dir(), "copies"), nil, 0o600)); err != nil { // where the folder of the copies should be
		t.Fatal(err)
	}
	if err := own(); err != nil {
		t.Errorf("a copy that could not be made: %v", err)
	}
	t.Setenv(softhsm.ConfEnv, store.Conf())
	shared := n.keepToken("/usr/lib/softhsm/libsofthsm2.so", nil)
	if shared == nil {
		t.Fatal("nothing makes the shared tokens of SoftHSM2 durable")
	}
	if err := shared(); err != nil {
		t.Errorf("shared tokens: %v", err)
	}
	if err := os.RemoveAll(store.Tokens()); err != nil {
		t.Fatal(err)
	}
	if own() == nil || shared() == nil {
		t.Error("tokens that are gone count as durable")
	}
	if n.keepToken("/opt/vendor/libcryptoki.so", nil) != nil {
		t.Error("a device has files")
	}
}

// running counts the loops of serve that run.
func running() (n int) {
	stacks := make([]byte, 1<<20)
	stacks = stacks[:runtime.Stack(stacks, true)]
	for _, loop := range []string{"hsm.(*Token).Run(", "pki.(*ServerCertificates).Run(", "appliance.(*node).tend(", "appliance.(*node).duties("} {
		n += strings.Count(string(stacks), loop)
	}
	return n
}

// TestServeLeavesNothingRunning ends serve in different ways. Once it has returned, its listener is closed and none of its loops
// runs, so that the parts may be closed.
func TestServeLeavesNothingRunning(t *testing.T) {
	n := firstRunNode(t)
	failure := errors.New("the files of the hand-over cannot be written")
	cases := map[string]struct {
		ready func(stop context.CancelFunc) error
		want  error
	}{
		"stopped":          {func(stop context.CancelFunc) error { stop(); return nil }, nil},
		"ready that fails": {func(context.CancelFunc) error { return failure }, failure},
	}
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			ctx, stop := context.WithCancel(t.Context())
			defer stop()
			var address string
			err := n.serve(ctx, func(a string) error {
				address = a
				for running() < 4 { // all loops have begun, and are found
					runtime.Gosched()
				}
				return c.ready(stop)
			})
			if !errors.Is(err, c.want) {
				t.Errorf("serve returned %v, want %v", err, c.want)
			}
			if n := running(); n > 0 {
				t.Errorf("%d loops still run", n)
			}
			conn, err := net.DialTimeout("tcp", address, time.Second)
			if err == nil {
				_ = conn.Close()
			}
			if !errors.Is(err, syscall.ECONNREFUSED) {
				t.Errorf("after serve: connect to the listener: %v", err)
			}
		})
	}
}

func TestWaitFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var tasks sync.WaitGroup
		ended := false
		tasks.Go(func() {
			<-time.After(3 * time.Second)
			ended = true
		})
		if err := waitFor(&tasks, time.Minute); err != nil || !ended {
			t.Errorf("the task has ended: %v, %v", ended, err)
		}
		release := make(chan struct{})
		tasks.Go(func() { <-release })
		if err := waitFor(&tasks, time.Minute); err == nil {
			t.Error("a task that does not end is not reported")
		}
		close(release)
	})
}
