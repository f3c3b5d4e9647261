package appliance

import (
	"fmt"
	"slices"
	"time"

	"github.com/goccy/go-yaml"
	"github.com/goccy/go-yaml/ast"
	"github.com/goccy/go-yaml/parser"

	"cryptoserve/engine/sys/userfile"
)

// shortestPlausible is the shortest retention or waiting period that a production node is likely to mean. Anything
// shorter is usually months written as "m", which is minutes.
const shortestPlausible = 24 * time.Hour

// durationsWithDays decodes every time.Duration in a configuration text with userfile.Duration.
func durationsWithDays(document []byte) yaml.DecodeOption {
	return yaml.CustomUnmarshaler(func(d *time.Duration, value []byte) (err error) {
		var text string
		if err := yaml.Unmarshal(value, &text); err != nil {
			return fmt.Errorf("a duration must be a single value, such as 400d, and not %q", value)
		}
		if *d, err = userfile.Duration(text); err != nil {
			return fmt.Errorf("%s%w", settingWithValue(document, text), err)
		}
		return nil
	})
}

// settingWithValue returns "line N: key: " if exactly one setting has this value. The decoder does not say which
// setting a custom unmarshaler was called for.
func settingWithValue(document []byte, value string) string {
	file, err := parser.ParseBytes(document, 0)
	if err != nil {
		return ""
	}
	var found []string
	for _, node := range ast.FilterFile(ast.MappingValueType, file) {
		if pair, ok := node.(*ast.MappingValueNode); ok && pair.Value.GetToken().Value == value {
			key := pair.Key.GetToken()
			found = append(found, fmt.Sprintf("line %d: %s: ", key.Position.Line, key.Value))
		}
	}
	if len(found) != 1 {
		return ""
	}
	return found[0]
}

// setsAuditRetention reports whether any of these YAML documents sets an audit retention period, even to zero.
func setsAuditRetention(documents ...map[string]any) bool {
	return slices.ContainsFunc(documents, func(document map[string]any) bool {
		return auditSetting(document, "keep") != nil || auditSetting(document, "searchable") != nil
	})
}

// auditSetting returns a value of the audit section as it was written, or nil.
func auditSetting(document map[string]any, name string) any {
	section, _ := document["audit"].(map[string]any)
	return section[name]
}

// retention describes the retention and waiting periods for the setup record.
func (c *Config) retention() []string {
	keep, searchable := "audit records are kept indefinitely", "audit records are not compressed because of their age"
	if c.Audit.Keep > 0 {
		keep = "audit records are deleted after " + userfile.DurationText(c.Audit.Keep)
	}
	if c.Audit.Searchable > 0 {
		searchable = "audit records are compressed after " + userfile.DurationText(c.Audit.Searchable)
	}
	return []string{
		"audit.keep: " + keep, "audit.searchable: " + searchable,
		"keys.destroy_minimum: a key destruction waits at least " + userfile.DurationText(c.Keys.destroyMinimum()),
	}
}

// retention reports implausibly short periods. It rejects only an audit.keep among the answers: that one deletes data,
// and a configuration file that a node starts with must stay valid.
func (t *trial) retention(c *Config, answers map[string]any) {
	for _, p := range []struct {
		name   string
		period time.Duration
		reject bool
	}{
		{"config.audit.keep", c.Audit.Keep, auditSetting(answers, "keep") != nil},
		{"config.audit.searchable", c.Audit.Searchable, false},
		{"config.keys.destroy_minimum", c.Keys.destroyMinimum(), false},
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
