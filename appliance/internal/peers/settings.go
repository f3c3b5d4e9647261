package peers

import (
	"context"
	"encoding/json"
	"errors"

	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/clustersettings"
)

// LocalSettings answers questions about the cluster settings for this node; see settings.SettingsNodes.
type LocalSettings interface {
	Check(proposed clustersettings.Values) (clustersettings.Check, error)
	Probe(ctx context.Context, proposed clustersettings.Values, parts []string) []clustersettings.Probe
	Export() (clustersettings.Export, error)
	Report() *clustersettings.Report // nil if unknown
}

// Settings implements settings.SettingsNodes.
type Settings struct {
	service *Service
	local   LocalSettings
}

type probeRequest struct {
	Values json.RawMessage `json:"values"`
	Parts  []string        `json:"parts"`
}

// settingsResponse is the response to a check or an export.
type settingsResponse struct {
	Rejected []fault.Field         `json:"rejected,omitempty"`
	Check    clustersettings.Check `json:"check"`
	Values   json.RawMessage       `json:"values,omitempty"`
	Skipped  []string              `json:"skipped,omitempty"`
}

// withRejection moves a fault.BadField into the response, because an RPC error does not keep its type.
func (r settingsResponse) withRejection(err error) (settingsResponse, error) {
	if f, ok := errors.AsType[*fault.Error](err); ok && len(f.Fields) > 0 {
		return settingsResponse{Rejected: f.Fields}, nil
	}
	return r, err
}

// rejection is the inverse of withRejection.
func (r settingsResponse) rejection(err error) error {
	if len(r.Rejected) > 0 {
		return fault.BadField(r.Rejected[0].Name, r.Rejected[0].Detail)
	}
	return err
}

// ServeSettings registers the RPCs about the cluster settings.
func (s *Service) ServeSettings(local LocalSettings) *Settings {
	methodCheckSettings.Handle(s, func(_ context.Context, _ string, raw []byte) (r settingsResponse, err error) {
		proposed, err := clustersettings.Decode(raw)
		if err == nil {
			r.Check, err = local.Check(proposed)
		}
		return r.withRejection(err)
	})
	methodProbeSettings.Handle(s, func(ctx context.Context, _ string, r probeRequest) ([]clustersettings.Probe, error) {
		proposed, err := clustersettings.Decode(r.Values)
		if err != nil {
			return nil, err
		}
		return local.Probe(ctx, proposed, r.Parts), nil
	})
	methodExportSettings.Handle(s, func(context.Context, string, None) (settingsResponse, error) {
		export, err := local.Export()
		return settingsResponse{Values: export.Values.Encode(), Skipped: export.Skipped}.withRejection(err)
	})
	methodSettingsReport.Handle(s, func(context.Context, string, None) (*clustersettings.Report, error) {
		return local.Report(), nil
	})
	return &Settings{s, local}
}

// CheckSettings implements settings.SettingsNodes.
func (s *Settings) CheckSettings(
	ctx context.Context, node string, proposed clustersettings.Values,
) (clustersettings.Check, error) {
	if node == s.service.nodeID {
		return s.local.Check(proposed)
	}
	r, err := callMember(ctx, s.service, methodCheckSettings, node, proposed.Encode())
	return r.Check, r.rejection(err)
}

// ProbeSettings implements settings.SettingsNodes.
func (s *Settings) ProbeSettings(
	ctx context.Context, node string, proposed clustersettings.Values, parts []string,
) ([]clustersettings.Probe, error) {
	if node == s.service.nodeID {
		return s.local.Probe(ctx, proposed, parts), nil
	}
	return callMember(ctx, s.service, methodProbeSettings, node, probeRequest{proposed.Encode(), parts})
}

// ExportSettings implements settings.SettingsNodes.
func (s *Settings) ExportSettings(ctx context.Context, node string) (clustersettings.Export, error) {
	if node == s.service.nodeID {
		return s.local.Export()
	}
	r, err := callMember(ctx, s.service, methodExportSettings, node, None{})
	if err := r.rejection(err); err != nil {
		return clustersettings.Export{}, err
	}
	values, err := clustersettings.Decode(r.Values)
	return clustersettings.Export{Values: values, Skipped: r.Skipped}, err
}

// Reports returns the reports of this node and of the members that respond in time, by node ID.
func (s *Settings) Reports(ctx context.Context) map[string]*clustersettings.Report {
	reports, others := map[string]*clustersettings.Report{}, s.service.Others()
	for i, report := range fanOut(others, func(m Member) *clustersettings.Report {
		report, _ := query(ctx, s.service, methodSettingsReport, m) // the member is down
		return report
	}) {
		if report != nil {
			reports[others[i].ID] = report
		}
	}
	if own := s.local.Report(); own != nil {
		reports[s.service.nodeID] = own
	}
	return reports
}
