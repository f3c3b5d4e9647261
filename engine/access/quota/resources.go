package quota

// The limited things of a node, with the numbers that it has unless its configuration says otherwise. appliance/docs/reference/limits.md lists
// them for operators.

// fairShares gives one network a half of what the others leave, and a tenant four fifths; of these the user who made an
// application has four fifths, and the application a half of that: a third of everything when it is alone.
var fairShares = Shares{Network: 50, Subject: 50, Creator: 80, Tenant: 80}

// Connections are open connections to the API, with TLS handshakes, idle ones and slow ones.
func Connections() Resource { return Resource{Name: "connections", Capacity: 4096, Preemptive: true} }

// RequestMemory is what requests hold, HTTP/2 streams and their goroutines with it: RequestBytes each, what has come of the body, and
// what the client has not taken of the answer.
func RequestMemory() Resource {
	return Resource{Name: "memory for requests", Unit: "bytes", Capacity: 192 << 20, Reserved: 16 << 20, Shares: fairShares}
}

// Rejections are the small answers that tell callers why they got no memory, while they are written.
func Rejections() Resource { return Resource{Name: "refusals", Capacity: 512, Shares: fairShares} }

// RequestBytes is what a request holds besides its body: a goroutine, its headers and small buffers.
const RequestBytes = 32 << 10

// Streams are uploads and downloads that run. Each holds about 200 KiB.
func Streams() Resource { return Resource{Name: "streams", Capacity: 256, Shares: fairShares} }

// PasswordWork is the computations on passwords that applications have waiting or running.
func PasswordWork() Resource {
	return Resource{Name: "places in the queue of password computations", Capacity: 1024, Shares: fairShares}
}

// SignIns is the same for people who sign in to the appliance.
func SignIns() Resource { return Resource{Name: "sign-ins at once", Capacity: 256, Shares: fairShares} }

// HSMWork is the HSM calls made for callers, waiting or running.
func HSMWork() Resource {
	return Resource{Name: "places in the queue for the token", Capacity: 1024, Shares: fairShares}
}

// SlowWork is the signatures that take a processor for long.
func SlowWork() Resource {
	return Resource{Name: "places in the queue of slow signatures", Capacity: 256, Shares: fairShares}
}

// Spool is the disk for what clients send of streams while they do not take the answer yet.
func Spool() Resource {
	return Resource{Name: "disk for streams", Unit: "bytes", Capacity: 16 << 30, Shares: fairShares, Unbounded: true}
}

// WithCapacity returns the resource with another sum, and as large a part of it kept.
func (r Resource) WithCapacity(sum int64) Resource {
	if sum != r.Capacity {
		r.Reserved = int64(float64(r.Reserved) / float64(r.Capacity) * float64(sum))
		r.Capacity = sum
	}
	return r
}
