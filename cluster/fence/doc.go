// Package fence guarantees that no node honors a revoked permission, even if it is partitioned, paused or slow. It does
// so with leases granted through the replicated log. It is independent of Raft and the network, and all times are
// readings of a node's own CLOCK_BOOTTIME.
//
//	holder N     Refresh: record s = clock, send nonce k ----> leader appends Tick{N: k}
//	             Applied, Advance: once N has published the tick with k, its lease runs until s + L
//	             request: call Lease, read the state, call Expired; respond only if all three allow it
//	coordinator  entry i revokes a permission; Applied, Advance; Wait(i) until each other node N reports
//	             that it published i, or until lastTick[N] + L(1 + 2 rho) + slack; then confirm the revocation
//
// L is the lease duration and rho the maximum clock drift. lastTick[N] is when the coordinator applied the latest tick
// naming N. After a restart or snapshot restore, it is the current time for all nodes.
//
// # Correctness
//
// Suppose that entry i commits at time c, the revocation is confirmed at r, and a request on N reads the state at t >
// r. The request is served only if the lease read before t lasts beyond a clock reading taken after t. That lease began
// at some time s and was granted by a tick at index j.
//
//  1. s > c. The nonce did not exist before s, so the tick was appended after i committed and j > i. N published
//     everything up to j before the lease became visible, and the state was read later. The request sees i.
//  2. s <= c and j > i. As in case 1; only the indexes matter.
//  3. s <= c and j < i. The coordinator applied the tick, or a snapshot containing it, before i and after s, so
//     lastTick[N] >= s in real time. If the wait timed out, r >= lastTick[N] + L(1 + 2 rho) on a clock at most rho
//     faster than N's, so N's clock passed s + L before r and the lease has expired at t. If N reported instead, it
//     had published i before r. Only a restart undoes that, and a restart voids its lease and nonces, so s would be
//     after the restart.
//
// A request is therefore authorized as of the moment it read the state. One that read the state before r may still
// complete after r.
//
// # Lease duration
//
// L depends on the cluster protocol version at the tick's index j, so N and the coordinator use the same value for that
// tick. For the ticks in a snapshot, the coordinator uses the value at the snapshot's index, which is at least as long.
//
// # Release
//
// A node that stops cleanly ends its lease for the rest of its process's life, and then announces its applied index x.
// The coordinator stops waiting for N if no tick after x names N. Entry x was committed before N's next process created
// a nonce, so that process's ticks have higher indexes, and a late announcement cannot cancel their leases. A snapshot
// counts as a tick for every node. A lost announcement only makes the coordinator wait.
//
// # Assumptions
//
// Each assumption has a test that violates it.
//
//   - Ordering. The lease is read before the state; otherwise an old state could pair with a new lease. The state is
//     read before the clock; otherwise a pause between them would go unnoticed. The clock is read directly and never
//     cached. Leases and reports take effect at Advance, after the state is published; Restored is called before
//     publishing.
//   - Nonces exist only in memory. A log replayed after a restart matches none, a duplicate nonce grants the same
//     expiry, and a late nonce grants a shorter lease.
//   - Wait includes removed members, which may not know of their removal, and nodes that ticks name but the caller
//     does not.
//   - Deadlines are computed once the coordinator has applied i. A later tick has a higher index (case 2). An earlier
//     snapshot restore resets the deadlines, and a later one does not affect i.
//   - Single node. A node whose latest configuration contains only itself is in every quorum of that configuration
//     and the previous one, so nothing commits without it, and after a barrier it has published everything.
//     SetSolo(false) precedes the addition of any node that could coordinate. A node that has had peers returns to
//     single-node mode only after their leases have expired.
//   - Standbys. A standby requests no lease, so Wait need not include one that never held any. It does not end
//     single-node mode either: the only voter publishes an entry before it acknowledges it to the standby.
//   - Clocks. A forward jump, as after a suspend, correctly ends leases and waits. A backward jump is detected
//     against the latest reading in Refresh or Applied; it voids all leases and nonces and restarts the deadlines. A
//     jump smaller than the time since that reading (100 ms while ticks arrive) is undetectable. A virtual machine
//     whose clock stops while it is paused defeats any lease, so such hosts must use strict consistency.
//   - Only a member itself can report its progress or release its lease.
//
// # Repeated revocations
//
// A response that finds a permission already revoked must wait too, because the first attempt may have been abandoned.
// WaitRevoked waits for the latest entry i that this node has passed to Revoked, which covers every revocation in the
// state that the response read. Only leases from ticks before i matter (case 3), so the wait also ends L(1 + 2 rho) +
// slack after this node applied i. A snapshot counts as a revocation.
//
// sim_test.go runs the protocol on a simulated cluster and checks the
// history with Porcupine.
package fence
