package config

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"reflect"
	"regexp"
	"strings"
	"sync"

	"cryptoserve/appliance/internal/host"
	"cryptoserve/engine/sys/certfile"
)

// FileProblem is a setting whose file is unusable in whole or in part.
type FileProblem struct {
	Setting string // such as backup.targets[0].s3.secret_key_file
	Err     error
}

// secretSetting matches the names of the settings that refer to a one-line secret file.
var secretSetting = regexp.MustCompile(`(pin|token|secret|secret_key|password|hmac_key)_file$`)

// UnusableFiles checks every secret file, CA file and client certificate. Unlike CheckFiles, it also reports problems
// that the node tolerates, such as one damaged certificate in a CA bundle. It does not read named pipes.
func (c *Config) UnusableFiles() (problems []FileProblem) {
	var results []*FileProblem
	var checks sync.WaitGroup // concurrent, so that many files on a hung share do not delay shutdown
	add := func(setting, path string, check func() error) {
		result := &FileProblem{Setting: setting}
		results = append(results, result)
		checks.Go(func() { _, result.Err = host.Bounded(path, func() (bool, error) { return true, check() }) })
	}
	visitStrings(reflect.ValueOf(c), "", func(setting, path string) {
		if strings.HasSuffix(setting, "ca_file") || secretSetting.MatchString(setting) {
			add(setting, path, func() error { return checkFile(setting, path) })
		}
	})
	for i := range c.Audit.Sinks {
		if s := &c.Audit.Sinks[i]; s.CertificateFile != "" {
			add(fmt.Sprintf("audit.sinks[%d].certificate_file", i), s.CertificateFile, func() error {
				_, defect, err := s.clientFiles().ClientCertificate()
				return cmp.Or(err, defect)
			})
		}
	}
	checks.Wait()
	for _, result := range results {
		if result.Err != nil {
			problems = append(problems, *result)
		}
	}
	return problems
}

// checkFile checks the CA file or secret file in a setting.
func checkFile(setting, path string) error {
	switch {
	case host.IsPipe(path), setting == "tls.password_file": // the password is checked with the certificate
		return nil
	case strings.HasSuffix(setting, "ca_file"):
		return checkCAFile(path)
	}
	value, err := host.ReadSecret(path, "secret")
	value.Destroy()
	if setting == "hsm.so_pin_file" && errors.Is(err, fs.ErrNotExist) { // it may be stored offline
		return nil
	}
	return err
}

// checkCAFile reports damaged certificates, and a file in which no certificate is currently valid.
func checkCAFile(path string) error {
	certificates, err := host.ReadCertificates(path)
	if err != nil {
		return err
	}
	for _, c := range certificates {
		if err = certfile.CheckValidity(c, host.Now()); err == nil {
			return nil
		}
	}
	return fmt.Errorf("%s: %w", path, err)
}

// visitStrings calls visit for each string setting in v that is not empty. name is the setting that v holds.
func visitStrings(v reflect.Value, name string, visit func(setting, value string)) {
	switch v = reflect.Indirect(v); v.Kind() {
	case reflect.String:
		if v.Len() > 0 {
			visit(name, v.String())
		}
	case reflect.Slice:
		for i := range v.Len() {
			visitStrings(v.Index(i), fmt.Sprintf("%s[%d]", name, i), visit)
		}
	case reflect.Struct:
		for i := range v.NumField() {
			if field := v.Type().Field(i); field.IsExported() {
				key, _, _ := strings.Cut(field.Tag.Get("yaml"), ",")
				visitStrings(v.Field(i), strings.Trim(name+"."+key, "."), visit)
			}
		}
	default:
	}
}
