package offline

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestShareConfigWithholdsInvalidValues(t *testing.T) {
	for name, c := range map[string]struct {
		text    string
		problem sharedProblem
		kept    bool // the valid listen address is shown
	}{
		"invalid value":     {"log: {level: hunter2}", sharedProblem{"log.level", 3}, true},
		"list item":         {"proxies: [hunter2]", sharedProblem{"proxies", 3}, true},
		"PIN as a path":     {"hsm: {pin_file: /hunter2}", sharedProblem{"hsm.pin_file", 3}, true},
		"derived default":   {"cluster: {listen: hunter2}", sharedProblem{"cluster.listen", 3}, true},
		"invalid directory": {"data_dir: hunter2", sharedProblem{"data_dir", 3}, false},
		"wrong type":        {"shutdown_timeout: hunter2", sharedProblem{"shutdown_timeout", 3}, false},
		"unknown key":       {"hunter2: 1", sharedProblem{"", 3}, false},
		"syntax":            {"names: *hunter2", sharedProblem{"", 3}, false},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			path, text := filepath.Join(dir, "config.yaml"), "version: 1\nlisten: 127.0.0.1:9443\n"+c.text+"\n"
			if c.problem.Key != "data_dir" {
				text += "data_dir: " + dir + "\n"
			}
			if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
			var out strings.Builder
			if err := ShareConfig(path, &out); err != nil {
				t.Fatal(err)
			}
			var got struct {
				Problems []sharedProblem `json:"problems"`
			}
			if err := json.Unmarshal([]byte(out.String()), &got); err != nil {
				t.Fatal(err)
			}
			if !slices.Contains(got.Problems, c.problem) {
				t.Errorf("problems: %v, want %v", got.Problems, c.problem)
			}
			if strings.Contains(out.String(), "hunter2") || strings.Contains(out.String(), ":9443") != c.kept {
				t.Errorf("output: %s", &out)
			}
		})
	}
}
