package keys

// What needs a generation of the master key. The names stand in the API.
const (
	// NeedDataKey is a key version that is derived from the master key: what it encrypted opens with that one only.
	NeedDataKey = "data-key"
	// NeedHSMKey is a stored key that only a token opens, with the wrapping keys of the generation, and that no token gives away.
	NeedHSMKey = "token-key"
	// NeedSealedKey is a stored key that a node opens. It is sealed anew under a new master key.
	NeedSealedKey = "sealed-key"
	// NeedImport is a pair that waits for a wrapped key.
	NeedImport = "import"
	// NeedAuthority is the key of the CA that issues the certificates of the API, NeedNodeAuthority that of the CA by which nodes know each
	// other.
	NeedAuthority     = "ca-key"
	NeedNodeAuthority = "node-ca-key"
	// NeedRefresh is a refresh token, by its family.
	NeedRefresh = "refresh-token"
	// NeedStorage is a node whose log and snapshots are sealed under the first master key, as they go from node to node. NeedDisk is one that
	// seals them under a later one too, for its disk.
	NeedStorage = "log"
	NeedDisk    = "disk"
)

// Need is one kind of record that needs a generation of the master key.
type Need struct {
	What  string
	State State // of a key version; unknown for anything else
}

// Remedy says what has to happen until such a record does not need the generation any more.
func (n Need) Remedy() string {
	switch n.What {
	case NeedDataKey:
		return "when the key version is destroyed: rewrap what it encrypted first"
	case NeedHSMKey:
		return "when the key version is destroyed, because no token gives the key away"
	case NeedSealedKey:
		return "by itself, within minutes: the key is sealed under the newest master key"
	case NeedDisk:
		return "by itself, within minutes: the node seals its disk under the newest master key"
	case NeedImport:
		return "when the key has come, or the import expires"
	case NeedAuthority:
		return "when programs trust a new CA: run 'cryptoserve cluster rotate-ca'"
	default:
		return "never: only the first master key does this"
	}
}
