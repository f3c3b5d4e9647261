// Package quota limits the resources that callers hold concurrently, such as connections, request memory, streams and
// queue slots. Package limit handles request rates.
//
// Each Resource is defined in resources.go and has
//
//   - a total capacity;
//   - a share for each account. An unauthenticated caller is charged to its network. Other callers are charged to the
//     subject, the subject's creator and the tenant, all of which must have room;
//   - a reserve for administrators and operators, so that they can respond to overload.
//
// A share is a fraction of the capacity that other accounts leave free, so one caller can use a lot and still leave
// room for the next. With a share of 50%, a single caller holds at most 1/2 of the capacity, and two greedy callers
// hold 1/3 each, leaving 1/3 free. These are the dynamic thresholds of Choudhury and Hahne, IEEE/ACM Transactions on
// Networking 6(2), 1998.
//
// When there is no room, the largest consumer's longest-idle hold is evicted. A hold is idle while it waits for a
// client that transfers almost no data. Active holds are evicted only from a preemptive resource.
//
// Quotas are per node and kept in memory.
package quota
