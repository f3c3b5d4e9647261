package nodes

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"cryptoserve/engine/clock"
	"cryptoserve/engine/record/clustersettings"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/usecase"
)

// NodeInfo is the node-local status that a node reports to its peers. It is not replicated.
type NodeInfo struct {
	ID string
	// HSMID identifies the node's HSM; nodes with the same HSMID share an HSM. Check holds the check values of the keys
	// in that HSM.
	HSMID        string
	Check        entity.KeyCheckValues
	Certificates []Certificate
	// MasterKeyProblem is why the node failed to obtain a master key or to send one to another node.
	MasterKeyProblem string
	// Installed is the version installed on the node's host.
	Installed string
	// Process describes the node's running process.
	Process *Process
	// HSM is the status of the node's HSM, or nil if the node does not report it.
	HSM *HSMState
	// Activity holds the node's per-minute request statistics for the last hour, oldest first.
	Activity []MinuteActivity
	// Clock is the node's current time as reported by its clock guard, which detects jumps of the system clock.
	Clock *clock.Reading
	// ClockJumps lists the confirmed jumps that the node knows.
	ClockJumps clock.Jumps
	// Generations lists the master key generations in the node's HSM, including any that the cluster has not recorded.
	Generations []uint32
	// Settings describes the settings in effect. It is nil until the node has applied them.
	Settings *clustersettings.Report
	// Backlog is the pending background work. Only the leader has any.
	Backlog []Backlog
	// TargetCheck is nil if the node does not report it.
	TargetCheck *TargetCheck
}

// TargetCheck is what a node knows about the check of the backup targets that follows a cold start.
type TargetCheck struct {
	// History is the ID of the node's current history.
	History uint64 `json:"history"`
	// Complete means that the targets of all nodes have been read.
	Complete bool `json:"complete,omitempty"`
	// Unread names the node's own targets that it has not read since it started.
	Unread []string `json:"unread,omitempty"`
	// Pending means that the node may have further targets, which it has not opened yet.
	Pending bool `json:"pending,omitempty"`
}

// Process describes the running process of a node.
type Process struct {
	ID    string `json:"id"`    // random; it changes with every restart
	Ready bool   `json:"ready"` // the API is open and the readiness probe succeeds
	// Scraped is true if the process has served its Prometheus metrics.
	Scraped bool `json:"scraped,omitempty"`
	// The remaining fields are zero if they are unknown.
	UptimeSeconds int64     `json:"uptime_seconds,omitempty"`
	DataDisk      *Capacity `json:"data_disk,omitempty"`
	AuditDisk     *Capacity `json:"audit_disk,omitempty"`
	Memory        *Capacity `json:"memory,omitempty"`
}

// Capacity is the use of a disk or of memory.
type Capacity struct {
	UsedBytes  int64 `json:"used"`
	TotalBytes int64 `json:"total"`
}

// HSMState is the status of a node's HSM.
type HSMState struct {
	Profile     string   `json:"profile"` // name of the HSM vendor profile in use
	Keys        string   `json:"keys"`    // full or derive-only
	Responsive  bool     `json:"answers"`
	Busy        int      `json:"busy"` // PKCS#11 sessions in use
	Open        int      `json:"sessions"`
	Unsupported []string `json:"lacks"` // algorithms whose keys the HSM cannot store
}

// Certificate describes the purpose and validity period of a certificate.
type Certificate struct {
	Use                 string // cluster-ca, former-cluster-ca, api-ca, cluster, api or kmip
	NotBefore, NotAfter time.Time
	Issuer              string
	Names               []string
}

// ClusterRecord returns the cluster record with the most recent CA certificate filled in, or nil if the cluster has not
// been created yet.
func (s *Service) ClusterRecord() *entity.Cluster {
	record := s.store.View().Cluster()
	if record == nil || s.Authority == nil {
		return record
	}
	if newest := s.Authority(); newest != nil {
		next := *record
		next.CACertificate = newest
		return &next
	}
	return record
}

// HSMRedundancy summarizes whether the backups could still be decrypted if this node's HSM were lost. The boolean
// result is true if custodians or a second HSM are known to hold the master key.
func (s *Service) HSMRedundancy(ctx context.Context) (summary string, safe bool) {
	if s.Info == nil {
		return s.RedundancyOf(nil)
	}
	return s.RedundancyOf(s.Info(ctx))
}

// RedundancyOf is HSMRedundancy for node reports that were already collected.
func (s *Service) RedundancyOf(facts []NodeInfo) (summary string, safe bool) {
	const lost = ". Backups cannot be restored without the master key: add a node with its own HSM, or back up " +
		"the HSM and store the copy off-site (see operate/backups.md)"
	if c := s.store.View().Custodians(); c != nil {
		if missing := notCovered(s.store.View(), c); missing != "" {
			return "the custodians cannot recover master key generation " + missing + "; back up the HSM with the " +
				"vendor's tool and store the copy off-site", false
		}
		return fmt.Sprintf("%d of the %d custodians from ceremony %s can recover the master key for backups "+
			"created since %s", c.Needed, c.Shares, c.ID,
			time.UnixMilli(c.MadeAt).UTC().Format(time.DateOnly)), true
	}
	i := slices.IndexFunc(facts, func(n NodeInfo) bool { return n.ID == s.ID })
	if i < 0 || facts[i].HSMID == "" {
		return "this node's HSM is unavailable, so it is unknown which HSMs can decrypt the backups", false
	}
	own := &facts[i]
	hsms, nodes := map[string]bool{}, 0
	for i := range facts {
		if n := &facts[i]; n.HSMID != "" && n.Check.Equal(&own.Check) {
			hsms[n.HSMID] = true
			nodes++
		}
	}
	switch {
	case len(hsms) > 1:
		return fmt.Sprintf("%d HSMs in the cluster can decrypt its backups; if one incident could destroy them all, "+
			"store an HSM backup off-site", len(hsms)), true
	case nodes > 1:
		return fmt.Sprintf("%d nodes share one HSM, and no copy of that HSM is known", nodes) + lost, false
	default:
		return "only this node's HSM is known to be able to decrypt the backups" + lost, false
	}
}

// notCovered returns the numbers of the master key generations in use that the custodians cannot recover, separated by
// commas.
func notCovered(view usecase.View, c *entity.Custodians) string {
	var list []string
	for _, m := range view.MasterKeys() {
		if m.Live() && !c.Has(m) {
			list = append(list, fmt.Sprint(m.Generation))
		}
	}
	return strings.Join(list, ", ")
}
