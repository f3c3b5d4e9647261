package peers

import (
	"encoding/json"
	"strings"
	"testing"

	"cryptoserve/cluster/transport"
	"cryptoserve/engine/audit"
	"cryptoserve/tools/testenv"
)

// TestSearchResultFitsIntoAMessage: a node whose log has many long records answers the search of another node all the same.
func TestSearchResultFitsIntoAMessage(t *testing.T) {
	testenv.Slow(t)
	log, err := audit.Open(audit.Config{Dir: t.TempDir(), Node: "node-1", Durability: audit.Relaxed})
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := log.Close(); err != nil {
			t.Error(err)
		}
	}()
	wide := strings.Repeat("<", 250)
	for i := range 1200 {
		r := audit.Record{Action: "crypto.encrypt-batch", Resource: wide, Context: wide, KeyID: wide, Result: audit.Denied}
		if i%40 == 0 {
			r.Items = make([]audit.Item, audit.MaxItems)
			for j := range r.Items {
				r.Items[j] = audit.Item{In: 1 << 40, Out: 1 << 40, Code: "forbidden", KeyID: wide[:100]}
			}
		}
		if _, err := log.Append(&r); err != nil {
			t.Fatal(err)
		}
	}
	s := New(Config{})
	s.ServeAuditLog(log)
	answer, err := s.handlers["audit"](t.Context(), "node-2", []byte(`{"limit":1000}`))
	if err != nil {
		t.Fatal(err)
	}
	var found audit.SearchResult
	if err := json.Unmarshal(answer, &found); err != nil || len(found.Records) == 0 || found.Next == 0 {
		t.Fatalf("%d records, next %d, %v", len(found.Records), found.Next, err)
	}
	if len(answer) > transport.MaxMessageBytes {
		t.Errorf("the answer has %d bytes", len(answer))
	}
}
