package evidence

import (
	"bytes"
	"crypto/sha256"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"cryptoserve/tools/dev/testenv"
)

var (
	editSeed = flag.Uint64("edit-seed", 0, "seed of the edits of TestEachEditIsFound; 0 takes another each time")
	edits    = flag.Int("edits", defaultEdits(), "how many edits TestEachEditIsFound makes")
)

func defaultEdits() int {
	if testenv.Quick() {
		return 250
	}
	return 1000
}

// exported holds the original files of an export and applies random edits to them.
type exported struct {
	t     *testing.T
	dir   string
	files map[string][]byte
	names []string
	rand  *rand.Rand
}

func (e *exported) write(name string, text []byte) {
	e.t.Helper()
	to := filepath.Join(e.dir, filepath.FromSlash(name))
	check(e.t, os.MkdirAll(filepath.Dir(to), 0o700))
	check(e.t, os.WriteFile(to, text, 0o600))
}

// logOf returns the lines of a node in the order of its parts.
func logOf(files map[string][]byte, node string) (lines []string) {
	var parts []string
	for name := range files {
		if path.Dir(name) == node && path.Ext(name) == linesSuffix {
			parts = append(parts, name)
		}
	}
	slices.Sort(parts)
	for _, name := range parts {
		lines = append(lines, slices.Collect(strings.Lines(string(files[name])))...)
	}
	return lines
}

func sequence(t *testing.T, line string) uint64 {
	t.Helper()
	n, err := strconv.ParseUint(regexp.MustCompile(`"seq":(\d+)`).FindStringSubmatch(line)[1], 10, 64)
	check(t, err)
	return n
}

// rewriteLine optionally modifies a line and sets its previous hash to before, then recomputes its hash.
func rewriteLine(line, before string, change bool) string {
	if change {
		line = strings.Replace(line, `"in":`, `"in":1`, 1)
	}
	if before != "" {
		line = regexp.MustCompile(`"prev":"\w+"`).ReplaceAllString(line, `"prev":"`+before+`"`)
	}
	text, _, _ := strings.Cut(line, `,"hash":"`)
	return fmt.Sprintf("%s,\"hash\":\"%x\"}\n", text, sha256.Sum256([]byte(text)))
}

func hashOf(line string) string { return line[len(line)-len("\"}\n")-64:][:64] }

// edit returns the files with one random edit, and its description. The edit may be a no-op.
func (e *exported) edit() (what string, files map[string][]byte) {
	files = map[string][]byte{}
	maps.Copy(files, e.files)
	name := e.names[e.rand.IntN(len(e.names))]
	if e.rand.IntN(3) > 0 { // favor log files, which make up most of an export
		for path.Ext(name) != linesSuffix {
			name = e.names[e.rand.IntN(len(e.names))]
		}
	}
	text := bytes.Clone(files[name])
	lines := slices.Collect(strings.Lines(string(text)))
	i, j := e.rand.IntN(len(lines)), e.rand.IntN(len(lines))
	kind := e.rand.IntN(11)
	if path.Ext(name) != linesSuffix {
		kind = e.rand.IntN(7)
	}
	switch kind {
	case 0:
		at := e.rand.IntN(len(text))
		text[at] ^= 1 << e.rand.IntN(8)
		what = fmt.Sprintf("a bit of byte %d of %s", at, name)
	case 1:
		text = text[:e.rand.IntN(len(text))]
		what = fmt.Sprintf("%s cut to %d bytes", name, len(text))
	case 2:
		delete(files, name)
		return name + " removed", files
	case 3:
		other := e.names[e.rand.IntN(len(e.names))]
		text = e.files[other]
		what = fmt.Sprintf("%s replaced by %s", name, other)
	case 4:
		text = []byte(strings.Join(slices.Delete(lines, i, min(i+1+e.rand.IntN(3), len(lines))), ""))
		what = fmt.Sprintf("line %d of %s removed", i+1, name)
	case 5:
		lines[i], lines[j] = lines[j], lines[i]
		text = []byte(strings.Join(lines, ""))
		what = fmt.Sprintf("lines %d and %d of %s swapped", i+1, j+1, name)
	case 6:
		text = []byte(strings.Join(slices.Insert(lines, i, lines[j]), ""))
		what = fmt.Sprintf("line %d of %s inserted before line %d", j+1, name, i+1)
	case 7:
		other := path.Join(path.Dir(name), fmt.Sprintf("%020d%s", e.rand.IntN(2000), linesSuffix))
		if files[other] != nil {
			return "nothing", files
		}
		files[other] = text
		return fmt.Sprintf("%s also put at %s", name, other), files
	case 8:
		lines[i] = rewriteLine(lines[i], "", true)
		text = []byte(strings.Join(lines, ""))
		what = fmt.Sprintf("line %d of %s written anew", i+1, name)
	default: // rewrite the log from one line onward, across all parts
		before := ""
		for _, part := range e.names {
			if path.Dir(part) != path.Dir(name) || path.Ext(part) != linesSuffix || part < name {
				continue
			}
			lines := slices.Collect(strings.Lines(string(files[part])))
			for n := range lines {
				if part == name && n < i {
					continue
				}
				if strings.Contains(lines[n], `"prev":`) {
					lines[n] = rewriteLine(lines[n], before, before == "")
				}
				before = hashOf(lines[n])
			}
			files[part] = []byte(strings.Join(lines, ""))
		}
		return fmt.Sprintf("the log written anew from line %d of %s on", i+1, name), files
	}
	files[name] = text
	return what, files
}

