package metrics

import (
	"cmp"
	"math"
	"slices"
	"time"

	"cryptoserve/api"
	"cryptoserve/api/wire"
	"cryptoserve/appliance/finding"
	"cryptoserve/engine/latency"
	"cryptoserve/engine/record/keys"
)

// Values of Metric.Kind.
const (
	gauge     = "gauge"
	counter   = "counter"
	histogram = "histogram"
)

const secondsPerDay = 24 * 60 * 60

// States lists the possible node states.
var States = []string{wire.StateUnprovisioned, wire.StateSealed, wire.StateOperational, wire.StateDegraded, wire.StateFailed}

// table lists every metric. Each node exports all of them with its own values, whether or not it is the leader.
var table = []Metric{
	{"build_info", gauge, []string{"version"}, "Always 1; the version of the program.", func(r *Snapshot, s emitter) {
		s.value(1, r.Version)
	}},
	{"node_state", gauge, []string{"state"}, "1 for the state that the node is in, as in `/health/state`.", func(r *Snapshot, s emitter) {
		for _, state := range States {
			s.flag(state == r.State, state)
		}
	}},
	{
		"finding", gauge, []string{"code", "urgency"}, "1 for each thing that needs a person: see [alerts](alerts.md). The urgency is `page`, `ticket` or `notice`.",
		func(r *Snapshot, s emitter) {
			for _, k := range finding.Kinds {
				s.flag(slices.ContainsFunc(r.Findings, func(f finding.Finding) bool { return f.Code == k.Code }), k.Code, string(k.Urgency))
			}
		},
	},
	{"fips_mode", gauge, nil, "1 while algorithms that are not approved are refused.", func(r *Snapshot, s emitter) { s.flag(r.FIPS) }},

	{"hsm_up", gauge, nil, "1 while the token answers.", func(r *Snapshot, s emitter) { s.flag(!r.HSM.Down) }},
	{
		"hsm_operations_total", counter, []string{"op", "result"}, "Calls to the token by what they do; `ok` or `error`, which may be the fault of the request.",
		func(r *Snapshot, s emitter) {
			for i := range r.HSMStats.Operations {
				o := &r.HSMStats.Operations[i]
				s.value(float64(o.Took.Total()-min(o.Failed, o.Took.Total())), o.Name, "ok")
				s.value(float64(o.Failed), o.Name, "error")
			}
		},
	},
	{
		"hsm_operation_duration_seconds", histogram, []string{"op"}, "How long calls to the token take, without the wait for a session.",
		func(r *Snapshot, s emitter) {
			for i := range r.HSMStats.Operations {
				s.histogram(&r.HSMStats.Operations[i].Took, r.HSMStats.Operations[i].Name)
			}
		},
	},
	{"hsm_refused_total", counter, nil, "Calls that got no session of the token.", func(r *Snapshot, s emitter) { s.value(float64(r.HSMStats.Refused)) }},
	{"hsm_sessions_in_use", gauge, nil, "Sessions of the token that work now.", func(r *Snapshot, s emitter) { s.value(float64(r.HSMStats.Busy)) }},
	{"hsm_sessions_max", gauge, nil, "Sessions that there are.", func(r *Snapshot, s emitter) { s.value(float64(r.HSMStats.Sessions)) }},
	{"hsm_session_reopens_total", counter, nil, "Sessions that the token had lost.", func(r *Snapshot, s emitter) { s.value(float64(r.HSMStats.Reopened)) }},

	{"raft_is_leader", gauge, nil, "1 while the node leads.", func(r *Snapshot, s emitter) { s.flag(r.Raft.Leader) }},
	{"raft_is_voter", gauge, nil, "1 while the node has a vote.", func(r *Snapshot, s emitter) { s.flag(r.Raft.Voter) }},
	{"raft_healthy", gauge, nil, "1 while changes can be recorded.", func(r *Snapshot, s emitter) { s.flag(r.Raft.Healthy) }},
	{"raft_term", gauge, nil, "Each election begins a new term.", func(r *Snapshot, s emitter) { s.value(float64(r.Raft.Term)) }},
	{"raft_applied_index", gauge, nil, "Last entry of the log in the node's state.", func(r *Snapshot, s emitter) { s.value(float64(r.Raft.Applied)) }},
	{"raft_log_write_seconds", gauge, nil, "Slowest recent write to the log. From 0.05 on look at the disk.", func(r *Snapshot, s emitter) {
		s.value(r.Raft.LogWrite.Seconds())
	}},
	{"raft_voters", gauge, nil, "Nodes whose agreement counts.", func(r *Snapshot, s emitter) { s.value(float64(r.Cluster.Voters)) }},
	{
		"raft_fault_tolerance", gauge, nil, "How many more nodes can fail; -1 when writes have stopped or nobody knows.",
		func(r *Snapshot, s emitter) { s.value(float64(r.Cluster.FaultTolerance)) },
	},
	{
		"lease_remaining_seconds", gauge, nil, "For how long the node may still answer from its state; at 0 it refuses. `+Inf` in a cluster of one.",
		func(r *Snapshot, s emitter) {
			if r.Lease == math.MaxInt64 {
				s.value(math.Inf(1))
				return
			}
			s.value(max(r.Lease, 0).Seconds())
		},
	},
	{
		"clock_skew_seconds", gauge, []string{"peer"}, "How far the clock of another node is ahead of the leader's, by its id.",
		func(r *Snapshot, s emitter) {
			for peer, skew := range r.Cluster.Skew {
				s.value((time.Duration(skew) * time.Millisecond).Seconds(), peer)
			}
		},
	},

	{"http_requests_total", counter, []string{"route", "code"}, "Requests by route; the code is `ok` or that of the problem.", func(r *Snapshot, s emitter) {
		for i := range r.Traffic {
			t := &r.Traffic[i]
			s.value(float64(t.Answered), t.Route, "ok")
			for code, n := range t.Refused {
				s.value(float64(n), t.Route, code)
			}
		}
	}},
	{"refusals_total", counter, []string{"code"}, "Requests that were refused, by the code of the problem.", func(r *Snapshot, s emitter) {
		for _, code := range api.ProblemCodes() {
			sum := uint64(0)
			for i := range r.Traffic {
				sum += r.Traffic[i].Refused[code]
			}
			s.value(float64(sum), code)
		}
	}},
	{
		"crypto_operation_duration_seconds", histogram, []string{"op"}, "How long operations with data take that succeed, streams not counted.",
		func(r *Snapshot, s emitter) {
			for i := range r.Traffic {
				if t := &r.Traffic[i]; t.Operation != "" {
					s.histogram(&t.Took, t.Operation)
				}
			}
		},
	},
	{
		"http_request_duration_seconds", histogram, nil, "How long all other requests take that succeed, long lists not counted.",
		func(r *Snapshot, s emitter) {
			var sum latency.Counts
			for i := range r.Traffic {
				if t := &r.Traffic[i]; t.Operation == "" {
					sum.Add(&t.Took)
				}
			}
			s.histogram(&sum)
		},
	},
	{
		"sign_ins_total", counter, []string{"way", "result"},
		"Sign-ins of people with a `password`, at an identity `provider`, of a program (`device`) or by an `invitation`: `ok`, `denied`, or `failed` by the node's fault.",
		func(r *Snapshot, s emitter) {
			for _, w := range r.SignIns {
				s.value(float64(w.Good), w.Way, "ok")
				s.value(float64(w.Denied), w.Way, "denied")
				s.value(float64(w.Failed), w.Way, "failed")
			}
		},
	},
	{"held", gauge, []string{"resource"}, "What callers hold of the node.", func(r *Snapshot, s emitter) {
		for _, h := range r.Quotas {
			s.value(float64(h.Held), h.Resource)
		}
	}},
	{"held_max", gauge, []string{"resource"}, "What all callers together may hold: see [limits](limits.md).", func(r *Snapshot, s emitter) {
		for _, h := range r.Quotas {
			s.value(float64(h.Sum), h.Resource)
		}
	}},

	{"key_versions", gauge, []string{"state"}, "Key versions of all tenants, counted once a minute like the next two.", func(r *Snapshot, s emitter) {
		for state := keys.PreActivation; state <= keys.Destroyed; state++ {
			s.value(float64(r.Records.Versions[state]), state.String())
		}
	}},
	{
		"key_budget_used_ratio", gauge, nil,
		"How much of the messages that one key may encrypt the fullest active version has used; 1 is all. From 0.8 on the nodes rotate it by themselves.",
		func(r *Snapshot, s emitter) { s.value(r.Records.KeyUsed) },
	},
	{
		"decrypt_budget_used_ratio", gauge, nil, "How much of its [budget for decryption](access.md#how-often-somebody-may-call) the application that is nearest to it has used; 1 is all.",
		func(r *Snapshot, s emitter) { s.value(r.Records.DecryptUsed) },
	},

	{"audit_records_total", counter, nil, "Audit records since the node was made.", func(r *Snapshot, s emitter) { s.value(float64(r.Audit.Sequence)) }},
	{"audit_queue_bytes", gauge, nil, "Audit records that wait for the disk.", func(r *Snapshot, s emitter) { s.value(float64(r.Audit.BytesQueued)) }},
	{
		"audit_disk_left_seconds", gauge, nil, "In how long the disk of the audit log is full if it goes on as it does; `+Inf` while that is not known.",
		func(r *Snapshot, s emitter) {
			if r.Audit.DaysLeft == 0 {
				s.value(math.Inf(1))
				return
			}
			s.value(float64(r.Audit.DaysLeft) * secondsPerDay)
		},
	},
	{
		"audit_sink_waiting_records", gauge, []string{"sink"}, "Audit records that were not sent to a [collector](audit-sinks.md) yet, by the name of its sink.",
		func(r *Snapshot, s emitter) {
			for i := range r.Sinks {
				s.value(float64(r.Sinks[i].Waiting), r.Sinks[i].Name)
			}
		},
	},
	{"audit_sink_lag_seconds", gauge, []string{"sink"}, "How old the oldest of them is; 0 while none waits.", func(r *Snapshot, s emitter) {
		for i := range r.Sinks {
			lag := 0.0
			if oldest := r.Sinks[i].Oldest; !oldest.IsZero() {
				lag = max(0, time.Since(oldest).Seconds())
			}
			s.value(lag, r.Sinks[i].Name)
		}
	}},
	{"disk_free_bytes", gauge, []string{"disk"}, "Space on the disks of the `data` directory and of the `audit` log.", func(r *Snapshot, s emitter) {
		for _, d := range r.Disks {
			s.value(float64(d.Free), d.Name)
		}
	}},
	{"disk_size_bytes", gauge, []string{"disk"}, "Size of these disks.", func(r *Snapshot, s emitter) {
		for _, d := range r.Disks {
			s.value(float64(d.Size), d.Name)
		}
	}},

	{"backup_last_success_timestamp_seconds", gauge, nil, "When the last good backup was made; 0 is never.", func(r *Snapshot, s emitter) { s.timestamp(r.Backups.LastSuccess) }},
	{
		"backup_last_verified_timestamp_seconds", gauge, nil, "When a backup was last rehearsed with success; 0 is never.",
		func(r *Snapshot, s emitter) { s.timestamp(r.Backups.LastRehearsal) },
	},
	{"certificate_expiry_timestamp_seconds", gauge, []string{"purpose"}, "When a certificate ends.", func(r *Snapshot, s emitter) {
		list := slices.SortedFunc(slices.Values(r.Certificates), func(a, b Certificate) int { return cmp.Compare(a.Purpose, b.Purpose) })
		for _, c := range list {
			s.timestamp(c.NotAfter, c.Purpose)
		}
	}},
	{"joins_waiting", gauge, nil, "Nodes that ask to join.", func(r *Snapshot, s emitter) { s.value(float64(r.JoinsWaiting)) }},
	{"approvals_waiting", gauge, nil, "Acts that wait for approval, counted once a minute.", func(r *Snapshot, s emitter) {
		s.value(float64(r.Records.ApprovalsWaiting))
	}},
}
