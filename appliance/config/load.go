package config

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"cryptoserve/api/interview"
	"cryptoserve/appliance/internal/datadir"
	"cryptoserve/appliance/internal/host"
	"cryptoserve/engine/sys/atomicfile"
	"cryptoserve/engine/sys/yamlfile"
)

// Load reads a configuration file and rejects it if a node cannot start with its values. See Validate.
func Load(path string) (Config, error) {
	c, err := Parse(path)
	if err != nil {
		return c, err
	}
	return c, c.Validate()
}

// Check reads a configuration file and runs all checks on it. See Config.Check.
func Check(path string) error {
	c, err := Parse(path)
	if err != nil {
		return err
	}
	return c.Check()
}

// Parse reads a configuration file without validating it. Values in the file override the cluster settings in
// startSections, which override the settings saved by initial setup, which override the defaults.
func Parse(path string) (Config, error) {
	c := Default()
	c.file = path
	file, err := c.readFile()
	if err != nil {
		return c, err
	}
	generated := c.generated
	if c, err = build(path, file, nil); err != nil {
		return c, err
	}
	// Ignore a damaged identity file here; it is reported when the node starts.
	if id, err := c.Dir().ReadIdentity(); err == nil {
		if dir := c.Dir(); len(id.Settings) > 0 {
			c, err = build(path, file, id.Settings)
			c.HSM.owner = host.OwnerOf(dir.Path(datadir.IdentityFile))
		}
		if c.generated = generated; err != nil {
			return c, err
		}
		c.defaultNames = id.DefaultNames
		c.hashFiles()
		return *new(c).forStart(), nil
	} else if errors.Is(err, fs.ErrPermission) {
		return c, fmt.Errorf("config %s: cannot read the settings from initial setup: %w; run this command as the "+
			"service account, which must own the node's files", path, err)
	}
	c.generated = generated
	c.hashFiles()
	return c, nil
}

// readFile parses the configuration file. For a Config without a file, it returns the few settings that an
// unprovisioned node needs.
func (c *Config) readFile() (*yamlfile.Document, error) {
	raw, err := yamlfile.Marshal(map[string]any{"version": Version, "data_dir": c.DataDir, "listen": c.Listen})
	if c.file != "" {
		raw, err = host.ReadText(c.file, func(raw []byte) ([]byte, error) { return raw, nil })
	}
	if err != nil {
		return nil, fmt.Errorf("config %s: %w", c.file, err)
	}
	c.generated = bytes.HasPrefix(raw, []byte(generatedHeader))

	file, err := yamlfile.Parse(raw)
	if err != nil {
		return nil, fmt.Errorf("config %s: %w", c.file, err)
	}
	file.NullIsText = interview.NullIsText(file.Has, "")
	return file, nil
}

// build applies the settings from initial setup, if any, and then the configuration file to the defaults.
func build(path string, file *yamlfile.Document, settings []byte) (Config, error) {
	c := Default()
	c.file = path
	if len(settings) > 0 {
		if err := c.applyStored(settings); err != nil {
			return c, err
		}
		c.FIPS.yieldToVariable()
	}
	c.written = file
	inheritedLabel := c.HSM.TokenLabel
	var problems []error
	for _, err := range yamlfile.Errors(file.Decode(&c)) {
		if e, ok := errors.AsType[*yamlfile.Error](err); ok {
			err = &Problem{File: path, Line: e.Line, Key: e.Key, Err: explainQuota(e)}
		}
		problems = append(problems, err)
	}
	c.HSM.keepFormerLabel(file, inheritedLabel)
	c.DetectDrill()
	return c, errors.Join(append(problems, c.locate(c.misplacedContents()...))...)
}

// applyStored applies settings in the JSON format of the node's identity file.
func (c *Config) applyStored(settings []byte) error { return c.decodeStored(settings, true) }

// checkNewSettings rejects the inexact and ambiguous numbers that applyStored tolerates for an existing node.
func (c *Config) checkNewSettings(settings []byte) error {
	return (&Config{file: c.file}).decodeStored(settings, false)
}

func (c *Config) decodeStored(settings []byte, lenient bool) error {
	stored, err := yamlfile.ParseJSON(settings)
	if err != nil {
		return fmt.Errorf("settings from initial setup: %w", err)
	}
	stored.NullIsText = func(string) bool { return false }
	stored.Lenient = lenient
	c.stored = append(slices.Clip(c.stored), stored)
	var problems []error
	for _, err := range yamlfile.Errors(stored.Decode(c)) {
		if e, ok := errors.AsType[*yamlfile.Error](err); ok {
			err = &Problem{File: c.file, Stored: true, Key: e.Key, Err: e.Err}
		}
		problems = append(problems, err)
	}
	return errors.Join(problems...)
}

// generatedHeader starts a file that lists keys which nobody chose to set.
const generatedHeader = "# While this line is first, generated keys with their initial values override no cluster setting.\n"

// Write atomically replaces the file at path with the node's own part of c, in the format that Load reads.
func (c *Config) Write(path string) error {
	raw, err := yamlfile.Marshal(c.Own())
	if err != nil {
		return err
	}
	return atomicfile.Replace(path, append([]byte(generatedHeader), raw...))
}
