package testenv

import (
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"testing"
)

// TestEachTestRunsOnceAtFullSize runs testdata/markers in the two passes of CI.
func TestEachTestRunsOnceAtFullSize(t *testing.T) {
	Slow(t)
	script, err := filepath.Abs("../deferred.sh")
	if err != nil {
		t.Fatal(err)
	}
	t.Setenv("TEST_DEFERRED", filepath.Join(t.TempDir(), "deferred"))
	for _, pass := range []struct {
		flag string
		want []string
	}{
		{"-short", []string{"fast", "reduced"}},
		{"-exec=" + script, []string{"slow", "child", "full"}},
	} {
		out, err := exec.CommandContext(t.Context(), "go", "test", "-trimpath", "-vet=off", "-count=1", "-v", pass.flag,
			"./testdata/markers").CombinedOutput()
		var ran []string
		for _, m := range regexp.MustCompile(`ran (\w+)`).FindAllSubmatch(out, -1) {
			ran = append(ran, string(m[1]))
		}
		if err != nil || !slices.Equal(ran, pass.want) {
			t.Errorf("with %s: ran %v with error %v, want %v:\n%s", pass.flag, ran, err, pass.want, out)
		}
	}
}
