package hsm

import "context"

// PrepareEscrow is like PrepareGeneration, for an HSM without trusted wrapping. The other node must have the returned
// key before it generates the master key; see MakeGenerationFor.
//
// The cs-receive key pair has no unwrap template here. Until ReceiveGeneration deletes the pair, anyone who has the PIN
// and the wrapped master key can therefore unwrap it as an extractable key.
func (t *Token) PrepareEscrow(ctx context.Context) (JoinKeys, error) {
	const op = "hsm.PrepareEscrow"
	if err := t.CanEscrow(); err != nil {
		return JoinKeys{}, err
	}
	return t.prepareReceive(ctx, op, func(s *session, sp *keySpec) (keys JoinKeys, err error) {
		_, node, err := t.findNode(s, t.nodeSpec())
		if err != nil {
			return keys, err
		}
		private, err := t.find(s, sp)
		if err != nil {
			return keys, err
		}
		public, err := t.readRSA(s, importPairKind, private)
		if err != nil {
			return keys, err
		}
		hash, err := t.unwrapHash(s, private, public)
		if err != nil {
			return keys, err
		}
		keys.OAEPHash = hash.name
		return keys, marshalKeys(&keys, node, public)
	})
}
