package keys

// Usage holds the operation counts of a key version. Nodes report periodically, so the counts lag by about a minute and
// a crashed node's unreported counts are lost. In a MergeUsage command, the counts are increments to add, not totals.
type Usage struct {
	Key         string `cbor:"1,keyasint"`
	Tenant      string `cbor:"2,keyasint"`
	Protected   uint64 `cbor:"3,keyasint,omitempty"` // number of encrypt, sign and wrap operations
	Processed   uint64 `cbor:"4,keyasint,omitempty"`
	LastProtect int64  `cbor:"5,keyasint,omitempty"` // Unix milliseconds; 0 if never used
	LastProcess int64  `cbor:"6,keyasint,omitempty"`
	// MACs means that the version has computed a MAC, so a rotation changes values that clients compare.
	MACs bool `cbor:"7,keyasint,omitempty" since:"6"`
}

// Add returns the sum of two usage records of the same version.
func (u Usage) Add(more Usage) Usage {
	u.Protected += more.Protected
	u.Processed += more.Processed
	u.LastProtect = max(u.LastProtect, more.LastProtect)
	u.LastProcess = max(u.LastProcess, more.LastProcess)
	u.MACs = u.MACs || more.MACs
	return u
}

// Max returns the field-wise maximum of two usage records of the same version.
func (u *Usage) Max(o *Usage) *Usage {
	return &Usage{
		Key: u.Key, Tenant: u.Tenant, Protected: max(u.Protected, o.Protected), Processed: max(u.Processed, o.Processed),
		LastProtect: max(u.LastProtect, o.LastProtect), LastProcess: max(u.LastProcess, o.LastProcess),
		MACs: u.MACs || o.MACs,
	}
}
