// Package quota limits the resources that callers hold concurrently, such as connections, request memory, streams and
// queue slots. Package limit handles request rates.
//
// Usage is charged to accounts. An unauthenticated caller has one account, for its network address. Any other caller is
// charged to three accounts, all of which must have room: the subject, the user who created the subject, and the tenant.
//
// Each Resource is defined in resources.go and has
//
//   - a total capacity;
//   - a share, which limits each account;
//   - a reserve for administrators and operators, so that they can respond to overload.
//
// A share is a fraction of the capacity that other accounts leave free, so one caller can use a lot and still leave
// room for the next. With a share of 50%, a single caller holds at most 1/2 of the capacity, and two greedy callers
// hold 1/3 each, leaving 1/3 free. These are the dynamic thresholds of Choudhury and Hahne, IEEE/ACM Transactions on
// Networking 6(2), 1998.
//
// A Hold is one claim on a resource, such as one connection. When there is no room, the pool picks the caller that uses
// the most, and evicts that caller's longest-idle hold. A hold is idle while it waits for a client that transfers
// almost no data. Active holds are evicted only if Resource.Preemptive is set.
//
// Quotas are per node and kept in memory.
package quota