// TestEachEditIsFound applies random edits to an export, including edits that recompute the hash chain. Verify must
// name the first bad record and every other changed file.
func TestEachEditIsFound(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	t.Parallel()
	seed := *editSeed
	if seed == 0 {
		seed = uint64(time.Now().UnixNano())
	}
	t.Logf("-edit-seed=%d", seed)
	a := newFakeAppliance(t, map[string]int{"node-1": 1100, "node-2": 300})
	a.sign(t)
	e := exported{t: t, dir: a.export(t, Export{From: minute(20), To: minute(900), partBytes: 100 << 10}), files: map[string][]byte{}, rand: rand.New(rand.NewPCG(seed, 0))}
	f, err := openExportDir(e.dir)
	check(t, err)
	defer func() { check(t, f.Close()) }()
	e.names, err = f.files()
	check(t, err)
	for _, name := range e.names {
		e.files[name], err = f.read(name)
		check(t, err)
	}
	if r := verified(t, e.dir); !r.OK() {
		t.Fatalf("want verdict Verified, got:\n%v", r)
	}
	for range *edits {
		what, files := e.edit()
		e.apply(files)
		e.expectFinding(what, files)
		e.undo(files)
		if t.Failed() {
			return
		}
	}
}

func (e *exported) apply(files map[string][]byte) {
	for name, text := range files {
		if !bytes.Equal(text, e.files[name]) || e.files[name] == nil {
			e.write(name, text)
		}
	}
	for name := range e.files {
		if _, there := files[name]; !there {
			check(e.t, os.Remove(filepath.Join(e.dir, filepath.FromSlash(name))))
		}
	}
}

func (e *exported) undo(files map[string][]byte) {
	for name := range files {
		if _, ours := e.files[name]; !ours {
			check(e.t, os.Remove(filepath.Join(e.dir, filepath.FromSlash(name))))
		}
	}
	e.apply(e.files)
	for name, text := range e.files {
		if !bytes.Equal(files[name], text) {
			e.write(name, text)
		}
	}
}

// expectFinding checks that the findings of Verify match the edit.
func (e *exported) expectFinding(what string, files map[string][]byte) {
	e.t.Helper()
	r, err := Verify(e.dir, Check{})
	if !bytes.Equal(files[manifestName], e.files[manifestName]) {
		if err == nil {
			e.t.Errorf("%s: not found", what)
		}
		return
	}
	check(e.t, err)
	for _, node := range []string{"node-1", "node-2"} {
		was, is := logOf(e.files, node), logOf(files, node)
		at := 0
		for at < min(len(was), len(is)) && was[at] == is[at] {
			at++
		}
		if at == len(was) && at == len(is) {
			continue
		}
		first := sequence(e.t, was[len(was)-1]) + 1
		if at < len(was) {
			first = sequence(e.t, was[at])
		}
		named := slices.ContainsFunc(r.Findings, func(f Finding) bool {
			broughtIn := files[f.File] != nil && e.files[f.File] == nil
			return f.Node == node && (broughtIn || f.Record == first && f.Last <= first)
		})
		if !named {
			e.t.Errorf("%s: the first bad record is %d of %s\n%s", what, first, node, r)
		}
	}
	for _, name := range e.names {
		if path.Ext(name) != linesSuffix && !bytes.Equal(e.files[name], files[name]) &&
			!slices.ContainsFunc(r.Findings, func(f Finding) bool { return f.File == name }) {
			e.t.Errorf("%s: %s is not named\n%s", what, name, r)
		}
	}
}
