//go:build e2e

package browsertest

import (
	"encoding/json"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"cryptoserve/api/wire"
	"cryptoserve/appliance/test/programs"
)

// host has its own data directory, PKCS#11 token and installed binary.
type host struct {
	name, dir, program string
	api, peer          string // addresses
	process            *programs.Process
	log                programs.Buffer // of all its processes
}

func (h *host) url() string             { return "https://" + h.api }
func (h *host) file(name string) string { return filepath.Join(h.dir, name) }

// restarts returns how often the node has restarted at an operator's request.
func (h *host) restarts() int {
	return strings.Count(h.log.String(), "restarting into installed version")
}

// fleet does the work that needs a shell on a host. Its hosts are node-1 to node-3, the standby node-4, and later ones.
type fleet struct {
	*site

	root    *testing.T // outlives the subtest in site.t
	program string     // is installed on new hosts
	hosts   []*host
}

// newFleet starts three voters and a standby. An empty program means the current build.
func newFleet(t *testing.T, program string) *fleet {
	t.Helper()
	return startFleet(t, program, [][]string{nil, nil, {"--standby"}})
}

// startFleet starts one node, and joins another for each list of flags.
func startFleet(t *testing.T, program string, joins [][]string) *fleet {
	t.Helper()
	f := &fleet{site: emptySite(t), root: t, program: program}
	if program == "" {
		f.program = filepath.Join(f.bin, "cryptoserved")
	}
	f.must(os.Mkdir(f.dir, 0o700))
	first, config := f.newHost(), filepath.Join(f.dir, "initial.yaml")
	f.must(os.WriteFile(config, fmt.Appendf(nil, "version: 1\nnames: [127.0.0.1, localhost]\n"+
		"backup: {targets: [{name: shared, directory: %s}]}\n", t.TempDir()), 0o600))
	f.launch(first, "dev", "--dir", first.dir, "--listen", first.api, "--cluster", first.peer, "--name", first.name,
		"--config", config)
	f.awaitLine(first, "ready ")
	f.stop(first, syscall.SIGTERM)
	f.serve(first)
	f.awaitLine(first, "ready ")
	for _, flags := range joins {
		code := f.submatch(`(csj1_[\w-]+)`, f.cli("cluster", "invite"))
		h, request, fingerprint := f.requestJoin(code, flags...)
		f.cli("cluster", "approve", request, fingerprint)
		f.finishJoin(h)
	}
	f.awaitHealthy(len(f.hosts))
	return f
}

// newHost returns an empty host. The first one uses the addresses and the directory that site.runCLI expects.
func (f *fleet) newHost() *host {
	f.t.Helper()
	number := fmt.Sprint(len(f.hosts) + 1)
	h := &host{
		name: "node-" + number, dir: filepath.Join(f.dir, number), program: filepath.Join(f.dir, "cryptoserved-"+number),
		api: f.address(len(f.hosts)), peer: programs.FreeAddress(f.t),
	}
	f.install(h, f.program)
	f.hosts = append(f.hosts, h)
	f.root.Cleanup(func() {
		if log := h.log.String(); f.root.Failed() {
			f.root.Logf("the end of %s's log:\n%s", h.name, log[max(0, len(log)-8<<10):])
		}
	})
	return h
}

// install replaces a host's binary, as a package does.
func (f *fleet) install(h *host, program string) {
	f.t.Helper()
	f.run("install", program, h.program+".new")
	f.must(os.Rename(h.program+".new", h.program))
}

func (f *fleet) run(program string, args ...string) {
	f.t.Helper()
	if out, err := exec.CommandContext(f.t.Context(), program, args...).CombinedOutput(); err != nil {
		f.t.Fatalf("%s %q: %v\n%s", program, args, err, out)
	}
}

// cli runs the CLI as the owner.
func (f *fleet) cli(args ...string) string {
	f.t.Helper()
	return f.runCLI(f.owner(), "", append(args, "--server", f.urls())...)
}

func (f *fleet) urls() string {
	var urls []string
	for _, h := range f.hosts {
		urls = append(urls, h.url())
	}
	return strings.Join(urls, ",")
}

func (f *fleet) launch(h *host, args ...string) {
	f.t.Helper()
	c := exec.Command(h.program, args...)
	c.Stdout, c.Stderr = programs.ToLines(), &h.log
	h.process = programs.StartUntilCleanup(f.root, c, syscall.SIGKILL)
}

func (f *fleet) serve(h *host) { f.launch(h, "serve", "--config", h.file("config.yaml")) }

func (f *fleet) stop(h *host, signal syscall.Signal) { f.must(h.process.Stop(signal)) }

func (f *fleet) awaitLine(h *host, prefix string) string {
	f.t.Helper()
	rest, err := h.process.AwaitLine(stepTimeout, prefix)
	if err != nil {
		f.t.Fatalf("%s: %v\n%s", h.name, err, &h.log)
	}
	return strings.TrimSpace(rest)
}

// requestJoin runs the join command on a new host. A copy of the first token saves generating an RSA wrapping key.
func (f *fleet) requestJoin(code string, flags ...string) (h *host, request, fingerprint string) {
	f.t.Helper()
	first, h := f.hosts[0], f.newHost()
	f.must(os.Mkdir(h.dir, 0o700))
	f.run("cp", "-r", first.file("token"), first.file("token.pin"), first.file("token.so-pin"), h.dir)
	own := strings.NewReplacer(first.dir, h.dir, first.api, h.api, first.peer, h.peer, first.name, h.name)
	config := own.Replace(string(f.read(first.file("config.yaml"))))
	f.must(os.WriteFile(h.file("config.yaml"), []byte(config), 0o600))
	f.launch(h, append([]string{"join", "--config", h.file("config.yaml"), "--method", "preloaded", code}, flags...)...)
	return h, f.awaitLine(h, "join "), f.awaitLine(h, "fingerprint ")
}

func (f *fleet) finishJoin(h *host) {
	f.t.Helper()
	f.awaitLine(h, "joined")
	f.must(h.process.Wait())
	f.serve(h)
	until(f.t, "the API of "+h.name, func() bool {
		conn, err := net.Dial("tcp", h.api)
		return err == nil && conn.Close() == nil
	})
}

func (f *fleet) read(path string) []byte {
	f.t.Helper()
	content, err := os.ReadFile(path)
	f.must(err)
	return content
}

func (f *fleet) status() (c wire.Cluster) {
	f.t.Helper()
	f.must(json.Unmarshal([]byte(f.cli("cluster", "status", "--output", "json")), &c))
	return c
}

// awaitHealthy waits until so many members are healthy, and have applied the writes from before the call.
func (f *fleet) awaitHealthy(want int) {
	f.t.Helper()
	var applied uint64
	for _, m := range f.status().Members {
		if m.Now != nil {
			applied = max(applied, m.Now.Applied)
		}
	}
	until(f.t, fmt.Sprint(want, " healthy members"), func() bool {
		healthy := 0
		for _, m := range f.status().Members {
			if n := m.Now; n != nil && n.Healthy && n.Applied >= applied && n.Voter != m.Standby {
				healthy++
			}
		}
		return healthy == want
	})
}
