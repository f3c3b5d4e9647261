package offline

import (
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"slices"
	"strings"

	"cryptoserve/appliance/config"
	"cryptoserve/engine/sys/yamlfile"
)

// withheld replaces a value that may be invalid.
const withheld = "WITHHELD"

// sharedProblem locates a configuration problem. It has no text, because that may quote the value.
type sharedProblem struct {
	Key  string `json:"key,omitempty"` // empty for an unknown key, which may be a misplaced secret too
	Line int    `json:"line,omitempty"`
}

// ShareConfig prints the effective settings and the location of each problem as JSON, for a support bundle. An invalid
// value may be a misplaced secret, and a section's checks may stop at its first problem, so every value in a section
// with a problem is withheld. A file that cannot be parsed has only problems.
func ShareConfig(path string, out io.Writer) error {
	cfg, err := config.Parse(path)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) {
		return err
	}
	settings, parsed := cfg.Settings(), err == nil
	if parsed {
		err = cfg.Check()
	}
	problems := []sharedProblem{}
	for _, p := range config.Problems(err) {
		shared := sharedProblem{Line: p.Line}
		if syntax, ok := errors.AsType[*yamlfile.Error](p.Err); ok && p.Line == 0 {
			shared.Line = syntax.Line
		}
		if slices.ContainsFunc(settings, func(s config.Setting) bool { return within(s.Key, p.Key) }) {
			shared.Key = p.Key
		}
		problems = append(problems, shared)
		withholdSection(settings, p.Key)
	}
	if !parsed {
		settings = []config.Setting{}
	}
	e := json.NewEncoder(out)
	e.SetIndent("", "  ")
	return e.Encode(map[string]any{"settings": settings, "problems": problems})
}

// withholdSection withholds the values in the top-level section of key. It withholds all values if there is no such
// section, or if the key is data_dir, from which the defaults of other sections are derived.
func withholdSection(settings []config.Setting, key string) {
	section := key[:strings.IndexAny(key+".", ".[")]
	all := section == "data_dir" ||
		!slices.ContainsFunc(settings, func(s config.Setting) bool { return within(s.Key, section) })
	for i := range settings {
		if s := &settings[i]; all || within(s.Key, section) {
			s.Value, s.File = withheld, ""
		}
	}
}

// within reports whether key is parent or one of its descendants.
func within(key, parent string) bool {
	rest, ok := strings.CutPrefix(key, parent)
	return ok && (rest == "" || rest[0] == '.' || rest[0] == '[')
}
