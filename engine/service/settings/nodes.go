package settings

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/clustersettings"
	"cryptoserve/engine/service/nodes"
)

// SettingsNodes asks a member, which may be this node, about the cluster settings. If the member rejects a setting, the
// error is a fault.BadField that names it. Any other error means that the member did not respond.
type SettingsNodes interface {
	// CheckSettings tests whether a member could run with the proposed settings, which contain their secrets. It
	// changes nothing.
	CheckSettings(ctx context.Context, node string, proposed clustersettings.Values) (clustersettings.Check, error)
	// ProbeSettings has a member contact the servers that the given parts of the proposed settings name.
	ProbeSettings(
		ctx context.Context, node string, proposed clustersettings.Values, parts []string,
	) ([]clustersettings.Probe, error)
	// ExportSettings returns the replicated keys that a member's own configuration sets.
	ExportSettings(ctx context.Context, node string) (clustersettings.Export, error)
}

// settingsPeerTimeout is how long a change of the cluster settings waits for a member.
const settingsPeerTimeout = 2 * time.Second

// NodeCheck is a member's response to a change. It lists only the overridden keys that the change concerns.
type NodeCheck struct {
	ID, Name string
	Checked  bool // false if the member did not respond
	Probes   []clustersettings.Probe
	clustersettings.Check
}

// checkOnMembers has all members validate the proposed settings concurrently. At least one must respond.
func (s *Service) checkOnMembers(
	ctx context.Context, proposed clustersettings.Values, changed []string,
) ([]NodeCheck, error) {
	ctx, cancel := context.WithTimeout(ctx, s.base.Timeout(settingsPeerTimeout))
	defer cancel()
	members := s.settingsMembers()
	checks, errs := make([]NodeCheck, len(members)), make([]error, len(members))
	var calls sync.WaitGroup
	for i, m := range members {
		calls.Go(func() {
			var check clustersettings.Check
			check, errs[i] = s.config.Nodes.CheckSettings(ctx, m.ID, proposed)
			check.Overridden = slices.DeleteFunc(slices.Clone(check.Overridden), func(key string) bool {
				return !slices.Contains(changed, key)
			})
			checks[i] = NodeCheck{ID: m.ID, Name: m.Name, Checked: errs[i] == nil, Check: check}
		})
	}
	calls.Wait()
	for i, err := range errs {
		if rejection := rejectionBy(members[i].Name, err); rejection != nil {
			return nil, rejection
		}
	}
	if !slices.Contains(errs, nil) {
		return nil, fault.Wrap(fault.Unavailable, opSettings, "no node validated the settings in time; retry",
			errors.Join(errs...))
	}
	return checks, nil
}

// rejectionBy returns err with the node's name if it rejects a setting, and otherwise nil.
func rejectionBy(node string, err error) error {
	f, ok := errors.AsType[*fault.Error](err)
	if !ok || f.Kind != fault.Malformed || len(f.Fields) == 0 {
		return nil
	}
	return fault.BadField(f.Fields[0].Name, f.Fields[0].Detail+" (on node "+node+")")
}

// exportSettings returns the own settings of the member with the given ID or name.
func (s *Service) exportSettings(ctx context.Context, node string) (clustersettings.Export, error) {
	members := slices.DeleteFunc(s.settingsMembers(), func(m NodeSettings) bool { return m.ID != node && m.Name != node })
	if len(members) == 0 {
		return clustersettings.Export{}, nodes.ErrNoMember
	}
	if len(members) > 1 {
		return clustersettings.Export{}, fault.BadField("node", "matches more than one node; give the node's ID")
	}
	ctx, cancel := context.WithTimeout(ctx, s.base.Timeout(settingsPeerTimeout))
	defer cancel()
	export, err := s.config.Nodes.ExportSettings(ctx, members[0].ID)
	if err != nil {
		err = cmp.Or(rejectionBy(members[0].Name, err), error(fault.Wrap(fault.Unavailable, opSettings,
			"node "+members[0].Name+" did not return its settings; retry, or adopt another node's", err)))
	}
	return export, err
}
