// Package metrics shows how a node is in the format of Prometheus. Its table lists every metric; appliance/docs/reference/metrics.md is made of it.
//
// Labels come from closed lists: routes, codes, algorithms, states, nodes. None holds the name of a tenant, context, key or user.
package metrics

import (
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"cryptoserve/api"
	"cryptoserve/appliance/finding"
	"cryptoserve/cluster"
	"cryptoserve/engine/audit"
	auditsink "cryptoserve/engine/audit/sink"
	"cryptoserve/engine/latency"
	"cryptoserve/hsm"
)

// Prefix begins the name of each metric.
const Prefix = "cryptoserve_"

// Snapshot is how a node is at one moment. Reading it makes no call to the token, the disk of the log or another node.
type Snapshot struct {
	Version  string
	State    string
	FIPS     bool
	Findings []finding.Finding
	HSM      hsm.Status
	HSMStats hsm.Work
	Audit    audit.Status
	Sinks    []auditsink.Status
	Raft     cluster.Status
	// Lease is for how long the node may still answer from its state; a cluster of one needs none and has math.MaxInt64.
	Lease        time.Duration
	Cluster      Cluster
	Traffic      []api.Traffic
	SignIns      []api.SignIns
	Quotas       []api.Held
	Certificates []Certificate
	Disks        []Disk
	Backups      Backups
	JoinsWaiting int
	Records      Records
}

// Cluster is what this node knows of the others.
type Cluster struct {
	Voters         int
	FaultTolerance int              // how many more nodes can fail; -1 is none, and writes have stopped, or it is not known
	Skew           map[string]int64 // of the clock of each other node, in milliseconds, by its id
}

// Certificate is one that ends.
type Certificate struct {
	Purpose  string
	NotAfter time.Time
}

// Disk is where the node writes.
type Disk struct {
	Name       string // data or audit
	Free, Size uint64 // bytes
}

// Backups are the times of the last good ones; zero is never.
type Backups struct{ LastSuccess, LastRehearsal time.Time }

// Metric is a row of the table.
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

// Table returns the metrics in the order of the page.
func Table() []Metric { return slices.Clone(table) }

// collector shows readings.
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

// Names returns the names under which a metric is stored: a histogram has three.
func (m *Metric) Names() []string {
	name := Prefix + m.Name
	if m.Kind == histogram {
		return []string{name + "_bucket", name + "_sum", name + "_count"}
	}
	return []string{name}
}
