package server

import (
	"cryptoserve/api/wire"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/service/hsmkeys"
)

const hsmKeysPath = clusterPath + "/hsm-keys"

func (s *Server) listHSMKeys(x *exchange) error {
	return respondAs(x, wireHSMKeys)(s.config.Engine.HSMKeys.HSMKeys(x.r.Context(), &x.call))
}

func (s *Server) deleteOrphanedKey(x *exchange, in *wire.DeleteOrphanedKeyRequest) error {
	label := x.params.ByName("label")
	if err := s.config.Engine.HSMKeys.DeleteOrphanedKey(x.r.Context(), &x.call, label, in.Foreign); err != nil {
		return err
	}
	return x.respond(wire.DeleteOrphanedKeyResponse{Label: label})
}

func wireHSMKeys(reports []hsmkeys.HSMKeyReport) wire.HSMKeys {
	out := wire.HSMKeys{Nodes: make([]wire.NodeHSMKeys, 0, len(reports))}
	for _, r := range reports {
		node := wire.NodeHSMKeys{
			Name: r.Node, Problem: r.Problem, Creating: r.Creating, Orphans: []wire.OrphanedKey{},
			Unusable: []wire.UnusableKey{},
		}
		for _, o := range r.Orphans {
			node.Orphans = append(node.Orphans,
				wire.OrphanedKey{Label: o.Label, Creator: creatorName(o.Creator), Deleting: o.Deleting})
		}
		for _, k := range r.Unusable {
			node.Unusable = append(node.Unusable, wire.UnusableKey(k))
		}
		out.Nodes = append(out.Nodes, node)
	}
	return out
}

func creatorName(c keys.Creator) string {
	switch c {
	case keys.ThisCluster:
		return "this-cluster"
	case keys.OtherCluster:
		return "other-cluster"
	default:
		return "unknown"
	}
}
