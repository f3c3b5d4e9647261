// Package limit implements in-memory rate limiters with bounded memory use. The caller supplies the current time.
//
//	Buckets   token bucket                  per address, subject and context
//	Failures  exponential backoff           per address and user, for logins
//	Budget    records and bytes per window  per subject and context, for decryption
//
// Rates and allowances are passed with each call, so a settings change applies to the next call. State is local to a
// node and is lost on restart. A cluster of n nodes allows up to n times the limit, unless the nodes exchange usage
// through Budget.Charge.
//
// A rejection includes the delay after which the same call would succeed in the absence of other calls, or Never.
//
// # Capacity
//
// Each limiter tracks a fixed maximum number of keys. Keys are stored in full, so long ones should be hashed. To reduce
// lock contention, a randomly seeded hash spreads keys over shards of equal capacity. A shard can fill up before the
// limiter does: at the minimum shard size of 128, the first shard fills at about three quarters of the total capacity.
//
// A key is evicted only to make room for another, and only when its state equals that of a new key: a full bucket, no
// recent failures or an empty window. Flooding a limiter with new keys therefore cannot reset a limit. If a shard has
// no evictable key, all untracked keys share one overflow record and may throttle each other. This fails closed by
// design. A key that later gets its own entry inherits the overflow record's state. If callers can choose keys freely,
// as with user names, limit them first by something they cannot choose.
//
// # Clock
//
// A timestamp's monotonic reading, as from time.Now, is used if present. Each shard keeps its own time, which never
// goes backward:
//
//   - A timestamp up to one second behind the previous one, as from racing goroutines, is treated as simultaneous
//     with it.
//   - A larger backward step counts as no elapsed time, and the clock continues from the new value.
//   - A forward step counts as elapsed time, up to one year, because it is indistinguishable from inactivity.
//
// An unstable clock therefore grants at most the sum of its forward steps, and a backward step never makes callers wait
// for the clock to catch up.
package limit
