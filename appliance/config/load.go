package config

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"time"

	"github.com/goccy/go-yaml"
	"github.com/goccy/go-yaml/ast"
	"github.com/goccy/go-yaml/parser"

	"cryptoserve/appliance/internal/datadir"
	"cryptoserve/appliance/internal/host"
	"cryptoserve/engine/sys/atomicfile"
	"cryptoserve/engine/sys/userfile"
)

// Load reads a configuration file over the defaults and validates it. It stops at the first syntax error, such as an
// unknown or duplicate key, a wrong type or a second document, but reports all invalid values together.
func Load(path string) (Config, error) {
	c, err := Parse(path)
	if err != nil {
		return c, err
	}
	if err := c.Validate(); err != nil {
		return c, fmt.Errorf("config %s: %w", path, err)
	}
	return c, nil
}

// Check is like Load, but also verifies that the files named in the configuration exist and are usable. It does not log
// in to the HSM or change anything.
func Check(path string) error {
	c, err := Parse(path)
	if err != nil {
		return err
	}
	files := c
	if _, err := c.Dir().ReadIdentity(); errors.Is(err, datadir.ErrUnprovisioned) && c.HSM.PINFile == "" {
		files.HSM.SoftHSMDir = "" // initial setup creates it
	}
	if err := errors.Join(c.Validate(), files.CheckFiles()); err != nil {
		return fmt.Errorf("config %s: %w", path, err)
	}
	return nil
}

// Parse reads a configuration file without validating it. Values in the file override the settings saved by initial
// setup, which override the defaults.
func Parse(path string) (Config, error) {
	raw, err := host.ReadText(path, userfile.Config)
	if err != nil {
		return Default(), fmt.Errorf("config %s: %w", path, err)
	}
	c, err := Default().decode("config "+path, raw)
	if err != nil {
		return c, err
	}
	// Ignore a damaged identity file here; it is reported when the node starts.
	if id, err := c.Dir().ReadIdentity(); err == nil && len(id.Settings) > 0 {
		dir := c.DataDir
		c, err = withSettings(id.Settings, path, raw)
		c.HSM.owner = host.OwnerOf(filepath.Join(dir, datadir.IdentityFile))
		return c, err
	} else if errors.Is(err, fs.ErrPermission) {
		return c, fmt.Errorf("config %s: cannot read the settings from initial setup: %w; run this command as the "+
			"service account, which must own the node's files", path, err)
	}
	c.file = path
	return c, nil
}

// withSettings decodes the settings saved by initial setup, and then decodes the configuration file so that its values
// take precedence.
func withSettings(settings []byte, path string, raw []byte) (Config, error) {
	c, err := Default().decode("settings from initial setup", settings)
	if err != nil {
		return c, err
	}
	c, err = c.decode("config "+path, raw)
	c.file = path
	return c, err
}

// decode returns a copy of c with the values from a YAML document applied. The first argument names the document in
// error messages.
func (c Config) decode(what string, raw []byte) (Config, error) {
	d := yaml.NewDecoder(bytes.NewReader(raw), yaml.Strict(), yaml.DisallowUnknownField(), durationsWithDays(raw))
	if err := d.Decode(&c); errors.Is(err, io.EOF) {
		return c, fmt.Errorf("%s: the file is empty; check the path", what)
	} else if err != nil {
		return c, fmt.Errorf("%s: %s", what, yaml.FormatError(err, false, true))
	}
	if err := d.Decode(new(any)); !errors.Is(err, io.EOF) {
		return c, fmt.Errorf("%s: unexpected second YAML document", what)
	}
	return c, nil
}

// durationsWithDays returns a YAML option that parses each time.Duration with userfile.Duration, which also accepts
// days.
func durationsWithDays(document []byte) yaml.DecodeOption {
	return yaml.CustomUnmarshaler(func(d *time.Duration, value []byte) (err error) {
		var text string
		if err := yaml.Unmarshal(value, &text); err != nil {
			return fmt.Errorf("a duration must be a single value such as 400d, not %q", value)
		}
		if *d, err = userfile.Duration(text); err != nil {
			return fmt.Errorf("%s%w", settingWithValue(document, text), err)
		}
		return nil
	})
}

// settingWithValue returns the error prefix "line N: key: " if exactly one setting in the document has the given value.
// The search is needed because the YAML decoder does not tell a custom unmarshaler which setting it is decoding.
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

// Write atomically replaces the file at path with c, in the format that Load reads.
func (c *Config) Write(path string) error {
	raw, err := yaml.Marshal(c)
	if err != nil {
		return err
	}
	return atomicfile.Replace(path, raw)
}
