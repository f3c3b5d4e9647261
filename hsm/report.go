package hsm

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/miekg/pkcs11"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/hsm/internal/p11"
	"cryptoserve/hsm/profile"
)

// Report describes a PKCS#11 module and token, so that an operator can assess them before use.
type Report struct {
	Module     string // library path
	Library    string // library description and version
	Cryptoki   string // PKCS#11 version
	Label      string
	Maker      string
	Model      string
	Serial     string
	Flags      []string // CKF_ names without the prefix
	Sessions   Limit    // open and maximum sessions, across all applications
	PIN        [2]uint  // minimum and maximum length in bytes
	Mechanisms []Mechanism
	// LoggedIn reports whether a PIN was given and accepted. Objects is set only if it is true.
	LoggedIn bool
	// Objects has an entry for each appliance key label, in the order of Labels.
	Objects []ObjectCount
	// Missing lists the required mechanisms that the HSM lacks.
	Missing []string
	// Kinds has an entry for each algorithm that is offered for HSM-protected keys.
	Kinds []Kind
	// Refused lists the failures because of which Verdict.Profile differs from the profile that a node would use. Both
	// are set only if LoggedIn is true.
	Refused []Refusal
	Verdict Verdict
	// Capabilities has an entry for each feature that was probed, with its result under Verdict.Profile.
	Capabilities []Capability
	// CrossCheck describes what crypto11 found. It is set only if FeatureCrossCheck was probed, which needs working keys.
	CrossCheck string

	profile *Profile
	listed  []uint // the mechanism list
	crash   string // the module's first crash, with advice
}

// Kind describes the HSM's support for one algorithm.
type Kind struct {
	Algorithm algs.Name
	// Missing lists the mechanisms that the algorithm requires and the HSM lacks. RSA-OAEP also requires support for
	// SHA-256 and OAEP labels. The HSM's mechanism list does not show that support, so the first GenerateKey call tests
	// it.
	Missing []string
}

// Limit is a current count and its maximum. Each is -1 if the HSM does not report it.
type Limit struct{ Open, Most int }

// Mechanism describes a supported mechanism. Key sizes are in bits or bytes, depending on the mechanism.
type Mechanism struct {
	Name     string
	Min, Max uint
	Flags    []string
}

// ObjectCount is the number of objects with a label.
type ObjectCount struct {
	Label string
	Count int
}

// inspect fills in the parts of a Report that need no test key.
func inspect(c Config) (Report, error) {
	const op = "hsm.Probe"
	m, _, err := c.loadModule(nil)
	if err != nil {
		return Report{}, err
	}
	if err := initialize(m, op); err != nil {
		return Report{}, err
	}
	r, err := report(m, &c, op)
	return r, errors.Join(err, toFault(op, finalizeQuietly(m)))
}

func report(m p11.Module, c *Config, op string) (r Report, err error) {
	r.Module = c.Module
	info, err := m.GetInfo()
	if err != nil {
		return r, toFault(op, err)
	}
	r.Library = fmt.Sprintf("%s %d.%d", info.LibraryDescription, info.LibraryVersion.Major, info.LibraryVersion.Minor)
	r.Cryptoki = fmt.Sprintf("%d.%d", info.CryptokiVersion.Major, info.CryptokiVersion.Minor)
	slot, token, err := c.findToken(m, op)
	if err != nil {
		return r, err
	}
	r.Label, r.Maker, r.Model, r.Serial = token.Label, token.ManufacturerID, token.Model, token.SerialNumber
	if r.profile, err = c.selectProfile(m, token); err != nil {
		return r, toFault(op, err)
	}
	r.Flags = profile.TokenFlagNames(token.Flags)
	r.Sessions = Limit{sessionCountOf(token.SessionCount, false), sessionCountOf(token.MaxSessionCount, true)}
	r.PIN = [2]uint{token.MinPinLen, token.MaxPinLen}
	if err := r.mechanisms(m, slot); err != nil {
		return r, toFault(op, err)
	}
	return r, r.objects(m, c, op, slot, token)
}

// sessionCountOf converts a PKCS#11 session count to an int. It returns -1 for an unknown count or an unlimited maximum.
func sessionCountOf(n uint, isMaximum bool) int {
	if n == pkcs11.CK_UNAVAILABLE_INFORMATION || n > 1<<31 || (isMaximum && n == pkcs11.CK_EFFECTIVELY_INFINITE) {
		return -1
	}
	return int(n) // #nosec G115 -- bounded above
}

// Profile returns the profile that a node would use for this HSM.
func (r *Report) Profile() *Profile { return r.profile }

// HoldsKeys reports whether the HSM holds any of the appliance's keys.
func (r *Report) HoldsKeys() bool {
	return slices.ContainsFunc(r.Objects, func(o ObjectCount) bool { return o.Count > 0 })
}

func (r *Report) mechanisms(m p11.Module, slot uint) error {
	all, err := m.GetMechanismList(slot)
	if err != nil {
		return err
	}
	slices.Sort(all)
	r.listed = all
	have := r.profile.MechanismSet(all)
	for _, mech := range all {
		info, err := m.GetMechanismInfo(slot, mech)
		if err != nil && !isRefusal(err) { // a node never makes this call
			return err
		}
		r.Mechanisms = append(r.Mechanisms, Mechanism{
			profile.MechanismName(mech), info.MinKeySize, info.MaxKeySize, profile.MechanismFlagNames(info.Flags)})
	}
	for _, n := range profile.RequiredMechanisms {
		if n == keyWrapKWP {
			n = r.profile.KeyWrapMechanism()
		}
		if !have[n] {
			r.Missing = append(r.Missing, profile.MechanismName(n))
		}
	}
	for _, k := range keyKindTable {
		r.Kinds = append(r.Kinds, Kind{k.name, k.missingMechanisms(have)})
	}
	return nil
}

