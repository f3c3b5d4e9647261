package peers

import (
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestExplainSilence(t *testing.T) {
	sealed := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusServiceUnavailable)
		_, _ = io.WriteString(w, `{"state":"sealed","node":"node_a"}`)
	}))
	defer sealed.Close()
	api := sealed.Listener.Addr().String()
	for _, address := range []string{api, ""} { // another node's API, and none
		got := explainSilence(t.Context(), "node_b", address)
		if got.State != "unknown" || got.Findings[0].Code != "node-unreachable" {
			t.Errorf("with the API address %q: got %+v, want an unreachable node", address, got)
		}
	}
}
