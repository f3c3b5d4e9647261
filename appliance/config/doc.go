// Package config reads and validates the boot configuration of a node: what it must know before it can read the
// replicated state. It also merges the settings from initial setup, and turns sections into the objects they describe,
// such as backup targets and audit sinks.
package config
