package hsm

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"math/bits"
	"slices"
	"strings"

	"github.com/miekg/pkcs11"

	"cryptoserve/engine/fault"
	"cryptoserve/hsm/profile"
)

// Refusal describes a key attribute or operation that the appliance requires and the HSM rejected.
type Refusal struct {
	Key    string // key label
	What   string // rejected attribute or operation
	Answer string // CKR_ name or error message
}

// Verdict is the result of testing an HSM's compatibility.
type Verdict struct {
	// Keys is the level of key support: KeysFull or KeysDeriveOnly. If it is empty, the HSM is unusable and Why gives
	// the reason.
	Keys Level
	Why  string
	// Profile is a module profile that works with the HSM. Known is true if it is a built-in profile that is selected
	// automatically.
	Profile *Profile
	Known   bool
}

// labelProbe is the label of test keys, which are deleted immediately after use.
const labelProbe = "cs-probe"

// prober tests an HSM by generating and using each key defined in objects.go. When the HSM rejects a key, prober
// adjusts the profile and tries again.
type prober struct {
	t          *Token
	s          *session
	profile    *Profile
	rejections []Refusal
	// permanent makes the prober create its test keys as persistent objects. If it is false, the prober uses session
	// objects where the HSM supports them.
	permanent bool
}

func newProber(t *Token, s *session) *prober {
	p := *t.module.profile
	p.Omit = maps.Clone(p.Omit)
	if p.Omit == nil {
		p.Omit = map[string][]string{}
	}
	module := &profiledModule{t.module.Module, &p, t.module.tag}
	return &prober{t: &Token{cfg: t.cfg, slot: t.slot, module: module, attached: true}, s: s, profile: &p}
}

// run adapts the profile until every key can be generated and used. It first tests with session objects. If the HSM
// holds none of the appliance's keys (the "empty" parameter), run repeats the test with persistent objects, because
// some modules apply stricter rules to those.
func (x *prober) run(empty bool) Verdict {
	given := x.t.cfg.Profile
	changed := false
	for {
		sp, err := x.tryAll()
		switch {
		case err != nil && !x.adaptProfile(sp, err):
			return Verdict{Why: fmt.Sprintf("key %s is not supported: %v", sp.label, err), Profile: x.profile}
		case err != nil:
			changed = true
			continue
		case empty && !x.permanent:
			x.permanent = true
			continue
		}
		break
	}
	v := Verdict{Keys: KeysDeriveOnly, Profile: x.profile, Known: !changed && given == nil}
	if x.profile.Wraps() {
		v.Keys = KeysFull
	}
	if changed {
		x.profile.Name, x.profile.Makers, x.profile.Sources = "my-token", nil, nil
		x.profile.Module, x.profile.Tried = "the probed module", "with cryptoserved hsm probe"
	}
	return v
}

// tryAll tests every key and returns the first that fails.
func (x *prober) tryAll() (*keySpec, error) {
	table := x.t.cfg.specs(x.profile)
	for i := range table {
		if err := x.try(&table[i]); err != nil {
			return &table[i], err
		}
	}
	return nil, nil
}

// try generates a test key as described by sp and uses it. If the module cannot generate this key, try tests the
// existing key that was created with the vendor utility instead.
func (x *prober) try(sp *keySpec) (err error) {
	if !x.profile.CanGenerate(sp.label) {
		found, err := x.t.findLabel(x.s, sp.label)
		if err != nil {
			return err
		}
		if len(found) == 0 {
			return errors.New("the module cannot generate this key; create it with the vendor utility")
		}
		h, err := x.t.find(x.s, sp)
		if err != nil {
			return err
		}
		return x.use(sp, []pkcs11.ObjectHandle{h})
	}
	made, err := x.generate(sp)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, x.destroy(made)) }()
	return x.use(sp, made)
}

// generate generates the key described by sp under the label labelProbe.
func (x *prober) generate(sp *keySpec) ([]pkcs11.ObjectHandle, error) {
	trial := *sp
	trial.label = labelProbe
	permanent := x.permanent || x.profile.SessionKeys != nil && !*x.profile.SessionKeys
	lasts := func(o object) object {
		o.attributes = slices.Clone(o.attributes)
		for i := range o.attributes {
			if o.attributes[i].typ == pkcs11.CKA_TOKEN {
				o.attributes[i].want = permanent
			}
		}
		return o
	}
	trial.private = lasts(sp.private)
	if sp.public != nil {
		public := lasts(*sp.public)
		trial.public = &public
	}
	return x.t.generate(x.s, &trial)
}

func (x *prober) destroy(made []pkcs11.ObjectHandle) error {
	var errs []error
	for _, h := range made {
		errs = append(errs, x.t.module.DestroyObject(x.s.handle, h))
	}
	return errors.Join(errs...)
}

