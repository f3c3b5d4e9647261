package datadir

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"
)

// ClusterSettingsFile holds the node's copy of the cluster settings, which it needs before it has a quorum.
const ClusterSettingsFile = "cluster-settings.json"

// ClusterSettings is the content of ClusterSettingsFile. Its fields are those of entity.ClusterSettings.
type ClusterSettings struct {
	Revision uint64 `json:"revision"`
	Values   string `json:"values"`
	Secrets  []byte `json:"secrets"` // encrypted under a key from the HSM
}

// ReadClusterSettings returns the node's copy of the cluster settings, or nil if it has none.
func (d Dir) ReadClusterSettings() (s *ClusterSettings, err error) {
	raw, err := os.ReadFile(d.Path(ClusterSettingsFile))
	if errors.Is(err, fs.ErrNotExist) {
		return s, nil
	}
	if err == nil {
		err = json.Unmarshal(raw, &s)
	}
	if err != nil {
		return nil, err
	}
	return s, nil
}

// WriteClusterSettings replaces ClusterSettingsFile.
func (d Dir) WriteClusterSettings(s *ClusterSettings) error {
	return d.writeIndented(ClusterSettingsFile, s)
}
