package peers

import (
	"cryptoserve/api/wire"
	"cryptoserve/appliance/internal/datadir"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/record/clustersettings"
	"cryptoserve/engine/service/compliance"
	"cryptoserve/engine/service/hsmkeys"
	"cryptoserve/engine/service/nodes"
	"cryptoserve/engine/usecase"
)

// The peer RPCs. The previous release depends on these names and messages, so you may add fields and methods but must
// not change existing ones. During an upgrade a member may not know a method yet, so every caller must tolerate a failure.
// Declare a method that changes nothing with newQuery if a user waits for it.
var (
	// methodMembers returns the members that a node knows.
	methodMembers = newMethod("members", empty, asJSON[[]Member]())
	// methodAuthority returns the certificate of the cluster CA, in DER.
	methodAuthority = newMethod("authority", empty, asBytes)
	// methodFacts returns a node's Facts.
	methodFacts = newQuery("facts", empty, asJSON[Facts]())
	// methodHealth returns a node's state and findings.
	methodHealth = newQuery("health", empty, asJSON[wire.NodeHealth]())
	// methodSpent reports how much the calling node has decrypted, so that peers can update their decryption budget
	// counts.
	methodSpent = newMethod("spent", asJSON[[]usecase.Spent](), empty)
	// methodSplitBrain reports a split brain to a member of the caller's previous cluster. It means that the caller
	// left by forcing a new cluster and is still running.
	methodSplitBrain = newMethod("split-brain", empty, empty)
	// methodSuperseded presents a promotion to a member of the previous cluster, which then stops serving.
	methodSuperseded = newMethod("superseded", asJSON[datadir.Promotion](), empty)

	// methodCheckKey verifies a resident or adopted key with a test operation.
	methodCheckKey = newQuery("check-key", asJSON[hsmkeys.KeyCheck](), asJSON[hsmkeys.KeyCheckResult]())
	// methodKeygen announces that the caller is generating a key pair in the HSM with the given Facts.Token.
	methodKeygen = newMethod("hsm-keygen", asText, empty)
	// methodHSMKeys lists the resident key objects in a node's HSM.
	methodHSMKeys = newQuery("hsm-keys", empty, asJSON[hsmkeys.NodeHSMKeys]())

	// methodFIPSReport returns what FIPS mode would break on a node, and methodFIPSSetting its FIPS configuration.
	methodFIPSReport  = newQuery("fips-report", asJSON[compliance.FIPSQuery](), asJSON[compliance.NodeFIPSReport]())
	methodFIPSSetting = newQuery("fips-setting", empty, asJSON[string]())

	// methodCheckSettings tests proposed cluster settings on a node, and methodExportSettings returns a node's own
	// values for them. Both messages contain secrets.
	methodCheckSettings  = newQuery("settings-check", asBytes, asJSON[settingsResponse]())
	methodExportSettings = newQuery("settings-export", empty, asJSON[settingsResponse]())
	// methodProbeSettings has a node contact the servers in proposed cluster settings. The request contains secrets.
	methodProbeSettings = newQuery("settings-probe", asJSON[probeRequest](), asJSON[[]clustersettings.Probe]())
	// methodSettingsReport describes the settings in effect on a node.
	methodSettingsReport = newQuery("settings-report", empty, asJSON[*clustersettings.Report]())

	// methodReadCertificate and methodChangeCertificate perform a step of the procedure for an external certificate.
	methodReadCertificate   = newQuery("certificate-read", asJSON[nodes.CertificateCall](), asJSON[certificateResponse]())
	methodChangeCertificate = newMethod("certificate-change", asJSON[nodes.CertificateCall](),
		asJSON[certificateResponse]())

	// methodBackups lists the backups in a node's directories.
	methodBackups = newQuery("backups", empty, asJSON[[]backupListing]())
	// methodBackupPart returns one part of a backup file, or an empty response at the end of the file. Backups are
	// encrypted under a key that every member's HSM has.
	methodBackupPart = newQuery("backup-part", asJSON[backupPartRequest](), asBytes)

	// methodAudit searches a node's audit log.
	methodAudit = newQuery("audit", asJSON[audit.Query](), asUnescapedJSON[audit.SearchResult]())
	// methodWork returns the request counts in a node's audit log, for usage reports.
	methodWork = newQuery("audit-work", asJSON[audit.UsageQuery](), asUnescapedJSON[audit.Usage]())
	// methodExtent returns the range of audit records within a time span.
	methodExtent = newQuery("audit-extent", asJSON[timeSpan](), asUnescapedJSON[audit.Extent]())
	// methodLines returns lines of a node's audit log as they are stored.
	methodLines = newQuery("audit-lines", asJSON[audit.LinesQuery](), asBytes)

	// MethodCosign takes the body of an add-checkpoint request (c2sp.org/tlog-witness). It returns the HTTP status as
	// 2 bytes, big endian, followed by the response body.
	MethodCosign = newMethod("audit-cosign", asBytes, asBytes)
	// MethodProve takes an audit.Receipt and returns the Merkle inclusion proof of that audit record.
	MethodProve = newQuery("audit-prove", asText, asBytes)
	// MethodTile takes the path of a checkpoint or Merkle tree tile of a node's audit log, and returns its content.
	MethodTile = newQuery("audit-tile", asText, asBytes)
	// MethodHeartbeat has a node write an audit heartbeat, and returns when a checkpoint covers it.
	MethodHeartbeat = newMethod("audit-heartbeat", empty, empty)

	// MethodSeal seals a node.
	MethodSeal = newMethod("seal", asJSON[StopRequest](), empty)
	// MethodShutdown stops a node as part of a cluster shutdown.
	MethodShutdown = newMethod("shutdown", asJSON[StopRequest](), empty)
	// MethodRestart restarts a node into the version that it runs.
	MethodRestart = newMethod("restart", asJSON[UpgradeRequest](), asJSON[UpgradeResponse]())
	// MethodUpgrade restarts a node so that it runs the version installed on its host.
	MethodUpgrade = newMethod("upgrade", asJSON[UpgradeRequest](), asJSON[UpgradeResponse]())
)
