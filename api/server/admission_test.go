package server_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"cryptoserve/engine/access/quota"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/applications"
	"cryptoserve/engine/service/secrets"
	"cryptoserve/engine/service/transit"
	"cryptoserve/tools/dev/testenv"
)

// refusal is a request that must be rejected before its expensive work starts.
type refusal struct {
	name, pattern string
	send          func() error
}

func refusals(s *site) []refusal {
	reader := s.newReader()
	if _, err := s.Engine.Secrets.CreateUnversionedStore(s.tb.Context(), s.Call(), "team/old"); err != nil {
		s.tb.Fatal(err)
	}
	limited := s.newCaller(enginetest.TenantID, applications.ApplicationSpec{
		Name: "limited", PrefixGrants: []entity.PrefixGrant{{Prefix: "own-", Encrypt: true, Manage: true, MaxKeys: 1}},
		SecretGrants: []entity.SecretGrant{{Store: "kv", Path: "own", Write: true}, {Store: "team/old", Path: "own", Write: true}},
	}, applications.KMIPEnrollment{})
	rest, vault, kmip := protocols["REST"], protocols["Vault"], protocols["KMIP"]
	s.allows(vault.create(s, limited, "own-first", false))
	s.allows(kmip.create(s, s.owner, "taken", false))
	s.allows(s.send(s.owner.session, "POST /api/v1/policies", `{"name":"taken","expression":"true","enforcement":"warn"}`))
	s.AddHostImport()
	http := func(token, request, body string) func() error {
		return func() error { return s.send(token, request, body) }
	}
	list := []refusal{
		{"REST/key name taken", "already exists", func() error { return rest.create(s, s.owner, "invoices", true) }},
		{"REST/user name taken", "already exists", http(s.owner.session, "POST /api/v1/users",
			`{"name":"bob","roles":["viewer"],"password":"`+userPassword+`"}`)},
		{"REST/policy name taken", "already exists", http(s.owner.session, "POST /api/v1/policies", `{"name":"taken","expression":"true","enforcement":"warn"}`)},
		{"REST/policy for unknown context", "does not exist", http(s.owner.session, "POST /api/v1/policies",
			`{"name":"new","expression":"true","enforcement":"warn","contexts":["unknown"]}`)},
		{"REST/import onto a native key", "not a transit key", http(s.owner.session,
			"POST /api/v1/key-imports/"+enginetest.HostImportID+"/transit",
			`{"name":"shared","type":"aes256-gcm96","versions":[{"version":1,"wrapped_key":"`+b64(strings.Repeat("k", 424))+`"}]}`)},
		{"REST/proof without role", errDenied, http(reader.session, "POST /api/v1/applications", `{"name":"new","proof":"not parsed"}`)},
		{"Vault/key quota", "as many keys as", func() error { return vault.create(s, limited, "own-second", true) }},
		{"Vault/large body for another key", errDenied, func() error { return vault.large(s, limited) }},
		{"Vault/large body for another secret", errDenied, http(limited.token, "POST /v1/kv/data/other", malformedBody)},
		{"Vault/large body for another version 1 secret", errDenied, http(limited.token, "POST /v1/team/old/other", malformedBody)},
		{"KMIP/name taken", "has this name", func() error { return kmip.create(s, s.owner, "taken", true) }},
	}
	for name, p := range protocols {
		list = append(list,
			refusal{name + "/RSA key without grant", errDenied, func() error { return p.create(s, reader, "new", true) }},
			refusal{name + "/large input without grant", errDenied, func() error { return p.large(s, reader) }})
	}
	slices.SortFunc(list, func(a, b refusal) int { return strings.Compare(a.name, b.name) })
	return list
}

// TestRefusalsPrecedeSlowWork fills the queue for slow work, so that a request that reaches it gets another error. A
// write that only the state machine rejects leaves a "started" record.
func TestRefusalsPrecedeSlowWork(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	s := newSite(t)
	list := refusals(s)
	s.fillSlowWork()
	for _, r := range list {
		started := s.Audit.Count(audit.Started)
		if s.rejects(r.send(), r.pattern); s.Audit.Count(audit.Started) != started {
			t.Errorf("%s: rejected only after its command was built", r.name)
		}
	}
}

func TestExpensiveOperationsAreQueued(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.AddHostImport()
	s.fillSlowWork()
	imported, wrapped := "POST /api/v1/key-imports/"+enginetest.HostImportID, b64(strings.Repeat("k", 424))
	for _, r := range [][2]string{
		{"POST /api/v1/keys", `{"name":"new","context":"shared","algorithm":"RSA-OAEP-4096"}`},
		{"POST /api/v1/keys", `{"name":"new","context":"shared","algorithm":"RSA-PSS-4096","protection":"hsm"}`},
		{"POST /api/v1/keys", `{"name":"new","context":"shared","algorithm":"SLH-DSA-SHA2-128s"}`},
		{"POST /api/v1/key-imports", `{"protection":"host"}`},
		{"POST /api/v1/key-imports", `{"protection":"hsm"}`},
		{imported, `{"name":"new","context":"shared","algorithm":"Ed25519","wrapped_key":"` + wrapped + `"}`},
		{imported + "/transit", `{"name":"new","type":"aes256-gcm96","versions":[{"version":1,"wrapped_key":"` + wrapped + `"}]}`},
		{"POST /api/v1/policies", `{"name":"new","expression":"true","enforcement":"warn"}`},
	} {
		s.rejects(s.send(s.owner.session, r[0], r[1]), errSlowWork)
	}
}

