package peers

import (
	"context"
	"slices"

	"cryptoserve/appliance/internal/pki"
	"cryptoserve/engine/clock"
	"cryptoserve/engine/fleet"
	"cryptoserve/engine/record/clustersettings"
	"cryptoserve/engine/record/entity"
)

// Facts is the local status that a node reports to its peers, such as its HSM, certificates and installed version. None
// of it is in the replicated state. Later versions may add fields.
type Facts struct {
	Token        string                `json:"token"` // SHA-256 of the HSM's serial number
	Check        entity.KeyCheckValues `json:"check"`
	Certificates []pki.Validity        `json:"certificates"`
	// MasterKeyProblem is the reason why a master key rotation is stalled on the node.
	MasterKeyProblem string `json:"master_trouble,omitempty"`
	// Installed is the version of the binary that is installed on the node's host.
	Installed string                  `json:"installed,omitempty"`
	State     *fleet.HSMState         `json:"state,omitempty"`
	Process   *fleet.Process          `json:"process,omitempty"`
	Settings  *clustersettings.Report `json:"settings,omitempty"`
	// Activity, Clock, Generations and Backlog are described in fleet.NodeInfo.
	Activity    []fleet.MinuteActivity `json:"activity,omitempty"`
	Clock       *clock.Reading         `json:"clock,omitempty"`
	Generations []uint32               `json:"generations,omitempty"`
	Backlog     []fleet.Backlog        `json:"backlog,omitempty"`
}

func (f Facts) toFleet(id string) fleet.NodeInfo {
	facts := fleet.NodeInfo{
		ID: id, HSMID: f.Token, Check: f.Check, MasterKeyProblem: f.MasterKeyProblem, Installed: f.Installed,
		HSM: f.State, Process: f.Process, Activity: f.Activity, Settings: f.Settings,
	}
	facts.Clock, facts.Generations, facts.Backlog = f.Clock, f.Generations, f.Backlog
	for _, c := range f.Certificates {
		facts.Certificates = append(facts.Certificates, fleet.Certificate(c))
	}
	return facts
}

// ServeFacts registers the RPC through which other members fetch this node's Facts. The "local" function supplies them.
//
// The returned function collects the Facts of all active members, starting with this node. It omits members that do not
// respond in time.
func (s *Service) ServeFacts(local func(context.Context) Facts) func(context.Context) []fleet.NodeInfo {
	methodFacts.Handle(s, func(ctx context.Context, _ string, _ None) (Facts, error) { return local(ctx), nil })
	return func(ctx context.Context) []fleet.NodeInfo {
		ctx, cancel := context.WithTimeout(ctx, queryTimeout)
		defer cancel()
		own := []fleet.NodeInfo{local(ctx).toFleet(s.nodeID)}
		others := fanOut(s.Others(), func(m Member) []fleet.NodeInfo {
			facts, err := methodFacts.Call(ctx, s, m, None{})
			if err != nil {
				return nil
			}
			return []fleet.NodeInfo{facts.toFleet(m.ID)}
		})
		return append(own, slices.Concat(others...)...)
	}
}
