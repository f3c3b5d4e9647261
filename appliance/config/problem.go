package config

import (
	"errors"
	"fmt"
	"regexp"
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

// keyPrefix matches the key at the start of an error from a section's checks.
var keyPrefix = regexp.MustCompile(`^([a-z0-9_]+(?:\.[a-z0-9_]+|\[\d+\])*): `)

// detailError is an error with the key removed from its text.
type detailError struct {
	error
	detail string
}

func (e detailError) Error() string { return e.detail }
func (e detailError) Unwrap() error { return e.error }

// locate converts errors of the form "key: detail" to a joined error of Problems.
func (c *Config) locate(problems ...error) error {
	var list []error
	for _, err := range yamlfile.Errors(errors.Join(problems...)) {
		p, text := &Problem{File: c.file}, err.Error()
		for i := range c.SignIn.Providers { // package signin identifies a provider by its name
			if rest, ok := strings.CutPrefix(text, fmt.Sprintf("sign_in.provider %q: ", c.SignIn.Providers[i].Name)); ok {
				text = fmt.Sprintf("sign_in.providers[%d]: %s", i, rest)
			}
		}
		if rest, ok := strings.CutPrefix(text, "sign_in."); ok && !keyPrefix.MatchString(text) {
			text = "sign_in.providers: " + rest
		}
		if m := keyPrefix.FindStringSubmatch(text); m != nil {
			p.Key, text = m[1], text[len(m[0]):]
		}
		if m := keyPrefix.FindStringSubmatch(text); m != nil && c.inFile(p.Key+"."+m[1]) {
			p.Key, text = p.Key+"."+m[1], text[len(m[0]):]
		}
		p.Err = detailError{err, text}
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
