package server_test

import (
	"crypto/sha256"
	"encoding/json"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"cryptoserve/api/server"
	"cryptoserve/api/wire"
	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/sys/certfile"
)

const enrollDB = `POST /api/v1/kmip/clients {"name":"db","csr":<proof>}`

func withSigningRequest(f *fixture) { f.generateApplicationKey("db") }

var kmipClientOperations = map[string]operation{
	"listKMIPClients": {
		prepare: withSigningRequest, setup: []string{enrollDB}, request: "GET /api/v1/kmip/clients", random: []string{"certificate"},
	},
	"enrollKMIPClient": {
		prepare: withSigningRequest, status: 201, random: []string{"certificate", "ca_certificates"},
		request: `POST /api/v1/kmip/clients {"name":"db","team":"t","environment":"e","description":"d","csr":<proof>,` +
			`"validity_days":30}`,
		extraFields: `"store":"db","read_only":true,"reason":"r","client_certificate":<certificate>,"proof":<proof>`,
		significant: []string{"validity_days"},
	},
	"renewKMIPClient": {
		prepare: withSigningRequest, setup: []string{enrollDB}, random: []string{"certificate", "ca_certificates"},
		request:     `POST /api/v1/kmip/clients/<.client.id>/renew {"csr":<proof>,"validity_days":90}`,
		extraFields: `"client_certificate":<certificate>,"proof":<proof>`,
		significant: []string{"validity_days"},
	},
}

const joinArray = `POST /api/v1/kmip/clients {"name":"db","store":"array","reason":"replica","csr":<proof>}`

// requestEnrollment asks for the client "db" in the store "array".
func requestEnrollment(f *fixture) wire.KMIPEnrollment {
	withKMIPObjects(f)
	withSigningRequest(f)
	f.requireApproval(entity.ActionEnrollKMIPClient)
	e := decodeResponse[wire.KMIPEnrollment](f.tb.(*testing.T), f.run(joinArray), http.StatusCreated)
	if e.Approval == nil {
		f.tb.Fatal("the enrollment needed no approval")
	}
	f.vars[".id"] = e.Approval.ID
	return e
}

func TestEnrollmentUnderDualControl(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	e := requestEnrollment(f)
	certificates, err := certfile.PublicCertificates([]byte(e.Client.Certificate))
	f.Check(err)
	holder := func() *entity.Application {
		return f.Engine.Authn.ApplicationByCertificate(sha256.Sum256(certificates[0].RawSubjectPublicKeyInfo))
	}
	if holder() != nil || e.Approval.Reason != "replica" {
		t.Errorf("the certificate works before the approval of %+v", e.Approval)
	}
	f.expectResponse(`POST /api/v1/applications {"name":"copy","secret_grants":[{"store":"array","path":"*","read":true}]}`,
		http.StatusForbidden, "cryptoserve kmip enroll")
	f.run("POST /api/v1/approvals/"+e.Approval.ID+"/approve {}", withToken(sessionToken(bob)))
	if app := holder(); app == nil || app.ID != e.Client.ID {
		t.Fatalf("after the approval, the certificate belongs to %+v", app)
	}
	f.expectResponse("POST /api/v1/kmip/clients/"+e.Client.ID+"/renew {}", http.StatusOK)
}

func TestKMIPClientWithoutCertificate(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	withKMIPObjects(f)
	f.run(`POST /api/v1/applications {"name":"copy","secret_grants":[{"store":"array","path":"*","read":true}]}`)
	f.expectResponse("GET /api/v1/kmip/clients?prefix=copy", http.StatusOK, `"certificate_state":"none"`)
}

func TestKMIPServers(t *testing.T) {
	t.Parallel()
	var listen atomic.Value
	f := newFixture(t, func(c *server.Config) { c.KMIPAddress = func() string { return listen.Load().(string) } })
	withSigningRequest(f)
	check := func(address, want string) {
		t.Helper()
		defer f.State.Rollback(f.State.Snapshot())
		listen.Store(address)
		var out wire.KMIPEnrollment
		f.Check(json.Unmarshal(f.run(enrollDB).body, &out))
		if got := strings.Join(out.Servers, " "); got != want || out.Client.ID == "" {
			t.Errorf("listening on %q: got %q for client %q, want %q", address, got, out.Client.ID, want)
		}
	}
	check("", "")
	check("[::]:5696", "192.0.2.1:5696 192.0.2.2:5696 192.0.2.3:5696")
	f.Apply(command.RemoveMember{ID: "node_2", At: enginetest.Start}, command.RemoveMember{ID: "node_3", At: enginetest.Start})
	check("[::]:5696", "127.0.0.1:5696")
	check("192.0.2.7:15696", "192.0.2.7:15696")
}

func TestKMIPExpiryNoticeLabelsTheTenants(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	withSigningRequest(f)
	f.run(`POST /api/v1/kmip/clients {"name":"db","csr":<proof>,"validity_days":10}`)
	if body := string(f.run("GET /api/v1/cluster").body); !strings.Contains(body, "its keys. Affected tenants: ") {
		t.Errorf("the notice does not label the tenants: %s", body)
	}
}
