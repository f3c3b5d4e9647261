package auth

import (
	"cmp"
	"crypto/sha256"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/crypto/strength"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/format/jwks"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/redact"
	"cryptoserve/engine/usecase"
)

// WorkloadDirectory looks up trusted issuers and their bindings.
type WorkloadDirectory interface {
	WorkloadRecords() usecase.View
	// WorkloadEpoch returns a counter that changes whenever those records may have changed.
	WorkloadEpoch() uint64
}

// WorkloadConfig configures the verification of tokens from external issuers.
type WorkloadConfig struct {
	Directory WorkloadDirectory // required
	// Discovery has an entry for each issuer whose keys the node may fetch.
	Discovery map[string]FetchKeys
	FIPS      algs.Mode
	Log       *slog.Logger // receives fetch failures; required if Discovery is not empty
}

const (
	// workloadLeeway is how far an issuer's clock may be ahead of this node's. It does not extend a token's lifetime.
	workloadLeeway = time.Minute
	// workloadRecheck is how long a verified token is cached. It bounds the delay until a key that discovery no longer
	// returns stops working.
	workloadRecheck = time.Minute
	// maxAudiences and maxKeyAttempts bound the work that an unauthenticated request can cause. The latter counts the
	// signature verifications for all audiences, and suffices for a full key set and its replacement.
	maxAudiences   = 8
	maxKeyAttempts = 2 * entity.IssuerKeysMax
)

// Reasons for rejecting a workload's token. They are part of the API.
const (
	errUnknownIssuer     fault.Cause = "unknown-issuer"
	errWrongAudience     fault.Cause = "wrong-audience"
	errTokenExpired      fault.Cause = "token-expired"
	errTokenNotYetValid  fault.Cause = "token-not-yet-valid" // #nosec G101 -- an error cause
	errUnknownKey        fault.Cause = "unknown-key"
	errBadSignature      fault.Cause = "bad-signature"
	errInvalidToken      fault.Cause = "invalid-token"
	errNoBinding         fault.Cause = "no-binding"
	errRoleRequired      fault.Cause = "role-required"
	errAmbiguousBinding  fault.Cause = "ambiguous-binding"
	errIssuerUnreachable fault.Cause = "issuer-unreachable"
)

// untrustedKeyAdvice names the separate issuer first, because Kubernetes clusters have the same default issuer.
const untrustedKeyAdvice = "if the token is from another cluster, an administrator must trust that one under its " +
	"own name with 'cryptoserve issuer add NAME --issuer URL --audience TEXT --jwks FILE', because a key that is " +
	"added to an existing issuer gets all of its applications; only if the same cluster has rotated its keys, have " +
	"an administrator run 'cryptoserve issuer set-keys NAME --jwks FILE'"

var workloadMessages = map[fault.Cause]string{
	errUnknownIssuer: "the token's issuer is not trusted for the token's audience; check the iss and aud claims, or " +
		"ask an administrator to run 'cryptoserve issuer add NAME --issuer URL --audience TEXT --jwks FILE'",
	errWrongAudience: "the token has the wrong audience; request a token with the audience that " +
		"'cryptoserve issuer list' shows",
	errTokenExpired:     "the token has expired; obtain a new token from its issuer",
	errTokenNotYetValid: "the token is not valid yet; check the clocks of the issuer and the node",
	errUnknownKey: "the token's signing key is not among the issuer's trusted keys; " + untrustedKeyAdvice +
		", or retry in 10 seconds with discovery",
	errBadSignature: "no trusted key verifies the token's signature; " + untrustedKeyAdvice,
	errInvalidToken: "the token must be a JWT with sub and exp claims and at most 8 audiences, signed with an " +
		"allowed RSA, ECDSA or Ed25519 algorithm; it needs a kid if its audiences have over 64 keys",
	errNoBinding: "the token's subject and claims are not bound to an application; bind them with " +
		"'cryptoserve app bind APPLICATION --issuer NAME --subject TEXT'",
	errRoleRequired: "the token's bindings apply only to logins that name their role; log in at /v1/auth/jwt/login " +
		"with the role that 'cryptoserve app bindings APPLICATION' shows",
	errAmbiguousBinding: "the token matches more than one application; request it for a single audience, log in " +
		"with a role, or remove a binding",
	errIssuerUnreachable: "the node could not fetch the keys of the token's issuer; retry, or ask an operator to " +
		"check workload_identity.discovery and the node's log",
}

