package main

import (
	"context"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"

	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/clustersettings"
	"cryptoserve/engine/sys/certfile"
	"cryptoserve/engine/sys/userfile"
	"cryptoserve/engine/sys/yamlfile"
)

// settingsFileBytes limits a file of cluster settings, and each file that it refers to.
const settingsFileBytes = 1 << 20

// readClusterSettings converts a decoded YAML document to cluster settings, and changes the document in doing so. It
// replaces each field such as ca_file with the content of that file; a relative path starts at dir. An error about a
// setting is a *yamlfile.Error with the key, to which the caller can add the line.
func readClusterSettings(document map[string]any, dir string) (clustersettings.Values, error) {
	err := clustersettings.InlineFiles(document, func(path string, kind clustersettings.Content) (string, error) {
		relative := !filepath.IsAbs(path)
		if relative {
			path = filepath.Join(dir, path)
		}
		content, err := readSettingContent(path, kind)
		if relative && errors.Is(err, fs.ErrNotExist) {
			err = fmt.Errorf("%w; a relative path starts at the directory %q", err, dir)
		}
		return content, err
	})
	if err != nil {
		return nil, settingError(err)
	}
	values, err := clustersettings.Parse(document)
	return values, settingError(err)
}

// settingError converts an error of package clustersettings, whose own text omits the key.
func settingError(err error) error {
	if bad, ok := errors.AsType[*fault.Error](err); ok && len(bad.Fields) > 0 {
		return &yamlfile.Error{Key: bad.Fields[0].Name, Err: errors.New(bad.Fields[0].Detail)}
	}
	return err
}

// readSettingContent returns a secret as one line, and certificates or a private key as PEM. Its errors omit the path,
// in case the user gave the secret itself.
func readSettingContent(path string, kind clustersettings.Content) (string, error) {
	data, err := userfile.Read(context.Background(), path, settingsFileBytes)
	if err != nil {
		return "", fmt.Errorf("cannot read the file: %w", err)
	}
	defer clear(data)
	switch {
	case !kind.PEM:
		line, err := userfile.PIN(data) // as a node reads a secret file
		return string(line), err
	case !kind.Secret: // a private key in the same file must not reach a field that the API returns
		certificates, err := certfile.Certificates(data, nil)
		return string(certfile.EncodePEM(certificates...)), err
	}
	key, err := certfile.Key(data, nil)
	if err != nil {
		return "", err
	}
	der, err := x509.MarshalPKCS8PrivateKey(key)
	defer clear(der)
	return string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der})), err
}

// settingOrigins holds the file that sets each cluster setting.
type settingOrigins map[string]settingsFile

type settingsFile struct {
	name string
	doc  *yamlfile.Document
}

// describe returns the place of a field, such as audit.sinks[0].url, as a suffix for an error, or "" if it is unknown.
func (o settingOrigins) describe(field string) string {
	for scope := field; scope != ""; scope = scope[:max(strings.LastIndexAny(scope, ".["), 0)] {
		for _, key := range slices.Sorted(maps.Keys(o)) {
			if line := o[key].doc.Line(field); line > 0 && strings.HasPrefix(key+".", scope+".") {
				return fmt.Sprintf(" (%s, line %d)", o[key].name, line)
			}
		}
	}
	return ""
}

// readSettingsFiles combines the cluster settings of several files, no two of which may set the same key.
func (a *app) readSettingsFiles(ctx context.Context, files filesFlag) (clustersettings.Values, settingOrigins, error) {
	names, err := a.expandFiles(files)
	if err != nil {
		return nil, nil, err
	}
	all, origins := clustersettings.Values{}, settingOrigins{}
	for _, name := range names {
		values, doc, err := a.readSettingsFile(ctx, name)
		if err != nil {
			return nil, nil, fmt.Errorf("read %s: %w", inputName(name), err)
		}
		for _, key := range slices.Sorted(maps.Keys(values)) {
			if first, repeated := origins[key]; repeated {
				return nil, nil, fmt.Errorf("read %s: %w", inputName(name), doc.Errorf(key, "is already set in %s; remove one", first.name))
			}
			all[key], origins[key] = values[key], settingsFile{inputName(name), doc}
		}
	}
	return all, origins, nil
}

// readSettingsFile reads cluster settings from a YAML file, or from standard input for "-".
func (a *app) readSettingsFile(ctx context.Context, name string) (clustersettings.Values, *yamlfile.Document, error) {
	text, err := a.read(ctx, name, settingsFileBytes)
	if err != nil {
		return nil, nil, err
	}
	defer clear(text)
	var document map[string]any
	doc, err := yamlfile.Parse(text)
	if err == nil {
		err = doc.Decode(&document)
	}
	if err != nil {
		return nil, nil, err
	}
	if version, _ := doc.Scalar("version"); doc.Has("version") && version != "1" {
		return nil, nil, doc.Errorf("version", "must be 1")
	}
	delete(document, "version") // the user may have started from a configuration file
	values, err := readClusterSettings(document, filepath.Dir(name))
	if at, ok := errors.AsType[*yamlfile.Error](err); ok {
		at.Line = doc.Line(at.Key)
	}
	return values, doc, err
}

// parseAssignments reads cluster settings from KEY=VALUE arguments. Its errors quote no value.
func parseAssignments(args []string) (clustersettings.Values, error) {
	document := map[string]any{}
	for i, arg := range args {
		key, text, ok := strings.Cut(arg, "=")
		if !ok || key == "" {
			return nil, fmt.Errorf("argument %d must have the form KEY=VALUE", i+1)
		}
		if _, repeated := document[key]; repeated {
			return nil, fmt.Errorf("%s is set twice; remove one", key)
		}
		value, err := parseSettingValue(text)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", key, err)
		}
		document[key] = value
	}
	given := clustersettings.Values(document)
	if secrets := given.Diff(given.Public()); len(secrets) > 0 {
		return nil, fmt.Errorf("%s is a secret, and other users can see a command line; put it in a file, and name "+
			"that in %[1]s_file", secrets[0].Field)
	}
	return readClusterSettings(document, ".")
}

// parseSettingValue returns the YAML value in text, or nil if there is none.
func parseSettingValue(text string) (value any, err error) {
	if _, err := netip.ParseAddrPort(text); err == nil {
		return text, nil // in YAML, [::]:5696 would start a list
	}
	doc, err := yamlfile.Parse([]byte(text))
	if err == nil {
		err = doc.Decode(&value)
	}
	if err != nil && !errors.Is(err, yamlfile.ErrEmpty) {
		return nil, err
	}
	return value, nil
}
