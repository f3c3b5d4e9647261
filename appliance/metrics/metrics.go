// Package metrics exports a node's metrics in the Prometheus format. The list in appliance/docs/reference/metrics.md is
// generated from the table in table.go.
//
// Label values come from fixed sets, such as routes, codes, states and nodes. They never name a tenant, context, key or
// user.
package metrics

import (
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"cryptoserve/api/server"
	"cryptoserve/appliance/finding"
	"cryptoserve/cluster"
	"cryptoserve/engine/audit"
	auditsink "cryptoserve/engine/audit/sink"
	"cryptoserve/engine/expiry"
	"cryptoserve/engine/latency"
	"cryptoserve/engine/material/keyring"
	"cryptoserve/hsm"
)

// Prefix is the prefix of every metric name.
const Prefix = "cryptoserve_"

// Snapshot holds a node's metric values at one point in time. Taking it does not access the HSM, the log files or
// another node.
type Snapshot struct {
	// Stores is the number of configured key stores, of which StoresUnavailable are unavailable.
	Stores, StoresUnavailable int
	// AuditBacklog is the number of audit records that await each kind of background work.
	AuditBacklog map[string]uint64

	Version  string
	State    string
	FIPS     bool
	Findings []finding.Finding
	HSM      hsm.Status
	HSMStats hsm.Work
	Audit    audit.Status
	Sinks    []auditsink.Status
	Raft     cluster.Status
	// Lease is the time left on the node's lease. It is math.MaxInt64 in a single-node cluster, which needs no lease.
	Lease        time.Duration
	Cluster      Cluster
	Traffic      []server.Traffic
	KMIP         server.KMIPTraffic
	SignIns      []server.SignIns
	Quotas       []server.Held
	Certificates []Certificate
	Expiring     expiry.Counts
	KeyCaches    []keyring.KeyCacheStats
	// AttemptsBeforeDestruction counts the rejected uses of key versions that await destruction.
	AttemptsBeforeDestruction uint64
	Disks                     []Disk
	Backups                   Backups
	JoinsWaiting              int
	ActingAlone               int // operators who need no second approver
	Records                   Records
}

// Cluster is this node's view of the cluster.
type Cluster struct {
	Voters         int
	FaultTolerance int              // how many more nodes can fail; -1 if quorum is lost or unknown
	Skew           map[string]int64 // clock offset in milliseconds, by node ID
	Standbys       []Standby
}

// Standby describes how far a standby is behind the leader.
type Standby struct {
	ID         string
	Healthy    bool
	LagKnown   bool
	LagEntries uint64
	Lag        time.Duration
	// MissingKeys counts the master key generations and the resident and adopted key versions that its HSM lacks.
	MissingKeys int
}

// Certificate is the purpose and expiry of a certificate.
type Certificate struct {
	Purpose  string
	NotAfter time.Time
}

// Disk is the capacity of a file system that the node writes to.
type Disk struct {
	Name       string // data or audit
	Free, Size uint64 // bytes
}

// Backups holds the times of the last successful backup and rehearsal. Zero means never.
type Backups struct{ LastSuccess, LastRehearsal time.Time }

// Metric describes an exported metric.
type Metric struct {
	Name    string // without Prefix
	Kind    string // gauge, counter or histogram
	Labels  []string
	Help    string
	collect func(r *Snapshot, s emitter)
}

// emitter sends the samples of one metric to Prometheus.
type emitter struct {
	out  chan<- prometheus.Metric
	desc *prometheus.Desc
	kind prometheus.ValueType
}

func (s emitter) value(v float64, labels ...string) {
	s.out <- prometheus.MustNewConstMetric(s.desc, s.kind, v, labels...)
}

func (s emitter) flag(v bool, labels ...string) {
	if v {
		s.value(1, labels...)
	} else {
		s.value(0, labels...)
	}
}

// timestamp emits a time in Unix seconds, or 0 for the zero time.
func (s emitter) timestamp(t time.Time, labels ...string) {
	if t.IsZero() {
		s.value(0, labels...)
		return
	}
	s.value(float64(t.UnixMilli())/1e3, labels...)
}

func (s emitter) histogram(c *latency.Counts, labels ...string) {
	buckets, sum := make(map[float64]uint64, len(latency.Bounds)), uint64(0)
	for i, bound := range latency.Bounds {
		sum += c.Buckets[i]
		buckets[bound.Seconds()] = sum
	}
	s.out <- prometheus.MustNewConstHistogram(s.desc, c.Total(), c.Sum.Seconds(), buckets, labels...)
}

// Table returns the metrics in documentation order.
func Table() []Metric { return slices.Clone(table) }

// collector is a prometheus.Collector that takes a Snapshot for each scrape.
type collector struct {
	read  func() *Snapshot
	descs []*prometheus.Desc
}

func newCollector(read func() *Snapshot) *collector {
	c := &collector{read: read}
	for _, m := range table {
		c.descs = append(c.descs, prometheus.NewDesc(Prefix+m.Name, m.Help, m.Labels, nil))
	}
	return c
}

// Describe implements prometheus.Collector.
func (c *collector) Describe(out chan<- *prometheus.Desc) {
	for _, d := range c.descs {
		out <- d
	}
}

// Collect implements prometheus.Collector.
func (c *collector) Collect(out chan<- prometheus.Metric) {
	r := c.read()
	for i, m := range table {
		kind := prometheus.GaugeValue
		if m.Kind == counter {
			kind = prometheus.CounterValue
		}
		m.collect(r, emitter{out, c.descs[i], kind})
	}
}

// Names returns the metric's series names. A histogram has three.
func (m *Metric) Names() []string {
	name := Prefix + m.Name
	if m.Kind == histogram {
		return []string{name + "_bucket", name + "_sum", name + "_count"}
	}
	return []string{name}
}
