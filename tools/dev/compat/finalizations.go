package compat

import (
	"bytes"
	"encoding/json"
	"path/filepath"

	"cryptoserve/engine/audit"
)

// Finalization is an audit record of a finalization that a node began by itself.
type Finalization struct {
	Version string `json:"resource"`
	Result  string `json:"result"`
}

// AutomaticFinalizations returns those records from the audit log in a data directory. The node may be running.
func AutomaticFinalizations(dir string) (records []Finalization, err error) {
	var log bytes.Buffer
	if err := audit.Print(&log, filepath.Join(dir, "audit")); err != nil {
		return nil, err
	}

	for line := range bytes.Lines(log.Bytes()) {
		complete := bytes.HasSuffix(line, []byte("}\n"))
		automatic := bytes.Contains(line, []byte(`"kind":"appliance"`)) && bytes.Contains(line, []byte(`"action":"cluster.finalise"`))
		if !complete || !automatic {
			continue
		}

		var record Finalization
		if err := json.Unmarshal(line, &record); err != nil {
			return nil, err
		}
		records = append(records, record)
	}
	return records, nil
}
