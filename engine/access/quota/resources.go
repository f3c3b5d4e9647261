package quota

// This file defines a node's limited resources and their default capacities. In appliance/docs,
// reference/limits.md and internals/limits.md document them.

// fairShares are the default per-caller limits, as percentages of the free capacity. An unauthenticated network may use
// 50% and a tenant 80%. All applications created by one user may use 80% of their tenant's limit, and one application
// 50% of that. A lone application can therefore use about a third of the total.
var fairShares = Shares{Network: 50, Subject: 50, Creator: 80, Tenant: 80}

// Connections limits open API connections, including idle ones and those in a TLS handshake.
func Connections() Resource { return Resource{Name: "connections", Capacity: 4096, Preemptive: true} }

// KMIPHandshakes limits connections to the KMIP port whose client is not authenticated yet.
func KMIPHandshakes() Resource {
	return Resource{Name: "KMIP handshakes", Capacity: 2048, Shares: Shares{Network: 50}, Preemptive: true}
}

// KMIPConnections limits the open connections of authenticated KMIP clients.
func KMIPConnections() Resource {
	return Resource{Name: "KMIP connections", Capacity: 4096, Shares: Shares{Subject: 50}, Preemptive: true}
}

// RequestMemory limits the memory held by requests. Each request is charged RequestBytes, plus the part of its body
// received so far, plus the part of its response that the client has not yet read.
func RequestMemory() Resource {
	return Resource{Name: "request memory", Unit: "bytes", Capacity: 192 << 20, Reserved: 16 << 20, Shares: fairShares}
}

// Rejections limits the number of error responses being written concurrently to callers whose requests were rejected
// for lack of RequestMemory.
func Rejections() Resource {
	return Resource{Name: "error response slots", Capacity: 512, Shares: fairShares}
}

// RequestBytes is the fixed amount of memory charged for each request, covering its goroutine, headers and small
// buffers.
const RequestBytes = 32 << 10

// Streams limits concurrent streaming requests. Each uses about 200 KiB of memory.
func Streams() Resource { return Resource{Name: "streams", Capacity: 256, Shares: fairShares} }

// PasswordWork limits queued and running password hashing operations for applications.
func PasswordWork() Resource {
	return Resource{Name: "password hashing queue slots", Capacity: 1024, Shares: fairShares}
}

// SignIns limits queued and running password checks for user logins.
func SignIns() Resource {
	return Resource{Name: "login queue slots", Capacity: 256, Shares: fairShares}
}

// TokenWaits limits the verified logins and child tokens of applications that wait for their turn. One application gets
// about 500 slots.
func TokenWaits() Resource {
	return Resource{Name: "token queue slots", Capacity: 1600, Shares: fairShares}
}

// HSMWork limits queued and running HSM calls on behalf of clients.
func HSMWork() Resource {
	return Resource{Name: "HSM queue slots", Capacity: 1024, Shares: fairShares}
}

// SlowWork limits queued and running CPU-intensive operations: SLH-DSA signatures, the generation of RSA and SLH-DSA
// keys, key imports and the compilation of policies.
func SlowWork() Resource {
	return Resource{Name: "slow work queue slots", Capacity: 256, Shares: fairShares}
}

// ListWork limits the lists that are being produced or wait for their turn. RequestMemory is normally the lower limit.
func ListWork() Resource {
	return Resource{Name: "list queue slots", Capacity: 8192, Shares: fairShares}
}

// VersionSearches limits the decryptions and verifications that are searching a key's older versions.
func VersionSearches() Resource {
	return Resource{Name: "version search queue slots", Capacity: 1024, Shares: fairShares}
}

// Spool limits the disk space used to buffer stream input. Input is buffered until the client starts to read the
// response.
func Spool() Resource {
	return Resource{Name: "stream spool space", Unit: "bytes", Capacity: 16 << 30, Shares: fairShares, Unbounded: true}
}

// WithCapacity returns a copy of r with a new capacity. The part reserved for administrators and operators is scaled in
// proportion.
func (r Resource) WithCapacity(sum int64) Resource {
	if sum != r.Capacity {
		r.Reserved = int64(float64(r.Reserved) / float64(r.Capacity) * float64(sum))
		r.Capacity = sum
	}
	return r
}
