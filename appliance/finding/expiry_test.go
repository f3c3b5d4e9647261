package finding

import (
	"strings"
	"testing"

	"cryptoserve/api/wire"
	"cryptoserve/engine/expiry"
)

func TestExpiriesAreCountedAndLeaveTheClusterHealthy(t *testing.T) {
	if list := CheckExpiry(nil, "n1"); list != nil {
		t.Errorf("got %v, want no finding", list)
	}

	list := CheckExpiry(expiry.Counts{expiry.Credential: 2, expiry.StoredCertificate: 1, expiry.Setting: 3}, "n1")
	report := Report([]wire.NodeHealth{{Findings: Reasons(list)}}, nil, "")
	const want = "2 credentials, 1 stored certificate, 3 certificates in the settings of node n1."
	if report.Status != wire.HealthHealthy || !strings.HasSuffix(report.Findings[0].Detail, want) {
		t.Errorf("got %+v, want a healthy cluster with %q", report, want)
	}
}
