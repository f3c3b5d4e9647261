package console

import (
	"net/url"
	"strings"
	"testing"

	"cryptoserve/api/wire"
)

func TestAuditFilterLinksToRewrappedCopies(t *testing.T) {
	const searched, older, newer = "deadbeefdeadbeef", "0000000000000001", "0000000000000002"
	s := newProcedureSite(t)
	s.responses["audit"] = wire.AuditResponse{Records: []wire.AuditRecord{
		{Action: "crypto.rewrap", Result: "success", Fingerprints: []string{searched, newer}},
		{Action: "crypto.rewrap-batch", Result: "success", ItemFingerprints: [][]string{{}, {"a", "b"}, {older, searched}}},
		{Action: "crypto.decrypt-stream", Result: "started", Fingerprints: []string{searched}},
	}}

	text := s.open("/console/audit?label=ann&fingerprint="+strings.ToUpper(searched), nil, "cryptoserve audit reads")
	s.find(text, `<form class="form query" method="(get)"`)
	for _, other := range []string{older, newer} {
		s.find(text, `href="/console/audit\?fingerprint=(`+other+`)&amp;label=ann"`)
	}
	for _, unwanted := range []string{"fingerprint=b", "No outcome"} {
		if strings.Contains(text, unwanted) {
			t.Errorf("the page contains %q", unwanted)
		}
	}
}

func TestRecordPageShowsFingerprints(t *testing.T) {
	s := newProcedureSite(t)
	for want, r := range map[string]wire.AuditRecord{
		"Ciphertext fingerprint": {Fingerprints: []string{"aa"}},
		"New fingerprint":        {Fingerprints: []string{"bb", "aa"}},
		"Old fingerprint":        {ItemFingerprints: [][]string{{}, {"aa", "bb"}}},
	} {
		s.responses["audit"] = wire.AuditResponse{Records: []wire.AuditRecord{r}}
		text := s.open("/console/audit/record?receipt="+r.Receipt(), nil, want)
		s.find(text, `href="/console/audit\?fingerprint=(aa)"`)
	}
}

func TestAuditFilterSendsFingerprintAndLabel(t *testing.T) {
	got := parseAuditFilter(url.Values{"fingerprint": {"aa"}, "label": {"ann"}}).query(testNow)
	if want := (wire.AuditQuery{Fingerprint: "aa", Label: "ann"}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
