package peers

import (
	"context"
	"errors"
	"testing"

	"cryptoserve/cluster"
)

// Method names and encodings must stay compatible with released versions.
func TestWireFormat(t *testing.T) {
	s := New(Config{Cluster: func() *cluster.Node { return nil }})
	s.Members().Learn([]Member{{ID: "node_b", Address: "b:8444", Key: []byte{1}}})
	MethodTile.Handle(s, func(_ context.Context, from, path string) ([]byte, error) {
		return []byte(from + " " + path), nil
	})
	MethodUpgrade.Handle(s, func(_ context.Context, _ string, r UpgradeRequest) (UpgradeResponse, error) {
		return UpgradeResponse{Refused: r.By, Later: r.Interrupt}, nil
	})
	MethodSeal.Handle(s, func(_ context.Context, _ string, r StopRequest) (None, error) {
		if r.By != "user_1" {
			return None{}, errors.New("wrong user")
		}
		return None{}, nil
	})
	port := &recordingNetwork{}
	network{port, s.handlers}.Handle(func(_ context.Context, _, method string, _ []byte) ([]byte, error) {
		return []byte("fallback for " + method), nil
	})
	for _, c := range []struct {
		method, request, want string
		fails                 bool
	}{
		{method: "members", request: "ignored", want: `[{"id":"node_b","address":"b:8444","key":"AQ=="}]`},
		{method: "audit-tile", request: "tile/0/000", want: "node_b tile/0/000"},
		{method: "upgrade", request: `{"by":"user_1","interrupt":true}`, want: `{"refused":"user_1","later":true}`},
		{method: "upgrade", request: `{`, fails: true},
		{method: "seal", request: `{"by":"user_1"}`},
		{method: "seal", request: `{"by":"user_2"}`, fails: true},
		{method: "spent", request: `[]`, fails: true}, // there is no engine yet
		{method: "lease", want: "fallback for lease"},
	} {
		got, err := port.handle(t.Context(), "node_b", c.method, []byte(c.request))
		if string(got) != c.want || (err != nil) != c.fails {
			t.Errorf("%s %s: got %q, %v; want %q", c.method, c.request, got, err, c.want)
		}
	}
	if (network{port, s.handlers}).Handle(nil); port.handle != nil {
		t.Error("the registered methods are still served after the cluster has stopped")
	}
}

// recordingNetwork records the handler that is registered with it.
type recordingNetwork struct {
	cluster.Network
	handle func(ctx context.Context, from, method string, request []byte) ([]byte, error)
}

func (n *recordingNetwork) Handle(handle func(context.Context, string, string, []byte) ([]byte, error)) {
	n.handle = handle
}