func (r *Report) objects(m p11.Module, c *Config, op string, slot uint, token pkcs11.TokenInfo) error {
	if c.PIN.Len() == 0 && !c.NoLogin {
		return nil
	}
	if err := c.checkLogin(op, token.Flags); err != nil {
		return err
	}
	h, err := m.OpenSession(slot, sessionFlags)
	if err != nil {
		return toFault(op, err)
	}
	if err := login(m, c, op, h, token); err != nil {
		return err
	}
	r.LoggedIn = true
	if r.profile, err = profileForModel(m, h, r.profile, token.Model); err != nil {
		return toFault(op, err)
	}
	for _, label := range labels(c.specs(r.profile)) {
		found, err := findLabel(m, &session{handle: h}, label)
		if err != nil {
			return toFault(op, err)
		}
		r.Objects = append(r.Objects, ObjectCount{label, len(found)})
	}
	return nil
}

// WriteTo writes the report as human-readable text.
func (r Report) WriteTo(w io.Writer) (int64, error) {
	var b strings.Builder
	tw := tabwriter.NewWriter(&b, 0, 4, 2, ' ', 0)
	row := func(format string, a ...any) { _, _ = fmt.Fprintf(tw, format+"\n", a...) } // Builder writes cannot fail
	row("module\t%s", r.Module)
	row("library\t%s, PKCS#11 %s", r.Library, r.Cryptoki)
	row("token\t%s", r.Label)
	row("manufacturer\t%s, model %s, serial number %s", r.Maker, r.Model, r.Serial)
	row("flags\t%s", strings.Join(r.Flags, " "))
	row("sessions\t%s open, maximum %s", formatCount(r.Sessions.Open), formatCount(r.Sessions.Most))
	row("PIN\t%d to %d bytes", r.PIN[0], r.PIN[1])
	switch {
	case !r.LoggedIn:
		row("keys\tnot checked: no PIN was given")
	default:
		for _, o := range r.Objects {
			row("key %s\t%d", o.Label, o.Count)
		}
	}
	if len(r.Missing) > 0 {
		row("missing\t%s: the HSM does not list these mechanisms", strings.Join(r.Missing, " "))
	} else {
		row("missing\tnone: the HSM supports all required mechanisms")
	}
	for _, k := range r.Kinds {
		if len(k.Missing) > 0 {
			row("%s keys\tnot supported: the HSM lacks %s", k.Algorithm, strings.Join(k.Missing, " "))
		} else {
			row("%s keys\tmechanisms advertised", k.Algorithm)
		}
	}
	row("")
	row("mechanism\tkey size\tuse")
	for _, m := range r.Mechanisms {
		row("%s\t%d-%d\t%s", m.Name, m.Min, m.Max, strings.Join(m.Flags, " "))
	}
	if len(r.Capabilities) > 0 {
		row("")
		row("capability\tverified\treason")
	}
	for _, c := range r.Capabilities {
		row("%s\t%s\t%s", c.Feature, c.Result, c.Detail)
	}
	if err := tw.Flush(); err != nil {
		return 0, err
	}
	r.writeVerdict(&b)
	n, err := io.WriteString(w, b.String())
	return int64(n), err
}

// writeVerdict writes a blank line followed by the results of the key tests.
func (r *Report) writeVerdict(b *strings.Builder) {
	if !r.LoggedIn {
		return
	}
	say := func(format string, a ...any) { _, _ = fmt.Fprintf(b, format+"\n", a...) } // Builder writes cannot fail
	say("")
	if r.crash != "" {
		say("crash: %s", r.crash)
	}
	for _, f := range r.Refused {
		say("rejected: %s: %s; changed %s", f.Feature, f.Failure, f.Setting)
	}
	if r.CrossCheck != "" {
		say("cross-check: %s", r.CrossCheck)
	}
	v := &r.Verdict
	switch {
	case v.Keys != "" && v.Why != "":
		say("verdict: %s, but only for the existing keys: setup fails: %s", v.Keys, v.Why)
		say("to find a profile for a new cluster, probe an empty PKCS#11 token")
	case v.Keys == KeysFull:
		say("verdict: full")
	case v.Keys == KeysDeriveOnly:
		say("verdict: derive-only: no wrapped keys, key import or joining by key transfer; " +
			"the capability rows show whether resident keys, custodians and migration work")
	default:
		say("verdict: not usable: %s", v.Why)
	}
	if c := r.Capability(FeatureNonExtractable); c.Result == Unsupported {
		say("WARNING: %s", c.Detail)
	}
	if fix := r.profile.Advice; fix != "" {
		say("vendor setup: %s", fix)
	}
	switch {
	case v.Keys == "":
	case v.Known:
		say("profile: %s, selected by manufacturer", v.Profile.Name)
	case len(r.Refused) == 0:
		say("profile: %s, as configured", v.Profile.Name)
	default:
		say("these results hold only with the profile below, not with %s", r.profile.Name)
		say("profile: save the following lines to a file and set hsm.profile to its path\n\n%s", v.Profile)
	}
}

func formatCount(n int) string {
	if n < 0 {
		return "unknown"
	}
	return fmt.Sprint(n)
}