func workloadError(reason fault.Cause) *usecase.CredentialError {
	e := &usecase.CredentialError{Reason: reason, Message: workloadMessages[reason]}
	if reason == errIssuerUnreachable {
		e.Kind = fault.Unavailable
	}
	return e
}

// Workload is the result of verifying a workload's token.
type Workload struct {
	Application *entity.Application
	Binding     *entity.WorkloadBinding
	Issuer      *entity.WorkloadIssuer
	// Subject is the caller to pass to the engine, which checks the binding again on each operation.
	Subject *rbac.Subject
}

// workloadVerifier verifies the tokens of external issuers. It is safe for concurrent use.
type workloadVerifier struct {
	directory  WorkloadDirectory
	log        *slog.Logger
	discovered atomic.Pointer[discovery]
	fips       algs.Mode
	now        func() time.Time
	parser     *jwt.Parser
	status     atomic.Pointer[IssuerStatus] // of the last CheckIssuers
}

func newWorkloadVerifier(c *WorkloadConfig, now func() time.Time) *workloadVerifier {
	w := &workloadVerifier{
		directory: c.Directory, log: c.Log, fips: c.FIPS, now: now,
		// The claims are checked by checkTimes and match, on the strictly parsed payload.
		parser: jwt.NewParser(jwt.WithValidMethods(jwks.Algorithms), jwt.WithStrictDecoding(),
			jwt.WithoutClaimsValidation()),
	}
	w.discovered.Store(w.newDiscovery(c.Discovery))
	return w
}

// source returns the cache of an issuer's keys, or nil if the node may not fetch them.
func (w *workloadVerifier) source(issuer string) *discoveredKeys {
	return w.discovered.Load().issuers[issuer]
}

// Discoverable reports whether the node may fetch an issuer's keys.
func (v *Verifier) Discoverable(issuer string) bool {
	return v.workloads != nil && v.workloads.source(issuer) != nil
}

// VerifyWorkload verifies a JWT of a trusted issuer, without the token cache, and returns the application and binding
// that it matches. If the role names none of its bindings, the result is that of a token without a role. It may wait up
// to 5 seconds for the issuer's keys. A rejection is a *usecase.CredentialError.
func (v *Verifier) VerifyWorkload(token, role string) (*Workload, error) {
	t := parseWorkloadToken(token)
	if t == nil || v.workloads == nil {
		return nil, workloadError(errInvalidToken)
	}

	w, err := v.workloads.verify(t, role)
	if err == nil && v.tokenRevived(w.Subject) {
		return nil, denyWorkload(errTokenExpired, w.Issuer, w.Subject.Workload.Subject)
	}
	return w, err
}

// needsRecheck reports whether a cached subject belongs to a workload token that must be verified again.
func (v *Verifier) needsRecheck(s *rbac.Subject, now time.Time) bool {
	w := s.Workload
	return w != nil && (w.Epoch != v.workloads.directory.WorkloadEpoch() || !now.Before(s.Expires) ||
		now.Sub(w.VerifiedAt).Abs() >= workloadRecheck || !w.VerifiedAt.After(v.workloads.discovered.Load().since))
}

