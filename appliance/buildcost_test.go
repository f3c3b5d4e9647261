package appliance_test

import (
	"io/fs"
	"os"
	"os/exec"
	"strings"
	"testing"

	"cryptoserve/tools/dev/testenv"
)

func TestCachesAreHeldThroughTheInterface(t *testing.T) {
	root := os.DirFS("..")
	for _, p := range packages(t) {
		files, err := fs.Glob(root, ours(p.ImportPath)+"/*.go")
		if err != nil {
			t.Fatal(err)
		}
		for _, file := range files {
			text, err := fs.ReadFile(root, file)
			if err != nil {
				t.Fatal(err)
			}
			if strings.Contains(string(text), "otter.Cache"+"[") {
				t.Errorf("%s names the cache library's type, which other packages would compile again; use memcache.Cache", file)
			}
		}
	}
}

// If a package has in-package tests, and external tests that import the engine, Go compiles every package between the
// two again.
func TestTestsDoNotRecompileTheEngine(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	exceptions := map[string]string{
		"engine/service/encryption": "its tests count decoy decapsulations, which no caller can observe",
		"engine/service/periodic":   "its tests interrupt a round after a given task",
	}
	const format = `{{if eq .Name "engine"}}{{.ForTest}}{{end}}`
	out, err := exec.Command("go", "list", "-test", "-deps", "-f", format, module+"/engine/...").Output()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	for name := range strings.FieldsSeq(string(out)) {
		if exceptions[ours(name)] == "" {
			t.Errorf("the tests of %s recompile the engine; make all of them external, or move those that need an engine", name)
		}
		delete(exceptions, ours(name))
	}
	for name := range exceptions {
		t.Errorf("%s no longer needs its exception; remove it", name)
	}
}
