package engine_test

import (
	"bytes"
	"encoding/json"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"cryptoserve/tools/dev/testenv"
)

// listedPackage is a package as `go list` reports it.
type listedPackage struct {
	ImportPath, Dir, Export string
	CompiledGoFiles         []string
}

// sourcePackage is a type-checked package of this module.
type sourcePackage struct {
	name  string // relative to the module
	info  *types.Info
	files []*ast.File
}

// source holds the packages that the shipped programs link.
type source struct {
	files    *token.FileSet
	importer types.Importer
	packages []*sourcePackage
}

var loadSource = sync.OnceValues(func() (*source, error) {
	cmd := exec.Command("go", "list", "-trimpath", "-export", "-compiled", "-deps",
		"-json=ImportPath,Dir,Export,CompiledGoFiles", "cryptoserve/appliance/cmd/cryptoserved",
		"cryptoserve/tools/cryptoserve", "cryptoserve/tools/cryptoserve-kms", "cryptoserve/tools/cryptoserve-pkcs11")
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, err
	}
	exports := map[string]string{}
	s := &source{files: token.NewFileSet()}
	s.importer = importer.ForCompiler(s.files, "gc", func(path string) (io.ReadCloser, error) {
		return os.Open(exports[path])
	})
	for decoder := json.NewDecoder(bytes.NewReader(out)); decoder.More(); { // dependencies come first
		var p listedPackage
		if err := decoder.Decode(&p); err != nil {
			return nil, err
		}
		exports[p.ImportPath] = p.Export
		if strings.HasPrefix(p.ImportPath, "cryptoserve/") {
			if err := s.add(&p); err != nil {
				return nil, err
			}
		}
	}
	return s, nil
})

func (s *source) add(p *listedPackage) error {
	if _, err := os.ReadDir(p.Dir); err != nil { // makes a new file invalidate the cached result of the test
		return err
	}
	var files []*ast.File
	for _, name := range p.CompiledGoFiles {
		if !filepath.IsAbs(name) { // cgo's output is in the build cache
			name = filepath.Join(p.Dir, name)
		}
		f, err := parser.ParseFile(s.files, name, nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		files = append(files, f)
	}
	checked, err := s.check(p.ImportPath, files...)
	if err != nil {
		return err
	}
	s.packages = append(s.packages, checked)
	return nil
}

func (s *source) check(path string, files ...*ast.File) (*sourcePackage, error) {
	info := &types.Info{
		Types: map[ast.Expr]types.TypeAndValue{},
		Defs:  map[*ast.Ident]types.Object{},
		Uses:  map[*ast.Ident]types.Object{},
	}
	_, err := (&types.Config{Importer: s.importer}).Check(path, s.files, files, info)
	return &sourcePackage{name: strings.TrimPrefix(path, "cryptoserve/"), info: info, files: files}, err
}

// handler type-checks the body of a function that has the engine e. It shows that a rule detects a violation.
func (s *source) handler(body string) (*sourcePackage, error) {
	text := `package probe; import "cryptoserve/engine"; func handle(e *engine.Engine) {` + body + `}`
	f, err := parser.ParseFile(s.files, "probe.go", text, 0)
	if err != nil {
		return nil, err
	}
	return s.check("cryptoserve/api/server/probe", f)
}

// shippedSource returns the source. Its importer is not safe for concurrent use, so the test must not be parallel.
func shippedSource(t *testing.T) *source {
	t.Helper()
	testenv.Slow(t)
	testenv.Sequential(t)
	s, err := loadSource()
	if err != nil {
		t.Fatal(err)
	}
	return s
}