func (w *workloadVerifier) verify(t *workloadToken, role string) (*Workload, error) {
	c := &t.claims
	typed := isJWT(t.header.Type) || t.header.Type == "JOSE" // JWT-SVIDs may use the latter
	if !typed || !slices.Contains(jwks.Algorithms, t.header.Algorithm) || c.Subject == "" || c.ExpiresAt == 0 ||
		len(c.Audience) > maxAudiences {
		return nil, workloadError(errInvalidToken)
	}
	epoch := w.directory.WorkloadEpoch() // read before the records, so that a concurrent change forces a recheck
	view := w.directory.WorkloadRecords()
	var found []*Workload
	var denial error
	for _, audience := range slices.Compact(slices.Sorted(slices.Values(c.Audience))) {
		issuers := view.IssuersFor(c.Issuer, audience)
		if len(issuers) == 0 {
			continue
		}
		matches, err := w.match(view, issuers, t, epoch)
		if fault.CauseOf(err) == errIssuerUnreachable || t.exhausted { // a second match cannot be ruled out
			return nil, cmp.Or[error](err, workloadError(errInvalidToken))
		}
		found, denial = append(found, matches...), cmp.Or(denial, err)
	}
	switch {
	case len(found) > 0:
		return selectBinding(found, role)
	case denial != nil:
		return nil, denial
	}
	return nil, workloadError(w.untrustedReason(view, t))
}

// selectBinding returns the match that the role names, or else the one that needs no role. Among the bindings of one
// application the oldest applies, so that a new one changes no existing client's token lifetime.
func selectBinding(matches []*Workload, role string) (*Workload, error) {
	selected := slices.DeleteFunc(slices.Clone(matches), func(m *Workload) bool {
		return !m.Binding.HasRole(m.Application, role)
	})
	if len(selected) == 0 {
		selected = slices.DeleteFunc(slices.Clone(matches), func(m *Workload) bool { return m.Binding.Role != "" })
	}
	if len(selected) == 0 {
		return nil, denyWorkload(errRoleRequired, matches[0].Issuer, matches[0].Subject.Workload.Subject)
	}
	oldest := slices.MinFunc(selected, func(a, b *Workload) int {
		return cmp.Compare(a.Binding.CreatedAt, b.Binding.CreatedAt)
	})
	switch {
	case slices.ContainsFunc(selected, func(m *Workload) bool { return m.Application.ID != oldest.Application.ID }):
		return nil, denyWorkload(errAmbiguousBinding, oldest.Issuer, oldest.Subject.Workload.Subject)
	case oldest.Application.Status != entity.Enabled:
		return nil, unauthenticatedAs(oldest.Application, errDisabled)
	}
	return oldest, nil
}

// denyWorkload returns the error for a token whose signature is valid.
func denyWorkload(reason fault.Cause, issuer *entity.WorkloadIssuer, subject string) error {
	e := workloadError(reason)
	e.Tenant, e.Subject = issuer.Tenant, subject
	return e
}

// untrustedReason explains a token whose issuer and audience no tenant trusts. It blames the audience only if the
// signature is valid, so that a forged token cannot be used to list the trusted issuers.
func (w *workloadVerifier) untrustedReason(view usecase.View, t *workloadToken) fault.Cause {
	attempts := 0
	for issuer := range view.IssuersOf(t.claims.Issuer) {
		if _, reason := w.checkSignature(issuer, t); reason == "" {
			return errWrongAudience
		}
		if attempts++; attempts == maxAudiences {
			break
		}
	}
	return errUnknownIssuer
}

