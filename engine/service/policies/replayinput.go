package policies

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/access/rules"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/format/envelope"
	"cryptoserve/engine/internal/keyref"
	"cryptoserve/engine/internal/policyeval"
	"cryptoserve/engine/material/keyuse"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/usecase"
)

// loggedUse is a key use reconstructed from an audit record, for policy evaluation.
type loggedUse struct {
	*loggedInput

	action     rbac.Action
	class      keys.Class
	algorithms []algs.Row // the algorithm used, or the candidates if it is unknown
	size       int64      // data size, SizeUnknown or SizeClientSide
}

// loggedInput is the policy input shared by calls with the same loggedUseKey. Its "unknown" field lists the inputs that
// are no longer available.
type loggedInput struct {
	rules.Input // without algorithm, size and time

	unknown []string
	scope   *entity.Context
}

// loggedUseKey is the map key under which a loggedInput is cached. Calls with equal values share that policy input.
type loggedUseKey struct {
	subject, context string
	action           rbac.Action
	class            keys.Class
}

// useDecoder reconstructs a tenant's key uses from audit records, using the current state of contexts and applications.
type useDecoder struct {
	tenant              usecase.TenantView
	inputs              map[loggedUseKey]*loggedInput
	algorithmsByVersion map[string][]algs.Row // by key version ID
	withDenied          bool                  // also decode the calls and batch items that a policy denied
}

func newUseDecoder(tenant usecase.TenantView) *useDecoder {
	return &useDecoder{tenant: tenant, inputs: map[loggedUseKey]*loggedInput{}, algorithmsByVersion: map[string][]algs.Row{}}
}

// replays reports whether a call or batch item with the given error code and cause counts.
func (p *useDecoder) replays(code, cause any) bool {
	deniedByPolicy := cause == string(policyeval.CausePolicy)
	return code == "" || p.withDenied && deniedByPolicy
}

// usesOf returns the key uses of a call. Each inner slice holds uses that are allowed or denied together,
// such as the decryption and encryption of a rewrap. A batch has one inner slice per item.
func (p *useDecoder) usesOf(r *audit.Entry) [][]loggedUse {
	if r.Result == audit.Started.String() || !p.replays(r.Code, r.Cause) {
		return nil
	}

	action := rbac.Action(r.Action)
	class, algorithms := rbac.ClassOf(action), p.algorithmsOf(r)
	switch action {
	case rbac.DataKey, rbac.DataKeyWrapped: // the audit record omits the data key's size
		return [][]loggedUse{{p.use(r, action, class, algorithms, policyeval.SizeUnknown)}}
	case rbac.MessageKey, rbac.OpenMessageKey:
		var uses []loggedUse
		for _, as := range action.MessageKeyActions() {
			uses = append(uses, p.use(r, as, rbac.ClassOf(as), algorithms, policyeval.SizeClientSide))
		}
		return [][]loggedUse{uses}
	case rbac.Rewrap:
		return [][]loggedUse{p.usesOfRewrap(r, action, r.Resource, r.In)}
	default:
		if len(r.Items) > 0 {
			return p.usesOfItems(r, action)
		}
		size := r.In
		// Older releases omitted a stream's size if the caller did not declare it, and a denial can precede the data.
		if size == 0 && (action == rbac.DecryptStream || r.Code != "") {
			size = policyeval.SizeUnknown
		}
		return [][]loggedUse{{p.use(r, action, class, algorithms, size)}}
	}
}

// usesOfItems is usesOf for a batch.
func (p *useDecoder) usesOfItems(r *audit.Entry, action rbac.Action) (all [][]loggedUse) {
	// A transit batch has a resource only if it used a named key. See DescribeKey.
	namedKey, algorithms := r.Resource != "", p.algorithmsOf(r)
	if namedKey {
		action = action.OnNamedKey()
	}
	for _, item := range r.Items {
		size, keyID, ok := p.parseBatchItem(r, item)
		switch {
		case !ok:
		case action == rbac.RewrapBatch && namedKey: // all versions have the same algorithm
			all = append(all, p.usesOfRewrap(r, action, keyID, size))
		case action == rbac.RewrapBatch: // up to 1.5.0, the record listed only the new key versions
			all = append(all, p.usesOfRewrap(r, action, "", size))
		case r.Algorithm == "":
			all = append(all, []loggedUse{p.use(r, action, rbac.ClassOf(action), p.candidateAlgorithms(keyID), size)})
		default:
			all = append(all, []loggedUse{p.use(r, action, rbac.ClassOf(action), algorithms, size)})
		}
	}
	return all
}

// usesOfRewrap returns the two key uses of a rewrap: its decryption and its encryption. The size of the encryption is
// unknown, because the audit record omits the plaintext size.
func (p *useDecoder) usesOfRewrap(r *audit.Entry, action rbac.Action, previousKeyID string, size int64) []loggedUse {
	return []loggedUse{
		p.use(r, action, keys.Process, p.candidateAlgorithms(previousKeyID), size),
		p.use(r, action, keys.Protect, algorithmsNamed(r.Algorithm), policyeval.SizeUnknown),
	}
}

func (p *useDecoder) use(
	r *audit.Entry, action rbac.Action, class keys.Class, algorithms []algs.Row, size int64,
) loggedUse {
	return loggedUse{p.input(loggedUseKey{r.Subject, r.Context, action, class}), action, class, algorithms, size}
}

