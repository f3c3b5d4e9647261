package metrics

import (
	"cmp"
	"math"
	"slices"
	"strings"
	"time"

	"cryptoserve/api/server"
	"cryptoserve/api/wire"
	"cryptoserve/appliance/finding"
	"cryptoserve/engine/expiry"
	"cryptoserve/engine/latency"
	"cryptoserve/engine/material/keyring"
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
	{"build_info", gauge, []string{"version"}, "Always 1. The label holds the running version.", func(r *Snapshot, s emitter) {
		s.value(1, r.Version)
	}},
	{"node_state", gauge, []string{"state"}, "1 for the node's current state, as reported by `/health/state`.", func(r *Snapshot, s emitter) {
		for _, state := range States {
			s.flag(state == r.State, state)
		}
	}},
	{
		"finding", gauge, []string{"code", "urgency"}, "1 for each active finding; see " +
			"[alerts](../runbooks/alerts.md). The urgency is `page`, `ticket` or `notice`.",
		func(r *Snapshot, s emitter) {
			for _, k := range finding.Kinds {
				s.flag(slices.ContainsFunc(r.Findings, func(f finding.Finding) bool { return f.Code == k.Code }), k.Code, string(k.Urgency))
			}
		},
	},
	{"fips_mode", gauge, nil, "1 if algorithms that are not FIPS-approved are rejected.", func(r *Snapshot, s emitter) { s.flag(r.FIPS) }},

	{"hsm_up", gauge, nil, "1 if the HSM is available.", func(r *Snapshot, s emitter) { s.flag(!r.HSM.Down) }},
	{
		"hsm_operations_total", counter, []string{"op", "result"}, "HSM calls by operation. The result is `ok` or " +
			"`error`; errors include invalid requests.",
		func(r *Snapshot, s emitter) {
			for i := range r.HSMStats.Operations {
				o := &r.HSMStats.Operations[i]
				s.value(float64(o.Took.Total()-min(o.Failed, o.Took.Total())), o.Name, "ok")
				s.value(float64(o.Failed), o.Name, "error")
			}
		},
	},
	{
		"hsm_operation_duration_seconds", histogram, []string{"op"}, "HSM call latency, excluding the wait for a session.",
		func(r *Snapshot, s emitter) {
			for i := range r.HSMStats.Operations {
				s.histogram(&r.HSMStats.Operations[i].Took, r.HSMStats.Operations[i].Name)
			}
		},
	},
	{"key_stores", gauge, []string{"state"}, "Number of configured key stores by state: `available` or `unavailable`.", func(r *Snapshot, s emitter) {
		s.value(float64(r.Stores-r.StoresUnavailable), "available")
		s.value(float64(r.StoresUnavailable), "unavailable")
	}},
	{"hsm_refused_total", counter, nil, "HSM calls that could not get a session.", func(r *Snapshot, s emitter) { s.value(float64(r.HSMStats.Refused)) }},
	{"hsm_sessions_in_use", gauge, nil, "HSM sessions in use.", func(r *Snapshot, s emitter) { s.value(float64(r.HSMStats.Busy)) }},
	{"hsm_sessions_max", gauge, nil, "Size of the HSM session pool.", func(r *Snapshot, s emitter) { s.value(float64(r.HSMStats.Sessions)) }},
	{"hsm_session_reopens_total", counter, nil, "HSM sessions that were lost and reopened.", func(r *Snapshot, s emitter) { s.value(float64(r.HSMStats.Reopened)) }},

	{"raft_is_leader", gauge, nil, "1 if the node is the leader.", func(r *Snapshot, s emitter) { s.flag(r.Raft.Leader) }},
	{"raft_is_voter", gauge, nil, "1 if the node is a voter.", func(r *Snapshot, s emitter) { s.flag(r.Raft.Voter) }},
	{"standby", gauge, nil, "1 if the node is a standby.", func(r *Snapshot, s emitter) { s.flag(r.Raft.Standby) }},
	{
		"standby_healthy", gauge, []string{"peer"}, "1 if the standby is reachable, replicating and healthy.",
		eachStandby(func(b *Standby) (float64, bool) {
			if b.Healthy {
				return 1, true
			}
			return 0, true
		}),
	},
	{
		"standby_lag_entries", gauge, []string{"peer"},
		"Committed Raft log entries that the standby has not applied. Absent if unknown.",
		eachStandby(func(b *Standby) (float64, bool) { return float64(b.LagEntries), b.LagKnown }),
	},
	{
		"standby_lag_seconds", gauge, []string{"peer"},
		"Age of the oldest Raft log entry that the standby has not applied. Absent if unknown.",
		eachStandby(func(b *Standby) (float64, bool) { return b.Lag.Seconds(), b.LagKnown }),
	},
	{
		"standby_missing_keys", gauge, []string{"peer"},
		"Master key generations and resident or adopted key versions that the standby's HSM lacks.",
		eachStandby(func(b *Standby) (float64, bool) { return float64(b.MissingKeys), true }),
	},
	{"raft_healthy", gauge, nil, "1 if the node can commit writes.", func(r *Snapshot, s emitter) { s.flag(r.Raft.Healthy) }},
	{"raft_term", gauge, nil, "Current Raft term. Each election starts a new term.", func(r *Snapshot, s emitter) { s.value(float64(r.Raft.Term)) }},
	{"raft_applied_index", gauge, nil, "Index of the last Raft log entry that the node has applied.", func(r *Snapshot, s emitter) { s.value(float64(r.Raft.Applied)) }},
	{"raft_log_write_seconds", gauge, nil, "Duration of the slowest recent Raft log write. If it exceeds 0.05 s, check the disk.", func(r *Snapshot, s emitter) {
		s.value(r.Raft.LogWrite.Seconds())
	}},
	{
		"state_digest_last_agreed_timestamp_seconds", gauge, nil,
		"Time at which all members last reported the same state digest; 0 if they have not since the node started.",
		func(r *Snapshot, s emitter) { s.timestamp(r.Raft.Digests.AgreedAt) },
	},
	{"raft_voters", gauge, nil, "Number of voters in the cluster.", func(r *Snapshot, s emitter) { s.value(float64(r.Cluster.Voters)) }},
	{
		"raft_fault_tolerance", gauge, nil, "How many more nodes can fail without losing quorum; -1 if quorum is " +
			"lost or unknown.",
		func(r *Snapshot, s emitter) { s.value(float64(r.Cluster.FaultTolerance)) },
	},
	{
		"lease_remaining_seconds", gauge, nil, "Time left on the node's lease; at 0 the node stops serving. `+Inf` in a " +
			"single-node cluster.",
		func(r *Snapshot, s emitter) {
			if r.Lease == math.MaxInt64 {
				s.value(math.Inf(1))
				return
			}
			s.value(max(r.Lease, 0).Seconds())
		},
	},
	{
		"clock_skew_seconds", gauge, []string{"peer"}, "Offset of a peer's clock from the leader's, by node ID. " +
			"Positive means ahead.",
		func(r *Snapshot, s emitter) {
			for peer, skew := range r.Cluster.Skew {
				s.value((time.Duration(skew) * time.Millisecond).Seconds(), peer)
			}
		},
	},

	{"http_requests_total", counter, []string{"route", "code"}, "Requests by route. The code is `ok` or an error code.", func(r *Snapshot, s emitter) {
		for i := range r.Traffic {
			t := &r.Traffic[i]
			s.value(float64(t.Answered), t.Route, "ok")
			for code, n := range t.Refused {
				s.value(float64(n), t.Route, code)
			}
		}
	}},
	{"refusals_total", counter, []string{"code"}, "Failed requests and failed batch items by error code.", func(r *Snapshot, s emitter) {
		for _, code := range server.ProblemCodes() {
			sum := uint64(0)
			for i := range r.Traffic {
				sum += r.Traffic[i].Refused[code] + r.Traffic[i].FailedItems[code]
			}
			for i := range r.KMIP.Operations {
				sum += r.KMIP.Operations[i].Refused[code]
			}
			s.value(float64(sum), code)
		}
	}},
	{
		"verifications_failed_total", counter, []string{"route"},
		"Verifications of a signature, MAC, password or access token that returned `valid: false`.",
		func(r *Snapshot, s emitter) {
			for i := range r.Traffic {
				if t := &r.Traffic[i]; strings.HasSuffix(t.Route, "/verify") || strings.HasSuffix(t.Operation, "/verify") {
					s.value(float64(t.Invalid), t.Route)
				}
			}
		},
	},
	{
		"crypto_operation_duration_seconds", histogram, []string{"op"}, "Latency of successful cryptographic operations, excluding streams.",
		func(r *Snapshot, s emitter) {
			for i := range r.Traffic {
				if t := &r.Traffic[i]; t.Operation != "" {
					s.histogram(&t.Took, t.Operation)
				}
			}
		},
	},
	{
		"http_request_duration_seconds", histogram, nil, "Latency of successful non-cryptographic requests, " +
			"excluding long lists.",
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
		"kmip_operations_total", counter, []string{"op", "code"}, "KMIP batch items by operation; `other` includes " +
			"rejected messages. The code is `ok` or an error code. Absent if KMIP is disabled.",
		func(r *Snapshot, s emitter) {
			for i := range r.KMIP.Operations {
				t := &r.KMIP.Operations[i]
				s.value(float64(t.Answered), t.Operation, "ok")
				for code, n := range t.Refused {
					s.value(float64(n), t.Operation, code)
				}
			}
		},
	},
	{
		"kmip_operation_duration_seconds", histogram, []string{"op"}, "Latency of successful KMIP batch items.",
		func(r *Snapshot, s emitter) {
			for i := range r.KMIP.Operations {
				s.histogram(&r.KMIP.Operations[i].Took, r.KMIP.Operations[i].Operation)
			}
		},
	},
	{
		"kmip_connections_total", counter, []string{"result"}, "KMIP connection attempts. The result is `ok`, or the " +
			"reason for the rejection: `handshake`, `certificate`, `limit` or `not-ready`.",
		func(r *Snapshot, s emitter) {
			for result, n := range r.KMIP.Connections {
				s.value(float64(n), result)
			}
		},
	},
	{
		"sign_ins_total", counter, []string{"way", "result"},
		"Logins by method (`password`, `provider`, `device` or `invitation`) and result (`ok`, `denied`, or " +
			"`failed` for a server error).",
		func(r *Snapshot, s emitter) {
			for _, w := range r.SignIns {
				s.value(float64(w.Good), w.Way, "ok")
				s.value(float64(w.Denied), w.Way, "denied")
				s.value(float64(w.Failed), w.Way, "failed")
			}
		},
	},
	{"held", gauge, []string{"resource"}, "Amount of each limited resource that callers are using.", func(r *Snapshot, s emitter) {
		for _, h := range r.Quotas {
			s.value(float64(h.Held), h.Resource)
		}
	}},
	{"held_max", gauge, []string{"resource"}, "Node-wide limit for each resource; see [limits](limits.md).", func(r *Snapshot, s emitter) {
		for _, h := range r.Quotas {
			s.value(float64(h.Sum), h.Resource)
		}
	}},

	{
		"key_cache_hits_total", counter, []string{"cache"}, "Uses of a cached key. The cache is `data`, `signing` or `decryption`.",
		eachKeyCache(func(c keyring.KeyCacheStats) float64 { return float64(c.Hits) }),
	},
	{
		"key_cache_misses_total", counter, []string{"cache"}, "Uses of a key that had to be loaded through the HSM.",
		eachKeyCache(func(c keyring.KeyCacheStats) float64 { return float64(c.Misses) }),
	},
	{
		"key_attempts_before_destruction_total", counter, nil, "Rejected uses of key versions that await destruction.",
		func(r *Snapshot, s emitter) { s.value(float64(r.AttemptsBeforeDestruction)) },
	},
	{
		"key_cache_evictions_total", counter, []string{"cache"}, "Keys evicted from a full cache. If this keeps rising, raise `keys.cached`.",
		eachKeyCache(func(c keyring.KeyCacheStats) float64 { return float64(c.Evictions) }),
	},
	{
		"key_cache_keys", gauge, []string{"cache"}, "Keys in the cache.",
		eachKeyCache(func(c keyring.KeyCacheStats) float64 { return float64(c.Keys) }),
	},
	{
		"key_cache_keys_max", gauge, []string{"cache"}, "Capacity of the cache.",
		eachKeyCache(func(c keyring.KeyCacheStats) float64 { return float64(c.Capacity) }),
	},

	{"key_versions", gauge, []string{"state"}, "Key versions of all tenants by state, updated about once a minute.", func(r *Snapshot, s emitter) {
		for state := keys.PreActivation; state <= keys.Destroyed; state++ {
			s.value(float64(r.Records.Versions[state]), state.String())
		}
	}},
	{
		"key_budget_used_ratio", gauge, nil,
		"Highest ratio of messages to the message limit among active key versions, updated about once a minute. " +
			"Keys rotate automatically at 0.8. Convergent keys are excluded, and raise findings instead.",
		func(r *Snapshot, s emitter) { s.value(r.Records.KeyUsed) },
	},
	{
		"decrypt_budget_used_ratio", gauge, nil, "Highest fraction of its [decryption " +
			"budget](../operate/access.md) that any application has used, updated about once a minute.",
		func(r *Snapshot, s emitter) { s.value(r.Records.DecryptUsed) },
	},

	{"audit_records_total", counter, nil, "Audit records written since the node was provisioned.", func(r *Snapshot, s emitter) { s.value(float64(r.Audit.Sequence)) }},
	{"audit_queue_bytes", gauge, nil, "Size of the audit records that are waiting to be written to disk.", func(r *Snapshot, s emitter) { s.value(float64(r.Audit.BytesQueued)) }},
	{
		"audit_disk_left_seconds", gauge, nil, "Estimated time until the audit disk is full at the current growth " +
			"rate; `+Inf` if unknown.",
		func(r *Snapshot, s emitter) {
			if r.Audit.DaysLeft == 0 {
				s.value(math.Inf(1))
				return
			}
			s.value(float64(r.Audit.DaysLeft) * secondsPerDay)
		},
	},
	{
		"audit_backlog_records", gauge, []string{"work"}, "Audit records that are due for `indexing`, `compression`, " +
			"`retention`, `archiving`, `forwarding` (by the slowest sink) or `cosigning`.",
		func(r *Snapshot, s emitter) {
			for work, records := range r.AuditBacklog {
				s.value(float64(records), work)
			}
		},
	},
	{
		"audit_sink_waiting_records", gauge, []string{"sink"}, "Audit records not yet delivered to a " +
			"[collector](../operate/audit-forwarding.md), by sink name.",
		func(r *Snapshot, s emitter) {
			for i := range r.Sinks {
				s.value(float64(r.Sinks[i].Waiting), r.Sinks[i].Name)
			}
		},
	},
	{"audit_sink_lag_seconds", gauge, []string{"sink"}, "Age of the oldest undelivered audit record; 0 if there is none.", func(r *Snapshot, s emitter) {
		for i := range r.Sinks {
			lag := 0.0
			if oldest := r.Sinks[i].Oldest; !oldest.IsZero() {
				lag = max(0, time.Since(oldest).Seconds())
			}
			s.value(lag, r.Sinks[i].Name)
		}
	}},
	{"disk_free_bytes", gauge, []string{"disk"}, "Free space on the `data` and `audit` disks.", func(r *Snapshot, s emitter) {
		for _, d := range r.Disks {
			s.value(float64(d.Free), d.Name)
		}
	}},
	{"disk_size_bytes", gauge, []string{"disk"}, "Total size of the `data` and `audit` disks.", func(r *Snapshot, s emitter) {
		for _, d := range r.Disks {
			s.value(float64(d.Size), d.Name)
		}
	}},

	{"backup_last_success_timestamp_seconds", gauge, nil, "Time of the last successful backup; 0 if there is none.", func(r *Snapshot, s emitter) { s.timestamp(r.Backups.LastSuccess) }},
	{
		"backup_last_verified_timestamp_seconds", gauge, nil, "Time of the last successful restore rehearsal; 0 if there is none.",
		func(r *Snapshot, s emitter) { s.timestamp(r.Backups.LastRehearsal) },
	},
	{"certificate_expiry_timestamp_seconds", gauge, []string{"purpose"}, "Expiry time of each certificate.", func(r *Snapshot, s emitter) {
		list := slices.SortedFunc(slices.Values(r.Certificates), func(a, b Certificate) int { return cmp.Compare(a.Purpose, b.Purpose) })
		for _, c := range list {
			s.timestamp(c.NotAfter, c.Purpose)
		}
	}},
	{
		"expiring_items", gauge, []string{"kind"}, "Credentials and certificates that are due for replacement or expired recently.",
		func(r *Snapshot, s emitter) {
			for _, kind := range []expiry.Kind{expiry.Credential, expiry.Setting, expiry.StoredCertificate} {
				s.value(float64(r.Expiring[kind]), string(kind))
			}
		},
	},
	{
		"operators_acting_alone", gauge, nil, "Operators who need no second approver; 0 under dual control.",
		func(r *Snapshot, s emitter) { s.value(float64(r.ActingAlone)) },
	},
	{"joins_waiting", gauge, nil, "Join requests awaiting approval.", func(r *Snapshot, s emitter) { s.value(float64(r.JoinsWaiting)) }},
	{"approvals_waiting", gauge, nil, "Operations awaiting approval, updated about once a minute.", func(r *Snapshot, s emitter) {
		s.value(float64(r.Records.ApprovalsWaiting))
	}},
}

// eachKeyCache returns a function that emits one sample for each key cache.
func eachKeyCache(read func(keyring.KeyCacheStats) float64) func(*Snapshot, emitter) {
	return func(r *Snapshot, s emitter) {
		for _, c := range r.KeyCaches {
			s.value(read(c), c.Name)
		}
	}
}

// eachStandby returns a function that emits one sample for each standby whose value is known.
func eachStandby(read func(*Standby) (value float64, known bool)) func(*Snapshot, emitter) {
	return func(r *Snapshot, s emitter) {
		for i := range r.Cluster.Standbys {
			if value, known := read(&r.Cluster.Standbys[i]); known {
				s.value(value, r.Cluster.Standbys[i].ID)
			}
		}
	}
}
