package setup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"cryptoserve/api/wire"
	"cryptoserve/appliance/config"
	"cryptoserve/appliance/internal/host"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/iam"
	"cryptoserve/engine/sys/userfile"
	"cryptoserve/hsm"
	"cryptoserve/softhsm"
)

// checks collects the problems and notes from validating setup input.
type checks struct {
	notes    []wire.AnswerNote
	problems []fault.Field
}

func (k *checks) note(field, format string, args ...any) {
	k.notes = append(k.notes, wire.AnswerNote{Answer: field, Detail: fmt.Sprintf(format, args...)})
}

func (k *checks) problem(field, detail string) {
	k.problems = append(k.problems, fault.Field{Name: field, Detail: detail})
}

// settingProblems adds each problem of a joined error whose lines begin with the name of a setting.
func (k *checks) settingProblems(err error) {
	if err == nil {
		return
	}
	for line := range strings.Lines(err.Error()) {
		name, detail, found := strings.Cut(strings.TrimSpace(line), ": ")
		if !found {
			name, detail = "", strings.TrimSpace(line)
		}
		k.problem(strings.TrimSuffix("config."+name, "."), detail)
	}
}

// err returns a single error that lists all problems, or nil if there are none.
func (k *checks) err() error {
	if len(k.problems) == 0 {
		return nil
	}
	return &fault.Error{
		Kind: fault.Malformed, Op: "setup.answers", Detail: "some answers cannot be taken; nothing was made",
		Fields: k.problems,
	}
}

func checkFIPS(c *config.Config) error {
	mode, err := c.FIPS.EffectiveMode()
	if err != nil {
		return err
	}
	return host.CheckFIPS(mode)
}

func (k *checks) owners(names []string) {
	switch len(names) {
	case 0:
		k.problem("owners", "name the first owner, and better a second one too")
	case 1:
		k.note("owners", "With one owner nobody can approve what needs two people. Invite a second one soon: cryptoserve invitation create --role owner --role operator")
	}
	for i, name := range names {
		if !iam.ValidUserName(name) {
			k.problem("owners", fmt.Sprintf("%q is no name: 1 to 64 bytes of text, without control characters and blanks at its ends", name))
		}
		if slices.Contains(names[:i], name) {
			k.problem("owners", fmt.Sprintf("%q is there twice", name))
		}
	}
}

// hsm probes an external HSM, or notes that a SoftHSM2 token will be created. If custodians is set, the HSM must be
// able to wrap its keys.
func (k *checks) hsm(ctx context.Context, c *config.Config, custodians bool) {
	if !c.HSM.External() {
		if _, err := softhsm.Library(); err != nil && c.HSM.Module == "" {
			k.problem("config.hsm.module", err.Error())
			return
		}
		k.note("config.hsm", "A SoftHSM2 token is made in %s, with its PIN in a file beside it. It is software: whoever copies the disk has the keys.", c.HSM.SoftHSMDir)
		return
	}
	cfg, _, err := c.HSM.ClientConfig()
	if err == nil {
		cfg.PIN, err = c.HSM.ReadPIN()
	}
	if err != nil {
		k.problem("config.hsm", err.Error())
		return
	}
	defer cfg.PIN.Destroy()
	report, err := hsm.Probe(ctx, cfg)
	switch {
	case errors.Is(err, hsm.ErrPIN):
		k.problem("config.hsm.pin_file",
			"the token refused the PIN, which has used up one of its tries: correct the file before the next one")
	case err != nil:
		k.problem("config.hsm", err.Error())
	case report.Verdict.Keys == "":
		k.problem("config.hsm", "the token cannot be used: "+report.Verdict.Why+"; see 'cryptoserved hsm probe'")
	case custodians && (report.Verdict.Keys != hsm.KeysFull || c.HSM.SOPINPath() == ""):
		k.problem("custodians", "the token cannot wrap its keys for them: it has to be full, and hsm.so_pin_file has to name the PIN of its security officer. "+
			"Without that, take \""+wire.NoCustodians+"\" and back the token up with the tool of its vendor")
	default:
		k.note("config.hsm", "%s, token %s: %s.", report.Library, report.Label, report.Verdict.Keys)
	}
}

// minPlausiblePeriod is the shortest retention or waiting period that is plausible in production. A shorter one is
// usually months written as "m", which means minutes.
const minPlausiblePeriod = 24 * time.Hour

// retention flags implausibly short periods. Only an audit.keep in the setup input is an error, because it deletes
// data. The others are notes, so that a configuration file that the node started with stays valid.
func (k *checks) retention(c *config.Config, input map[string]any) {
	for _, p := range []struct {
		name   string
		period time.Duration
		reject bool
	}{
		{"config.audit.keep", c.Audit.Keep, config.AuditSetting(input, "keep") != nil},
		{"config.audit.searchable", c.Audit.Searchable, false},
		{"config.keys.destroy_minimum", c.Keys.MinimumDestroyWait(), false},
	} {
		if p.period <= 0 || p.period >= minPlausiblePeriod {
			continue
		}
		detail := fmt.Sprintf("is only %s (m means minutes, not months): write long periods in days, such as 400d",
			userfile.DurationText(p.period))
		if p.reject {
			k.problem(p.name, detail+"; for a test, set it in the configuration file instead")
		} else {
			k.note(p.name, "The period %s.", detail)
		}
	}
}
