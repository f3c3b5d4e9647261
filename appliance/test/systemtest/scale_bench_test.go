//go:build !race

package systemtest

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"cryptoserve/cluster"
	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/format/seal"
	"cryptoserve/engine/material/derive"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/sensitive"
	"cryptoserve/hsm"
	"cryptoserve/softhsm"
)

// Sizes of the large state.
const (
	scaleApplications = 100_000
	scaleContexts     = 10_000
	scalePolicies     = 100
)

// BenchmarkScale compares the encryption throughput of a node with 100,000 applications, 10,000 contexts and 100
// policies against a default development node, in interleaved runs. It also reports the large node's startup time and
// memory use.
func BenchmarkScale(b *testing.B) {
	small, large := filepath.Join(b.TempDir(), "small"), filepath.Join(b.TempDir(), "large")
	for _, dir := range []string{small, large} {
		dev(b, dir, "--audit", "relaxed").stop()
	}
	withLog(b, large, func(node *cluster.Node, tenant string) { fillState(b, node, tenant) })
	begun := time.Now()
	big := dev(b, large, "--audit", "relaxed")
	started := time.Since(begun)
	few := dev(b, small, "--audit", "relaxed")
	compareEncryptions(b, few, big)
	b.ReportMetric(started.Seconds(), "start-s")
}

// compareEncryptions reports the rate of a large node in relation to that of a small one, and the memory of both.
func compareEncryptions(b *testing.B, few, big *daemon) {
	b.Helper()
	for _, d := range []*daemon{few, big} { // warm the key caches
		encrypting(b, d, time.Second)
	}
	var ratios []float64
	for b.Loop() {
		one := encrypting(b, few, 2*time.Second)
		many := encrypting(b, big, 2*time.Second)
		again := encrypting(b, few, 2*time.Second)
		ratios = append(ratios, float64(many)/(float64(one+again)/2))
	}
	sum := 0.0
	for _, r := range ratios {
		sum += r
	}
	b.ReportMetric(sum/float64(len(ratios)), "ratio")
	b.ReportMetric(big.memory("VmRSS"), "MiB")
	b.ReportMetric(few.memory("VmRSS"), "MiB-small")
}

// BenchmarkStart repeatedly starts an unattended node with 10,000 keys. It reports the longest and shortest time to
// readiness and the minimum CPU time, which is less sensitive to other load on the host.
func BenchmarkStart(b *testing.B) {
	dir := filepath.Join(b.TempDir(), "keys")
	dev(b, dir).stop()
	withLog(b, dir, func(node *cluster.Node, tenant string) { fillContexts(b, node, tenant) })
	var took, worked []float64
	for b.Loop() {
		begun := time.Now()
		d := start(b, dir, "serve", "--config", filepath.Join(dir, "config.yaml"))
		took = append(took, time.Since(begun).Seconds())
		worked = append(worked, cpuTime(b, d.cmd.Process.Pid).Seconds())
		d.stop()
	}
	b.ReportMetric(slices.Min(worked), "processor-s")
	b.ReportMetric(slices.Max(took), "longest-s")
	b.ReportMetric(slices.Min(took), "shortest-s")
}

// BenchmarkScrape scrapes a node with 10,000 keys over one connection and reports the node's CPU time per scrape.
func BenchmarkScrape(b *testing.B) {
	dir := filepath.Join(b.TempDir(), "keys")
	dev(b, dir).stop()
	withLog(b, dir, func(node *cluster.Node, tenant string) { fillContexts(b, node, tenant) })
	file := filepath.Join(dir, "config.yaml")
	config, err := os.ReadFile(file)
	must(b, err)
	must(b, os.WriteFile(file, append(config, "metrics: {listen: 127.0.0.1:0}\n"...), 0o600))
	d := start(b, dir, "serve", "--config", file)
	url, transport := d.metricsURL(), d.transport()
	defer transport.CloseIdleConnections()
	scrape := func() {
		a, err := (&http.Client{Transport: transport}).Get(url)
		must(b, err)
		_, err = io.Copy(io.Discard, a.Body)
		must(b, errors.Join(err, a.Body.Close()))
		if a.StatusCode != http.StatusOK {
			b.Fatalf("got status %s, want 200", a.Status)
		}
	}
	scrape() // counts the keys; the count is cached for a minute
	before := cpuTime(b, d.cmd.Process.Pid)
	for b.Loop() {
		scrape()
	}
	b.ReportMetric((cpuTime(b, d.cmd.Process.Pid)-before).Seconds()*1e3/float64(b.N), "processor-ms")
}

