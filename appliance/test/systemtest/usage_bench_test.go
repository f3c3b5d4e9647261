//go:build availability && !race

package systemtest

import (
	"flag"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"cryptoserve/api/wire"
	"cryptoserve/engine/audit"
	"cryptoserve/tools/dev/testenv"
)

var (
	usageRecords = flag.Int("usage-records", 20_000_000, "audit records of all three nodes, for -usage")
	usageKeys    = flag.Int("usage-keys", 1, "keys in use, for -usage")
)

func init() { testenv.SelectFlag("usage", TestUsageOfAMonth) }

// TestUsageOfAMonth reports what it costs to find a caller that decrypted once, 29 days ago, inside a batch.
func TestUsageOfAMonth(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "node-1")
	first := start(t, dir, memberArgs(t, dir)...)
	owner := first.retrying(first.file("owner.token"))
	nodes := []*daemon{first, joinNode(t, owner, "node-2"), joinNode(t, owner, "node-3")}
	awaitVoters := func() {
		waitFor(t, "three healthy voters", func() bool {
			return requestOK[wire.Cluster](nodes[0].retrying(owner.token), http.MethodGet, "/api/v1/cluster", nil).Healthy == len(nodes)
		})
	}

	rotated := requestOK[wire.RotateResponse](owner, http.MethodPost, "/api/v1/contexts/default/rotate", nil)
	quiet := postCreated[wire.IssuedApplication](owner, "/api/v1/applications", map[string]any{"name": "month-end"})
	tenant := requestOK[wire.AuditResponse](owner, http.MethodGet, "/api/v1/audit?action=context.rotate", nil).Records[0].Tenant

	for i, n := range nodes {
		awaitVoters()
		month := generatedMonth{tenant: tenant, keys: rotated, records: *usageRecords / len(nodes)}
		if i == len(nodes)-1 {
			month.quiet = quiet.Application.ID
		}

		id := requestOK[wire.Cluster](n.retrying(owner.token), http.MethodGet, "/api/v1/cluster", nil).Node
		n.stop()
		month.write(t, n.dir, id)
		nodes[i] = startMemberAgain(t, n)
	}
	awaitVoters()
	awaitIndexes(t, nodes)

	b := browse(t, nodes[0], owner.token)
	page := func(path string) func() string {
		return func() string {
			_, text := b.open("/console/"+path, nil)
			return text
		}
	}
	measureAnswer(t, nodes, "context page", page("contexts/default"))
	measureAnswer(t, nodes, "destruction preview", page("do/destroy-version/"+rotated.Previous))

	for _, filter := range []string{"--key-id=" + rotated.Previous, "--resource=context:default"} {
		cli := ownerCLI(t, nodes[0], "audit", "usage", "--days=30", filter)
		measureAnswer(t, nodes, "CLI "+filter, func() string {
			out, _ := cli.CombinedOutput()
			return string(out)
		})
		t.Logf("the CLI itself: %v of CPU time", cli.ProcessState.UserTime()+cli.ProcessState.SystemTime())
	}
}

// generatedMonth is the audit log of one node, in which five applications decrypt all the time.
type generatedMonth struct {
	tenant, quiet string
	keys          wire.RotateResponse
	records       int
}

func (m generatedMonth) write(t *testing.T, dir, node string) {
	log, err := audit.Open(audit.Config{Dir: filepath.Join(dir, "audit"), Node: node, Durability: audit.Relaxed, Tallies: true, Unmarked: true})
	must(t, err)

	const days = 30
	began := time.Now().AddDate(0, 0, -days)
	step := days * 24 * time.Hour / time.Duration(m.records)
	for i := range m.records {
		r := audit.Record{
			Time: began.Add(time.Duration(i) * step), RequestID: fmt.Sprintf("%032x", i), Tenant: m.tenant,
			Subject: fmt.Sprintf("app_%016x", i%5), Kind: "application", Source: "10.0.0.1:40000", Action: "crypto.decrypt",
			Context: "default", KeyID: m.keys.Previous, Algorithm: "AES-256-GCM", In: 250, Out: 32, Result: audit.Success,
		}

		key := uint64(i % *usageKeys)
		if m.quiet != "" && i == m.records/days {
			r.Subject, r.Action, r.KeyID = m.quiet, "crypto.decrypt-batch", m.keys.KeyID
			r.Items = []audit.Item{{}, {KeyID: m.keys.Previous}, {}}
		} else if key > 0 {
			r.Context = fmt.Sprint("person-", key)
			r.KeyID = fmt.Sprintf("key_%s_%016x", r.Context, key*0x9e3779b97f4a7c15)
		}

		if _, err := log.Append(&r); err != nil {
			t.Fatal(err)
		}
	}
	must(t, log.Close())
}

func awaitIndexes(t *testing.T, nodes []*daemon) {
	for _, n := range nodes {
		for ; ; time.Sleep(time.Second) {
			segments, _ := filepath.Glob(filepath.Join(n.dir, "audit", "audit-0*.log*"))
			indexes, _ := filepath.Glob(filepath.Join(n.dir, "audit", "*.index"))
			if len(indexes) < len(segments)-1 {
				continue
			}

			index, err := os.Stat(indexes[len(indexes)/2])
			must(t, err)
			t.Logf("%d segments, an index of %d KiB, and a peak of %.0f MiB", len(segments), index.Size()>>10, n.memory("VmHWM"))
			break
		}
	}
}

// measureAnswer reports the CPU time of all nodes during one request, and the sum of their growth in memory.
func measureAnswer(t *testing.T, nodes []*daemon, name string, ask func() string) {
	var cpu time.Duration
	var memory float64
	for _, n := range nodes {
		must(t, os.WriteFile(fmt.Sprintf("/proc/%d/clear_refs", n.cmd.Process.Pid), []byte("5"), 0)) // resets VmHWM
		cpu -= cpuTime(t, n.cmd.Process.Pid)
		memory -= n.memory("VmRSS")
	}

	answer := ask()
	for _, n := range nodes {
		cpu += cpuTime(t, n.cmd.Process.Pid)
		memory += n.memory("VmHWM")
	}

	t.Logf("%s: %v of CPU time, %.1f MiB", name, cpu, memory)
	if !strings.Contains(answer, "month-end") || strings.Contains(answer, "may be incomplete") {
		t.Errorf("%s omits the caller or is incomplete: %s", name, answer)
	}
}
