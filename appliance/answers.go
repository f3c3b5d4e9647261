package appliance

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"cryptoserve/api/wire"
	"cryptoserve/appliance/internal/host"
	"cryptoserve/engine/backup"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/people"
	"cryptoserve/hsm"
	"cryptoserve/softhsm"
)

// firstRunVersion is the version of first-run.yaml that this program reads.
const firstRunVersion = 1

// trial collects what is wrong with the answers of a first run, and what is worth telling.
type trial struct {
	notes    []wire.AnswerNote
	problems []fault.Field
}

func (t *trial) note(answer, format string, args ...any) {
	t.notes = append(t.notes, wire.AnswerNote{Answer: answer, Detail: fmt.Sprintf(format, args...)})
}

func (t *trial) problem(answer, detail string) {
	t.problems = append(t.problems, fault.Field{Name: answer, Detail: detail})
}

// wrong adds each problem of a joined error whose lines begin with the name of a setting.
func (t *trial) wrong(err error) {
	if err == nil {
		return
	}
	for line := range strings.Lines(err.Error()) {
		name, detail, found := strings.Cut(strings.TrimSpace(line), ": ")
		if !found {
			name, detail = "", strings.TrimSpace(line)
		}
		t.problem(strings.TrimSuffix("config."+name, "."), detail)
	}
}

// err returns all problems as one refusal, nil without any.
func (t *trial) err() error {
	if len(t.problems) == 0 {
		return nil
	}
	return &fault.Error{Kind: fault.Malformed, Op: "setup.answers", Detail: "some answers cannot be taken; nothing was made", Fields: t.problems}
}

// try tries each answer of a first run and keeps nothing. It returns the configuration that they make with the configuration file, and what of it
// is not in that file.
func (s *setup) try(ctx context.Context, in *wire.FirstRun) (Config, json.RawMessage, []wire.AnswerNote, error) {
	t := &trial{notes: []wire.AnswerNote{}}
	if in.Version != firstRunVersion {
		t.problem("version", fmt.Sprintf("is %d, this program reads version %d", in.Version, firstRunVersion))
	}
	custodians, err := custodiansOf(in)
	if err != nil {
		t.problem("custodians", fmt.Sprintf("must be '3 of 5' or other such numbers, the text of a ceremony.pem, which 'cryptoserved custodians new' "+
			"makes, or %q: without custodians, whoever loses all tokens loses all data", wire.NoCustodians))
	}
	t.owners(in.Owners)
	if err := host.CheckClock(host.Now()); err != nil {
		t.problem("clock", err.Error())
	} else if synchronized, known := host.ClockSynchronized(); known && !synchronized {
		t.note("clock", "Nothing synchronises the clock of this machine, which says %s. %s", host.Now().UTC().Format(time.RFC3339), host.TimeSyncAdvice)
	}
	c, settings, err := s.cfg.MergeSettings(in.Config)
	if err != nil {
		t.problem("config", err.Error())
		return c, nil, nil, t.err()
	}
	s.trySettings(ctx, t, &c, in.Config)
	if len(t.problems) == 0 { // each trial of a token takes a login
		t.token(ctx, &c, custodians.wanted())
	}
	return c, settings, t.notes, t.err()
}

func fipsPossible(c *Config) error {
	mode, err := c.FIPS.EffectiveMode()
	if err != nil {
		return err
	}
	return checkFIPS(mode)
}

func (t *trial) owners(names []string) {
	switch len(names) {
	case 0:
		t.problem("owners", "name the first owner, and better a second one too")
	case 1:
		t.note("owners", "With one owner nobody can approve what needs two people. Invite a second one soon: cryptoserve invitation create --role owner --role operator")
	}
	for i, name := range names {
		if !people.ValidUserName(name) {
			t.problem("owners", fmt.Sprintf("%q is no name: 1 to 64 bytes of text, without control characters and blanks at its ends", name))
		}
		if slices.Contains(names[:i], name) {
			t.problem("owners", fmt.Sprintf("%q is there twice", name))
		}
	}
}

// tryBackups writes a file to each place for backups and removes it.
func (s *setup) tryBackups(ctx context.Context, t *trial, c *Config) {
	targets, err := c.Backup.Open(c.DataDir, s.node.log)
	if err != nil {
		t.problem("config.backup", host.WithAdvice(err, c.DataDir).Error())
		return
	}
	for i, target := range targets {
		name := fmt.Sprintf("config.backup.targets[%d]", i)
		var random [8]byte
		rand.Read(random[:])
		file := backup.FileName(backup.NewID(time.Unix(0, 0), random)) // never taken for the latest backup
		err := target.Place.Put(ctx, file, strings.NewReader("a trial of the first run\n"))
		if err == nil {
			err = target.Place.Delete(ctx, file)
		}
		if err != nil {
			t.problem(name, host.WithAdvice(err, c.Backup.Targets[i].Directory).Error())
		}
		if below, err := filepath.Rel(c.DataDir, c.Backup.Targets[i].Directory); err == nil && filepath.IsLocal(below) && c.Backup.Targets[i].S3 == nil {
			t.note(name, "Backups lie on the disk that they are to save. Name another place in backup.targets of the configuration file.")
		}
	}
}

// token logs in to the token and tries it, or says that one is made. With custodians it has to wrap its keys for them.
func (t *trial) token(ctx context.Context, c *Config, custodians bool) {
	if !c.HSM.External() {
		if _, err := softhsm.Library(); err != nil && c.HSM.Module == "" {
			t.problem("config.hsm.module", err.Error())
			return
		}
		t.note("config.hsm", "A SoftHSM2 token is made in %s, with its PIN in a file beside it. It is software: whoever copies the disk has the keys.", c.HSM.SoftHSMDir)
		return
	}
	cfg, _, err := c.HSM.ClientConfig()
	if err == nil {
		cfg.PIN, err = c.HSM.ReadPIN()
	}
	if err != nil {
		t.problem("config.hsm", err.Error())
		return
	}
	defer cfg.PIN.Destroy()
	report, err := hsm.Probe(ctx, cfg)
	switch {
	case errors.Is(err, hsm.ErrPIN):
		t.problem("config.hsm.pin_file", "the token refused the PIN, which has used up one of its tries: correct the file before the next one")
	case err != nil:
		t.problem("config.hsm", err.Error())
	case report.Verdict.Keys == "":
		t.problem("config.hsm", "the token cannot be used: "+report.Verdict.Why+"; see 'cryptoserved hsm probe'")
	case custodians && (report.Verdict.Keys != hsm.KeysFull || c.HSM.SOPINPath() == ""):
		t.problem("custodians", "the token cannot wrap its keys for them: it has to be full, and hsm.so_pin_file has to name the PIN of its security officer. "+
			"Without that, take \""+wire.NoCustodians+"\" and back the token up with the tool of its vendor")
	default:
		t.note("config.hsm", "%s, token %s: %s.", report.Library, report.Label, report.Verdict.Keys)
	}
}
