package checkpoint

import (
	"bytes"
	"errors"
	"fmt"
	"net/url"
	"strconv"
	"strings"

	"golang.org/x/mod/sumdb/note"
)

// maxPolicyBytes limits the size of a policy. It allows thousands of logs and witnesses.
const maxPolicyBytes = 1 << 20

// noQuorum is the value of a policy's quorum line that requires no witness cosignatures.
const noQuorum = "none"

// Policy is a trust policy. It accepts checkpoints that are signed by one of its logs and cosigned by a quorum of its
// witnesses. It is immutable and safe for concurrent use.
type Policy struct {
	keys    []note.Verifier // keys of all logs and witnesses
	logs    []note.Verifier
	parties map[string]party
	quorum  string
}

// party is a witness or a group of witnesses in a policy. For a witness, only key is set. For a group, members lists
// the names of its members, and need is how many of them must cosign.
type party struct {
	key     note.Verifier
	need    int
	members []string
}

// ParsePolicy parses a policy file (c2sp.org/tlog-policy).
func ParsePolicy(file []byte) (*Policy, error) {
	if len(file) > maxPolicyBytes {
		return nil, fmt.Errorf("the trust policy has %d bytes, which exceeds the limit of %d", len(file), maxPolicyBytes)
	}
	r := policyReader{Policy: Policy{parties: map[string]party{}}, listed: map[string]bool{}, public: map[string]bool{}, member: map[string]string{}}
	number := 0
	for line := range bytes.Lines(file) {
		number++
		if err := r.line(strings.TrimSuffix(string(line), "\n")); err != nil {
			return nil, fmt.Errorf("policy, line %d: %w", number, err)
		}
	}
	if r.quorum == "" {
		return nil, errors.New("the trust policy has no quorum line; add 'quorum NAME', or 'quorum none' to require no " +
			"witnesses")
	}
	return &r.Policy, nil
}

// policyReader holds the parser state needed to detect duplicates in a policy file.
type policyReader struct {
	Policy
	listed map[string]bool   // verifier keys seen
	public map[string]bool   // public keys seen, prefixed with "log" or "witness"
	member map[string]string // maps each name to the group that contains it
}

func (r *policyReader) line(line string) error {
	for _, c := range []byte(line) {
		if c < ' ' && c != '\t' || c == 0x7f {
			return fmt.Errorf("unexpected control character 0x%02x; save the trust policy as plain text with LF line endings", c)
		}
	}
	// Only spaces and tabs are separators, so that a policy's meaning does not depend on the parser's Unicode version.
	fields := strings.FieldsFunc(line, func(c rune) bool { return c == ' ' || c == '\t' })
	if len(fields) == 0 || strings.HasPrefix(fields[0], "#") {
		return nil
	}
	switch keyword, args := fields[0], fields[1:]; {
	case keyword == "log" && (len(args) == 1 || len(args) == 2):
		return r.log(args)
	case keyword == "witness" && (len(args) == 2 || len(args) == 3):
		return r.witness(args)
	case keyword == "group" && len(args) >= 3:
		return r.group(args[0], args[1], args[2:])
	case keyword == "quorum" && len(args) == 1:
		return r.setQuorum(args[0])
	}
	return fmt.Errorf("invalid line %.60q: expected 'log KEY [URL]', 'witness NAME KEY [URL]', 'group NAME "+
		"all|any|NUMBER MEMBER...' or 'quorum NAME'", line)
}

func (r *policyReader) log(args []string) error {
	v, err := r.key("log", args[0], args[1:])
	if err != nil {
		return err
	}
	r.logs = append(r.logs, v)
	return nil
}

func (r *policyReader) witness(args []string) error {
	v, err := r.key("witness", args[1], args[2:])
	if err != nil {
		return err
	}
	return r.define(args[0], party{key: v})
}

// key parses the verifier key of a log or witness and validates its optional URL.
func (r *policyReader) key(kind, key string, address []string) (note.Verifier, error) {
	read := NewVerifier
	if kind == "witness" {
		read = NewWitnessVerifier
	}
	v, err := read(key)
	if err != nil {
		return nil, err
	}
	if !r.listed[key] { // the same key may be listed for both a log and a witness
		r.listed[key] = true
		r.keys = append(r.keys, v)
	}
	_, _, material, err := splitKey(key)
	if err != nil {
		return nil, err
	}
	public := kind + string(material[1:])
	if r.public[public] {
		return nil, fmt.Errorf("the public key of %q is already used by another %s", v.Name(), kind)
	}
	r.public[public] = true
	for _, a := range address {
		if _, err := url.Parse(a); err != nil {
			return nil, fmt.Errorf("invalid URL for %q: %w", v.Name(), err)
		}
	}
	return v, nil
}

func (r *policyReader) define(name string, p party) error {
	if _, taken := r.parties[name]; taken || name == noQuorum {
		return fmt.Errorf("the name %q is reserved or already defined", name)
	}
	r.parties[name] = p
	return nil
}

func (r *policyReader) group(name, need string, members []string) error {
	p := party{members: members}
	switch need {
	case "all":
		p.need = len(members)
	case "any":
		p.need = 1
	default:
		n, err := strconv.Atoi(need)
		if err != nil || n < 1 || n > len(members) || strconv.Itoa(n) != need {
			return fmt.Errorf("the threshold of group %q must be 'all', 'any' or a number from 1 to %d, not %q", name, len(members), need)
		}
		p.need = n
	}
	for _, m := range members {
		if _, known := r.parties[m]; !known {
			return fmt.Errorf("member %q of group %q is not defined on an earlier line", m, name)
		}
		if of, twice := r.member[m]; twice {
			return fmt.Errorf("%q is already a member of group %q and cannot be counted twice", m, of)
		}
		r.member[m] = name
	}
	return r.define(name, p)
}

