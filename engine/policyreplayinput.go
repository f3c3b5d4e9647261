package engine

import (
	"slices"
	"time"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/access/rules"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/format/envelope"
	"cryptoserve/engine/record/directory"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/usecase"
)

// loggedUse is a use of a key on which policies decided in a call of the audit log.
type loggedUse struct {
	*loggedInput

	action     rbac.Action
	class      keys.Class
	algorithms []algs.Row // the one that it had, or those of which it had one
	size       int64      // of the data; sizeUnknown, or sizeClientSide
}

// loggedInput is what a rule sees of all calls of a kind, and the names of what nothing has any more.
type loggedInput struct {
	rules.Input // but the algorithm, size and time

	unknown []string
}

// loggedUseKey groups calls that give a rule the same input.
type loggedUseKey struct {
	subject, context string
	action           rbac.Action
	class            keys.Class
}

// useDecoder reads the calls of a tenant from their audit records. Contexts and applications are taken as they are now.
type useDecoder struct {
	tenant              usecase.TenantView
	inputs              map[loggedUseKey]*loggedInput
	algorithmsByVersion map[string][]algs.Row // by key version
}

func newUseDecoder(tenant usecase.TenantView) *useDecoder {
	return &useDecoder{tenant, map[loggedUseKey]*loggedInput{}, map[string][]algs.Row{}}
}

// usesOf returns the uses of a call that succeeded, as far as its record tells, in lists of what is refused together: each item of a batch is
// refused alone.
func (p *useDecoder) usesOf(r *audit.Entry) [][]loggedUse {
	action := rbac.Action(r.Action)
	class, algorithms := rbac.ClassOf(action), algorithmsNamed(r.Algorithm)
	switch action {
	case rbac.DataKey, rbac.DataKeyWrapped: // the record has no size of the key
		return [][]loggedUse{{p.use(r, action, class, algorithms, sizeUnknown)}}
	case rbac.MessageKey, rbac.OpenMessageKey:
		var uses []loggedUse
		for _, as := range messageKeyActions[action] {
			uses = append(uses, p.use(r, as, rbac.ClassOf(as), algorithms, sizeClientSide))
		}
		return [][]loggedUse{uses}
	case rbac.Rewrap:
		return [][]loggedUse{p.usesOfRewrap(r, action, r.Resource, r.In)}
	default:
		if len(r.Items) > 0 {
			return p.usesOfItems(r, action)
		}
		size := r.In
		if action == rbac.DecryptStream && size == 0 { // older programs left it out where the caller had not said it
			size = sizeUnknown
		}
		return [][]loggedUse{{p.use(r, action, class, algorithms, size)}}
	}
}

// usesOfItems is usesOf for a batch.
func (p *useDecoder) usesOfItems(r *audit.Entry, action rbac.Action) (all [][]loggedUse) {
	for _, item := range r.Items {
		size, keyID, ok := parseBatchItem(r, item)
		switch {
		case !ok:
		case action == rbac.RewrapBatch: // its record has the new key versions alone
			all = append(all, p.usesOfRewrap(r, action, "", size))
		case r.Algorithm == "":
			all = append(all, []loggedUse{p.use(r, action, rbac.ClassOf(action), p.candidateAlgorithms(keyID), size)})
		default:
			all = append(all, []loggedUse{p.use(r, action, rbac.ClassOf(action), algorithmsNamed(r.Algorithm), size)})
		}
	}
	return all
}

// usesOfRewrap returns both halves. The record has no size of the plaintext.
func (p *useDecoder) usesOfRewrap(r *audit.Entry, action rbac.Action, previousKeyID string, size int64) []loggedUse {
	return []loggedUse{
		p.use(r, action, keys.Process, p.candidateAlgorithms(previousKeyID), size),
		p.use(r, action, keys.Protect, algorithmsNamed(r.Algorithm), sizeUnknown),
	}
}

func (p *useDecoder) use(
	r *audit.Entry, action rbac.Action, class keys.Class, algorithms []algs.Row, size int64,
) loggedUse {
	return loggedUse{p.input(loggedUseKey{r.Subject, r.Context, action, class}), action, class, algorithms, size}
}

// parseBatchItem reads an item of a batch, as the package audit says that they are written; ok is false for one that
// failed.
func parseBatchItem(r *audit.Entry, item []any) (size int64, keyID string, ok bool) {
	if len(item) == 0 || len(item) > 2 && item[2] != "" {
		return 0, "", false
	}
	n, ok := item[0].(float64)
	keyID = r.KeyID
	if len(item) > 4 {
		keyID, _ = item[4].(string)
	}
	return int64(n), keyID, ok
}

