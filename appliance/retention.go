package appliance

import (
	"fmt"
	"time"

	"cryptoserve/appliance/config"
	"cryptoserve/engine/sys/userfile"
)

// shortestPlausible is the shortest retention or waiting period that a production node is likely to mean. Anything
// shorter is usually months written as "m", which is minutes.
const shortestPlausible = 24 * time.Hour

// retention reports implausibly short periods. It rejects only an audit.keep among the answers: that one deletes data,
// and a configuration file that a node starts with must stay valid.
func (t *trial) retention(c *Config, answers map[string]any) {
	for _, p := range []struct {
		name   string
		period time.Duration
		reject bool
	}{
		{"config.audit.keep", c.Audit.Keep, config.AuditSetting(answers, "keep") != nil},
		{"config.audit.searchable", c.Audit.Searchable, false},
		{"config.keys.destroy_minimum", c.Keys.MinimumDestroyWait(), false},
	} {
		if p.period <= 0 || p.period >= shortestPlausible {
			continue
		}
		detail := fmt.Sprintf("is only %s (m means minutes, not months): write long periods in days, such as 400d",
			userfile.DurationText(p.period))
		if p.reject {
			t.problem(p.name, detail+"; for a test, set it in the configuration file instead")
		} else {
			t.note(p.name, "The period %s.", detail)
		}
	}
}