// parseBatchItem parses one entry of the items field of a batch's audit record. ok is false if the item does not count.
func (p *useDecoder) parseBatchItem(r *audit.Entry, item []any) (size int64, keyID string, ok bool) {
	fields := [4]any{2: "", 3: ""} // in, out, code, cause
	copy(fields[:], item)
	if len(item) == 0 || !p.replays(fields[2], fields[3]) {
		return 0, "", false
	}
	n, ok := item[0].(float64)
	keyID = r.KeyID
	if len(item) > 4 {
		keyID, _ = item[4].(string)
	}
	return int64(n), keyID, ok
}

// algorithmsOf returns the algorithm of a call, or the candidates if it is unknown. An HMAC that is not the algorithm of
// its key comes from a transit request, which selects the hash function.
func (p *useDecoder) algorithmsOf(r *audit.Entry) []algs.Row {
	if name := algs.Name(r.Algorithm); strings.HasPrefix(r.Algorithm, "HMAC-") {
		_, native := algs.Lookup(name)
		if v := p.tenant.Version(r.KeyID); !native || v != nil && v.Algorithm != name {
			return []algs.Row{keyref.TransitHMACRow(name)}
		}
	}
	return algorithmsNamed(r.Algorithm)
}

// algorithmsNamed returns the named algorithm, or all algorithms if the name is unknown.
func algorithmsNamed(name string) []algs.Row {
	if row, ok := algs.LookupLabel(name); ok {
		return []algs.Row{row}
	}
	return algs.Rows()
}

// candidateAlgorithms returns the algorithms that a ciphertext under a key version could have used. It is needed when
// the audit record names the key version but not the algorithm. For an unknown key, such as one imported from upstream
// CryptoServe, it returns every AEAD and hybrid algorithm.
func (p *useDecoder) candidateAlgorithms(keyID string) []algs.Row {
	rows, known := p.algorithmsByVersion[keyID]
	if known {
		return rows
	}
	v := p.tenant.Version(keyID)
	if v != nil && !keyref.IsFramed(v) { // without a header, the version determines the algorithm
		return algorithmsNamed(string(cmp.Or(keyref.OAEPOf[v.Algorithm], v.Algorithm)))
	}
	for _, row := range algs.Rows() {
		if _, ok := algs.Of(row.Name, algs.ClassAEAD, algs.ClassHybrid); ok && (v == nil || p.encryptedWith(v, row)) {
			rows = append(rows, row)
		}
	}
	p.algorithmsByVersion[keyID] = rows
	return rows
}

// encryptedWith reports whether key version v could have been used with the given algorithm. The possible algorithms
// are v's own algorithm, that algorithm's FIPS replacement, and any algorithm that the context lets a request choose.
func (p *useDecoder) encryptedWith(v *keys.Version, row algs.Row) bool {
	if !keyuse.CanDecrypt(v, &envelope.Frame{Format: 4, Algorithm: row.Name}) {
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
		context = &entity.Context{Name: kind.context}
		in.unknown = append(in.unknown, removeNames(rules.Fields("context"), "context.name")...)
	}
	in.Input, in.scope = policyeval.RuleInput(context, app, kind.action, kind.class), context
	if app == nil {
		in.Identity.ID = kind.subject
		in.unknown = append(in.unknown, removeNames(rules.Fields("identity"), "identity.id", "identity.type")...)
	}
	p.inputs[kind] = in
	return in
}

// usesForPolicy returns the key uses to which p applies. A use appears once for each value of the "operation" variable
// with which the rule must be evaluated (see PolicyOperations).
func usesForPolicy(p *entity.Policy, uses []loggedUse) (seen []loggedUse) {
	for _, u := range uses {
		for _, name := range policyeval.PolicyOperations(p, u.scope, u.action, u.class) {
			in := *u.loggedInput
			in.Operation = name
			u.loggedInput = &in
			seen = append(seen, u)
		}
	}
	return seen
}

// evaluate reports whether a past key use satisfies the rule, as CheckPolicies would have decided. If the result
// depends on inputs that are no longer available, evaluate returns their names instead.
func (u *loggedUse) evaluate(rule *rules.Partial, at time.Time) (pass bool, missingInputs []string, err error) {
	if u.size == policyeval.SizeClientSide && rule.Dynamic() {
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

// deniedBy reports whether one of the policies definitely denies the use.
func (u *loggedUse) deniedBy(policies []*policyeval.Compiled, at time.Time) bool {
	if len(u.algorithms) != 1 || len(u.unknown) > 0 {
		return false
	}
	in := u.Input
	in.Algorithm, in.Bytes, in.Time = rules.AlgorithmOf(u.algorithms[0]), u.size, at
	return slices.ContainsFunc(policies, func(s *policyeval.Compiled) bool {
		if s = s.Scoped(u.scope, u.action, u.class); s == nil || s.Dynamic() && u.size == policyeval.SizeUnknown {
			return false
		}
		pass, err := s.Evaluate(&in)
		return !pass || err != nil || s.Dynamic() && u.size == policyeval.SizeClientSide
	})
}

func removeNames(names []string, known ...string) []string {
	return slices.DeleteFunc(names, func(n string) bool { return slices.Contains(known, n) })
}
