package server

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"cryptoserve/api/wire"
	"cryptoserve/engine/service/auditquery"
)

func (s *Server) getAuditUsage(x *exchange) error {
	query, err := parseUsageRequest(x.r.URL.RawQuery)
	if err != nil {
		return err
	}
	found, err := s.config.Engine.Audit.AuditUsage(x.r.Context(), &x.call, query)
	if err != nil {
		return err
	}

	resp := wire.AuditUsageResponse{
		Usage: make([]wire.AuditUsage, 0, len(found.Rows)), Missing: wireMissingLogs(found.Missing),
		Warnings: found.Warnings, OwnApplications: found.OwnApplications, More: wire.More{Next: found.Next},
	}
	for i := range found.Rows {
		resp.Usage = append(resp.Usage, wireUsageRow(&found.Rows[i]))
	}
	for _, day := range slices.Sorted(maps.Keys(found.Days)) {
		resp.Days = append(resp.Days, wire.AuditDay{Day: day, Count: int(found.Days[day])}) // #nosec G115 -- a count
	}
	if !found.Since.IsZero() {
		resp.Since = formatUnixMilli(found.Since.UnixMilli())
	}
	return x.respond(resp)
}

func parseUsageRequest(rawQuery string) (*auditquery.UsageRequest, error) {
	query := new(auditquery.UsageRequest)
	var subjects, days, groupBy string
	err := parseQuery(rawQuery, &queryParams{
		limit: &query.Limit,
		texts: map[string]*string{
			"month": &query.Month, "after": &query.After, "subjects": &subjects,
			"days": &days, "object": &query.Object, "key_id": &query.KeyID, "group_by": &groupBy,
		},
		flags: map[string]*bool{"tenants": &query.Tenants, "recent": &query.Recent},
	})
	if err != nil {
		return nil, err
	}

	if subjects != "" {
		query.Subjects = strings.Split(subjects, ",")
	}
	if groupBy != "" {
		query.GroupBy = strings.Split(groupBy, ",")
	}
	if days != "" {
		if query.Days, err = strconv.Atoi(days); err != nil || query.Days < 1 {
			return nil, auditquery.ErrBadDays
		}
	}
	return query, nil
}

// wireUsageRow converts a row, which counts either requests or uses.
func wireUsageRow(row *auditquery.UsageRow) wire.AuditUsage {
	return wire.AuditUsage{
		Month: row.Month, Day: row.Day, Tenant: row.Tenant, TenantName: row.TenantName, Subject: row.Subject, Name: row.Name,
		Action: row.Action, Context: row.Context, Resource: row.Resource, KeyID: row.KeyID,
		Calls: row.Calls + row.Successes, Refused: row.Refused + row.Rejections, Items: row.Items, FailedItems: row.FailedItems,
		LastUsedAt: formatOptionalTime(row.LastSuccess), LastRefusedAt: formatOptionalTime(row.LastRejection),
	}
}
