package manifest

import (
	"cmp"
	"context"
	"encoding/json"
	"math"
	"reflect"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/record/classify"
	"cryptoserve/engine/record/entity"
)

// maxRotationDays is the API's limit for the rotation interval of contexts and keys.
const maxRotationDays = 3650

func (p *planner) planContext(path string, declared Context) {
	stored, exists := p.state.contexts[declared.Name]
	current := Context{Format: 4, Derivation: "salted", Consistency: "lease", Status: active}
	if exists {
		current = contextOf(stored)
	}
	merged := merge(p.File, path, current, declared)
	omitsEnforcement := p.has(path+".algorithm_policy") && !p.has(path+".algorithm_policy.enforcement")
	if omitsEnforcement && merged.AlgorithmPolicy.Enforcement == "none" { // a declared policy is enforced, as in the API
		merged.AlgorithmPolicy.Enforcement = "enforce"
	}
	if exists {
		p.postponeDerivation(path, &merged, current.Derivation)
	}
	want := merged.normalized()
	p.checkOneOf(path+".status", want.Status, active, disabled)
	switch fields := diff(current, want, "status"); {
	case !exists && p.missingContexts[want.Name] != "": // an ordinary context must not take a transit key's name
		p.addManual(Change{Action: "update", Kind: "context", Name: want.Name, Fields: p.createdFields(path, want), phase: phaseUpdate},
			p.missingContexts[want.Name])
		return
	case !exists && p.holdsDeleted(want.Name, entity.DeletedContext, entity.DeletedClientObject):
		p.checkContext(path, merged, "")
		p.addHeld(Change{Action: "create", Kind: "context", Name: want.Name, phase: phaseCreateContexts}, "it was deleted")
		p.missingContexts[want.Name] = "create the context " + encode(want.Name) + " or remove the reference"
		return
	case !exists:
		p.checkContext(path, merged, "")
		p.createContext(path, want)
	case len(fields) > 0:
		p.checkImmutable(path, fields, "derivation")
		p.checkContext(path, merged, current.Description)
		checkOmissions(p.File, path, declared, current, want)
		p.updateContext(stored, want, fields)
	}
	p.planStatus(switchable{
		kind: "context", name: want.Name, target: &want.Name, disable: rbac.DisableContext, enable: rbac.EnableContext,
		set: setEnabled(p.client.EnableContext, p.client.DisableContext), byManifest: stored.DisabledByManifest,
	}, stored.Status, want.Status, phaseCreateContexts)
}

func (p *planner) createContext(path string, c Context) {
	request := wire.CreateContextRequest{
		Name: c.Name, Description: c.Description, Algorithm: c.Algorithm, Format: c.Format, Derivation: c.Derivation,
		AlgorithmPolicy: &c.AlgorithmPolicy, Layers: c.layers(), RotateAfter: c.RotateAfter, SelfService: c.SelfService,
		Consistency: c.Consistency, ClientKeySeconds: c.ClientKeySeconds,
	}
	if p.has(path + ".rotation_days") { // otherwise the classification determines it
		request.RotationDays = &c.RotationDays
	}
	p.add(Change{
		Action: "create", Kind: "context", Name: c.Name, Fields: p.createdFields(path, c, "status"),
		phase: phaseCreateContexts, needs: rbac.CreateContext,
		run: func(ctx context.Context, change *Change) error {
			created, err := p.client.CreateContext(ctx, request)
			change.Notes = append(change.Notes, created.Warnings...)
			return err
		},
	})
}

func (p *planner) updateContext(stored wire.Context, c Context, fields []FieldChange) {
	request := wire.ChangeContextRequest{
		Revision: stored.Revision, Description: c.Description, Algorithm: c.Algorithm, Format: c.Format,
		AlgorithmPolicy: &c.AlgorithmPolicy, Layers: c.layers(), RotationDays: &c.RotationDays,
		RotateAfter: c.RotateAfter, SelfService: c.SelfService, Consistency: c.Consistency,
		ClientKeySeconds: c.ClientKeySeconds,
	}
	update := Change{
		Action: "update", Kind: "context", Name: c.Name, Fields: fields, phase: phaseUpdate, needs: rbac.ChangeContext,
		run: func(ctx context.Context, change *Change) error {
			request.Force = change.force
			updated, err := p.client.ChangeContext(client.WithBase(ctx, stored), c.Name, request)
			change.Notes = append(change.Notes, updated.Warnings...)
			return err
		},
	}
	if c.Algorithm != stored.Algorithm || c.Format != stored.Format {
		update.rotates = true
		update.Notes = []string{"creates a new key version; existing data remains decryptable"}
	}
	p.add(update)
}