// cpuTime returns the CPU time of a process and its children.
func cpuTime(b testing.TB, pid int) time.Duration {
	b.Helper()
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	must(b, err)
	_, after, _ := strings.Cut(string(stat), ") ")
	used := time.Duration(0)
	for _, field := range strings.Fields(after)[11:13] { // utime and stime of proc(5), in hundredths of a second
		ticks, err := strconv.Atoi(field)
		must(b, err)
		used += time.Duration(ticks) * 10 * time.Millisecond
	}
	children, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/children", pid))
	must(b, err)
	for _, list := range children {
		text, err := os.ReadFile(list)
		must(b, err)
		for child := range strings.FieldsSeq(string(text)) {
			n, err := strconv.Atoi(child)
			must(b, err)
			used += cpuTime(b, n)
		}
	}
	return used
}

// encrypting counts the encryptions of 32 bytes in a context under the load of 16 connections.
func encrypting(b *testing.B, d *daemon, how time.Duration) int {
	b.Helper()
	transport := d.transport()
	transport.MaxIdleConnsPerHost = 16
	defer transport.CloseIdleConnections()
	client := &http.Client{Transport: transport}
	token := d.file("app.token")
	end := time.Now().Add(how)
	counts := make([]int, 16)
	var all sync.WaitGroup
	for i := range counts {
		all.Go(func() {
			for time.Now().Before(end) {
				if _, err := encryptOnce(client, d.url, token, strings.Repeat("p", 32), nil); err != nil {
					b.Error(err)
					return
				}
				counts[i]++
			}
		})
	}
	all.Wait()
	total := 0
	for _, n := range counts {
		total += n
	}
	return total
}

// withLog opens the Raft log of a stopped node so that fill can propose commands directly.
func withLog(b *testing.B, dir string, fill func(node *cluster.Node, tenant string)) {
	b.Helper()
	ctx := b.Context()
	var id struct {
		ClusterID string `json:"cluster_id"`
		NodeID    string `json:"node_id"`
	}
	raw, err := os.ReadFile(filepath.Join(dir, "node.json"))
	must(b, err)
	must(b, json.Unmarshal(raw, &id))
	store, err := softhsm.Open(filepath.Join(dir, "token"))
	must(b, err)
	library, err := softhsm.Library()
	must(b, err)
	pin, err := os.ReadFile(filepath.Join(dir, "token.pin"))
	must(b, err)
	token, err := hsm.Open(ctx, hsm.Config{
		Module: library, Env: store.Env(), TokenLabel: "cryptoserve",
		PIN: sensitive.Copy([]byte(strings.TrimSpace(string(pin)))),
	})
	must(b, err)
	defer func() { must(b, token.Close(ctx)) }()
	must(b, token.Load(ctx))
	key, err := derive.Key(ctx, token, 1, derive.Storage, id.ClusterID)
	must(b, err)
	node, err := cluster.Open(ctx, cluster.Config{Dir: filepath.Join(dir, "raft"), NodeID: id.NodeID, ClusterID: id.ClusterID, StorageKey: key})
	must(b, err)
	defer func() { must(b, node.Close()) }()
	fill(node, node.View().Tenants()[0].ID)
}

// fillContexts creates contexts, each with a key.
func fillContexts(b *testing.B, node *cluster.Node, tenant string) {
	b.Helper()
	ctx, now := b.Context(), time.Now().UnixMilli()
	proposeAll(ctx, b, node, scaleContexts, func(i int) command.Command {
		name := fmt.Sprintf("context-%05d", i)
		v := keys.Version{
			ID: keys.NewID(name, number(i)), Tenant: tenant, Context: name, Number: 1, State: keys.Active, Algorithm: algs.AES256GCM,
			Bits: keys.DEKBits, Salt: make([]byte, keys.SaltBytes), CreatedAt: now,
		}
		return command.CreateContext{Version: v, Context: entity.Context{
			Tenant: tenant, Name: name, Algorithm: algs.AES256GCM, Format: 4, Derivation: entity.Salted, Status: entity.Enabled,
			ActiveKey: v.ID, Versions: 1, CreatedAt: now,
		}}
	})
}

