package config

import (
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"cryptoserve/tools/dev/testenv"
)

// locatingKeys returns the settings below a type that name a file or a server.
func locatingKeys(t reflect.Type, key string) (keys []string) {
	switch t.Kind() {
	case reflect.Pointer, reflect.Slice:
		return locatingKeys(t.Elem(), key)
	case reflect.Struct:
		for field := range t.Fields() {
			if name, _, _ := strings.Cut(field.Tag.Get("yaml"), ","); field.IsExported() {
				keys = append(keys, locatingKeys(field.Type, strings.TrimPrefix(key+"."+name, "."))...)
			}
		}
	case reflect.String:
		if locating.MatchString(key) {
			return []string{key}
		}
	default:
	}
	return keys
}

var locating = regexp.MustCompile(
	`(^|[._])(file|dir|directory|path|module|urls?|address|endpoint|issuer|listen|host|servers?|archive)$`)

func TestEveryDependencyIsDeclared(t *testing.T) {
	testenv.Convention(t)
	own := regexp.MustCompile(`^(data_dir|audit\.dir|hsm\.\w+|(tls|kmip|metrics)\.\w+_file|sign_in\.base_url)$`)
	page, err := os.ReadFile("../docs/operate/availability.md")
	if err != nil {
		t.Fatal(err)
	}
	keys := slices.DeleteFunc(locatingKeys(reflect.TypeFor[Config](), ""), own.MatchString)
	var declared []string
	for _, d := range Dependencies {
		declared = append(declared, d.Settings...)
		row := "| " + d.Name + " | " + d.Finding + " |"
		if !strings.Contains(strings.ReplaceAll(string(page), "`", ""), row) {
			t.Errorf("appliance/docs/operate/availability.md lacks %q", row)
		}
	}
	slices.Sort(keys)
	slices.Sort(declared)
	if !slices.Equal(keys, declared) {
		t.Errorf("dependencies.go has the settings\n%v, want\n%v", declared, keys)
	}
}

func TestReloadIgnoresAKnownBackupDirectory(t *testing.T) {
	before, c := Default(), Default()
	c.Backup.Targets = []BackupTargetConfig{{Name: "share", Directory: filepath.Join(t.TempDir(), "missing")}}
	if !hasProblem(c.CheckReload(&before), "backup.targets[0]") {
		t.Error("a new directory was not checked")
	}
	if err := c.CheckReload(&c); hasProblem(err, "backup.targets[0]") {
		t.Errorf("an outage blocks the reload: %v", err)
	}
}
