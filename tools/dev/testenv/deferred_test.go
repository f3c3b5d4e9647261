package testenv

import (
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"testing"
)

// TestEachTestRunsOnceAtFullSize runs testdata/markers in the two passes of CI, each of which must report a failure.
func TestEachTestRunsOnceAtFullSize(t *testing.T) {
	Slow(t)
	script, err := filepath.Abs("../deferred.sh")
	if err != nil {
		t.Fatal(err)
	}
	t.Setenv("TEST_DEFERRED", filepath.Join(t.TempDir(), "deferred"))
	short := []string{"../gotest.sh", "-count=1", "-v", "-short", "-exec", "'" + script + "' keep", "./testdata/markers"}
	deferred := []string{script, "run", "2", "-test.v"}
	for _, pass := range []struct {
		command []string
		failing string
		want    []string
	}{
		{short, "", []string{"fast", "reduced"}},
		{deferred, "", []string{"slow", "child", "full"}},
		{short, "yes", []string{"fast", "reduced"}},
		{[]string{script, "run", "2"}, "yes", []string{"full"}},
	} {
		t.Setenv("MARKERS_FAIL", pass.failing)
		out, err := exec.CommandContext(t.Context(), pass.command[0], pass.command[1:]...).CombinedOutput()
		var ran []string
		for _, m := range regexp.MustCompile(`ran (\w+)`).FindAllSubmatch(out, -1) {
			ran = append(ran, string(m[1]))
		}
		wantFailure := pass.failing != ""
		if (err != nil) != wantFailure || !slices.Equal(ran, pass.want) {
			t.Errorf("%s ran %v with error %v, want %v and failure %t:\n%s", pass.command, ran, err, pass.want, wantFailure, out)
		}
	}
}
