package appliance

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/goccy/go-yaml"
)

const oneDay = 24 * time.Hour

func TestConfigurationAcceptsDays(t *testing.T) {
	c, err := load(t, "version: 1\naudit:\n  keep: 400d # 13 months\n  searchable: 0\nkeys: {destroy_minimum: \"7d\"}\n"+
		"hsm:\n  grace:\n")
	if err != nil || c.Audit.Keep != 400*oneDay || c.Audit.Searchable != 0 || c.Keys.destroyMinimum() != 7*oneDay ||
		c.HSM.grace() != defaultGrace {
		t.Errorf("got %+v, %v", c, err)
	}
	for _, value := range []string{"400", "13mo"} {
		if _, err := load(t, "version: 1\naudit:\n  keep: "+value+"\n"); err == nil || !strings.Contains(err.Error(), "line 3") {
			t.Errorf("keep: %s: %v", value, err)
		}
	}
}

func TestSetupHonorsRetention(t *testing.T) {
	for _, c := range []struct {
		file, answers    string
		keep, searchable time.Duration
		rejected, noted  bool
	}{
		{keep: defaultKeep, searchable: defaultSearchable},
		{answers: "audit: {keep: 0s}"},
		{answers: "audit: {keep: 0, searchable: 0}"},
		{file: "audit: {keep: 0s}"},
		{answers: "audit: {keep: 30d}", keep: 30 * oneDay},
		{answers: "audit: {keep: 13m}", keep: 13 * time.Minute, rejected: true},
		{file: "audit: {keep: 13m}", keep: 13 * time.Minute, noted: true},
		{answers: "keys: {destroy_minimum: 1m}", keep: defaultKeep, searchable: defaultSearchable, noted: true},
	} {
		dir := t.TempDir()
		s := &setup{config: Config{DataDir: dir, file: filepath.Join(dir, "config.yaml")}}
		if err := os.WriteFile(s.config.file, []byte("version: 1\n"+c.file+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		var answers map[string]any
		if err := yaml.Unmarshal([]byte(c.answers), &answers); err != nil {
			t.Fatal(err)
		}
		config, _, err := s.merge(answers)
		var tried trial
		tried.retention(&config, answers)
		if err != nil || config.Audit.Keep != c.keep || config.Audit.Searchable != c.searchable ||
			(tried.err() != nil) != c.rejected || (len(tried.notes) > 0) != c.noted {
			t.Errorf("%+v: got %+v, %+v, %v", c, config.Audit, tried, err)
		}
		if dev, err := (DevConfig{Dir: dir, Config: s.config.file}).config(); c.file != "" && dev.Audit.Keep != c.keep {
			t.Errorf("%+v: a development node has %+v, %v", c, dev.Audit, err)
		}
	}
}
