package backups

import "cryptoserve/engine/backupfile"

// The names that setup gives a backup directory. The schedule of a cluster that was set up interactively with release
// 1.6.0 names wizardTarget, but the nodes that join it get a shareTarget.
const (
	shareTarget  = "share"
	wizardTarget = "first"
)

// scheduledName returns the name by which the cluster knows a target that setup created.
func (s *Service) scheduledName(name string) string {
	if name != shareTarget {
		return name
	}
	if schedule := s.nodes.BackupSchedule(); schedule != nil && schedule.Target == wizardTarget {
		return wizardTarget
	}
	return name
}

// withScheduledName applies scheduledName to a node's only target, if that is a directory. Other configurations are an
// operator's, whose names stay.
func (s *Service) withScheduledName(targets []BackupTarget) []BackupTarget {
	if len(targets) != 1 {
		return targets
	}

	only := targets[0]
	only.Name = s.scheduledName(only.Name)
	if _, isDirectory := only.Storage.(*backupfile.Directory); !isDirectory || only.Name == targets[0].Name {
		return targets
	}
	return []BackupTarget{only}
}
