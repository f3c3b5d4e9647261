package console

import (
	"net/url"
	"strings"
	"testing"

	"cryptoserve/api/wire"
)

func TestAuditFilterTakesACiphertext(t *testing.T) {
	const ciphertext = "vault:v1:3q2+796tvu/erb7v3q2+796tvu/erb7v3q2+796tvu8="
	const searched, older, newer = "deadbeefdeadbeef", "0000000000000001", "0000000000000002"
	s := newProcedureSite(t)
	s.responses["audit"] = wire.AuditResponse{Records: []wire.AuditRecord{
		{Action: "crypto.rewrap", Result: "success", Fingerprints: []string{searched, newer}},
		{Action: "crypto.rewrap-batch", Result: "success", ItemFingerprints: [][]string{{}, {"a", "b"}, {older, searched}}},
		{Action: "crypto.decrypt-stream", Result: "started", Fingerprints: []string{searched}},
	}}

	for _, entered := range []string{ciphertext, strings.ToUpper(searched)} {
		text := s.open("/console/audit", url.Values{"fingerprint": {entered}, "label": {"ann"}}, "cryptoserve audit reads")
		s.find(text, `<form class="form query" method="(post)"`)
		s.find(text, `name="fingerprint"[^>]* value="(`+searched+`)"`)
		for _, other := range []string{older, newer} {
			s.find(text, `href="/console/audit\?fingerprint=(`+other+`)&amp;label=ann"`)
		}
		for _, unwanted := range []string{"vault:v1", "fingerprint=b", "No outcome"} {
			if strings.Contains(text, unwanted) {
				t.Errorf("the page contains %q", unwanted)
			}
		}
	}

	s.open("/console/audit", url.Values{"fingerprint": {"no ciphertext"}}, "Ciphertext or its fingerprint is invalid")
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
