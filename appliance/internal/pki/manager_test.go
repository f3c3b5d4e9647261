package pki

import (
	"context"
	"log/slog"
	"testing"

	"cryptoserve/appliance/internal/datadir"
	"cryptoserve/engine/record/entity"
	"cryptoserve/hsm"
	"cryptoserve/hsm/hsmtest"
)

// newTestManager returns the Manager of a new cluster on SoftHSM2, with its server certificates open.
func newTestManager(t *testing.T) *Manager {
	t.Helper()
	token, err := hsm.Open(t.Context(), hsmtest.SoftHSM(t))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := token.Close(context.Background()); err != nil {
			t.Error(err)
		}
	})
	if err := token.Provision(t.Context()); err != nil {
		t.Fatal(err)
	}
	dir := datadir.Dir(t.TempDir())
	m := NewManager(Config{
		Dir: dir, Identity: datadir.NewIdentity(), HSM: token, Log: slog.New(slog.DiscardHandler),
		Cluster: func() *entity.Cluster { return &entity.Cluster{} },
	})
	if err := m.CreateCA(t.Context()); err != nil {
		t.Fatal(err)
	}
	files := Files{Certificate: dir.Path(datadir.CertificateFile), Optional: true}
	if err := m.OpenServer(ServerConfig{Names: []string{"localhost"}, Files: files}); err != nil {
		t.Fatal(err)
	}
	return m
}

// renewAsLeader runs the periodic renewal in a cluster of one.
func renewAsLeader(m *Manager) error {
	return m.RenewCA(func() bool { return true }, func() [][]byte { return nil })
}
