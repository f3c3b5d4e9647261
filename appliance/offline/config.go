package offline

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"strings"
	"text/tabwriter"

	"cryptoserve/appliance/config"
	"cryptoserve/appliance/internal/datadir"
)

// CheckConfig validates a configuration file. It writes warnings to notes, even if the file is invalid.
func CheckConfig(ctx context.Context, path string, notes io.Writer) error {
	cfg, err := config.Parse(path)
	if err != nil {
		return err
	}
	warnings, invalid := cfg.Warnings(ctx), cfg.Check()
	if invalid == nil { // otherwise most of these would repeat an error
		warnings = append(warnings, cfg.FileWarnings()...)
	}
	for _, warning := range warnings {
		if _, err := fmt.Fprintln(notes, "warning:", warning); err != nil {
			return err
		}
	}
	return invalid
}

// ShowConfig prints the effective value and the source of each setting, as a table or as JSON.
func ShowConfig(cfg *config.Config, asJSON bool, out, notes io.Writer) error {
	unused := cfg.Dir().Path(datadir.ConfigFile)
	if other, err := os.Stat(unused); err == nil {
		if used, err := os.Stat(cfg.File()); err == nil && !os.SameFile(used, other) {
			_, _ = fmt.Fprintf(notes, "note: a node started with %s does not read %s\n", cfg.File(), unused) // best effort
		}
	}
	settings := cfg.SettingsWithCluster()
	if asJSON {
		e := json.NewEncoder(out)
		e.SetIndent("", "  ")
		return e.Encode(map[string]any{"settings": settings})
	}
	var table strings.Builder
	table.WriteString("KEY\tVALUE\tSOURCE\n")
	for _, s := range settings {
		source := string(s.Source)
		switch {
		case s.Line > 0:
			source = fmt.Sprintf("file %s:%d", s.File, s.Line)
		case s.Source == config.SourceSetup:
			source = "setup or join, stored in " + s.File
		}
		value, err := json.Marshal(s.Value)
		if err != nil {
			return err
		}
		_, _ = fmt.Fprintf(&table, "%s\t%s\t%s\n", s.Key, value, source)
	}
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	if _, err := io.WriteString(w, table.String()); err != nil {
		return err
	}
	return w.Flush()
}
