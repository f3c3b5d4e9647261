package rbac

import "slices"

// This file relates the actions that are forms of one operation. A policy and an audit search that name an action both
// cover its other forms.

var (
	// baseActions maps each batch or stream action to the equivalent action on a single message.
	baseActions = map[Action]Action{
		EncryptBatch: Encrypt, EncryptStream: Encrypt,
		DecryptBatch: Decrypt, DecryptStream: Decrypt,
		RewrapBatch: Rewrap,
		MACBatch:    MAC,
	}
	// messageKeyActions maps each action that issues a message key to itself and to what the key lets its holder do.
	messageKeyActions = map[Action][]Action{
		MessageKey:     {MessageKey, Encrypt},
		OpenMessageKey: {OpenMessageKey, Decrypt, Encrypt},
	}
	// namedKeyActions maps actions on a context's key to the equivalent actions on a named key.
	namedKeyActions = map[Action]Action{Encrypt: KeyEncrypt, Decrypt: KeyDecrypt}
)

// Base returns the action on a single message that a batch or stream action stands for, or "".
func (a Action) Base() Action { return baseActions[a] }

// MessageKeyActions returns all actions that a caller must be allowed to perform to get a message key, starting with
// the issuing action itself. It returns nil for other actions. The caller must not modify the list.
func (a Action) MessageKeyActions() []Action { return messageKeyActions[a] }

// EncryptsDataKey reports whether the action generates a data key and encrypts it, which counts as Encrypt. A rewrap
// counts as neither an encryption nor a decryption, because its caller neither supplies nor sees plaintext.
func (a Action) EncryptsDataKey() bool { return a == DataKey || a == DataKeyWrapped }

// OnNamedKey returns the action as which a transit request is authorized if it uses a named key, so that the same
// policies apply as in the native API.
func (a Action) OnNamedKey() Action {
	for _, single := range [...]Action{a, a.Base()} {
		if named, ok := namedKeyActions[single]; ok {
			return named
		}
	}
	return a
}

// Variants returns the names of the other actions that a policy on this action covers. It covers those in the second
// list only if they use a named key.
func (a Action) Variants() (always, onNamedKey []string) {
	for _, v := range ordered {
		switch {
		case a == "" || v == a:
		case v.Base() == a || slices.Contains(v.MessageKeyActions(), a) || a == Encrypt && v.EncryptsDataKey():
			always = append(always, string(v))
		case v.Base() != "" && v.OnNamedKey() == a: // a single message is recorded as the named key's action
			onNamedKey = append(onNamedKey, string(v))
		}
	}
	return always, onNamedKey
}
