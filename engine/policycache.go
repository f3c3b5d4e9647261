package engine

import (
	"slices"
	"strings"
	"sync"

	"github.com/maypok86/otter/v2"

	"cryptoserve/engine/access/rights"
	"cryptoserve/engine/access/rules"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/directory"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/usecase"
)

// Bounds of the caches: compiled rules by their text, and the policies of all tenants together.
const (
	maxCompiledRules = 10_000
	maxBookPolicies  = 20_000
)

// compiledPolicy is a policy in force, with its rule.
type compiledPolicy struct {
	*directory.Policy

	rule *rules.Rule
	// broken is the compiler's error: a newer version may have accepted a rule that this node does not know.
	broken error
	// operations are the names under which the rule is evaluated; nil means that of the input. See scoped.
	operations []string
}

// dynamic reports whether the rule depends on the size or time of a call.
func (s *compiledPolicy) dynamic() bool { return s.rule != nil && s.rule.Dynamic() }

// judge reports whether an operation meets the policy. An operation for which the rule fails does not meet it.
func (s *compiledPolicy) judge(in *rules.Input) (bool, error) {
	if s.broken != nil {
		return false, s.broken
	}
	if s.operations == nil {
		return s.rule.Eval(in)
	}
	as := *in
	for _, as.Operation = range s.operations {
		if met, err := s.rule.Eval(&as); !met || err != nil {
			return false, err
		}
	}
	return true, nil
}

// message is the text for the caller when the policy is not met.
func (s *compiledPolicy) message() string {
	if s.Message == "" {
		return "policy " + s.Name
	}
	return "policy " + s.Name + ": " + s.Message
}

// strictness orders enforcements, the most lenient first.
func strictness(e directory.Enforcement) int {
	switch e {
	case directory.EnforceNone:
		return 0
	case directory.EnforceWarn:
		return 1
	default:
		return 2
	}
}

// rulebook holds a tenant's policies in force, strictest first. It is at least as new as its epoch.
type rulebook struct {
	mu      sync.Mutex
	epoch   uint64
	filled  bool
	records []*directory.Policy // as they were read, also those that are disabled
	inForce []*compiledPolicy
}

// rulebooks keeps the rulebooks of tenants, and compiled rules by their text, so that a rule is compiled once however often
// other records change.
type rulebooks struct {
	books *otter.Cache[string, *rulebook]
	rules *otter.Cache[string, *compiledPolicy] // only rule and broken
}

func newRulebooks() (*rulebooks, error) {
	books, err := otter.New(&otter.Options[string, *rulebook]{
		MaximumWeight:    maxBookPolicies,
		Weigher:          func(_ string, b *rulebook) uint32 { return uint32(len(b.inForce)) + 1 }, //nolint:gosec // a thousand
		ExpiryCalculator: otter.ExpiryAccessing[string, *rulebook](defaultCacheIdle),
	})
	if err != nil {
		return nil, err
	}
	compiled, err := otter.New(&otter.Options[string, *compiledPolicy]{
		MaximumSize:      maxCompiledRules,
		ExpiryCalculator: otter.ExpiryAccessing[string, *compiledPolicy](defaultCacheIdle),
	})
	if err != nil {
		return nil, err
	}
	return &rulebooks{books: books, rules: compiled}, nil
}

// of returns a tenant's policies in force, at least as new as the epoch, which must be read before the tenant's view.
func (b *rulebooks) of(id string, tenant usecase.TenantView, epoch uint64) []*compiledPolicy {
	book, ok := b.books.GetIfPresent(id)
	if !ok {
		book, _ = b.books.SetIfAbsent(id, &rulebook{})
	}
	book.mu.Lock()
	defer book.mu.Unlock()
	if book.filled && book.epoch == epoch {
		return book.inForce
	}
	records := tenant.Policies()
	if !book.filled || !slices.Equal(records, book.records) {
		book.inForce = b.compile(records)
		book.records, book.filled = records, true
		b.books.Set(id, book) // updates its weight
	}
	book.epoch = epoch
	return book.inForce
}

func (b *rulebooks) compile(records []*directory.Policy) []*compiledPolicy {
	var inForce []*compiledPolicy
	for _, p := range records {
		if p.Status == directory.Enabled {
			inForce = append(inForce, b.compiled(p))
		}
	}
	slices.SortStableFunc(inForce, func(x, y *compiledPolicy) int { return strictness(y.Enforcement) - strictness(x.Enforcement) })
	return inForce
}

// compiled compiles a policy's rule, or takes it from the cache.
func (b *rulebooks) compiled(p *directory.Policy) *compiledPolicy {
	found, ok := b.rules.GetIfPresent(p.Expression)
	if !ok {
		found = &compiledPolicy{}
		found.rule, found.broken = rules.Compile(p.Expression)
		b.rules.Set(p.Expression, found)
	}
	return &compiledPolicy{Policy: p, rule: found.rule, broken: found.broken}
}

// The words for classes of use, as rules and scopes of policies write them.
const (
	classProtect = "protect"
	classProcess = "process"
)

func className(c keys.Class) string {
	if c == keys.Process {
		return classProcess
	}
	return classProtect
}

// operationName is what a rule reads of an action: its last word.
func operationName(a rights.Action) string {
	return string(a)[strings.LastIndexByte(string(a), '.')+1:]
}

const causePolicy fault.Cause = "policy"

// refusedBy is the error for an operation that does not meet an enforced policy.
func refusedBy(s *compiledPolicy) error {
	return fault.Wrap(fault.Forbidden, "engine.policy", s.message(), causePolicy)
}
