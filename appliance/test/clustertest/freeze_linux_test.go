//go:build availability

package clustertest

import (
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"
	"time"

	apiclient "cryptoserve/api/client"
	"cryptoserve/api/wire"
)

// watchdogTimeout is WatchdogSec in the package's systemd unit.
const watchdogTimeout = 30 * time.Second

// testFrozenDisks freezes the disks of each node in turn, under load. The nodes have no PIN file, so any restart, be it
// by the node or by systemd's watchdog, would leave one sealed.
func testFrozenDisks(t *testing.T) {
	ctx := t.Context()
	c := prepareInstalledCluster(t, mountVolumes)
	c.start(t)

	pings := map[*Node]<-chan struct{}{}
	for _, n := range c.nodes {
		pings[n] = listenAsWatchdog(t, n)
		restartAttended(t, n)
		noError(t, c.awaitHealthy(ctx, len(c.nodes)))
	}

	key, err := c.NewKey(ctx, c.nodes[0])
	noError(t, err)
	r := &rollingChange{T: t, realCluster: c, key: key, right: createGrants(t, c, 1)[0]}
	endLoad := r.load("frozen disks")
	defer endLoad()

	for _, duration := range []time.Duration{2 * time.Second, 10 * time.Second, time.Minute} {
		leader, err := c.Leader(ctx)
		noError(t, err)

		for _, n := range append([]*Node{leader}, without(c.nodes, leader)...) {
			states := freezeAndWatch(t, c, n, pings[n], duration)
			t.Logf("%s, frozen for %v, reported %q", n.Name, duration, states)

			noError(t, c.awaitHealthy(ctx, len(c.nodes)))
			r.requireServing()
			noError(t, forEach(c.nodes, neverExited))
		}
	}
}

// freezeAndWatch requires signs of life from a node for as long as its disks are frozen. It returns the sequence of its
// readiness statuses and states.
func freezeAndWatch(t *testing.T, c *realCluster, n *Node, pings <-chan struct{}, duration time.Duration) []string {
	ctx := t.Context()
	frozen := freeze(bothDisks, n)
	defer func() { noError(t, frozen.undo(ctx)) }()
	noError(t, frozen.inject())

	var states []string
	for end := time.Now().Add(duration); time.Now().Before(end); {
		select {
		case <-pings:
		case <-time.After(watchdogTimeout):
			t.Fatalf("%s stopped feeding the watchdog, after %q", n.Name, states)
		}

		ready := c.send(ctx, n, http.MethodGet, "/health/ready", "", nil)
		noError(t, ready.Err)

		var state wire.State
		reply := c.send(ctx, n, http.MethodGet, "/health/state", "", nil)
		noError(t, reply.Err)
		noError(t, json.Unmarshal(reply.Body, &state))
		if state.State == "" || state.State == wire.StateSealed {
			t.Fatalf("%s: got %s, want the state of an unsealed node", n.Name, reply.Body)
		}

		states = append(states, fmt.Sprint(ready.Status, " ", state.State))
	}
	return slices.Compact(states)
}

// listenAsWatchdog stands in for systemd from the node's next start on, and asks for four pings per second. The channel
// delivers only pings that arrive while a receiver waits.
func listenAsWatchdog(t *testing.T, n *Node) <-chan struct{} {
	path := filepath.Join(t.TempDir(), "notify")
	socket, err := net.ListenPacket("unixgram", path)
	noError(t, err)
	t.Cleanup(func() { socket.Close() })
	n.Process.SetEnv("NOTIFY_SOCKET="+path, "WATCHDOG_USEC=750000")

	pings := make(chan struct{})
	go func() {
		message := make([]byte, 4096)
		for {
			size, _, err := socket.ReadFrom(message)
			if err != nil {
				return
			}
			if string(message[:size]) != "WATCHDOG=1" {
				continue
			}

			select {
			case pings <- struct{}{}:
			default:
			}
		}
	}()
	return pings
}

// restartAttended restarts a node without its PIN file, and unseals it as an operator does.
func restartAttended(t *testing.T, n *Node) {
	ctx := t.Context()
	noError(t, n.Process.Stop(ctx))

	files := &daemonCluster{dir: n.DataDir}
	config := regexp.MustCompile(` pin_file: .*`).ReplaceAllString(files.read(t, "config.yaml"), ` pin_file: ""`)
	path := filepath.Join(t.TempDir(), "config.yaml")
	noError(t, os.WriteFile(path, []byte(config), 0o600))
	n.Process.SetArgs("serve", "--config", path)
	noError(t, n.Process.Launch())

	var access wire.SetupAccess
	noError(t, eventually(ctx, func() error {
		noError(t, json.Unmarshal([]byte(files.read(t, "setup.json")), &access))
		if access.State != wire.StateSealed || access.PIN {
			return errors.New("the node does not wait for its PIN")
		}
		return nil
	}))

	operator, err := apiclient.New(apiclient.Config{
		Server: access.Server, CA: []byte(access.Certificate), Token: apiclient.StaticToken(access.Code),
	})
	noError(t, err)
	defer operator.CloseIdleConnections()
	noError(t, operator.Unseal(ctx, wire.UnsealRequest{PIN: files.read(t, "token.pin")}))
}