// algorithmsNamed returns the algorithm of a name, or all when this program does not know it.
func algorithmsNamed(name string) []algs.Row {
	if row, ok := algs.Lookup(algs.Name(name)); ok {
		return []algs.Row{row}
	}
	return algs.Rows()
}

// candidateAlgorithms returns those that a frame can have had which a key version opened, since records do not say.
// Nothing is known of the frames of other keys, such as those of an imported deployment.
func (p *useDecoder) candidateAlgorithms(keyID string) []algs.Row {
	rows, known := p.algorithmsByVersion[keyID]
	if known {
		return rows
	}
	v := p.tenant.Version(keyID)
	for _, row := range algs.Rows() {
		if _, ok := algs.Of(row.Name, algs.ClassAEAD, algs.ClassHybrid); ok && (v == nil || p.encryptedWith(v, row)) {
			rows = append(rows, row)
		}
	}
	p.algorithmsByVersion[keyID] = rows
	return rows
}

// encryptedWith reports whether messages can have been encrypted with a version and this algorithm: its own, what FIPS mode takes instead, or
// one that the context lets requests name.
func (p *useDecoder) encryptedWith(v *keys.Version, row algs.Row) bool {
	if !canDecrypt(v, &envelope.Frame{Format: 4, Algorithm: row.Name}) {
		return false
	}
	own, _ := algs.Lookup(v.Algorithm)
	context := p.tenant.Context(v.Context)
	if row.Name == own.Name || row.Name == own.Instead || context == nil {
		return true
	}
	_, allowed := rbac.CheckAlgorithm(context, row)
	return allowed
}

func (p *useDecoder) input(kind loggedUseKey) *loggedInput {
	if known := p.inputs[kind]; known != nil {
		return known
	}
	in := new(loggedInput)
	context, app := p.tenant.Context(kind.context), p.tenant.Application(kind.subject)
	if context == nil {
		context = &directory.Context{Name: kind.context}
		in.unknown = append(in.unknown, removeNames(rules.Fields("context"), "context.name")...)
	}
	in.Input = ruleInput(context, app, kind.action, kind.class)
	if app == nil {
		in.Identity.ID = kind.subject
		in.unknown = append(in.unknown, removeNames(rules.Fields("identity"), "identity.id", "identity.type")...)
	}
	p.inputs[kind] = in
	return in
}

// usesForPolicy returns the uses as a policy sees them: one for each operation name that it evaluates.
func usesForPolicy(p *directory.Policy, uses []loggedUse) (seen []loggedUse) {
	for _, u := range uses {
		for _, name := range policyOperations(p, u.Context.Name, u.action, u.class) {
			in := *u.loggedInput
			in.Operation = name
			u.loggedInput = &in
			seen = append(seen, u)
		}
	}
	return seen
}

// evaluate returns the verdict of checkPolicies, or the names of what is not known and decides.
func (u *loggedUse) evaluate(rule *rules.Partial, at time.Time) (pass bool, missingInputs []string, err error) {
	if u.size == sizeClientSide && rule.Dynamic() {
		return false, nil, nil
	}
	in, unknown := u.Input, slices.Clip(u.unknown)
	if in.Bytes, in.Time = u.size, at; u.size < 0 {
		unknown = append(unknown, rules.SizeName)
	}
	if len(u.algorithms) > 1 {
		if pass, missingInputs, err = rule.EvalWithout(&in,
			append(unknown, rules.Fields("algorithm")...)); len(missingInputs) == 0 {
			return pass, nil, err
		}
	}
	for i, row := range u.algorithms {
		in.Algorithm = rules.AlgorithmOf(row)
		one, missing, failure := rule.EvalWithout(&in, unknown)
		switch {
		case len(missing) > 0 && len(u.algorithms) == 1:
			return false, missing, nil
		case len(missing) > 0 || i > 0 && one != pass:
			return false, missingInputs, nil
		}
		pass, err = one, failure
	}
	return pass, nil, err
}

// deniedBy reports whether one of these policies refuses the use for certain.
func (u *loggedUse) deniedBy(policies []*compiledPolicy, at time.Time) bool {
	if len(u.algorithms) != 1 || len(u.unknown) > 0 {
		return false
	}
	in := u.Input
	in.Algorithm, in.Bytes, in.Time = rules.AlgorithmOf(u.algorithms[0]), u.size, at
	return slices.ContainsFunc(policies, func(s *compiledPolicy) bool {
		if s = s.scoped(u.Context.Name, u.action, u.class); s == nil || s.dynamic() && u.size == sizeUnknown {
			return false
		}
		pass, err := s.evaluate(&in)
		return !pass || err != nil || s.dynamic() && u.size == sizeClientSide
	})
}
