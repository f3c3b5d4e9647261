package datadir

import (
	"errors"
	"os"
	"testing"
	"time"
)

// An earlier release ignores a drill and runs the host's own node.
func TestDrillEndsOnceTheHostsNodeHasRun(t *testing.T) {
	provision := func(d Dir) error { return os.WriteFile(d.Path(IdentityFile), nil, 0o600) }
	for name, c := range map[string]struct {
		mark Drill
		run  func(Dir) error
	}{
		"replicated": {run: func(d Dir) error { return d.NoteContact(time.Now().Add(time.Hour)) }},
		"promoted":   {run: func(d Dir) error { return d.SetStandby(false) }},
		"restored":   {mark: Drill{Restored: true}, run: provision},
	} {
		d := Dir(t.TempDir())
		if !c.mark.Restored {
			if err := errors.Join(provision(d), d.SetStandby(true), os.Mkdir(d.RaftDir(), 0o700)); err != nil {
				t.Fatal(err)
			}
		}
		for _, in := range []Dir{d, Dir(d.Path(drillDir))} { // the command may be repeated
			if err := in.BeginDrill(c.mark); err != nil || d.FindDrill() == "" {
				t.Fatalf("%s: no drill: %v", name, err)
			}
		}
		if err := c.run(d); err != nil {
			t.Fatal(err)
		}
		if d.FindDrill() != "" || d.BeginDrill(c.mark) == nil {
			t.Errorf("%s: the old drill is still used", name)
		}
	}
}
