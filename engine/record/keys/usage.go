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
	// MACs means that the version has computed a MAC for a request that named no version, so a rotation changes values
	// that clients compare. Releases before 2.0 set it for every MAC.
	MACs bool `cbor:"7,keyasint,omitempty" since:"6"`
	// LastLookup is when the version last computed a MAC or convergent ciphertext for a request that named no version.
	// It is valid only if TracksLookups is set; see WithLookups.
	LastLookup    int64 `cbor:"8,keyasint,omitempty" since:"9"`
	TracksLookups bool  `cbor:"9,keyasint,omitempty" since:"9"`
}

// WithLookups returns the record with a valid LastLookup. Before cluster protocol version 9, lookups were not told from
// other uses, so the last use of a version that is convergent or has computed a MAC counts as one.
func (u Usage) WithLookups(convergent bool) Usage {
	if !u.TracksLookups && (u.MACs || convergent) {
		u.LastLookup = u.LastProtect
	}

	u.TracksLookups = true
	return u
}

// Add returns the sum of two usage records of the same version.
func (u Usage) Add(more Usage) Usage {
	u.Protected += more.Protected
	u.Processed += more.Processed
	u.LastProtect = max(u.LastProtect, more.LastProtect)
	u.LastProcess = max(u.LastProcess, more.LastProcess)
	u.MACs = u.MACs || more.MACs
	u.LastLookup = max(u.LastLookup, more.LastLookup)
	u.TracksLookups = u.TracksLookups || more.TracksLookups
	return u
}

// Max returns the field-wise maximum of two usage records of the same version.
func (u *Usage) Max(o *Usage) *Usage {
	return &Usage{
		Key: u.Key, Tenant: u.Tenant, Protected: max(u.Protected, o.Protected), Processed: max(u.Processed, o.Processed),
		LastProtect: max(u.LastProtect, o.LastProtect), LastProcess: max(u.LastProcess, o.LastProcess),
		MACs: u.MACs || o.MACs, LastLookup: max(u.LastLookup, o.LastLookup), TracksLookups: u.TracksLookups || o.TracksLookups,
	}
}