// normalized returns the context as the server would store it, so that applying it twice finds no difference.
func (c Context) normalized() Context {
	c.Algorithm = string(algs.Canonical(c.Algorithm))
	var layers wire.Layers
	_ = json.Unmarshal([]byte(encode(c.Layers)), &layers) // drops empty lists; cannot fail for the same type
	c.Layers = layers
	policy := &c.AlgorithmPolicy
	policy.Enforcement = cmp.Or(policy.Enforcement, "enforce")
	policy.AllowedAlgorithms = canonicalSet(policy.AllowedAlgorithms, func(name string) (string, bool) {
		return string(algs.Canonical(name)), true
	})
	policy.AllowedCiphers = canonicalSet(policy.AllowedCiphers, algs.ParseCipher)
	policy.AllowedModes = canonicalSet(policy.AllowedModes, algs.ParseCipherMode)
	// The server adds the classification's requirements to the policy if the context's algorithm meets them.
	own, known := algs.Lookup(algs.Name(c.Algorithm))
	if layers := c.classification(); known && layers != nil && layers.Validate() == nil {
		required := classify.Resolve(layers)
		if policy.MinimumBits == 0 && own.SecurityBits >= required.MinimumSecurityBits {
			policy.MinimumBits = int(required.MinimumSecurityBits)
		}
		policy.RequireQuantumSafe = policy.RequireQuantumSafe || own.QuantumSafe && required.QuantumResistant
	}
	return c
}

// canonicalSet returns the sorted canonical spellings of names. It keeps unknown names as they are.
func canonicalSet(names []string, parse func(string) (string, bool)) []string {
	var out []string
	for _, name := range names {
		if known, ok := parse(name); ok {
			name = known
		}
		out = append(out, name)
	}
	return sortedSet(out)
}

// layers returns the context's data classification, or nil if it has none.
func (c *Context) layers() *wire.Layers {
	if reflect.ValueOf(c.Layers).IsZero() {
		return nil
	}
	return &c.Layers
}

// classification is like layers, but returns the type that the server validates.
func (c *Context) classification() *classify.Layers {
	if c.layers() == nil {
		return nil
	}
	var out classify.Layers
	convert(reflect.ValueOf(&out).Elem(), reflect.ValueOf(c.Layers))
	return &out
}

// convert copies a value to a type that has the same field names but distinct string types.
func convert(to, from reflect.Value) {
	switch from.Kind() {
	case reflect.Struct:
		for field, value := range from.Fields() {
			convert(to.FieldByName(field.Name), value)
		}
	case reflect.Slice:
		to.Set(reflect.MakeSlice(to.Type(), from.Len(), from.Len()))
		for i := range from.Len() {
			convert(to.Index(i), from.Index(i))
		}
	default:
		to.Set(from.Convert(to.Type()))
	}
}

// checkContext checks each field, and then the rules that combine several fields.
func (p *planner) checkContext(path string, c Context, storedDescription string) {
	before := len(p.problems)
	if !entity.ValidContextName(c.Name) {
		p.reject(path+".name", entity.NameRule)
	}
	p.checkText(path, "description", c.Description, storedDescription, entity.ContextDescriptionMax)
	if c.Algorithm != "" || p.has(path+".algorithm") {
		p.checkAlgorithm(path+".algorithm", c.Algorithm, algs.ClassAEAD, algs.ClassHybrid)
	}
	if c.Format != 3 && c.Format != 4 && c.Format != p.state.contexts[c.Name].Format || c.Format == 0 {
		p.reject(path+".format", "must be 3 or 4")
	}
	p.checkOneOf(path+".derivation", c.Derivation, "salted", "deterministic")
	p.checkOneOf(path+".consistency", c.Consistency, "lease", "strict")
	p.checkRange(path+".rotation_days", c.RotationDays, maxRotationDays)
	p.checkRange(path+".client_key_seconds", c.ClientKeySeconds, entity.ClientKeySecondsMax)
	if c.ClientKeySeconds != 0 && (c.Format != 4 || c.Consistency == "strict") {
		p.reject(path+".client_key_seconds", "requires format 4 and consistency lease")
	}
	p.checkAlgorithmPolicy(path+".algorithm_policy", &c.AlgorithmPolicy)
	if layers := c.classification(); layers != nil {
		p.check(path+".layers", layers.Validate())
	}
	if len(p.problems) > before {
		return
	}
	record := p.contextRecord(c.normalized())
	if err := record.Validate(); err != nil {
		p.check(path+".algorithm", err)
		return
	}
	own, _ := algs.Lookup(record.Algorithm)
	if _, allowed := rbac.CheckAlgorithm(record, own); !allowed {
		p.reject(path+".algorithm_policy", "does not allow the context's own algorithm, %s; change the algorithm or "+
			"the policy", own.Name)
	}
}

