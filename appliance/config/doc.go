// Package config reads and validates the boot configuration of a node: the settings it needs before it can read the
// replicated state. It also merges in the settings from initial setup, and builds the objects that the sections
// describe, such as backup targets and audit sinks.
package config
