package config

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// DefaultTransitMount is the default of vault.transit_mounts.
const DefaultTransitMount = "transit"

// VaultConfig configures the Vault-compatible API.
type VaultConfig struct {
	// Enabled serves the API under `/v1/` on the API port.
	Enabled bool `yaml:"enabled,omitempty"`
	// TransitMounts lists the paths under which transit is served, such as `transit` or `team/transit`. All mounts show
	// the same keys. A mount hides a secret store of the same name. Default: `[transit]`.
	TransitMounts []string `yaml:"transit_mounts,omitempty"`
}

// Mounts returns vault.transit_mounts or its default.
func (c *VaultConfig) Mounts() []string {
	if len(c.TransitMounts) == 0 {
		return []string{DefaultTransitMount}
	}
	return c.TransitMounts
}

var mountPattern = regexp.MustCompile(`^[\w][\w.-]*(/[\w][\w.-]*)*$`)

// problems reports all invalid values in the vault section.
func (c *VaultConfig) problems() []error {
	var list []error
	for i, mount := range c.TransitMounts {
		overlaps := func(other string) bool {
			return strings.HasPrefix(mount+"/", other+"/") || strings.HasPrefix(other+"/", mount+"/")
		}
		var problem string
		switch {
		case !mountPattern.MatchString(mount):
			problem = "must be a path of letters, digits, '_', '.' and '-', without a leading or trailing slash"
		case overlaps("sys") || overlaps("auth"):
			problem = "is under sys or auth, which are reserved; choose another path"
		case slices.ContainsFunc(c.TransitMounts[:i], overlaps):
			problem = "overlaps an earlier mount; remove one of them"
		default:
			continue
		}
		list = append(list, settingErrorf(fmt.Sprintf("vault.transit_mounts[%d]", i), "%s", problem))
	}
	return list
}