func (r *policyReader) setQuorum(name string) error {
	if r.quorum != "" {
		return errors.New("duplicate quorum line")
	}
	if _, known := r.parties[name]; !known && name != noQuorum {
		return fmt.Errorf("quorum %q is not defined on an earlier line", name)
	}
	r.quorum = name
	return nil
}

// Check verifies a signed checkpoint against the policy and returns it. The error lists any missing signatures.
func (p *Policy) Check(signed []byte) (Checkpoint, error) {
	c, by, err := open(signed, p.keys)
	if err != nil {
		return Checkpoint{}, err
	}
	if err := c.signedBy(p.logs, by); err != nil {
		return Checkpoint{}, err
	}
	if p.quorum == noQuorum {
		return c, nil
	}
	if missing := p.missing(p.quorum, by); missing != "" {
		return Checkpoint{}, fmt.Errorf("too few witnesses cosigned the checkpoint of %q at size %d: %s", c.Origin, c.N, missing)
	}
	return c, nil
}

// missing describes the cosignatures that a witness or group lacks, or returns "" if it is satisfied. The recursion is
// bounded because a name belongs to at most one group.
func (p *Policy) missing(name string, by map[signerID]bool) string {
	party := p.parties[name]
	if party.key != nil {
		if by[signerID{party.key.Name(), party.key.KeyHash()}] {
			return ""
		}
		return fmt.Sprintf("%q did not cosign", name)
	}
	var missing []string
	for _, m := range party.members {
		if why := p.missing(m, by); why != "" {
			missing = append(missing, why)
		}
	}
	if have := len(party.members) - len(missing); have < party.need {
		return fmt.Sprintf("%q has %d of %d required cosignatures (%s)", name, have, party.need, strings.Join(missing, ", "))
	}
	return ""
}

// Node holds the keys that a policy lists for a cluster node.
type Node struct {
	// Log holds the verifier keys of the node's audit log. The node signs each checkpoint with both an HSM key and an
	// in-memory key, and a signature from any listed key is sufficient. If only the HSM key is listed, a stolen
	// in-memory key is useless to an attacker. However, third-party tools may support only the in-memory (Ed25519) key.
	Log []string
	// Witness is the verifier key for the node's cosignatures.
	Witness string
}

// publicKey returns the KEY of a verifier key NAME+ID+KEY. KEY is base64 and may itself contain plus signs.
func publicKey(key string) string {
	parts := strings.SplitN(key, "+", 3)
	return parts[len(parts)-1]
}

// ExternalWitness is a witness outside the cluster. URL may be empty.
type ExternalWitness struct{ Key, URL string }

// ClusterPolicy returns the trust policy file for a cluster. The policy requires cosignatures from a majority of the
// nodes, so that a minority cannot present a log that the others have not seen. Each node also cosigns its own log, so
// the policy tolerates the same node failures as Raft. If external witnesses are given, one of them must cosign too.
//
// The variadic arguments are the keys of logs that are no longer written. They are included so that proofs from those
// logs remain valid. The format allows each public key for only one log, so keys that are already listed are skipped.
func ClusterPolicy(nodes []Node, outside []ExternalWitness, former ...string) ([]byte, error) {
	var b strings.Builder
	listed := map[string]bool{}
	for _, n := range nodes {
		for _, key := range n.Log {
			fmt.Fprintf(&b, "log %s\n", key)
			listed[publicKey(key)] = true
		}
	}
	for _, key := range former {
		if public := publicKey(key); !listed[public] {
			fmt.Fprintf(&b, "log %s\n", key)
			listed[public] = true
		}
	}
	witness := func(name, key, address string) {
		fmt.Fprintln(&b, strings.TrimSpace(fmt.Sprintf("witness %s %s %s", name, key, address)))
	}
	var quorum []string
	group := func(name string, need int, members []string) {
		if len(members) > 0 {
			fmt.Fprintf(&b, "group %s %d %s\n", name, need, strings.Join(members, " "))
			quorum = append(quorum, name)
		}
	}
	var members []string
	// With a single node, require no node cosignature, because the node would only be witnessing itself.
	if len(nodes) > 1 {
		for i, n := range nodes {
			members = append(members, fmt.Sprintf("node-%d", i+1))
			witness(members[i], n.Witness, "")
		}
	}
	group("nodes", len(nodes)/2+1, members)
	members = nil
	for i, o := range outside {
		members = append(members, fmt.Sprintf("outside-%d", i+1))
		witness(members[i], o.Key, o.URL)
	}
	group("outside", 1, members)
	switch len(quorum) {
	case 0:
		quorum = []string{noQuorum}
	case 2:
		fmt.Fprintf(&b, "group both all %s\n", strings.Join(quorum, " "))
		quorum = []string{"both"}
	}
	fmt.Fprintf(&b, "quorum %s\n", quorum[0])
	file := []byte(b.String())
	if _, err := ParsePolicy(file); err != nil {
		return nil, fmt.Errorf("cluster policy: %w", err)
	}
	return file, nil
}
