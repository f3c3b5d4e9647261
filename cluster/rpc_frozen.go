package cluster

// frozenUnknownMethod starts the error for a peer RPC that the node does not implement. It is protocol and must not be
// reworded: the error has no code of its own, so callers, including released versions, match this text to detect an
// older peer. A node that missed the match would wait for that peer in its startup rollback check.
const frozenUnknownMethod = "the method %q is not known"
