package setup

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"cryptoserve/api/wire"
	"cryptoserve/appliance/config"
	"cryptoserve/hsm"
	"cryptoserve/softhsm"
)

// hsm probes an external HSM, or notes that a SoftHSM2 token will be created. If custodians is true, it also checks
// that the HSM can wrap its keys for custodian recovery.
func (k *checks) hsm(ctx context.Context, c *config.Config, custodians bool) {
	defer k.fillHints(c.File())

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
	level := hsm.KeysFull
	if p := report.Verdict.Profile; p != nil && !p.Wraps() {
		level = hsm.KeysDeriveOnly
	}
	switch setup := report.Capability(hsm.FeatureSetup); {
	case errors.Is(err, hsm.ErrPIN):
		k.problem("config.hsm.pin_file",
			"the HSM rejected the PIN, which used up one login attempt; correct the PIN file before retrying")
	case err != nil:
		k.problem("config.hsm", err.Error())
	case setup.Result != hsm.Verified:
		k.problem("config.hsm", "the HSM cannot be used: "+setup.Detail+"; see 'cryptoserved hsm probe --config FILE'")
	case len(report.Refused) > 0:
		k.problem("config.hsm.profile", fmt.Sprintf("profile %s does not work with this HSM: %s; it works as '%s' with "+
			"another profile (changed: %s). Save the one that 'cryptoserved hsm probe --config FILE' prints, and "+
			"set hsm.profile to its path",
			report.Profile().Name, report.Refused[0].Failure, level, report.Refused[0].Setting))
	default:
		k.note("config.hsm", "%s, PKCS#11 token %s: %s.", report.Library, report.Label, level)
		k.custodians(ctx, c, cfg, &report, custodians)
	}
}

// fillHints names the configuration file in the commands that the problems suggest.
func (k *checks) fillHints(file string) {
	for i := range k.problems {
		k.problems[i].Detail = config.FillHints(k.problems[i].Detail, file)
	}
}

// custodians checks that an external HSM can issue custodian shares and take them back, if they are wanted. Otherwise it
// notes whether the choice is permanent.
func (k *checks) custodians(ctx context.Context, c *config.Config, cfg hsm.Config, report *hsm.Report, wanted bool) {
	profile := report.Profile()
	if !wanted {
		if !profile.SupportsTransfer() {
			k.note("custodians", "%s After setup, %s.", permanentChoice, profile.BackupProcedure())
		}
		return
	}
	without := "choose \"" + wire.NoCustodians + "\" and " + profile.BackupProcedure()
	if profile.SupportsTransfer() && c.HSM.SOPINPath() == "" {
		k.problem("custodians", "with profile "+profile.Name+", wrapping keys for custodians requires the security "+
			"officer PIN in hsm.so_pin_file; otherwise "+without)
		return
	}
	tested, err := probeCustodians(ctx, c, cfg, report)
	issue, recovery := tested.Capability(hsm.FeatureCustodians), tested.Capability(hsm.FeatureRecovery)
	switch {
	case err != nil:
		k.problem("config.hsm", err.Error())
	case issue.Result == hsm.Unsupported:
		k.problem("custodians", "custodians are not supported: "+issue.Detail+"; see whether 'cryptoserved hsm probe "+
			"--config FILE' finds a better profile, or "+without)
	case issue.Result == hsm.NotTested && !report.HoldsKeys(): // an earlier setup attempt may have left keys
		k.problem("config.hsm", "custodians could not be tested: "+issue.Detail)
	case recovery.Result == hsm.Unsupported:
		k.note("custodians", "This HSM can issue custodian shares, but could not take them back: %s. Recovery will "+
			"need another model, so also %s.", recovery.Detail, profile.BackupProcedure())
	case recovery.Result == hsm.NotTested:
		k.note("custodians", "Whether this HSM can take back custodian shares was not tested: %s.", recovery.Detail)
	}
}

// recoverable holds the report of each HSM that took back its shares. Setup checks its input up to three times, and the
// test generates RSA keys, which can take minutes.
var recoverable sync.Map

// probeCustodians issues and recovers shares of test keys on the HSM that report describes.
func probeCustodians(ctx context.Context, c *config.Config, cfg hsm.Config, report *hsm.Report) (tested hsm.Report, err error) {
	id := [...]string{report.Module, report.Label, report.Serial, report.Profile().String()}
	if earlier, ok := recoverable.Load(id); ok {
		return earlier.(hsm.Report), nil
	}
	prober := hsm.Prober{Features: []string{hsm.FeatureCustodians, hsm.FeatureRecovery}, KeepProfile: true}
	if report.Profile().SupportsTransfer() {
		if prober.OfficerPIN, err = c.HSM.ReadSOPIN(); err != nil {
			return tested, err
		}
		defer prober.OfficerPIN.Destroy()
	}
	tested, err = prober.Run(ctx, cfg)
	if err == nil && tested.Capability(hsm.FeatureRecovery).Result == hsm.Verified {
		recoverable.Store(id, tested)
	}
	return tested, err
}

// permanentChoice is the warning for a setup without custodians on an HSM that lacks trusted wrapping.
const permanentChoice = "Setting up without custodians is permanent on this HSM: its master key cannot be wrapped " +
	"later, so you can never add custodians or move to another vendor's HSM."
