//go:build !race

package systemtest

import (
	"crypto/ed25519"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"cryptoserve/cluster"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

const (
	manyRecords = 50_000 // of each kind
	wholeLists  = 8      // concurrent requests
)

// BenchmarkPages lists 50,000 applications, users and keys of one tenant in pages of 1,000 and reports the slowest page
// of each. It then reports the relative encryption throughput while eight clients request unpaginated lists.
func BenchmarkPages(b *testing.B) {
	dir := filepath.Join(b.TempDir(), "many")
	dev(b, dir, "--audit", "relaxed").stop()
	withLog(b, dir, func(node *cluster.Node, tenant string) { fillLists(b, node, tenant) })
	d := dev(b, dir, "--audit", "relaxed")
	client := &http.Client{Transport: d.transport()}
	slowest := map[string]time.Duration{}
	ratio, loops := 0.0, 0
	for b.Loop() {
		for _, list := range []string{"applications", "users", "keys"} {
			slowest[list] = max(slowest[list], slowestPage(b, client, d, list))
		}
		alone := encrypting(b, d, 2*time.Second)
		stop := make(chan struct{})
		var all sync.WaitGroup
		for range wholeLists {
			all.Go(func() {
				for {
					select {
					case <-stop:
						return
					default:
						read(b, client, d, "/api/v1/applications", io.Discard)
					}
				}
			})
		}
		ratio += float64(encrypting(b, d, 2*time.Second)) / float64(alone)
		loops++
		close(stop)
		all.Wait()
	}
	for list, took := range slowest {
		b.ReportMetric(float64(took.Microseconds())/1000, list+"-ms")
	}
	b.ReportMetric(ratio/float64(loops), "ratio")
}

// slowestPage reads every page of a list and returns the longest response time.
func slowestPage(b *testing.B, client *http.Client, d *daemon, list string) time.Duration {
	b.Helper()
	var slowest time.Duration
	after, n := "", 0
	for {
		var answer map[string]json.RawMessage
		begun := time.Now()
		reader, writer := io.Pipe()
		go func() {
			read(b, client, d, "/api/v1/"+list+"?"+url.Values{"limit": {"1000"}, "after": {after}}.Encode(), writer)
			_ = writer.Close()
		}()
		text, err := io.ReadAll(reader)
		must(b, err)
		slowest = max(slowest, time.Since(begun))
		must(b, json.Unmarshal(text, &answer))
		var items []json.RawMessage
		must(b, json.Unmarshal(answer[list], &items))
		if n += len(items); answer["next"] == nil {
			break
		}
		must(b, json.Unmarshal(answer["next"], &after))
	}
	if n < manyRecords {
		b.Fatalf("listed %d %s, want at least %d", n, list, manyRecords)
	}
	return slowest
}

// read copies an answer for the node's owner. A list whose turn did not come is none.
func read(b *testing.B, client *http.Client, d *daemon, path string, to io.Writer) {
	r, err := http.NewRequestWithContext(b.Context(), http.MethodGet, d.url+path, http.NoBody)
	if err != nil {
		b.Error(err)
		return
	}
	r.Header.Set("Authorization", "Bearer "+d.file("owner.token"))
	answer, err := client.Do(r)
	if err != nil {
		b.Error(err)
		return
	}
	defer answer.Body.Close()
	if answer.StatusCode != http.StatusOK && answer.StatusCode != http.StatusTooManyRequests {
		b.Errorf("%s: got status %s, want 200 or 429", path, answer.Status)
	}
	if _, err := io.Copy(to, answer.Body); err != nil {
		b.Error(err)
	}
}

func fillLists(b *testing.B, node *cluster.Node, tenant string) {
	b.Helper()
	ctx, now := b.Context(), time.Now().UnixMilli()
	public, _, err := ed25519.GenerateKey(nil)
	must(b, err)
	proposeAll(ctx, b, node, manyRecords, func(i int) command.Command {
		return command.CreateApplication{Application: entity.Application{
			ID: fmt.Sprintf("app_bench_%016x", i), Tenant: tenant, Name: fmt.Sprintf("bench %d", i), Team: "bench", Environment: "production",
			Status: entity.Enabled, KeyID: fmt.Sprintf("appkey_%016x", i), PublicKey: public, SealedKey: make([]byte, 61), CreatedAt: now,
			Grants: []entity.Grant{{Context: "user-pii", Encrypt: true, Decrypt: true}},
		}}
	})
	proposeAll(ctx, b, node, manyRecords, func(i int) command.Command {
		return command.CreateUser{User: entity.User{
			ID: fmt.Sprintf("user_%016x", i), Tenant: tenant, Name: fmt.Sprintf("bench-%d", i), Email: fmt.Sprintf("bench-%d@example.org", i),
			Roles: []entity.Role{entity.Viewer}, Status: entity.Enabled, CreatedAt: now,
		}}
	})
	proposeAll(ctx, b, node, manyRecords, func(i int) command.Command {
		name := fmt.Sprintf("bench-%05d", i)
		v := keys.Version{
			ID: keys.NewID("user-pii", number(i)), Tenant: tenant, Context: "user-pii", KeyName: name, Number: 1, State: keys.Active,
			Algorithm: algs.Ed25519, Public: public, Sealed: make([]byte, 93), CreatedAt: now,
		}
		return command.CreateKey{Version: v, NamedKey: keys.NamedKey{
			Tenant: tenant, Name: name, Context: "user-pii", Purpose: keys.PurposeSign, Algorithm: algs.Ed25519, Protection: keys.Host,
			ActiveKey: v.ID, Versions: 1, CreatedAt: now,
		}}
	})
}
