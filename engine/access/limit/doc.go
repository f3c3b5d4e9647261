// Package limit implements in-memory rate limiters with bounded memory use. The caller supplies the current time.
//
//	Buckets   token bucket                  per address, subject and context
//	Failures  exponential backoff           per address and user, for logins
//	Budget    records and bytes per window  per subject and context, for decryption
//
// Each limiter keeps separate state for each key, which identifies the limited party, such as a client address. Rates
// and allowances are passed with each call, so a settings change applies to the next call. State is local to a node and
// is lost on restart. A cluster of n nodes allows up to n times the limit, unless the nodes exchange usage through
// Budget.Charge.
//
// When a limiter rejects a call, it returns the delay after which the same call would succeed if no other calls were
// made. The delay is Never if the call can never succeed.
//
// # Capacity
//
// Each limiter tracks a fixed maximum number of keys. Keys are stored in full, so callers should hash long keys first.
// To reduce lock contention, a randomly seeded hash spreads keys over shards of equal capacity. A shard can fill up
// before the limiter does: with the minimum shard size of 128 keys, the first shard is full when the limiter holds
// about three quarters of its maximum.
//
// A key is evicted only to make room for another, and only when it has no usage left to remember: its token bucket is
// full, it has no recent failures, or its budget window is empty. Flooding a limiter with new keys therefore cannot
// reset a limit. If a shard has no evictable key, all untracked keys share one overflow record and may throttle each
// other. This fails closed by design. A key that later gets its own entry inherits the overflow record's state. If
// clients can choose keys freely, as with user names, first apply a limit on something that they cannot choose, such as
// their address.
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
// If the system clock jumps back and forth, a limiter therefore counts at most the sum of the forward jumps as elapsed
// time. A backward jump never makes callers wait for the clock to catch up.
package limit
