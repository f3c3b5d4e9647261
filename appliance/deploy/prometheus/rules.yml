# Alerts for a CryptoServe cluster. Prometheus reads the nodes as the job "cryptoserve": appliance/docs/reference/metrics.md.
#
# What a node finds by itself it decides in one place (appliance/finding); these rules only pass it on. Each alert has a heading in
# appliance/docs/runbooks/alerts.md, to which its runbook_url leads: put the address of your copy of the documents in front.
groups:
  - name: cryptoserve-records
    rules:
      - record: cryptoserve:token_seconds:p99
        expr: histogram_quantile(0.99, sum by (job, instance, le) (rate(cryptoserve_hsm_operation_duration_seconds_bucket{op=~"Expand|NodeSigner|SignDigest"}[10m])))
      - record: cryptoserve:denied:rate10m
        expr: sum by (job) (rate(cryptoserve_refusals_total{code=~"decrypt-failed|context-mismatch|forbidden|unauthenticated"}[10m]))
      - record: cryptoserve:failed:ratio5m
        expr: >-
          sum by (job) (rate(cryptoserve_refusals_total{code=~"internal|.*unavailable|stale-replica|not-leader"}[5m]))
          / sum by (job) (rate(cryptoserve_http_requests_total[5m]))
      - record: cryptoserve:failed:ratio30m
        expr: >-
          sum by (job) (rate(cryptoserve_refusals_total{code=~"internal|.*unavailable|stale-replica|not-leader"}[30m]))
          / sum by (job) (rate(cryptoserve_http_requests_total[30m]))
      - record: cryptoserve:failed:ratio1h
        expr: >-
          sum by (job) (rate(cryptoserve_refusals_total{code=~"internal|.*unavailable|stale-replica|not-leader"}[1h]))
          / sum by (job) (rate(cryptoserve_http_requests_total[1h]))
      - record: cryptoserve:failed:ratio6h
        expr: >-
          sum by (job) (rate(cryptoserve_refusals_total{code=~"internal|.*unavailable|stale-replica|not-leader"}[6h]))
          / sum by (job) (rate(cryptoserve_http_requests_total[6h]))
  - name: cryptoserve
    rules:
      - alert: CryptoServeNodeDown
        expr: up{job="cryptoserve"} == 0
        for: 2m
        labels: {severity: page}
        annotations:
          summary: "A node does not answer"
          description: "Prometheus cannot read its metrics: the process or the machine is down, the node is sealed or has not started yet, or the network between them is."
          runbook_url: appliance/docs/runbooks/alerts.md#cryptoservenodedown
      - alert: CryptoServeNoLeader
        expr: sum by (job) (cryptoserve_raft_is_leader) == 0
        for: 30s
        labels: {severity: page}
        annotations:
          summary: "No node leads"
          description: "Nothing can be changed. Nodes stop serving two seconds after they lost the leader."
          runbook_url: appliance/docs/runbooks/alerts.md#cryptoservenoleader
      - alert: CryptoServeTokenSlow
        expr: >-
          cryptoserve:token_seconds:p99 > 10 * quantile_over_time(0.5, cryptoserve:token_seconds:p99[7d])
          and cryptoserve:token_seconds:p99 > 0.05
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "The token is ten times as slow as in the week before"
          description: "Keys that are not in memory, and those that never leave the token, wait for it."
          runbook_url: appliance/docs/runbooks/alerts.md#cryptoservetokenslow
      - alert: CryptoServeErrorBudget
        expr: >-
          cryptoserve:failed:ratio1h > 0.0144 and cryptoserve:failed:ratio5m > 0.0144
          or cryptoserve:failed:ratio6h > 0.006 and cryptoserve:failed:ratio30m > 0.006
        for: 2m
        labels: {severity: ticket}
        annotations:
          summary: "Too many requests fail by the fault of the nodes"
          description: "At this rate, failures of a month at 99.9 % are used up within days."
          runbook_url: appliance/docs/runbooks/alerts.md#cryptoserveerrorbudget
      - alert: CryptoServeTooManyRefusals
        expr: >-
          cryptoserve:denied:rate10m > 10 * avg_over_time(cryptoserve:denied:rate10m[1d] offset 1h)
          and cryptoserve:denied:rate10m > 1
        for: 10m
        labels: {severity: page}
        annotations:
          summary: "Ten times as many requests as usual are denied"
          description: "Somebody tries ciphertexts, tokens or contexts that are not theirs, or a program was changed and uses the wrong ones."
          runbook_url: appliance/docs/runbooks/alerts.md#cryptoservetoomanyrefusals
      - alert: CryptoServeDecryptBudgetUsed
        expr: cryptoserve_decrypt_budget_used_ratio > 0.95
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "An application has used up its budget for decryption"
          description: "Either somebody decrypts with a stolen token, or the budget is too small for its work. It is refused until the window of the budget has passed."
          runbook_url: appliance/docs/runbooks/alerts.md#cryptoservedecryptbudgetused
      - alert: CryptoServeKeyBudgetLow
        expr: cryptoserve_key_budget_used_ratio > 0.9
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "A key has encrypted nearly as many messages as one key may"
          description: "The nodes make the next version at 0.8 by themselves, and could not. At 1 they refuse to encrypt with it."
          runbook_url: appliance/docs/runbooks/alerts.md#cryptoservekeybudgetlow
      - alert: CryptoServeTokenDown
        expr: cryptoserve_finding{code="hsm-unavailable"} == 1
        for: 30s
        labels: {severity: page}
        annotations:
          summary: "The token does not answer"
          description: "Keys that are in use go on serving for hsm.grace, a minute unless configured; then the node refuses."
          runbook_url: appliance/docs/runbooks/alerts.md#cryptoservetokendown
      - alert: CryptoServeAuditBlocked
        expr: cryptoserve_finding{code="audit-unavailable"} == 1
        for: 30s
        labels: {severity: page}
        annotations:
          summary: "Audit records cannot be written"
          description: "The node refuses operations, or will when the current segment is full."
          runbook_url: appliance/docs/runbooks/alerts.md#cryptoserveauditblocked
      - alert: CryptoServeNodeStale
        expr: cryptoserve_finding{code="stale-replica"} == 1
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "A node has no contact with the majority"
          description: "It refuses nearly everything, since rights may have been taken away meanwhile."
          runbook_url: appliance/docs/runbooks/alerts.md#cryptoservenodestale
      - alert: CryptoServeSplitBrain
        expr: cryptoserve_finding{code="split-brain"} == 1
        labels: {severity: page}
        annotations:
          summary: "The previous cluster is still active after force-new"
          description: "Two clusters accept writes, so keys and revocations diverge."
          runbook_url: appliance/docs/runbooks/alerts.md#cryptoservesplitbrain
      - alert: CryptoServeNoWrites
        expr: cryptoserve_finding{code="ledger-unavailable"} == 1
        for: 30s
        labels: {severity: page}
        annotations:
          summary: "Changes cannot be recorded"
          description: "Encrypt and decrypt go on; nobody can rotate a key, take a right away or sign in."
          runbook_url: appliance/docs/runbooks/alerts.md#cryptoservenowrites
      - alert: CryptoServeNoMajority
        expr: cryptoserve_finding{code="no-majority"} == 1
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "Too few nodes are healthy to agree on changes"
          description: "Nodes without a majority stop serving after two seconds."
          runbook_url: appliance/docs/runbooks/alerts.md#cryptoservenomajority
      - alert: CryptoServeOneMoreFailureStopsWrites
        expr: cryptoserve_finding{code="no-spare-node"} == 1
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "One more failure stops writes"
          description: "All is served, but nothing may fail any more."
          runbook_url: appliance/docs/runbooks/alerts.md#cryptoserveonemorefailurestopswrites
      - alert: CryptoServeDataDiskFull
        expr: cryptoserve_finding{code="data-disk-full"} == 1
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "The disk of the data directory is nearly full"
          description: "When it is full the node records no changes."
          runbook_url: appliance/docs/runbooks/alerts.md#cryptoservedatadiskfull
      - alert: CryptoServeAuditDiskFilling
        expr: cryptoserve_finding{code="audit-disk-filling"} == 1
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "The disk of the audit log is full in less than three weeks"
          description: "When it is full the node refuses operations."
          runbook_url: appliance/docs/runbooks/alerts.md#cryptoserveauditdiskfilling
      - alert: CryptoServeAuditLogChanged
        expr: cryptoserve_finding{code="audit-log-changed"} == 1
        labels: {severity: page}
        annotations:
          summary: "The audit log of a node was put back to an older copy, cut, or written anew"
          description: "The log does not go on from what the other nodes or a witness had signed."
          runbook_url: appliance/docs/runbooks/alerts.md#cryptoserveauditlogchanged
      - alert: CryptoServeAuditLogUnsigned
        expr: cryptoserve_finding{code="audit-log-unsigned"} == 1
        labels: {severity: ticket}
        annotations:
          summary: "The audit log of a node is not signed or cosigned any more"
          description: "Nobody would notice if it was changed."
          runbook_url: appliance/docs/runbooks/alerts.md#cryptoserveauditlogunsigned
      - alert: CryptoServeAuditSinkBehind
        expr: cryptoserve_finding{code="audit-sink-behind"} == 1
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "A collector lacks audit records"
          description: "They wait in the audit log, past audit.keep, too. Only when its disk is nearly full they go all the same."
          runbook_url: appliance/docs/runbooks/alerts.md#cryptoserveauditsinkbehind
      - alert: CryptoServeAuditSinkGap
        expr: cryptoserve_finding{code="audit-sink-gap"} == 1
        labels: {severity: ticket}
        annotations:
          summary: "A collector will never get some audit records"
          description: "They were removed from the log before it had them, or it refuses them."
          runbook_url: appliance/docs/runbooks/alerts.md#cryptoserveauditsinkgap
      - alert: CryptoServeRecordsPutBack
        expr: cryptoserve_finding{code="records-put-back"} == 1
        labels: {severity: ticket}
        annotations:
          summary: "A node started with an older copy of its records"
          description: "Other nodes gave it what was missing. Two nodes at a time would have lost changes."
          runbook_url: appliance/docs/runbooks/alerts.md#cryptoserverecordsputback
      - alert: CryptoServeBackupFailed
        expr: cryptoserve_finding{code="backup-failed"} == 1
        labels: {severity: ticket}
        annotations:
          summary: "The last scheduled backup or rehearsal failed"
          description: "A restore would lose what came after the last good one."
          runbook_url: appliance/docs/runbooks/alerts.md#cryptoservebackupfailed
      - alert: CryptoServeBackupMissing
        expr: cryptoserve_finding{code="backup-missing"} == 1
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "The latest backup cannot be retrieved"
          description: "It was deleted, damaged or hidden, or its target is unreachable."
          runbook_url: appliance/docs/runbooks/alerts.md#cryptoservebackupmissing
      - alert: CryptoServeKeysNotBackedUp
        expr: cryptoserve_finding{code="keys-not-backed-up"} == 1
        for: 20m
        labels: {severity: ticket}
        annotations:
          summary: "Keys in use are in no backup"
          description: "Data encrypted with them is unrecoverable if the cluster is lost."
          runbook_url: appliance/docs/runbooks/alerts.md#cryptoservekeysnotbackedup
      - alert: CryptoServeBackupFutureDated
        expr: cryptoserve_finding{code="backup-future-dated"} == 1
        labels: {severity: ticket}
        annotations:
          summary: "A backup is dated in the future"
          description: "A node's clock is or was wrong."
          runbook_url: appliance/docs/runbooks/alerts.md#cryptoservebackupfuturedated
      - alert: CryptoServeBackupLate
        expr: cryptoserve_finding{code="backup-late"} == 1
        labels: {severity: ticket}
        annotations:
          summary: "A scheduled backup or rehearsal is late"
          description: "No node has made it, although it is due."
          runbook_url: appliance/docs/runbooks/alerts.md#cryptoservebackuplate
      - alert: CryptoServeCertificateEnds
        expr: cryptoserve_finding{code="certificate-ends"} == 1
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "A certificate ends"
          description: "One could not be renewed, your company's CA has to issue the next one, or programs still trust only the former cluster CA."
          runbook_url: appliance/docs/runbooks/alerts.md#cryptoservecertificateends
      - alert: CryptoServeMasterKeyMissing
        expr: cryptoserve_finding{code="master-key-missing"} == 1
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "A token lacks a master key"
          description: "The node cannot use keys under it. If no other node has the key, do not restart any node."
          runbook_url: appliance/docs/runbooks/alerts.md#cryptoservemasterkeymissing
      - alert: CryptoServeMasterKeyRotationStalled
        expr: cryptoserve_finding{code="master-key-rotation-stalled"} == 1
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "A master key rotation is stalled"
          description: "The previous master key is still active. Status names the node and the cause."
          runbook_url: appliance/docs/runbooks/alerts.md#cryptoservemasterkeyrotationstalled
      - alert: CryptoServeConfigurationNotTaken
        expr: cryptoserve_finding{code="configuration-not-taken"} == 1
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "A node did not take its changed configuration, or the certificate for its clients"
          description: "It goes on with the one before, and may not start with a new configuration."
          runbook_url: appliance/docs/runbooks/alerts.md#cryptoserveconfigurationnottaken
      - alert: CryptoServeRestartNeeded
        expr: cryptoserve_finding{code="restart-needed"} == 1
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "A node runs another program than the one that is installed"
          description: "What the installed program mends is not mended until the node restarts."
          runbook_url: appliance/docs/runbooks/alerts.md#cryptoserverestartneeded
      - alert: CryptoServeAccessRecovered
        expr: cryptoserve_finding{code="access-recovered"} == 1
        labels: {severity: ticket}
        annotations:
          summary: "Access was recovered on the machine of a node"
          description: "Somebody was invited without an administrator."
          runbook_url: appliance/docs/runbooks/alerts.md#cryptoserveaccessrecovered
      - alert: CryptoServeSlowDisk
        expr: cryptoserve_finding{code="slow-disk"} == 1
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "Writing to the log of the cluster is slow"
          description: "When a write takes a second, the leader changes, and changes wait."
          runbook_url: appliance/docs/runbooks/alerts.md#cryptoserveslowdisk
      - alert: CryptoServeClockUntrusted
        expr: cryptoserve_finding{code="clock-untrusted"} == 1
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "The clock of a node is not trusted"
          description: "Deletions follow running time only, and backups are not pruned. Correct or confirm the clock."
          runbook_url: appliance/docs/runbooks/alerts.md#cryptoserveclockuntrusted
      - alert: CryptoServeClockSkew
        expr: cryptoserve_finding{code="clock-skew"} == 1
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "The clocks of the nodes differ"
          description: "Certificates, tokens and the times in the audit log depend on them; the lease does not."
          runbook_url: appliance/docs/runbooks/alerts.md#cryptoserveclockskew
