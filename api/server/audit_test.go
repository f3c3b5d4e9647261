package server_test

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"net/http"
	"slices"
	"strings"
	"testing"

	"golang.org/x/mod/sumdb/tlog"

	"cryptoserve/engine"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/audit/checkpoint"
	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/auditquery"
	"cryptoserve/tools/dev/testenv"
)

const (
	holdsPath = "/api/v1/audit/holds"
	setHold   = "POST " + holdsPath +
		` {"name":"case-17","reason":"r","from":"2026-01-01T00:00:00Z","to":"2026-01-01T00:00:01Z"}`
)

var (
	someReceipt = enginetest.NodeID + "/7/" + strings.Repeat("ab", 32)
	// auditedCalls writes audit records of two kinds.
	auditedCalls = []string{rotatePII, rotatePII, encryptHello, postCrypto + "batch/decrypt" + batchOfLast}
)

var auditOperations = map[string]operation{
	"searchAudit": {
		setup:   auditedCalls,
		request: "GET /api/v1/audit?context=user-pii&from=2026-01-01T00:00:00Z&limit=1&changes=true&missed=false",
		then: []string{
			"GET /api/v1/audit?changes=true&after=<.next>", "GET /api/v1/audit?action=crypto.decrypt-batch",
			"GET /api/v1/audit?context=user-pii&from=2026-01-02T00:00:00Z", "GET /api/v1/audit?receipt=" + someReceipt,
			"GET /api/v1/audit?object=context:user-pii&category=use&group_by=subject", "GET /api/v1/audit?object=key:none",
		},
		random: []string{"hash", "prev", "request_id", "synced"},
	},
	"auditUsage": {
		setup:   auditedCalls,
		request: "GET /api/v1/audit/usage?month=2026-01&limit=1",
		then:    []string{"GET /api/v1/audit/usage?after=<.next>", "GET /api/v1/audit/usage?month=2026-02"},
		random:  []string{"next"},
	},
	"auditLogs": {
		setup:   auditedCalls,
		request: "GET /api/v1/audit/logs?from=2026-01-01T00:00:00Z",
	},
	"auditAttestation": {
		setup:   auditedCalls,
		request: "GET /api/v1/audit/attestation?from=2026-01-01T00:00:00Z", random: []string{"record"},
	},
	"auditLines": {
		setup:   []string{encryptHello},
		request: "GET /api/v1/audit/lines?node=node_1&last=1", contains: []string{`"action":"crypto.encrypt"`},
	},
	"proveRecord": {request: "GET /api/v1/audit/proofs/" + someReceipt},
	"auditPolicy": {
		prepare: (*fixture).signAuditLogs, request: "GET /api/v1/audit/policy", contains: []string{"\nquorum "},
	},
	"auditFile": {request: "GET /api/v1/audit/files?node=node_1&path=tile/0/x001/234.p/5"},

	"listAuditHolds": {setup: []string{setHold}, request: "GET " + holdsPath},
	"setAuditHold":   {request: setHold, status: 201},
	"releaseAuditHold": {
		setup: []string{setHold}, request: "DELETE " + holdsPath + "/case-17", then: []string{"GET " + holdsPath},
	},
}

// signAuditLogs records a signed checkpoint for each member.
func (f *fixture) signAuditLogs() {
	for _, m := range f.State.View().Members() {
		log := entity.AuditLog{
			Node: m.ID, Origin: checkpoint.Origin(enginetest.ClusterID, m.ID), Size: 1, Root: [32]byte{1},
			At: enginetest.Start,
		}
		_, key, err := ed25519.GenerateKey(nil)
		f.Check(err)
		nodeKey, _ := f.NodeKey(m.ID)
		signer, err := checkpoint.NewSigner(log.Origin, key, nodeKey)
		f.Check(err)
		log.Checkpoint, err = signer.Sign(f.tb.Context(), tlog.Tree{N: log.Size, Hash: log.Root})
		f.Check(err)
		witness, err := checkpoint.NewCosigner(log.Origin+"/witness", key)
		f.Check(err)
		log.Keys, log.Witness = signer.Keys(), witness.Key()
		f.Apply(command.RecordCheckpoint{Log: log})
	}
}

