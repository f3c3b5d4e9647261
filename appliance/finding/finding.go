// Package finding lists what can need a person. The node decides each finding once; metrics, alerts, the overview and the command line
// show the same ones, in the same words.
package finding

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"cryptoserve/engine/fleet"
)

// Urgency is how soon somebody has to look.
type Urgency string

// The urgencies, the worst first.
const (
	Page   Urgency = "page"   // at once
	Ticket Urgency = "ticket" // in the next days
	Notice Urgency = "notice" // when there is time
)

var urgencyOrder = []Urgency{Page, Ticket, Notice}

// Kind is a row of the table.
type Kind struct {
	Code    string
	Urgency Urgency
}

// Kinds are all that a node can find. appliance/deploy/prometheus/rules.yml has an alert for each that is no notice.
var Kinds = []Kind{
	// Reasons of /health/state.
	{"hsm-unavailable", Page},
	{"audit-unavailable", Page},
	{"stale-replica", Page},
	{"ledger-unavailable", Page},
	{"split-brain", Page},
	{"audit-log-changed", Page},
	{"audit-log-unsigned", Ticket},
	{"audit-disk-filling", Ticket},
	{"audit-sink-behind", Ticket},
	{"audit-sink-gap", Ticket},
	{"records-put-back", Ticket},
	{"backup-failed", Ticket},
	{"backup-late", Ticket},
	{"backup-missing", Ticket},
	{"keys-not-backed-up", Ticket},
	{"backup-future-dated", Ticket},
	{"backup-unscheduled", Notice},
	{"backup-on-host", Notice},
	{"certificate-ends", Ticket},
	{"clock-untrusted", Ticket},
	{"configuration-not-taken", Ticket},
	{"master-key-missing", Ticket},
	{"master-key-rotation-stalled", Ticket},
	{"restart-needed", Ticket},
	{"access-recovered", Ticket},
	{"upgrade-not-finalised", Notice},
	{"one-operator", Notice},
	{"one-owner", Notice},
	// Of the cluster and the machine.
	{"no-majority", Page},
	{"no-spare-node", Page},
	{"data-disk-full", Page},
	{"slow-disk", Ticket},
	{"clock-skew", Ticket},
}

// Finding is something that needs a person.
type Finding struct {
	Code             string
	Detail, NextStep string
}

// Urgency returns how soon somebody has to look. What the table lacks is urgent.
func (f *Finding) Urgency() Urgency {
	if i := slices.IndexFunc(Kinds, func(k Kind) bool { return k.Code == f.Code }); i >= 0 {
		return Kinds[i].Urgency
	}
	return Page
}

// Sort puts the worst first and keeps the order of equals.
func Sort(list []Finding) {
	slices.SortStableFunc(list, func(a, b Finding) int {
		return cmp.Compare(slices.Index(urgencyOrder, a.Urgency()), slices.Index(urgencyOrder, b.Urgency()))
	})
}

// When a cluster needs a person.
const (
	maxSkew            = time.Second
	slowWriteThreshold = 50 * time.Millisecond // a quarter of the time after which leaders change
	minFreeBytes       = 2 << 30
)

// CheckCluster returns what is wrong between the nodes. Its details name nodes.
func CheckCluster(s *fleet.ClusterStatus) (list []Finding) {
	if spare := s.Quorum.Spare(); s.Quorum.Voters >= 3 && spare <= 0 {
		code := "no-spare-node"
		if spare < 0 {
			code = "no-majority"
		}
		what, next, _ := strings.Cut(s.FaultTolerance, "; ")
		list = append(list, Finding{code, sentence(what), sentence(next)})
	}
	var slow, skewed []string
	for i := range s.Members {
		m := &s.Members[i]
		if m.Status == nil || !m.Status.Reachable {
			continue
		}
		if skew := time.Duration(m.Status.Skew) * time.Millisecond; skew.Abs() > maxSkew {
			skewed = append(skewed, fmt.Sprintf("%s by %v", m.Record.Name, skew))
		}
		if took := time.Duration(m.Status.LogWrite) * time.Microsecond; took > slowWriteThreshold {
			slow = append(slow, fmt.Sprintf("%s took %v", m.Record.Name, took.Round(time.Millisecond)))
		}
	}
	if len(skewed) > 0 {
		list = append(list, Finding{
			"clock-skew", "Clocks differ from the leader's: " + strings.Join(skewed, ", ") + ".",
			"Run time synchronisation, such as chrony, on every node: certificates, tokens and audit times depend on it.",
		})
	}
	if len(slow) > 0 {
		list = append(list, Finding{
			"slow-disk", "Writing to the log of the cluster is slow: " + strings.Join(slow, ", ") + ".",
			"Look at the disk of the data directory and at what else uses it: when a write takes a second, the leader changes.",
		})
	}
	return list
}

// CheckDisk returns what is wrong with the disk of the data directory, which has so many bytes free.
func CheckDisk(free uint64) []Finding {
	if free >= minFreeBytes {
		return nil
	}
	return []Finding{{
		"data-disk-full", fmt.Sprintf("The disk of the data directory has %d MiB left. When it is full, changes are refused.", free>>20),
		"Free space on it, or give it more.",
	}}
}

// CheckInstalledVersion returns what is wrong when a node runs one version of the program and another one is installed on its machine; empty is not known.
func CheckInstalledVersion(running, installed string) []Finding {
	if installed == "" || installed == running {
		return nil
	}
	return []Finding{{
		"restart-needed", fmt.Sprintf("The node still runs %s; %s is installed.", running, installed),
		"Run 'cryptoserve upgrade' on its machine, or 'cryptoserve upgrade --all' as an operator.",
	}}
}

func sentence(text string) string {
	if text == "" {
		return ""
	}
	return strings.ToUpper(text[:1]) + text[1:] + "."
}

// Summary says in a sentence or two how things are: the worst finding of a list that Sort has sorted, or, when there are notices at most,
// that all is well.
func Summary(list []Finding, healthyDetail string) string {
	serious := 0
	for i := range list {
		if list[i].Urgency() != Notice {
			serious++
		}
	}
	switch {
	case serious > 1:
		return fmt.Sprintf("%s That is the worst of %d things that are wrong.", list[0].Detail, serious)
	case serious == 1:
		return list[0].Detail
	case len(list) > 0:
		return fmt.Sprintf("All well. %s Notices: %d.", healthyDetail, len(list))
	default:
		return "All well. " + healthyDetail
	}
}
