package cluster

// frozenUnknownMethod is the start of the error for a peer RPC that the node does not implement. The text is part of
// the wire protocol and must not be reworded. The error has no code of its own, so callers, including released
// versions, match this text to detect an older peer. If the match failed, a node's startup rollback check would keep
// waiting for that peer.
const frozenUnknownMethod = "the method %q is not known"
