package appliance

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"time"

	"cryptoserve/api"
	"cryptoserve/appliance/internal/health"
	"cryptoserve/appliance/internal/host"
	"cryptoserve/appliance/metrics"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/record/directory"
)

// metricsConnections limits connections to the metrics port. At the limit, the longest-idle connection is evicted.
const metricsConnections = 64

// serveMetrics serves Prometheus metrics until stop is called. It does nothing if metrics.listen is unset.
func (n *node) serveMetrics(ctx context.Context, server *api.Server) (stop func(), err error) {
	if n.cfg.Metrics.Listen == "" {
		return func() {}, nil
	}
	l, err := host.ListenTCP(ctx, n.cfg.Metrics.Listen)
	if err != nil {
		return nil, fmt.Errorf("metrics.listen: %w", err)
	}
	c := metrics.Config{
		Log: n.log.With("part", "metrics"), Read: func() *metrics.Snapshot { return n.readMetrics(server) },
	}
	if n.cfg.Metrics.HasToken() {
		c.Token = n.cfg.Metrics.ReadToken
	}
	s := &http.Server{
		Handler: metrics.Handler(c), TLSConfig: api.TLSConfig(n.cfg.TLS.Allow12, false, n.pki.Server().GetCertificate),
		ErrorLog: api.ServerLog(c.Log), ReadTimeout: 10 * time.Second, WriteTimeout: 30 * time.Second,
		IdleTimeout: 5 * time.Minute, MaxHeaderBytes: 16 << 10,
	}
	c.Log.Info("serving metrics", "address", l.Addr().String())
	var ended sync.WaitGroup
	ended.Go(func() {
		if err := s.ServeTLS(api.Bounded(l, metricsConnections), "", ""); !errors.Is(err, http.ErrServerClosed) {
			c.Log.Error("metrics server failed", "error", err)
		}
	})
	return func() {
		_ = s.Close() // scrapers retry an interrupted scrape
		ended.Wait()
	}, nil
}

// readMetrics takes a snapshot of the node's metrics.
func (n *node) readMetrics(server *api.Server) *metrics.Snapshot {
	now, state := host.Now(), n.state()
	r := &metrics.Snapshot{
		Version: Version, State: state.State, Findings: n.findings(&state), HSM: n.hsm.Status(), HSMStats: n.hsm.Work(),
		Audit: n.audit.Status(), Sinks: n.sinks.Status(), Raft: n.cluster.Status(), Lease: n.cluster.LeaseLeft(),
		Traffic: server.Traffic(), SignIns: server.SignIns(), Quotas: server.Held(), KMIP: server.KMIPTraffic(),
		Cluster: metrics.Cluster{FaultTolerance: -1},
	}
	r.Stores, r.StoresUnavailable = n.countStores()
	mode, err := n.cfg.FIPS.EffectiveMode()
	r.FIPS = err == nil && mode == algs.Enabled
	if status := n.knownCluster(); status != nil {
		r.Cluster = metrics.Cluster{
			Voters: status.Quorum.Voters, FaultTolerance: max(status.Quorum.Spare(), -1), Skew: map[string]int64{},
		}
		for i := range status.Members {
			if m := status.Members[i].Status; m != nil && m.Reachable && m.ID != n.identity.NodeID {
				r.Cluster.Skew[m.ID] = m.Skew
			}
			if m := &status.Members[i]; m.Record.Standby && m.Status != nil {
				r.Cluster.Standbys = append(r.Cluster.Standbys, metrics.Standby{
					ID: m.Record.ID, Healthy: m.Status.Healthy, LagKnown: m.Status.LagKnown,
					LagEntries: m.Status.LagEntries, Lag: time.Duration(m.Status.LagMillis) * time.Millisecond,
					MissingKeys: len(m.MissingGenerations) + m.Status.UnusableKeys,
				})
			}
		}
	}
	for _, c := range n.pki.Validities() {
		r.Certificates = append(r.Certificates, metrics.Certificate{Purpose: c.Use, NotAfter: c.NotAfter})
	}
	for name, dir := range map[string]string{"data": n.cfg.DataDir, "audit": n.cfg.AuditDir()} {
		if free, size, err := audit.Space(dir); err == nil {
			r.Disks = append(r.Disks, metrics.Disk{Name: name, Free: uint64(max(free, 0)), Size: uint64(max(size, 0))})
		}
	}
	view := n.cluster.View()
	r.Records = n.recordCounts.Read(func() metrics.Records {
		counted := metrics.CountRecords(view, now)
		counted.DecryptUsed = n.engine.BudgetUsed()
		return counted
	})
	r.Backups.LastSuccess, r.Backups.LastRehearsal = health.BackupTimes(n.engine.BackupStatus(), view.BackupRuns())
	for _, j := range view.Joins() {
		if j.State == directory.JoinWaiting && j.ExpiresAt > now.UnixMilli() {
			r.JoinsWaiting++
		}
	}
	return r
}
