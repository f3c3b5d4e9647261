package main

import (
	"io"
	"log/slog"
	"path/filepath"

	"github.com/spf13/cobra"

	"cryptoserve/appliance/config"
	"cryptoserve/appliance/internal/host"
)

// fillHints makes the commands that c suggests name its configuration file instead of a placeholder.
func fillHints(c *cobra.Command, args []string) {
	file := nodeConfigFile(c, args)
	if c.Name() == "dev" {
		file = devConfigFile(c)
	}
	if file == "" {
		return
	}

	c.SetErr(hintWriter{c.ErrOrStderr(), file})

	runsNode := c.Name() == "serve" || c.Name() == "dev"
	if !runsNode { // a node prints no hints there, and must be able to detect a terminal
		c.SetOut(hintWriter{c.OutOrStdout(), file})
	}
}

// devConfigFile returns the configuration file in the directory of a development node, or "" if no directory is given.
func devConfigFile(c *cobra.Command) string {
	dir := c.Flag("dir").Value.String()
	if dir == "" {
		return ""
	}
	return filepath.Join(dir, "config.yaml")
}

// hintWriter applies config.FillHints to each write.
type hintWriter struct {
	out  io.Writer
	file string
}

func (w hintWriter) Write(p []byte) (int, error) {
	if _, err := io.WriteString(w.out, config.FillHints(string(p), w.file)); err != nil {
		return 0, err
	}
	return len(p), nil
}

// recoveryLog returns the logger of a command that starts a node briefly and reports its own result. It omits routine
// events, such as the Raft election, unless log.level is debug.
func recoveryLog(c *cobra.Command, cfg *config.Config) (*slog.Logger, error) {
	name := cfg.Log.Level
	if level, err := host.ParseLogLevel(name); err == nil && level == slog.LevelInfo {
		name = "warn"
	}
	return host.NewLog(c.ErrOrStderr(), name)
}
