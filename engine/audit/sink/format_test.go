package sink

import (
	"encoding/json"
	"regexp"
	"strings"
	"testing"
	"time"

	"cryptoserve/engine/audit"
)

// sampleLines returns log lines for a partially rejected batch and a failed login.
func sampleLines(t *testing.T) []string {
	t.Helper()
	l := newLog(t)
	at := time.Date(2026, 1, 2, 12, 0, 0, 250_000_001, time.UTC)
	for _, r := range []*audit.Record{
		{
			Time: at, RequestID: "req_1", Tenant: "tenant_1", Subject: "app_1", Kind: "application", Source: "192.0.2.7", UserAgent: "cryptoserve-go",
			Action: "crypto.decrypt-batch", Context: "user-pii", In: 640, Out: 48, Result: audit.Success, Latency: 412 * time.Microsecond,
			Items: []audit.Item{{KeyID: "key_1", In: 320, Out: 48}, {In: 320, Code: "decrypt-failed", Cause: "tag"}, {In: 1, Out: 2}},
		},
		{Time: at, Action: "session.login", Source: "local", Resource: "unknown", Result: audit.Denied, Code: "denied", Cause: "password"},
	} {
		_, err := l.Append(r)
		check(t, err)
	}
	return linesOf(t, l)
}

func TestFormats(t *testing.T) {
	lines := sampleLines(t)
	changing := regexp.MustCompile(`"(hash|prev|synced)":("[0-9a-f]{64}"|\d)`)
	for _, tt := range []struct {
		format Format
		want   []string
	}{
		{ECS, []string{
			`{"@timestamp":"2026-01-02T12:00:00.250000001Z","ecs":{"version":"8.11.0"},"event":{"kind":"event","module":"cryptoserve","dataset":"cryptoserve.audit",` +
				`"id":"node-1/1","sequence":1,"category":["api"],"type":["access"],"outcome":"failure","action":"crypto.decrypt-batch",` +
				`"reason":"1 of 3 items failed","hash":"..","duration":412000},"error":{"code":"decrypt-failed"},` +
				`"user":{"id":"app_1"},"organization":{"id":"tenant_1"},"user_agent":{"original":"cryptoserve-go"},"http":{"request":{"id":"req_1"}},` +
				`"source":{"address":"192.0.2.7","ip":"192.0.2.7"},"service":{"name":"cryptoserve","type":"cryptoserve","node":{"name":"node-1"}},` +
				`"cryptoserve":{"result":"success","prev":"..","kind":"application","context":"user-pii","v":1,"synced":"..","in":640,"out":48,"failed_items":1,` +
				`"items":[{"in":320,"out":48,"key_id":"key_1"},{"in":320,"out":0,"code":"decrypt-failed","cause":"tag"},{"in":1,"out":2}]}}`,
			`{"@timestamp":"2026-01-02T12:00:00.250000001Z","ecs":{"version":"8.11.0"},"event":{"kind":"event","module":"cryptoserve","dataset":"cryptoserve.audit",` +
				`"id":"node-1/2","sequence":2,"category":["authentication"],"type":["start"],"outcome":"failure","action":"session.login","reason":"password","hash":".."},` +
				`"error":{"code":"denied"},"source":{"address":"local"},"service":{"name":"cryptoserve","type":"cryptoserve","node":{"name":"node-1"}},` +
				`"cryptoserve":{"result":"denied","prev":"..","resource":"unknown","v":1,"synced":"..","in":0,"out":0}}`,
		}},
		{OCSF, []string{
			`{"time":1767355200250,"category_uid":6,"class_uid":6003,"activity_id":99,"type_uid":600399,"activity_name":"crypto.decrypt-batch","severity_id":2,` +
				`"status_id":2,"status_code":"decrypt-failed","status_detail":"1 of 3 items failed",` +
				`"metadata":{"version":"1.6.0","product":{"name":"CryptoServe Appliance","vendor_name":"CryptoServe"},"log_name":"audit",` +
				`"uid":"node-1/1","sequence":1,"original_time":"2026-01-02T12:00:00.250000001Z","log_provider":"node-1","event_code":"crypto.decrypt-batch",` +
				`"tenant_uid":"tenant_1","correlation_uid":"req_1"},"actor":{"app_uid":"app_1"},"src_endpoint":{"ip":"192.0.2.7"},` +
				`"http_request":{"user_agent":"cryptoserve-go"},"api":{"operation":"crypto.decrypt-batch","request":{"uid":"req_1"}},` +
				`"resources":[{"type":"context","name":"user-pii"}],"unmapped":{"result":"success","prev":"..","hash":"..","kind":"application","latency_us":412,` +
				`"v":1,"synced":"..","in":640,"out":48,"failed_items":1,"items":[{"in":320,"out":48,"key_id":"key_1"},{"in":320,"out":0,"code":"decrypt-failed","cause":"tag"},` +
				`{"in":1,"out":2}]}}`,
			`{"time":1767355200250,"category_uid":3,"class_uid":3002,"activity_id":1,"type_uid":300201,"severity_id":2,"status_id":2,"status_code":"denied",` +
				`"status_detail":"password","metadata":{"version":"1.6.0","product":{"name":"CryptoServe Appliance","vendor_name":"CryptoServe"},"log_name":"audit",` +
				`"uid":"node-1/2","sequence":2,"original_time":"2026-01-02T12:00:00.250000001Z","log_provider":"node-1","event_code":"session.login"},` +
				`"actor":{"user":{"name":"unknown"}},"src_endpoint":{"name":"local"},"service":{"name":"cryptoserve"},"user":{"name":"unknown"},` +
				`"unmapped":{"result":"denied","prev":"..","hash":"..","latency_us":0,"resource":"unknown","v":1,"synced":"..","in":0,"out":0}}`,
		}},
	} {
		for i, line := range lines {
			e := encoder{format: tt.format}
			got := string(e.append(nil, &record{sequence: uint64(i + 1), line: []byte(line)}))
			if !json.Valid([]byte(got)) {
				t.Errorf("no JSON: %s", got)
			}
			if got = changing.ReplaceAllString(got, `"$1":".."`); got != tt.want[i] {
				t.Errorf("%s gives\n%s, want\n%s", line, got, tt.want[i])
			}
		}
	}
}