// use performs the operations that the appliance needs from the key.
func (x *prober) use(sp *keySpec, made []pkcs11.ObjectHandle) error {
	private := made[len(made)-1]
	switch sp.label {
	case LabelMaster:
		_, err := x.t.hmacKCV(x.s, private)
		return err
	case LabelWrapPrivate, LabelWrapSecret:
		_, err := x.t.verifyWrappingKey(x.s, private, sp.private.unwrap[0].want.(uint))
		return err
	}
	if len(made) < 2 { // an existing key: only the private key handle is known
		_, _, err := x.t.findNode(x.s, sp)
		return err
	}
	point, err := readAttribute(x.t.module, x.s, made[0], pkcs11.CKA_EC_POINT)
	if err != nil {
		return err
	}
	pub, err := p256.parsePoint(point)
	if err != nil {
		return err
	}
	digest := sha256.Sum256([]byte(labelProbe))
	_, err = x.t.signNode(x.s, private, pub, digest[:])
	return err
}

// adaptProfile changes the profile to work around the HSM's rejection of a key. It returns false if no change helps.
func (x *prober) adaptProfile(sp *keySpec, cause error) bool {
	if !x.profile.CanGenerate(sp.label) {
		return false
	}
	x.renewSession()
	before := len(x.rejections)
	if now := x.relax(sp); now != nil {
		x.omitRejectedAttributes(now)
	}
	if len(x.rejections) == before && len(sp.private.unwrap) > 0 {
		what := "wrapping and unwrapping"
		if code, _, _ := lookUpCKR(cause); code == pkcs11.CKR_MECHANISM_INVALID {
			what = "RFC 5649 as mechanism " + profile.MechanismName(x.profile.KeyWrapMechanism())
		}
		x.recordRejection(sp, what, cause)
		x.profile.Keys, x.profile.Trust = KeysDeriveOnly, ""
	}
	return len(x.rejections) > before
}

// renewSession replaces the session, which a rejected call may have left unusable. A failure surfaces in the next call.
func (x *prober) renewSession() { _ = x.t.replaceSession(x.s) }

func (x *prober) recordRejection(sp *keySpec, what string, err error) {
	_, row, known := lookUpCKR(err)
	answer := row.name
	if !known && answer == "" {
		answer = err.Error()
	}
	x.rejections = append(x.rejections, Refusal{sp.label, what, answer})
}

