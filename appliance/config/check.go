package config

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"

	"cryptoserve/appliance/internal/datadir"
	"cryptoserve/appliance/internal/host"
	"cryptoserve/appliance/internal/pki"
	"cryptoserve/engine/sys/yamlfile"
)

// Validate reports the values that prevent a node from starting, in field order. Each error is a *Problem.
func (c *Config) Validate() error { return c.locate(c.valueProblems()) }

// Check is the complete validation, which 'config check', setup and a reload require. In addition to Validate, it
// reports files that are missing or unusable, and values that do not work although a node can start with them. A
// starting node only logs those, so that an upgrade does not stop it. Check changes nothing and does not log in to the
// HSM.
func (c *Config) Check() error {
	files := *c
	if _, err := c.Dir().ReadIdentity(); errors.Is(err, datadir.ErrUnprovisioned) && c.HSM.PINFile == "" {
		files.HSM.SoftHSMDir = "" // initial setup creates it
	}
	return c.check(&files)
}

// check validates the values of c and the files named in the given copy of c.
func (c *Config) check(files *Config, more ...error) error {
	return c.locate(c.valueProblems(), errors.Join(c.unusableValues()...), files.CheckFiles(), errors.Join(more...))
}

// StartupProblems reports the part of Check that a starting node logs: unusable values and missing PIN files. It opens no
// PIN file, because that may be a pipe that can be read only once.
func (c *Config) StartupProblems() []*Problem {
	problems := c.unusableValues()
	for _, f := range [][2]string{{"hsm.pin_file", c.HSM.PINFile}, {"hsm.so_pin_file", c.HSM.SOPINFile}} {
		if _, err := os.Stat(f[1]); f[1] != "" && errors.Is(err, fs.ErrNotExist) {
			problems = append(problems, settingErrorf(f[0], `%s does not exist; restore it, or set the key to ""`, f[1]))
		}
	}
	return Problems(c.locate(problems...))
}

// CheckReload is like Check for a configuration that is to replace the running one. It accepts the unusable values that
// the node already runs with, and skips the files of key stores and the backup directories that are already in use.
func (c *Config) CheckReload(running *Config) error {
	files := *c
	files.HSM.Stores, files.Backup.unchecked = nil, running.Backup.Targets
	known := Problems(running.locate(running.unusableValues()...))
	var problems []error
	for _, p := range Problems(c.check(&files)) {
		// The message names the value, so an equal message is the same problem, whatever its wording.
		if !slices.ContainsFunc(known, func(k *Problem) bool { return k.Err.Error() == p.Err.Error() }) {
			problems = append(problems, p)
		}
	}
	return errors.Join(problems...)
}

// CheckNewNode is like Check, but for an unprovisioned node. It skips backup directories and the files that setup will
// create. It also verifies that the node can create its directories and its certificate.
func (c *Config) CheckNewNode() error {
	existing := *c
	existing.Backup.unchecked = c.Backup.Targets
	for _, path := range []*string{&existing.HSM.SoftHSMDir, &existing.HSM.PINFile, &existing.HSM.SOPINFile} {
		if slices.Contains(c.HSM.CreatedFiles(), *path) {
			*path = ""
		}
	}
	problems := []error{inSetting("audit.dir", host.CheckWritable(c.AuditDir()))}
	if !c.HSM.External() {
		problems = append(problems, inSetting("hsm.softhsm_dir", host.CheckWritable(c.HSM.SoftHSMDir)))
	}
	_, err := pki.TemporaryCertificate(c.CertificateNames())
	return c.check(&existing, append(problems, inSetting("names", err))...)
}

// unusableValues reports the values that do not work, but that earlier releases started with.
func (c *Config) unusableValues() []error {
	return slices.Concat(c.nameProblems(), c.Cluster.unusableValues(), c.temporaryPaths())
}

// FileWarnings returns UnusableFiles and the API certificate's warnings, with the location of each setting.
func (c *Config) FileWarnings() []*Problem {
	list := c.certificateWarnings()
	for _, p := range c.UnusableFiles() {
		list = append(list, inSetting(p.Setting, p.Err))
	}
	return Problems(c.locate(list...))
}

// textWarnings reports text in the configuration file that is valid but probably not read as its author intended.
func (c *Config) textWarnings() (list []error) {
	if c.written == nil {
		return nil
	}
	for _, s := range c.Settings() {
		if !slices.Contains(c.written.Keys(), s.Key) {
			continue
		}
		_, isString := s.Value.(string)
		switch text, value := c.written.Scalar(s.Key); {
		case s.Source == SourceSetup:
			list = append(list, settingErrorf(s.Key, `has no value in the file, so it overrides nothing; write "" or [] to `+
				"clear the setting"))
		case text != "" && value == nil && s.Source == SourceFile:
			list = append(list, settingErrorf(s.Key, "is read as the text %q; quote it, or remove the key to use the "+
				"default", text))
		case text != "" && value == nil && isString && s.textual:
			list = append(list, settingErrorf(s.Key, "%s leaves this optional setting unset; quote it if you mean the "+
				"text", text))
		case !isString && strings.HasPrefix(text, "0") && strings.Trim(text, "01234567") == "" && len(strings.TrimLeft(text, "0")) > 1:
			list = append(list, settingErrorf(s.Key, "is read as the decimal number %v, not as octal; remove the leading zero", s.Value))
		case strings.IndexAny(text, "“”„‘’«") == 0:
			list = append(list, settingErrorf(s.Key, `the typographic quotes are part of the value; use " instead`))
		}
	}
	return list
}

// keepFormerLabel lets a node find the token that it used with an earlier release. Those converted an unquoted number,
// so that 0012 became "10", and read null as the inherited label, which is the stored one or the default.
func (c *HSMConfig) keepFormerLabel(file *yamlfile.Document, inherited string) {
	const labelKey = "hsm.token_label"
	switch text, value := file.Scalar(labelKey); {
	case text == "" || fmt.Sprint(value) == text:
	case value != nil:
		c.formerLabel = fmt.Sprint(value)
	case c.Module != "" && c.External(): // ClientConfig cannot tell which label this HSM has, so null keeps its meaning
		isText := file.NullIsText
		c.TokenLabel, file.NullIsText = inherited, func(key string) bool { return key != labelKey && isText(key) }
	default:
		c.formerLabel = inherited
	}
}