func (p *planner) checkAlgorithmPolicy(path string, policy *wire.AlgorithmPolicy) {
	p.checkOneOf(path+".enforcement", cmp.Or(policy.Enforcement, "enforce"), "none", "warn", "enforce")
	p.checkRange(path+".minimum_bits", policy.MinimumBits, math.MaxUint16)
	for i, name := range policy.AllowedAlgorithms {
		p.checkAlgorithm(item(path+".allowed_algorithms", i), name, algs.ClassAEAD)
	}
	for i, name := range policy.AllowedCiphers {
		if _, ok := algs.ParseCipher(name); !ok {
			p.reject(item(path+".allowed_ciphers", i), "unknown cipher %q; use AES or ChaCha20", name)
		}
	}
	for i, name := range policy.AllowedModes {
		if _, ok := algs.ParseCipherMode(name); !ok {
			p.reject(item(path+".allowed_modes", i), "unknown mode %q; use gcm, gcm-siv, ccm, cbc, ctr or poly1305", name)
		}
	}
}

func (p *planner) checkAlgorithm(path, name string, classes ...algs.Class) {
	switch row, ok := algs.Of(algs.Canonical(name), classes...); {
	case name == "":
		p.reject(path, "is required; see 'cryptoserve algorithms'")
	case !ok || row.ReadOnly:
		p.reject(path, "algorithm %q is unknown or cannot be used here; see 'cryptoserve algorithms'", name)
	case p.rejected(string(row.Name)):
		p.reject(path, "the node's FIPS mode does not allow %s for new data; see 'cryptoserve algorithms'", row.Name)
	}
}

// contextRecord returns the fields of a context's record that constrain its algorithm. If the algorithm is omitted, it
// predicts the server's choice.
func (p *planner) contextRecord(c Context) *entity.Context {
	policy := &c.AlgorithmPolicy
	record := &entity.Context{
		Tenant: p.caller.TenantID, Name: c.Name, Status: entity.Enabled, Algorithm: algs.Name(c.Algorithm),
		Derivation: entity.Salted, QuantumSafe: policy.RequireQuantumSafe, Ciphers: policy.AllowedCiphers,
		Modes:  policy.AllowedModes,
		Format: uint8(c.Format), MinimumBits: uint16(policy.MinimumBits), // #nosec G115 -- checkContext checks the ranges
	}
	if t := p.state.contexts[c.Name].Transit; t != nil && (c.Format != 4 || t.Derived) {
		record.Transit = &entity.TransitKey{Type: entity.TransitType(t.Type), Derived: t.Derived}
	}
	record.Enforcement, _ = entity.ParseEnforcement(policy.Enforcement)
	if c.Derivation == entity.Deterministic.String() {
		record.Derivation = entity.Deterministic
	}
	switch layers := c.classification(); {
	case c.Algorithm != "":
	case layers != nil:
		record.Algorithm = classify.Resolve(layers).Algorithm
	case policy.RequireQuantumSafe:
		record.Algorithm = algs.P256MLKEM768AES256GCM
	default:
		record.Algorithm = algs.AES256GCM
	}
	if p.rejected(string(record.Algorithm)) {
		record.Algorithm = algs.Preferred.Choose(record.Algorithm)
	}
	return record
}
