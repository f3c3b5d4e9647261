package fault

import (
	"io/fs"
	"os"
	"regexp"
	"strings"
	"testing"
)

func TestNeedsVersion(t *testing.T) {
	const problem = "engine.key: conflict: long names require cluster protocol version 4; "
	const advice = "ask an operator to upgrade every node and run 'cryptoserve cluster finalise 4'"
	for want, err := range map[string]error{
		problem + advice:                     NeedsVersion("engine.key", "long names require", 4),
		problem + "shorten it, or " + advice: NeedsVersion("engine.key", "long names require", 4, "shorten it"),
	} {
		if err.Error() != want {
			t.Errorf("got %q, want %q", err, want)
		}
	}
}

// mayNameFinalize lists the ends of the paths of the engine's files that may name the command, each with its reason.
var mayNameFinalize = map[string]string{
	"fault/version.go":             "it is the one implementation",
	"command/rejections_frozen.go": "it is a fixed table of the state machine's rejections",
	"membership/upgrade.go":        "it reports the next step of an upgrade, which is not an error",
}

func TestFinalizeAdviceIsWrittenOnce(t *testing.T) {
	command := regexp.MustCompile(`finalise( |"\s*\+)`) // the string may be split before or after the word
	engine := os.DirFS("..")
	found := map[string]bool{}
	err := fs.WalkDir(engine, ".", func(name string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go") {
			return err
		}
		source, err := fs.ReadFile(engine, name)
		if err != nil || !command.Match(source) {
			return err
		}
		for suffix := range mayNameFinalize {
			if strings.HasSuffix(name, suffix) {
				found[suffix] = true
				return nil
			}
		}
		t.Errorf("engine/%s spells out 'cluster finalise'; use fault.NeedsVersion or fault.FinalizeAdvice", name)
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	for suffix, reason := range mayNameFinalize {
		if !found[suffix] {
			t.Errorf("%s no longer names the command; remove its exception (%s)", suffix, reason)
		}
	}
}
