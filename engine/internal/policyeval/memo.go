package policyeval

import "cryptoserve/engine/access/rules"

// Memo holds the results of the policies that depend on the data size, so that a batch evaluates them once for equal
// inputs. Policies that read the time are never memoized. The zero value is empty, and a nil Memo stores nothing. A Memo
// serves one request, which bounds its size, and is not safe for concurrent use.
type Memo struct {
	verdicts map[sizedInput]sizeVerdict
}

// sizedInput is the key of a Memo. The rule input is built from the key alone, so it cannot hold a value that the key
// omits.
type sizedInput struct {
	static *staticVerdict // identifies the Set and the algorithm
	size   int
}

// input returns the rule input without the time.
func (s sizedInput) input() *rules.Input {
	in := s.static.input
	in.Bytes = int64(s.size)
	return &in
}

// sizeVerdict is the result of the dynamic policies that do not read the time.
type sizeVerdict struct {
	Result

	violated []*Compiled
}

func (m *Memo) verdictFor(set *Set, key sizedInput) sizeVerdict {
	if m == nil {
		return set.evaluateBySize(key)
	}
	if verdict, ok := m.verdicts[key]; ok {
		return verdict
	}

	if m.verdicts == nil {
		m.verdicts = map[sizedInput]sizeVerdict{}
	}
	verdict := set.evaluateBySize(key)
	m.verdicts[key] = verdict
	return verdict
}

func (c *Set) evaluateBySize(key sizedInput) sizeVerdict {
	violated := violations(c.bySize, key.input())
	return sizeVerdict{Result: c.resultOf(violated), violated: violated}
}
