package api_test

import (
	"encoding/json"
	"strings"
	"testing"

	"cryptoserve/api"
	"cryptoserve/api/wire"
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
		extraFields: `"store":"db","read_only":true,"client_certificate":<certificate>,"proof":<proof>`,
		significant: []string{"validity_days"},
	},
	"renewKMIPClient": {
		prepare: withSigningRequest, setup: []string{enrollDB}, random: []string{"certificate", "ca_certificates"},
		request:     `POST /api/v1/kmip/clients/<.client.id>/renew {"csr":<proof>,"validity_days":90}`,
		extraFields: `"client_certificate":<certificate>,"proof":<proof>`,
		significant: []string{"validity_days"},
	},
}

func TestKMIPServers(t *testing.T) {
	t.Parallel()
	for listen, want := range map[string]string{"": "", "[::]:5696": "127.0.0.1:5696", "192.0.2.7:15696": "192.0.2.7:15696"} {
		f := newFixture(t, func(c *api.Config) { c.KMIPAddress = func() string { return listen } })
		withSigningRequest(f)
		var out wire.KMIPEnrollment
		f.Check(json.Unmarshal(f.run(enrollDB).body, &out))
		if got := strings.Join(out.Servers, " "); got != want {
			t.Errorf("listening on %q: got %q, want %q", listen, got, want)
		}
	}
}
