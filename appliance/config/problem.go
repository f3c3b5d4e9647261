package config

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"cryptoserve/appliance/internal/datadir"
	"cryptoserve/engine/sys/yamlfile"
)

// Problem is an error or a warning about one setting.
type Problem struct {
	File   string // the configuration file; empty if there is none
	Line   int    // 0 if the file has neither the key nor its section
	Stored bool   // the value comes from initial setup, not from the file
	Key    string // such as audit.sinks[0].name
	Err    error
}

func (p *Problem) Error() string {
	text := (&yamlfile.Error{Line: p.Line, Key: p.Key, Err: p.Err}).Error()
	if p.Stored {
		text += " (setup stored this value in " + datadir.IdentityFile + "; set the key in the configuration file " +
			"to override it)"
	}
	if p.File == "" {
		return text
	}
	return "config " + p.File + ": " + text
}

func (p *Problem) Unwrap() error { return p.Err }

// Problems splits an error from this package into its problems. A problem that concerns no single setting has no Key.
func Problems(err error) (list []*Problem) {
	for _, err := range yamlfile.Errors(err) {
		p, ok := errors.AsType[*Problem](err)
		if !ok {
			p = &Problem{Err: err}
		}
		list = append(list, p)
	}
	return list
}

// inSetting attributes an error to the setting with the given key. It returns nil for nil.
func inSetting(key string, err error) error {
	if err == nil {
		return nil
	}
	return &yamlfile.Error{Key: key, Err: err}
}

func settingErrorf(key, format string, args ...any) error {
	return inSetting(key, fmt.Errorf(format, args...))
}

// splitSetting is the inverse of inSetting. The key is empty for any other error.
func splitSetting(err error) (key string, detail error) {
	if e, ok := err.(*yamlfile.Error); ok { //nolint:errorlint // a wrapped one may concern another file
		return e.Key, e.Err
	}
	return "", err
}

// inEntry puts the key of a list entry before the key of an error from inSetting.
func inEntry(entry string, err error) error {
	key, detail := splitSetting(err)
	return inSetting(entry+"."+key, detail)
}

// locate converts errors from inSetting to a joined error of Problems.
func (c *Config) locate(problems ...error) error {
	var list []error
	for _, err := range yamlfile.Errors(errors.Join(problems...)) {
		p := &Problem{File: c.file}
		p.Key, p.Err = splitSetting(err)
		if inner, detail := splitSetting(p.Err); inner != "" && c.inFile(p.Key+"."+inner) {
			p.Key, p.Err = p.Key+"."+inner, detail
		}
		if p.Stored = c.source(p.Key) == SourceSetup; c.fromCluster(p.Key) {
			p.File = ""
		} else if !p.Stored && c.file != "" && c.written != nil {
			p.Line = c.written.Line(p.Key)
		}
		list = append(list, p)
	}
	return errors.Join(list...)
}

func (c *Config) inFile(key string) bool { return c.written != nil && c.written.Has(key) }

// source returns where the value of a key comes from. A list in the file replaces a stored list as a whole.
func (c *Config) source(key string) Source {
	list, _, inList := strings.Cut(key, "[")
	switch {
	case slices.Contains(c.flags, key):
		return SourceFlag
	case c.fromCluster(key):
		return SourceCluster
	case c.inFile(key):
		return SourceFile
	case inList && c.inFile(list):
	case slices.ContainsFunc(c.stored, func(d *yamlfile.Document) bool { return d.Has(key) }):
		return SourceSetup
	}
	return SourceDefault
}