// TestKeyVersionQuota checks who may use the last tenth of the quota, and that the appliance is exempt.
func TestKeyVersionQuota(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	const quota, rotate = 2_000_000, "POST /v1/transit/keys/transit/rotate"
	leave := func(n int) { s.versions.Store(int64(quota - n - len(s.tenant().Versions()))) }
	leave(quota/10 + 1)
	s.allows(s.send(s.owner.token, rotate, ""))
	s.rejects(s.send(s.owner.token, rotate, ""), "the tenant has reached its quota of 1800000 key versions")
	s.rejects(s.send(s.owner.token, "POST /v1/transit/encrypt/new", `{"plaintext":""}`), "1800000 key versions")
	leave(1)
	s.allows(s.send(s.owner.session, "POST /api/v1/contexts/shared/rotate", ""))
	s.rejects(s.send(s.owner.session, "POST /api/v1/contexts/shared/rotate", ""), "2000000 key versions")
	s.rejects(s.send(s.owner.session, "POST /api/v1/contexts", `{"name":"new"}`), "2000000 key versions")
	_, err := s.Engine.Contexts.RotateContext(t.Context(), s.Call(), "shared")
	s.allows(err)
	s.allows(s.send(s.owner.token, "POST /v1/transit/keys/transit", "")) // it exists
}

// TestLongVaultResponses checks that streamed responses are complete, and that they need memory quota.
func TestLongVaultResponses(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	s := newSite(t)
	const paths, versions = 600, 800 // both take more than one chunk
	s.addSecrets(paths)
	for range versions {
		_, err := s.Engine.Secrets.WriteSecret(t.Context(), callOf(s.owner.app), secrets.Ref{Store: "kv", Path: "db"}, []byte("{}"), nil)
		s.Check(err)
	}
	_, err := s.Engine.Transit.CreateKey(t.Context(), callOf(s.owner.app), transit.KeySpec{Name: "signer", Type: "ecdsa-p256"})
	s.Check(err)
	for range 299 {
		_, err = s.Engine.Transit.RotateKey(t.Context(), callOf(s.owner.app), "signer")
		s.Check(err)
	}
	requests := map[string]int{
		"LIST /v1/kv/metadata/": paths + 1, "LIST /v1/kv/metadata/?limit=400": 400, "GET /v1/kv/metadata/db": versions,
		"GET /v1/transit/keys/signer": 300,
	}
	for request, want := range requests {
		var body bytes.Buffer
		var response struct{ Data struct{ Keys, Versions any } }
		s.allows(s.fetch(&body, s.owner.token, request, ""))
		s.Check(json.Unmarshal(body.Bytes(), &response))
		got := 0
		for _, items := range []any{response.Data.Keys, response.Data.Versions} {
			list, _ := items.([]any)
			object, _ := items.(map[string]any)
			got += len(list) + len(object)
		}
		if got != want || body.Len() < 64<<10 {
			t.Errorf("%s: %d items in %d bytes, want %d", request, got, body.Len(), want)
		}
	}
	s.leaveMemory(t, quota.RequestBytes+8<<10)
	requests["GET /api/v1/secret-stores/kv/metadata?path=db"], requests["GET /api/v1/keys/signer"] = 0, 0
	held := s.server.HeldMemory()
	for request := range requests {
		s.rejects(s.send(s.owner.token, request, ""), errMemory)
		waitFor(t, "the end of the request", func() bool { return s.server.HeldMemory() == held })
	}
	s.allows(s.send(s.owner.token, "POST /v1/transit/keys/signer/rotate", "")) // the client must learn the result of a write
}

func TestVaultBatchGrowth(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	batch := func(n int, reference string) error {
		item := `{"plaintext":"","reference":"` + reference + `"}`
		return s.send(s.owner.token, "POST /v1/transit/encrypt/transit", fmt.Sprintf(`{"batch_input":[%s%s]}`, strings.Repeat(item+",", n-1), item))
	}
	const items, size = 1000, 3 << 10
	s.allows(batch(items, strings.Repeat("x", size)))
	before := s.performed()
	s.rejects(batch(items, strings.Repeat("\x01", size)), "^413")
	if s.performed() != before {
		t.Error("the batch ran although its response could not fit")
	}
	s.leaveMemory(t, 256<<10)
	s.rejects(batch(100, strings.Repeat("\x01", 1<<10)), errMemory)
}