// match verifies a token against the trusted issuers of one audience, and returns all bindings that it satisfies.
func (w *workloadVerifier) match(
	view usecase.View, issuers []*entity.WorkloadIssuer, t *workloadToken, epoch uint64,
) (matches []*Workload, err error) {
	issuer, key, reason := w.selectIssuer(issuers, t)
	if reason != "" {
		return nil, workloadError(reason)
	}
	subject, bindings := t.claims.Subject, view.Tenant(issuer.Tenant).BindingCandidates(issuer.ID, t.claims.Subject)
	bindings = slices.DeleteFunc(bindings, func(b *entity.WorkloadBinding) bool { return !t.matches(b) })
	if len(bindings) == 0 { // the subject of a binding is a name, whatever it looks like
		subject = redact.Text(subject)
	}
	now := w.now()
	if reason := checkTimes(&t.claims, now); reason != "" {
		return nil, denyWorkload(reason, issuer, subject)
	}
	if issuer.UsesDiscovery() {
		key = nil
	}
	for _, b := range bindings {
		app := view.Application(b.Application)
		if app == nil {
			continue
		}
		matches = append(matches, &Workload{Application: app, Binding: b, Issuer: issuer, Subject: &rbac.Subject{
			Kind: rbac.KindApplication, ID: app.ID, Tenant: app.Tenant, Credential: b.ID, Creator: app.CreatedBy,
			IssuedAt: int64(t.claims.IssuedAt), Expires: t.claims.ExpiresAt.time(), Token: sha256.Sum256([]byte(t.text)),
			Workload: &rbac.Workload{Subject: subject, StaticKey: key, Epoch: epoch, VerifiedAt: now},
		}})
	}
	if len(matches) == 0 {
		return nil, denyWorkload(errNoBinding, issuer, subject)
	}
	return matches, nil
}

// selectIssuer returns the issuer whose key signed the token, or the reason why there is none. The issuers share no key.
func (w *workloadVerifier) selectIssuer(
	issuers []*entity.WorkloadIssuer, t *workloadToken,
) (*entity.WorkloadIssuer, *entity.IssuerKey, fault.Cause) {
	failure := errUnknownKey
	for _, issuer := range issuers {
		switch key, reason := w.checkSignature(issuer, t); {
		case reason == "":
			return issuer, key, ""
		case reason != errUnknownKey:
			failure = reason
		}
	}
	return nil, nil, failure
}

// checkSignature returns the issuer's key that signed the token, or the reason why there is none.
func (w *workloadVerifier) checkSignature(
	issuer *entity.WorkloadIssuer, t *workloadToken,
) (*entity.IssuerKey, fault.Cause) {
	if !issuer.UsesDiscovery() {
		return w.findSigner(issuer.Keys, t)
	}
	source := w.source(issuer.Issuer)
	if source == nil {
		return nil, errIssuerUnreachable
	}
	keys, ok := source.get(t.header.KeyID)
	if !ok {
		return nil, errIssuerUnreachable
	}
	key, reason := w.findSigner(keys, t)
	if reason == errBadSignature || reason == errUnknownKey {
		if keys = source.refetch(); keys != nil {
			return w.findSigner(keys, t)
		}
	}
	return key, reason
}

// findSigner returns the key that signed the token, or the reason why there is none.
func (w *workloadVerifier) findSigner(
	keys []entity.IssuerKey, t *workloadToken,
) (*entity.IssuerKey, fault.Cause) {
	reason := errUnknownKey
	for i := range keys {
		if !keyIDMatches(&keys[i], t.header.KeyID) {
			continue
		}
		public, row, ok := jwks.VerificationKey(&keys[i], t.header.Algorithm)
		if !ok {
			continue
		}
		if strength.RejectedKey(w.fips, public) != "" {
			continue // like a key of an unsupported size
		}

		valid, tried := t.signedBy[string(keys[i].PublicKey)]
		t.exhausted = t.exhausted || !tried && len(t.signedBy) == maxKeyAttempts
		if t.exhausted || !w.fips.Allows(row, algs.Process) {
			return nil, errInvalidToken
		}
		if !tried {
			_, err := w.parser.Parse(t.text, func(*jwt.Token) (any, error) { return public, nil })
			valid = err == nil
			t.signedBy[string(keys[i].PublicKey)] = valid
		}
		if valid {
			return &keys[i], ""
		}
		reason = errBadSignature
	}
	return nil, reason
}

func checkTimes(c *workloadClaims, now time.Time) fault.Cause {
	switch {
	case !now.Before(c.ExpiresAt.time()):
		return errTokenExpired
	case max(c.NotBefore, c.IssuedAt).time().After(now.Add(workloadLeeway)):
		return errTokenNotYetValid
	default:
		return ""
	}
}