// fillState creates the large state.
func fillState(b *testing.B, node *cluster.Node, tenant string) {
	b.Helper()
	fillContexts(b, node, tenant)
	ctx, now := b.Context(), time.Now().UnixMilli()
	public, _, err := ed25519.GenerateKey(nil)
	must(b, err)
	there := len(node.View().Tenant(tenant).Applications()) // dev made one, and a tenant may have scaleApplications in all
	proposeAll(ctx, b, node, scaleApplications-there, func(i int) command.Command {
		return command.CreateApplication{Application: entity.Application{
			ID: fmt.Sprintf("app_bench_%016x", i), Tenant: tenant, Name: fmt.Sprintf("bench %d", i), Team: "bench", Environment: "production",
			Status: entity.Enabled, KeyID: fmt.Sprintf("appkey_%016x", i), PublicKey: public, SealedKey: make([]byte, 61), CreatedAt: now,
			Grants: []entity.Grant{{Context: fmt.Sprintf("context-%05d", i%scaleContexts), Encrypt: true, Decrypt: true}},
		}}
	})
	proposeAll(ctx, b, node, scalePolicies, func(i int) command.Command {
		return command.PutPolicy{Create: true, Policy: entity.Policy{
			Tenant: tenant, Name: fmt.Sprintf("policy-%03d", i), Status: entity.Enabled, CreatedAt: now, UpdatedAt: now,
			Expression: fmt.Sprintf("context.sensitivity != 'critical' || algorithm.key_bits >= 256 && identity.team != 'team-%d'", i),
		}}
	})
}

func number(i int) (b [8]byte) {
	copy(b[:], fmt.Sprintf("%08d", i))
	return b
}

// proposeAll proposes n commands from many goroutines, so that the log takes them in batches.
func proposeAll(ctx context.Context, b *testing.B, node *cluster.Node, n int, make func(int) command.Command) {
	b.Helper()
	next := func() func() int {
		var mu sync.Mutex
		i := -1
		return func() int {
			mu.Lock()
			defer mu.Unlock()
			i++
			return i
		}
	}()
	var all sync.WaitGroup
	for range 256 {
		all.Go(func() {
			for i := next(); i < n; i = next() {
				if _, err := node.Propose(ctx, make(i)); err != nil {
					b.Error(err)
					return
				}
			}
		})
	}
	all.Wait()
}

func must(b testing.TB, err error) {
	b.Helper()
	if err != nil {
		b.Fatal(err)
	}
}

// scaleImported is the number of imported key pairs in BenchmarkImported.
const scaleImported = 1_000_000

// BenchmarkImported compares the encryption throughput of a node with a million imported key pairs against a node with
// none, in interleaved runs. It also reports startup time and memory use.
func BenchmarkImported(b *testing.B) {
	small, large := filepath.Join(b.TempDir(), "small"), filepath.Join(b.TempDir(), "large")
	for _, dir := range []string{small, large} {
		dev(b, dir, "--audit", "relaxed").stop()
	}
	withLog(b, large, func(node *cluster.Node, tenant string) { fillImported(b, node, tenant) })
	begun := time.Now()
	big := dev(b, large, "--audit", "relaxed")
	started := time.Since(begun)
	few := dev(b, small, "--audit", "relaxed")
	compareEncryptions(b, few, big)
	b.ReportMetric(started.Seconds(), "start-s")
}

// fillImported imports dummy key pairs in batches of the same size as the CLI uses.
func fillImported(b *testing.B, node *cluster.Node, tenant string) {
	b.Helper()
	const each = 75 // more do not fit into an entry
	contexts := node.View().Tenant(tenant).Contexts()
	begin := statetest.HSMImport(tenant, statetest.ImportHSM, 1, 100)
	first := command.ImportLegacy{Tenant: tenant, Import: statetest.ImportHSM, Masters: []keys.LegacyMaster{statetest.NewMaster(tenant, 1)}}
	for _, c := range []command.Command{begin, first} {
		out, err := node.Propose(b.Context(), c)
		if err != nil || out.Refused != 0 {
			b.Fatalf("Propose: got %+v, %v, want the command accepted", out, err)
		}
	}
	proposeAll(b.Context(), b, node, scaleImported/each, func(i int) command.Command {
		c := command.ImportLegacy{Tenant: tenant}
		for range each {
			id, sealed := make([]byte, 8), make([]byte, 3168+seal.Overhead) // ML-KEM-1024, expanded
			_, _ = rand.Read(id)
			_, _ = rand.Read(sealed)
			sealed[0] = 1 // the sealed format version
			name := contexts[i%len(contexts)].Name
			c.Keys = append(c.Keys, keys.LegacyKey{
				Tenant: tenant, KeyID: keys.NewID(name, [8]byte(id)), Context: name, Master: 1, Number: 1, State: keys.Deactivated, CreatedAt: 5,
				Algorithm: algs.AES256GCMMLKEM1024, Sealed: sealed,
			})
		}
		return c
	})
	if n := node.View().CountLegacyKeys(); n < scaleImported-each {
		b.Fatalf("there are %d", n)
	}
	must(b, node.Snapshot()) // the node would do this automatically after a few minutes
}
