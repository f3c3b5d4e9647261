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

// settingProblems splits a joined error into its lines and adds each line as a problem. The text before the first
// colon is taken as the name of the setting.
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
		Kind: fault.Malformed, Op: "setup.answers", Detail: "the setup input is invalid; nothing was created",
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
		k.problem("owners", "specify at least one owner, preferably two")
	case 1:
		k.note("owners", "With one owner there is no second approver for dual control. Invite another soon: "+
			"cryptoserve invitation create --role owner --role operator")
	}
	for i, name := range names {
		if !iam.ValidUserName(name) {
			k.problem("owners", fmt.Sprintf("%q is not a valid user name; use 1 to 64 bytes without control "+
				"characters or leading or trailing spaces", name))
		}
		if slices.Contains(names[:i], name) {
			k.problem("owners", fmt.Sprintf("duplicate owner %q", name))
		}
	}
}

// hsm probes an external HSM, or notes that a SoftHSM2 token will be created. If custodians is true, it also checks
// that the HSM can wrap its keys for custodian recovery.
func (k *checks) hsm(ctx context.Context, c *config.Config, custodians bool) {
	if !c.HSM.External() {
		if _, err := softhsm.Library(); err != nil && c.HSM.Module == "" {
			k.problem("config.hsm.module", err.Error())
			return
		}
		k.note("config.hsm", "A SoftHSM2 token will be created in %s, with its PIN in a file on this host. It "+
			"offers no hardware protection: a copy of the disk exposes the keys.", c.HSM.SoftHSMDir)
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
			"the HSM rejected the PIN, which used up one login attempt; correct the file before retrying")
	case err != nil:
		k.problem("config.hsm", err.Error())
	case report.Verdict.Keys == "":
		k.problem("config.hsm", "the HSM cannot be used: "+report.Verdict.Why+"; see 'cryptoserved hsm probe'")
	case custodians && (report.Verdict.Keys != hsm.KeysFull || c.HSM.SOPINPath() == ""):
		k.problem("custodians", "wrapping keys for custodians requires an HSM with the 'full' profile and the "+
			"security officer PIN in hsm.so_pin_file; otherwise choose \""+wire.NoCustodians+"\" and back up the HSM with the vendor's tool")
	default:
		k.note("config.hsm", "%s, PKCS#11 token %s: %s.", report.Library, report.Label, report.Verdict.Keys)
	}
}

// minPlausiblePeriod is the shortest retention or waiting period that is plausible in production. A shorter value
// usually means that the operator used the unit "m" (minutes) to mean months.
const minPlausiblePeriod = 24 * time.Hour

// retention flags implausibly short retention and waiting periods. A short audit.keep in the setup input is an error,
// because it would delete audit records. Any other short period produces only a note, so that setup does not reject the
// configuration file that the node started with.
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
		detail := fmt.Sprintf("is only %s ('m' means minutes, not months): write long periods in days, such as 400d",
			userfile.DurationText(p.period))
		if p.reject {
			k.problem(p.name, detail+"; for a test, set it in the configuration file instead")
		} else {
			k.note(p.name, "The period %s.", detail)
		}
	}
}
