package peers

import (
	"context"
	"slices"

	"cryptoserve/appliance/internal/pki"
	"cryptoserve/engine/clock"
	"cryptoserve/engine/record/clustersettings"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/nodes"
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
	State     *nodes.HSMState         `json:"state,omitempty"`
	Process   *nodes.Process          `json:"process,omitempty"`
	Settings  *clustersettings.Report `json:"settings,omitempty"`
	// Activity, Clock, ClockJumps, Generations and Backlog are described in nodes.NodeInfo.
	Activity    []nodes.MinuteActivity `json:"activity,omitempty"`
	Clock       *clock.Reading         `json:"clock,omitempty"`
	ClockJumps  clock.Jumps            `json:"clock_jumps,omitempty"`
	Generations []uint32               `json:"generations,omitempty"`
	Backlog     []nodes.Backlog        `json:"backlog,omitempty"`
	// TargetCheck tells a restarted node whether the backup targets have been read since the cold start.
	TargetCheck *nodes.TargetCheck `json:"target_check,omitempty"`
}

func (f Facts) toFleet(id string) nodes.NodeInfo {
	facts := nodes.NodeInfo{
		ID: id, HSMID: f.Token, Check: f.Check, MasterKeyProblem: f.MasterKeyProblem, Installed: f.Installed,
		HSM: f.State, Process: f.Process, Activity: f.Activity, Settings: f.Settings, ClockJumps: f.ClockJumps,
	}
	facts.Clock, facts.Generations, facts.Backlog = f.Clock, f.Generations, f.Backlog
	facts.TargetCheck = f.TargetCheck
	for _, c := range f.Certificates {
		facts.Certificates = append(facts.Certificates, nodes.Certificate(c))
	}
	return facts
}

// ServeFacts registers the RPC through which other members fetch this node's Facts. The "local" function supplies them.
//
// The returned function collects the Facts of all active members, starting with this node. It omits members that do not
// respond in time.
func (s *Service) ServeFacts(local func(context.Context) Facts) func(context.Context) []nodes.NodeInfo {
	methodFacts.Handle(s, func(ctx context.Context, _ string, _ None) (Facts, error) { return local(ctx), nil })
	return func(ctx context.Context) []nodes.NodeInfo {
		ctx, cancel := context.WithTimeout(ctx, queryTimeout)
		defer cancel()
		own := []nodes.NodeInfo{local(ctx).toFleet(s.nodeID)}
		others := fanOut(s.Others(), func(m Member) []nodes.NodeInfo {
			facts, err := methodFacts.Call(ctx, s, m, None{})
			if err != nil {
				return nil
			}
			return []nodes.NodeInfo{facts.toFleet(m.ID)}
		})
		return append(own, slices.Concat(others...)...)
	}
}