// optionalAttributes returns the attributes of o that a profile may omit without affecting the key's purpose.
func optionalAttributes(o *object) []string {
	var names []string
	for name, typ := range profile.Omissible {
		if slices.Contains([]uint{pkcs11.CKA_KEY_TYPE, pkcs11.CKA_VALUE_LEN, pkcs11.CKA_PRIVATE}, typ) {
			continue
		}
		i := slices.IndexFunc(o.attributes, func(a attribute) bool { return a.typ == typ })
		if typ == pkcs11.CKA_ID || i >= 0 && o.attributes[i].want != true {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

type attributeGroup struct {
	group string
	names []string
}

func attributeGroups(sp *keySpec) []attributeGroup {
	var keyType uint
	for _, a := range sp.private.attributes {
		if a.typ == pkcs11.CKA_KEY_TYPE {
			keyType = a.want.(uint)
		}
	}
	all := []attributeGroup{{profile.Group(sp.private.class, keyType), optionalAttributes(&sp.private)}}
	if sp.public != nil {
		all = append(all, attributeGroup{"public", optionalAttributes(sp.public)})
	}
	return all
}

// tryWithAttribute tests whether the HSM accepts the named optional attribute. It generates a test key that has this
// attribute and no other optional ones. The "in" parameter selects the Profile.Omit group to test, such as "hmac" or
// "public".
func (x *prober) tryWithAttribute(sp *keySpec, in, name string) error {
	kept := x.profile.Omit
	defer func() { x.profile.Omit = kept }()
	x.profile.Omit = maps.Clone(kept)
	for _, h := range attributeGroups(sp) {
		omit := slices.Clone(kept[h.group])
		for _, n := range h.names {
			if n != name || h.group != in {
				omit = append(omit, n)
			}
		}
		x.profile.Omit[h.group] = omit
	}
	made, err := x.generate(sp)
	if err != nil {
		return err
	}
	return x.destroy(made)
}

// profileChange is a profile adjustment other than omitting an attribute.
type profileChange struct {
	what  string // the rejected feature
	apply func(p *Profile)
}

// candidateChanges returns the profile changes that could make the HSM accept a key.
func (x *prober) candidateChanges(sp *keySpec) []profileChange {
	no := false
	var all []profileChange
	if x.profile.SupportsTransfer() && sp.public == nil {
		all = append(all, profileChange{"CKA_EXTRACTABLE with CKA_WRAP_WITH_TRUSTED", func(p *Profile) { p.Trust = "" }})
	}
	if len(sp.private.unwrap) > 0 {
		return all // no other change applies to wrapping keys
	}
	if x.profile.SessionKeys == nil && !x.permanent {
		all = append(all, profileChange{"CKA_TOKEN false", func(p *Profile) { p.SessionKeys = &no }})
	}
	if sp.public != nil && !x.profile.PrivatePublicKeys {
		all = append(all, profileChange{"CKA_PRIVATE false", func(p *Profile) { p.PrivatePublicKeys = true }})
	}
	if sp.public == nil && x.profile.HMACKeyType == 0 {
		all = append(all, profileChange{"CKK_GENERIC_SECRET", func(p *Profile) {
			p.HMACKeyType = keyTypeSHA256HMAC
			p.Omit = maps.Clone(p.Omit)
			p.Omit["hmac"] = append(slices.Clone(p.Omit["hmac"]), "CKA_VALUE_LEN")
		}})
	}
	if sp.public == nil && x.profile.HMACKeyGen == 0 {
		list, err := x.t.module.GetMechanismList(x.t.slot)
		if err == nil && slices.Contains(list, pkcs11.CKM_NC_SHA256_HMAC_KEY_GEN) {
			all = append(all, profileChange{"CKM_GENERIC_SECRET_KEY_GEN", func(p *Profile) {
				p.HMACKeyType, p.HMACKeyGen = keyTypeSHA256HMAC, pkcs11.CKM_NC_SHA256_HMAC_KEY_GEN
			}})
		}
	}
	return all
}

// relax finds the smallest set of candidateChanges that lets the HSM generate the key, and applies that set to the
// profile. Optional attributes are omitted during the search. relax returns the key's spec under the new profile, or
// nil if no set works.
func (x *prober) relax(sp *keySpec) *keySpec {
	first, all := *x.profile, x.candidateChanges(sp)
	var sets []uint
	for set := range uint(1) << len(all) {
		sets = append(sets, set)
	}
	slices.SortStableFunc(sets, func(a, b uint) int { return bits.OnesCount(a) - bits.OnesCount(b) })
	var refused error
	for _, set := range sets {
		*x.profile = first
		for i, c := range all {
			if set&(1<<i) != 0 {
				c.apply(x.profile)
			}
		}
		table := x.t.cfg.specs(x.profile)
		now := &table[slices.IndexFunc(table, func(s keySpec) bool { return s.label == sp.label })]
		err := x.tryWithAttribute(now, "", "")
		if err != nil {
			refused = errors.Join(err, refused)
			continue
		}
		for i, c := range all {
			if set&(1<<i) != 0 {
				x.recordRejection(sp, c.what, refused)
			}
		}
		return now
	}
	*x.profile = first
	return nil
}

// omitRejectedAttributes finds the optional attributes that the HSM rejects and adds them to the profile's omit list.
func (x *prober) omitRejectedAttributes(sp *keySpec) {
	for _, h := range attributeGroups(sp) {
		for _, name := range h.names {
			if _, sent := x.profile.Adapt(h.group, pkcs11.NewAttribute(profile.Omissible[name], false)); !sent {
				continue
			}
			if err := x.tryWithAttribute(sp, h.group, name); err != nil {
				x.recordRejection(sp, name, err)
				x.profile.Omit[h.group] = append(slices.Clone(x.profile.Omit[h.group]), name)
			}
		}
	}
}

// keyTypeSHA256HMAC is CKK_SHA256_HMAC.
const keyTypeSHA256HMAC = 0x2B

// diagnoseGeneration investigates why generating a key failed. If it can identify the attributes that the HSM rejects,
// it returns an error that names them. Otherwise it returns err.
func (t *Token) diagnoseGeneration(s *session, sp *keySpec, err error) error {
	if class := classOf(err); class != classRequest && class != classUnspecific || t.checkHealth(s) != nil {
		return err
	}
	x := newProber(t, s)
	x.permanent = true
	if !x.adaptProfile(sp, err) || len(x.rejections) == 0 {
		return err
	}
	var names []string
	for _, r := range x.rejections {
		names = append(names, r.What)
	}
	_, row, _ := lookUpCKR(err)
	return fault.Wrap(row.kind, "hsm.Provision", "the HSM rejects "+strings.Join(names, ", ")+" for key "+sp.label+
		"; run 'cryptoserved hsm probe --config FILE' to find a compatible profile", err)
}
