package peers

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"cryptoserve/cluster/transport"
)

func TestExplainSilence(t *testing.T) {
	sealed := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusServiceUnavailable)
		_, _ = io.WriteString(w, `{"state":"sealed","node":"node_a"}`)
	}))
	defer sealed.Close()
	api := sealed.Listener.Addr().String()
	released := errors.New(`the method "health" is not known; the node may need an upgrade`)
	if got := explainSilence(t.Context(), released, "node_a", api).Findings[0].Code; got != "findings-unknown" {
		t.Errorf("a node of release 1.3.0 has the finding %s", got)
	}
	for _, address := range []string{api, ""} { // another node's API, and none
		got := explainSilence(t.Context(), transport.ErrUnreachable, "node_b", address)
		if got.State != "unknown" || got.Findings[0].Code != "node-unreachable" {
			t.Errorf("with the API address %q: got %+v, want an unreachable node", address, got)
		}
	}
}