// TestAuditLines checks that lines are returned unchanged, and not as one JSON value.
func TestAuditLines(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.mustRun(slices.Repeat([]string{encryptHello}, 4)...) // one line each
	const get = "GET /api/v1/audit/lines?"
	a := f.run(get + "node=node_1&after=1&last=3")
	lines := slices.Collect(bytes.Lines(a.body))
	if a.StatusCode != http.StatusOK || a.Header.Get("Content-Type") != "application/x-ndjson" || len(lines) != 2 {
		t.Fatalf("got %s, %s: %s, want 200 with 2 lines of application/x-ndjson",
			a.Status, a.Header.Get("Content-Type"), a.body)
	}
	if got, want := a.Header.Get("X-Content-Length"), a.Header.Get("Content-Length"); got != want || got == "" {
		t.Errorf("got X-Content-Length %q, want %q", got, want)
	}
	for i, line := range lines {
		if hash, err := audit.HashOf(line); err != nil || hash != f.Audit.Records()[i+1].Receipt.Hash {
			t.Errorf("line %d is not record %d: %s: %v", i, i+2, line, err)
		}
	}
	for _, query := range []string{"after=-1", "after=x", "last=99999999999999999999", "limit=3", "node=a&node=b"} {
		name, _, _ := strings.Cut(query, "=")
		if p := f.run(get + query).problem(t); p.Status != http.StatusBadRequest || len(p.Errors) != 1 ||
			p.Errors[0].Field != name {
			t.Errorf("%s: got %+v, want 400 for field %s", query, p, name)
		}
	}
}

// TestIncompleteAuditSearch simulates a node that times out. The response must report how far the search got and where
// to resume.
func TestIncompleteAuditSearch(t *testing.T) {
	t.Parallel()
	f := newUnstartedFixture(t, func(c *engine.Config) {
		c.Audit.Search = func(_ context.Context, _ *audit.Query, _ string, from map[string]uint64) []auditquery.NodeResult {
			result := auditquery.NodeResult{Node: "node_2", SearchResult: audit.SearchResult{Next: 5, Reached: c.Now()}}
			if len(from) > 0 {
				result.Problem = auditquery.ProblemBusy
			}
			return []auditquery.NodeResult{result}
		}
	})
	f.listen()
	for _, request := range []string{"GET /api/v1/audit", replayPolicy + "}"} {
		got := decodeResponse[map[string]any](t, f.run(request), http.StatusOK)
		if got["searched_to"] != "2026-01-01T00:00:00Z" || got["next"] == nil {
			t.Errorf("%s: got %v, want searched_to 2026-01-01T00:00:00Z and a next cursor", request, got)
		}
	}
}

func TestSignedLogs(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.signAuditLogs()
	const text = "text/plain; charset=utf-8"
	for id, mediaType := range map[string]string{"proveRecord": text, "auditPolicy": text, "auditFile": octetStream} {
		a := f.run(auditOperations[id].request)
		if a.StatusCode != http.StatusOK || a.Header.Get("Content-Type") != mediaType ||
			a.Header.Get("Audit-Receipt") == "" {
			t.Errorf("%s: got %s %v %q, want 200 with %s and an audit receipt", id, a.Status, a.Header, a.body, mediaType)
		}
	}
	if a := f.run("GET /api/v1/audit/files?node=node_1&limit=5"); a.StatusCode != http.StatusBadRequest {
		t.Errorf("a parameter that the route does not have: %s", a.Status)
	}
}

// TestCachedLogFileIsNotOverwritten checks that the cached checkpoint, which is shared between requests, is never
// reused as a response buffer.
func TestCachedLogFileIsNotOverwritten(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	f := newFixture(t)
	f.signAuditLogs()
	for range 100 { // cycle through the pooled response buffers
		f.mustRun("GET /api/v1/audit/files?node=node_1&path=checkpoint", "GET /api/v1/audit/policy",
			"GET /api/v1/policies")
		if string(cachedCheckpoint) != "checkpoint" {
			t.Fatalf("the file is now %q", cachedCheckpoint)
		}
	}
}
