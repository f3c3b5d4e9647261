// Package finding defines the conditions that require operator action. The node evaluates each finding in one place, so
// that metrics, alerts, the console and the CLI agree.
package finding

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dustin/go-humanize"

	"cryptoserve/engine/service/membership"
)

// Urgency is how soon an operator must respond to a finding.
type Urgency string

// Urgencies, from most to least urgent.
const (
	Page   Urgency = "page"   // immediately
	Ticket Urgency = "ticket" // within days
	Notice Urgency = "notice" // when convenient
)

var urgencyOrder = []Urgency{Page, Ticket, Notice}

// Finding is a condition that requires operator action.
type Finding struct {
	Code             string
	Detail, NextStep string
}

// Urgency returns the urgency of the finding's code.
func (f *Finding) Urgency() Urgency { return KindOf(f.Code).Urgency }

// Covers reports whether the finding has the code, or is a cluster-wide emergency that may be reported in its place.
func (f *Finding) Covers(code string) bool {
	kind := KindOf(f.Code)
	emergency := kind.Scope == Cluster && kind.Urgency == Page && !kind.Acceptable
	return f.Code == code || emergency
}

// Sort sorts findings by urgency and then by consequence, most serious first. The sort is stable.
func Sort(list []Finding) {
	slices.SortStableFunc(list, func(a, b Finding) int {
		return cmp.Or(cmp.Compare(slices.Index(urgencyOrder, a.Urgency()), slices.Index(urgencyOrder, b.Urgency())),
			cmp.Compare(rank(a.Code), rank(b.Code)))
	})
}

// Thresholds for the cluster and disk findings.
const (
	maxSkew            = time.Second
	slowWriteThreshold = 50 * time.Millisecond // each request waits for a sync, and each write for several
	minFreeBytes       = 2 << 30

	// Development nodes share a disk with each other and with builds, so only a delay that risks a leader change counts.
	developmentSlowWriteThreshold = time.Second
	// The same applies to a node that has just joined, which writes the whole log in large batches.
	catchUpSlowWriteThreshold = time.Second
)

// CheckCluster returns the quorum, clock skew, slow disk, standby and FIPS mode findings. They include node names.
func CheckCluster(s *membership.ClusterStatus, development bool) (list []Finding) {
	slowWrite := slowWriteThreshold
	if development {
		slowWrite = developmentSlowWriteThreshold
	}

	list = checkTolerance(s)
	var slow, skewed []string
	for i := range s.Members {
		m := &s.Members[i]
		if m.Status == nil || !m.Status.Reachable {
			continue
		}
		if skew := time.Duration(m.Status.Skew) * time.Millisecond; skew.Abs() > maxSkew {
			skewed = append(skewed, fmt.Sprintf("%s by %v", m.Record.Name, skew))
		}

		limit := slowWrite
		if m.JustJoined {
			limit = catchUpSlowWriteThreshold
		}
		if took := time.Duration(m.Status.LogWrite) * time.Microsecond; took > limit && !m.Record.Standby {
			slow = append(slow, fmt.Sprintf("%s took %v", m.Record.Name, took.Round(time.Millisecond)))
		}
	}
	if len(skewed) > 0 {
		list = append(list, Finding{
			"clock-skew", "Clocks differ from the leader's: " + strings.Join(skewed, ", ") + ".",
			"Run time synchronization, such as chrony, on every node. Certificates, access tokens and audit " +
				"timestamps depend on it.",
		})
	}
	if len(slow) > 0 {
		list = append(list, Finding{
			"slow-disk", "Raft log writes are slow: " + strings.Join(slow, ", ") + ".",
			"Check the data disk and other workloads that use it. A node that is much slower than the others leaves " +
				"leadership and its clients to them.",
		})
	}
	return slices.Concat(list, checkStandbys(s), checkFIPSModes(s))
}

// CheckDisk returns a finding if the data disk is low on space, given the number of free bytes.
func CheckDisk(free uint64) []Finding {
	if free >= minFreeBytes {
		return nil
	}
	return []Finding{{
		"data-disk-full", "The data disk has " + humanize.IBytes(free) + " free. The node stops serving once it is full.",
		"Free up space or enlarge the disk.",
	}}
}

// CheckInstalledVersion returns a finding if the running version differs from the installed version. An empty string
// means that the installed version is unknown.
func CheckInstalledVersion(running, installed string) []Finding {
	if installed == "" || installed == running {
		return nil
	}
	return []Finding{{
		"restart-needed", fmt.Sprintf("The node is running version %s, but %s is installed.", running, installed),
		"Run 'cryptoserve upgrade' on the node's host, or 'cryptoserve upgrade --all' as an operator.",
	}}
}

func sentence(text string) string {
	if text == "" {
		return ""
	}
	return strings.ToUpper(text[:1]) + text[1:] + "."
}

// CheckExportable returns a finding for each master key generation that the HSM vendor's utility cannot back up.
func CheckExportable(unexportable []uint32) (list []Finding) {
	for _, generation := range unexportable {
		next := "Run 'cryptoserve cluster rotate-master-key', back up the new key with the vendor utility, repeat the " +
			"command if the key is still pending, then retire the old generation."
		if generation == 1 {
			next = "The key cannot be made extractable, and the cluster always needs generation 1. Set up a new cluster, " +
				"back up its master key with the vendor utility, and re-encrypt your data there."
		}
		list = append(list, Finding{"master-key-not-exportable", fmt.Sprintf("Master key generation %d is not "+
			"extractable, so the vendor utility cannot back it up and it would be lost with the HSM.", generation), next})
	}
	return list
}

// CheckKeyProtection returns a finding if the HSM gave a key less protection than was requested. weakness describes the
// failed check, or is empty.
func CheckKeyProtection(weakness string) []Finding {
	if weakness == "" {
		return nil
	}
	return []Finding{{
		"hsm-weak-keys", "The HSM does not protect wrapped keys as requested: " + weakness + ". Existing keys work, " +
			"but anyone with the HSM PIN and a wrapped key may be able to read it.",
		"Update the PKCS#11 module or migrate to another HSM, then rotate the HSM-protected keys.",
	}}
}

// CheckStores returns a finding if key stores are unavailable. It does not name them, because every tenant sees it.
func CheckStores(unavailable int) []Finding {
	if unavailable == 0 {
		return nil
	}
	return []Finding{{
		"key-store-unavailable", "A key store is unavailable on this node, so its adopted keys cannot be used.",
		"Run 'cryptoserve key stores' or see the node's log for the cause.",
	}}
}

// CheckUnstableStores returns a finding if key stores keep failing and reconnecting. Like CheckStores, it does not name
// them.
func CheckUnstableStores(unstable int) []Finding {
	if unstable == 0 {
		return nil
	}
	return []Finding{{
		"key-store-unstable", "A key store keeps failing and reconnecting on this node, so requests for its adopted " +
			"keys may fail.",
		"See the node's log for the cause. If the store's module writes files, add their directory to ReadWritePaths= " +
			"in the systemd unit.",
	}}
}

// CheckAuditSinks returns a notice if no sink or archive copies a node's audit log off its host.
// A development node gets none.
func CheckAuditSinks(copies int, dev bool) []Finding {
	if copies > 0 || dev {
		return nil
	}
	return []Finding{{
		"audit-not-forwarded", "The audit log has no copy off this host. It is not in backups and would be lost with the node.",
		"Set audit.archive to a bucket or network share, or add a collector to audit.sinks.",
	}}
}
