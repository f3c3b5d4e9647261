package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"cryptoserve/tools/dev/compat"
)

// sdk lists the packages that applications import.
var sdk = []string{"api/client", "api/credentials", "api/evidence", "api/sdk", "api/sdk/sqlcolumn", "api/wire"}

// comparer compares the current interfaces with released ones.
type comparer struct {
	dir              string // for temporary files
	oasdiff, apidiff string // paths of the tools
}

// compareAPIs returns what it compared with each release, and the differences that breaks.txt does not list.
func compareAPIs(ctx context.Context) (lines []compat.Line, differences []string, err error) {
	versions, err := compat.VersionsToBuild()
	if err != nil {
		return nil, nil, err
	}
	var c comparer
	if c.dir, err = os.MkdirTemp("", "compat"); err != nil {
		return nil, nil, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(c.dir)) }()
	if err := c.prepare(ctx); err != nil {
		return nil, nil, err
	}
	for _, v := range versions {
		compared, found, err := c.api(ctx, v)
		if err != nil {
			return nil, nil, err
		}
		lines, differences = append(lines, compared...), append(differences, found...)
	}
	differences, err = compat.Undeclared(differences)
	return lines, differences, err
}

// prepare builds the tools, and describes the current Go packages once for all releases.
func (c *comparer) prepare(ctx context.Context) (err error) {
	if c.oasdiff, err = tool(ctx, "oasdiff"); err != nil {
		return err
	}
	if c.apidiff, err = tool(ctx, "apidiff"); err != nil {
		return err
	}
	for _, path := range sdk {
		if _, err := command(ctx, ".", c.apidiff, "-w", c.current(path), "cryptoserve/"+path); err != nil {
			return err
		}
	}
	return nil
}

// current returns the file that describes a current Go package.
func (c *comparer) current(path string) string {
	return filepath.Join(c.dir, strings.ReplaceAll(path, "/", "-"))
}

// api compares the OpenAPI file and the SDK with those of a released version.
func (c *comparer) api(ctx context.Context, version string) (lines []compat.Line, differences []string, err error) {
	dir, err := compat.Source(ctx, version)
	if err != nil {
		return nil, nil, err
	}
	document := filepath.Join(c.dir, "openapi.yaml")
	released, err := os.ReadFile(filepath.Join(dir, "api", "openapi.yaml")) // #nosec G304 -- a path in the released source
	if err != nil {
		return nil, nil, err
	}
	if err := os.WriteFile(document, withBinarySchemas(released), 0o600); err != nil { // #nosec G703 -- a temporary file
		return nil, nil, err
	}
	found, err := c.contract(ctx, document, "api/openapi.yaml")
	if err != nil {
		return nil, nil, err
	}
	lines = append(lines, compat.Line{What: "api/openapi.yaml of " + version, Kind: "operations", Count: bytes.Count(released, []byte("operationId:"))})
	for _, path := range sdk {
		if _, err := os.Stat(filepath.Join(dir, path)); errors.Is(err, fs.ErrNotExist) {
			continue // added by a later release
		}
		changes, names, err := c.exported(ctx, dir, path)
		if err != nil {
			return nil, nil, err
		}
		found = append(found, changes...)
		lines = append(lines, compat.Line{What: path + " of " + version, Kind: "exported names", Count: names})
	}
	return lines, found, nil
}

// withBinarySchemas gives each octet stream that has no schema the binary string schema. Both accept any bytes, but
// oasdiff reports an added schema as a breaking change.
func withBinarySchemas(document []byte) []byte {
	return bytes.ReplaceAll(document, []byte("application/octet-stream: {}"),
		[]byte("application/octet-stream: { schema: { type: string, format: binary } }"))
}

// contract returns the changes between two OpenAPI documents that would break existing clients.
func (c *comparer) contract(ctx context.Context, before, today string) (differences []string, err error) {
	out, err := command(ctx, ".", c.oasdiff, "breaking", "--format", "json", before, today)
	if err != nil {
		return nil, err
	}
	var list []struct {
		ID, Text, Operation, Path string
		Level                     int
	}
	if len(bytes.TrimSpace(out)) > 0 {
		if err := json.Unmarshal(out, &list); err != nil {
			return nil, fmt.Errorf("oasdiff: %w: %.300s", err, out)
		}
	}
	for _, d := range list {
		// Count only oasdiff level 3 (errors), because changes at lower levels, such as a relaxed pattern, need not
		// break clients. Also allow new enum values in responses, such as new error codes, which the document
		// announces with x-extensible-enum.
		if d.Level < 3 || d.ID == "response-property-enum-value-added" || d.ID == "response-property-became-not-enum" {
			continue
		}
		if declaresReleasedLimit(d.Text) {
			continue
		}
		differences = append(differences, strings.TrimSpace(fmt.Sprintf("api/openapi.yaml: %s %s: %s", d.Operation, d.Path, d.Text)))
	}
	return differences, nil
}

// exported returns the incompatible changes to a Go package's API since a release, and the number of exported names in
// that release.
func (c *comparer) exported(ctx context.Context, released, path string) (differences []string, names int, err error) {
	file := filepath.Join(c.dir, "released")
	if _, err := command(ctx, released, c.apidiff, "-w", file, "cryptoserve/"+path); err != nil {
		return nil, 0, err
	}
	out, err := command(ctx, ".", c.apidiff, "-incompatible", file, c.current(path))
	if err != nil {
		return nil, 0, err
	}
	for line := range strings.Lines(string(out)) {
		if change, ok := strings.CutPrefix(strings.TrimSpace(line), "- "); ok {
			differences = append(differences, path+": "+change)
		}
	}
	doc, err := command(ctx, released, "go", "doc", "-short", "./"+path)
	return differences, bytes.Count(doc, []byte("\n")), err
}

// tool builds one of the tools declared in tools/dev/compare/go.mod and returns its path in the build cache.
func tool(ctx context.Context, name string) (string, error) {
	out, err := command(ctx, ".", "go", "tool", "-modfile=tools/dev/compare/go.mod", "-n", name)
	return strings.TrimSpace(string(out)), err
}

func command(ctx context.Context, dir, name string, args ...string) ([]byte, error) {
	c := exec.CommandContext(ctx, name, args...) // #nosec G204 -- binaries named above
	c.Dir = dir
	// apidiff compiles the packages that it reads. With these settings it finds them in the build cache.
	c.Env = append(os.Environ(), compat.FIPSModule, "GOFLAGS="+os.Getenv("GOFLAGS")+" -trimpath")
	var stderr bytes.Buffer
	c.Stderr = &stderr
	out, err := c.Output()
	if err != nil {
		return nil, fmt.Errorf("%s %s: %w: %.1000s%.1000s", name, strings.Join(args, " "), err, out, &stderr)
	}
	return out, nil
}
