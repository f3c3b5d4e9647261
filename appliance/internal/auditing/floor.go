package auditing

import (
	"cryptoserve/appliance/config"
	"cryptoserve/cluster"
	"cryptoserve/engine/audit"
)

// Floor returns the free space that the audit log must leave to Raft. It is 0 on a separate audit disk.
func Floor(c *config.Config) int64 {
	dataFree, dataSize, dataErr := audit.Space(c.DataDir)
	auditFree, auditSize, auditErr := audit.Space(c.AuditDir())

	// Device numbers would not do, because the volumes of a Btrfs or ZFS pool share their space. Two similar disks count
	// as one, which only leaves some space unused.
	const writtenMeanwhile = 128 << 20
	sameFree := max(dataFree-auditFree, auditFree-dataFree) <= writtenMeanwhile
	separate := dataErr == nil && auditErr == nil && dataSize != auditSize && !sameFree
	if separate {
		return 0
	}
	return cluster.DiskHeadroom(c.Dir().RaftDir())
}
