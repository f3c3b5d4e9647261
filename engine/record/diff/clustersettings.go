package diff

import (
	"strconv"

	"cryptoserve/engine/record/clustersettings"
	"cryptoserve/engine/record/entity"
)

func clusterSettings(s *entity.ClusterSettings) *object {
	o := newObject("cluster-settings", "", "cluster-settings", "")
	o.settings(s)
	return o
}

func settingsRequest(r *entity.SettingsRequest) *object {
	o := newObject("cluster-settings-request", "", "cluster-settings-request", "")
	set(o, "request", r.ID)
	o.time("expires_at", r.ExpiresAt)
	o.settings(&r.Settings)
	return o
}

// settings adds each field of the cluster settings.
func (o *object) settings(s *entity.ClusterSettings) {
	set(o, "revision", s.Revision)
	set(o, "digest", fingerprint(s.Values))
	set(o, "requested_by", s.ChangedBy)
	set(o, "approved_by", s.ApprovedBy)
	values, _ := clustersettings.Decode(s.Values) // the digest stands for values that cannot be read
	for _, c := range (clustersettings.Values{}).Diff(values) {
		if c.After != clustersettings.Redacted {
			set(o, c.Field, c.After)
		}
	}
	for _, r := range s.SecretRevisions {
		o.hidden(r.Field, strconv.FormatUint(r.Revision, 10))
	}
}