func TestMessage(t *testing.T) {
	lines := sampleLines(t)
	for i, tt := range []struct {
		sequence uint64
		want     string
	}{
		{1, `<108>1 2026-01-02T12:00:00.250000Z node-1 cryptoserve - crypto.decrypt-batch [meta sequenceId="1"] `},
		{1<<31 + 1, `<108>1 2026-01-02T12:00:00.250000Z node-1 cryptoserve - session.login [meta sequenceId="2"] `},
	} {
		if got := string(new(encoder).message(nil, &record{sequence: tt.sequence, line: []byte(lines[i])})); got != tt.want+lines[i] {
			t.Errorf("got\n%s, want\n%s", got, tt.want+lines[i])
		}
	}
	succeeded := strings.Replace(lines[0], `,"decrypt-failed","tag"`, "", 1)
	if got := string(new(encoder).message(nil, &record{sequence: 1, line: []byte(succeeded)})); !strings.HasPrefix(got, "<110>") {
		t.Errorf("a batch without failed items gives %s", got)
	}
	if got := string(new(encoder).message(nil, &record{sequence: 7, line: []byte("damaged\x00")})); got != "<107>1 - - cryptoserve - - [meta sequenceId=\"7\"] damaged\x00" {
		t.Errorf("got %q, want the damaged line unchanged after a default syslog header", got)
	}
}

// Every format preserves arbitrary strings for a JSON reader.
func TestTextsStayAsTheyAre(t *testing.T) {
	l := newLog(t)
	for i, line := range appendTexts(t, l) {
		var native audit.Entry
		check(t, json.Unmarshal([]byte(line), &native))
		e := encoder{format: ECS}
		var ecs struct {
			User        struct{ ID string }
			Source      struct{ Address, IP string }
			CryptoServe struct {
				Resource, Context string
				Items             []struct{ Code string }
			}
		}
		check(t, json.Unmarshal(e.append(nil, &record{sequence: uint64(i + 1), line: []byte(line)}), &ecs))
		if own := ecs.CryptoServe; ecs.User.ID != native.Subject || ecs.Source.Address != native.Source || ecs.Source.IP != "" || own.Resource != native.Resource ||
			own.Context != native.Context || len(own.Items) != len(native.Items) {
			t.Errorf("%.300s became %+.300v", line, ecs)
		}
	}
}

// A damaged line is forwarded so that tampering is visible at the collector.
func TestDamagedLineIsSent(t *testing.T) {
	good := sampleLines(t)[0]
	for _, line := range []string{"", "{", good[:len(good)/2], "x" + good, strings.Replace(good, `"seq"`, `"sqe"`, 1), "\xff\x1b"} {
		e := encoder{format: ECS}
		got := e.append(nil, &record{sequence: 9, line: []byte(line)})
		var r struct {
			Event struct {
				Sequence       int
				Original, Kind string
			}
		}
		if err := json.Unmarshal(got, &r); err != nil || r.Event.Sequence != 9 || r.Event.Kind != "pipeline_error" || r.Event.Original != strings.ToValidUTF8(line, "\ufffd") {
			t.Errorf("%q gives %s, %v", line, got, err)
		}
	}
}

func FuzzFormats(f *testing.F) {
	f.Add([]byte(`{"v":1,"seq":1,"synced":0,"prev":"0","time":"2026-01-02T12:00:00Z","node":"node-1","in":0,"out":0,"items":[[1,2,"a","","b"],[3,4]],"result":"success","latency_us":1,"hash":"0"}`))
	f.Add([]byte(`{"seq":1,"time":"","node":"","kind":"user","action":"user.roles","result":"","changes":[{"object":"user","field":"roles"}],"hash":"0"}`))
	f.Add([]byte(`{"a":[`))
	f.Fuzz(func(t *testing.T, b []byte) {
		for format := range formatNames {
			e := encoder{format: Format(format)}
			e.append(nil, &record{sequence: 1, line: b})
			e.message(nil, &record{sequence: 1, line: b})
		}
	})
}
