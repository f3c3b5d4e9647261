package server

import (
	"io"
	"net/http"
	"strconv"
	"time"

	"cryptoserve/api/wire"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/backupfile"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/backups"
)

const (
	backupsPath        = "/api/v1/backups"
	backupSchedulePath = "/api/v1/backup-schedule"
	// backupTimeout is how long a backup operation may make no progress.
	backupTimeout = 30 * time.Minute
)

func backupRoutes(l Limits) []route {
	list := withBackupTimeout(getRoute(l, backupsPath, rbac.ListBackups, (*Server).listBackups))
	return []route{
		list,
		withBackupTimeout(writeRoute(l, http.MethodPost, backupsPath, rbac.CreateBackup,
			withOptionalBody((*Server).createBackup))),
		{
			method: http.MethodGet, path: backupsPath + "/:backup", action: rbac.ReadBackup,
			access: accessAuthenticated, handle: (*Server).downloadBackup, streams: true,
		},
		withBackupTimeout(writeRoute(l, http.MethodPost, backupsPath+"/:backup/rehearse", rbac.RehearseBackup,
			withOptionalBody((*Server).rehearseBackup))),
		withBackupTimeout(writeRoute(l, http.MethodPost, backupsPath+"/:backup/restore", rbac.RestoreBackup,
			withBody((*Server).restoreBackup))),
		writeRoute(l, http.MethodPost, backupsPath+"/:backup/dismiss", rbac.DismissBackup,
			withBody((*Server).dismissBackup)),
		getRoute(l, backupSchedulePath, rbac.ListBackups, (*Server).getBackupSchedule),
		writeRoute(l, http.MethodPut, backupSchedulePath, rbac.SetBackupSchedule,
			withBody((*Server).setBackupSchedule)),
	}
}

// withBackupTimeout marks a route whose work grows with the state, like x-long-running in openapi.yaml. It fails only
// after backupTimeout without progress.
func withBackupTimeout(r route) route {
	r.timeout = backupTimeout
	r.longRunning = true
	return r
}

func (s *Server) listBackups(x *exchange) error {
	list, err := s.config.Engine.Backups.ListBackups(x.r.Context(), &x.call)
	if err != nil {
		return err
	}
	resp := wire.Backups{
		Targets: make([]wire.BackupTarget, 0, len(list.Targets)), Backups: make([]wire.Backup, 0, len(list.Backups)),
		Runs: make([]wire.BackupRun, 0, len(list.Runs)), Unchecked: list.Unchecked,
	}
	for _, t := range list.Targets {
		resp.Targets = append(resp.Targets, wire.BackupTarget(t))
	}
	for i := range list.Backups {
		resp.Backups = append(resp.Backups, wireBackup(&list.Backups[i]))
	}
	for _, r := range list.Runs {
		resp.Runs = append(resp.Runs, wireBackupRun(r))
	}
	if list.Schedule != nil {
		schedule := wireSchedule(list.Schedule)
		resp.Schedule = &schedule
	}
	if list.Problem != nil {
		resp.Problem = list.Problem.String()
	}
	return x.respond(resp)
}

func wireBackup(b *backups.BackupInfo) wire.Backup {
	out := wire.Backup{
		ID: b.ID, Target: b.Target, Node: b.Node, Bytes: b.Bytes, StoredAt: formatUnixMilli(b.Stored.UnixMilli()),
		Problem: b.Problem, History: b.Relation.String(), Held: b.Held, HoldNote: string(b.Note),
	}
	if b.Settled {
		out.History = "settled"
	}
	if b.Manifest != nil {
		m := wireManifest(b.Manifest)
		out.Manifest = &m
	}
	if b.Rehearsed != nil {
		out.RehearsedAt, out.RehearsalFailed = formatUnixMilli(b.Rehearsed.At), b.Rehearsed.Failed
	}
	return out
}

func (s *Server) dismissBackup(x *exchange, in *wire.DismissBackupRequest) error {
	id := x.params.ByName("backup")
	if err := s.config.Engine.Backups.DismissBackup(x.r.Context(), &x.call, id, in.Reason); err != nil {
		return err
	}
	return x.respond(wire.DismissBackupResponse{Backup: id})
}

func wireManifest(m *backupfile.Manifest) wire.BackupManifest {
	return wire.BackupManifest{
		ClusterID: m.Cluster, NodeID: m.Node, CreatedAt: formatUnixMilli(m.CreatedAt.UnixMilli()), Index: m.Index,
		Term: m.Term, Records: m.Records, StateDigest: m.StateDigest.String(), MasterKCV: m.MasterKCV.String(),
		ProgramVersion: m.Program, CommandVersion: m.Commands, LaterMasterKCV: m.LaterKCV.String(),
	}
}

func wireBackupRun(r *entity.BackupRun) wire.BackupRun {
	out := wire.BackupRun{
		ID: r.ID, Kind: "backup", State: "done", Backup: r.Backup, Target: r.Target, Node: r.Node,
		At: formatUnixMilli(r.At), TookMS: r.Took, Bytes: r.Bytes, Index: r.Index, Scheduled: r.Scheduled,
		Reason: r.Failed,
	}
	switch {
	case r.Restore:
		out.Kind = "restore"
	case r.Rehearse:
		out.Kind = "rehearsal"
	}
	switch {
	case r.Pending:
		out.State = "running"
	case r.RejectedBy != "":
		out.State = "rejected"
	case r.AskedBy != "":
		out.State = "requested"
	case r.Failed != "":
		out.State = "failed"
	}
	return out
}

func (s *Server) createBackup(x *exchange, in *wire.CreateBackupRequest) error {
	run, err := s.config.Engine.Backups.CreateBackup(x.r.Context(), &x.call, in.Target)
	if err != nil {
		return err
	}
	x.setCreated(backupsPath + "/" + run.Backup)
	resp := wireBackupRun(run)
	if excluded := wireExcludedKeys(s.config.Engine.Backups.ExcludedKeys(x.call.Subject)); len(excluded) > 0 {
		resp.ExcludedKeys = &excluded
	}
	if words, safe := s.config.Engine.Nodes.HSMRedundancy(x.r.Context()); !safe {
		resp.Warning = words
	}
	return x.respond(resp)
}

// downloadBackup streams a backup file. As with other streams, a trailer marks the response as complete.
func (s *Server) downloadBackup(x *exchange) error {
	if !x.r.ProtoAtLeast(1, 1) {
		return errStreamOverHTTP10
	}
	if err := x.readBody(); err != nil { // rejects any request body
		return err
	}
	release, err := x.acquireStreamSlot()
	if err != nil {
		return err
	}
	defer release()
	t := &transfer{x: x, control: http.NewResponseController(x.w), idle: s.config.Limits.StreamIdle}
	t.body.SetEOF()
	x.transfer = t
	return s.config.Engine.Backups.ReadBackup(x.r.Context(), &x.call, x.params.ByName("backup"), "", func(size int64) (io.Writer, error) {
		h := x.w.Header()
		h["Trailer"] = streamTrailer
		h.Set("X-Content-Length", strconv.FormatInt(size, 10)) // for clients that cannot read trailers
		x.contentType = applicationOctetStream
		x.setCommonHeaders(h, make([]string, 1))
		t.started = true
		t.extendDeadlines()
		x.w.WriteHeader(x.status)
		return t, t.control.Flush()
	})
}

func (s *Server) rehearseBackup(x *exchange, in *wire.RehearseBackupRequest) error {
	spec, err := restoreSpec(*in)
	if err != nil {
		return err
	}
	found, err := s.config.Engine.Backups.RehearseBackup(x.r.Context(), &x.call, x.params.ByName("backup"), spec)
	if err != nil {
		return err
	}
	resp := wireReport(&found.Manifest, &found.Report, spec)
	setPlanLists(&resp, &found.Forced, spec.Detail)
	resp.TookMS, resp.Tokens = found.Run.Took, found.HSMRedundancy
	return x.respond(resp)
}

func wireReport(m *backupfile.Manifest, r *backups.StateReport, in backups.RestoreSpec) wire.BackupReport {
	out := wire.BackupReport{
		Backup: m.ID, Manifest: wireManifest(m), Records: r.Records, Tables: make([]wire.BackupTable, 0, len(r.Tables)),
		ProblemsFound: len(r.MissingMasterKeys) + r.ProblemCount,
		Problems:      append(append([]string{}, r.MissingMasterKeys...), r.Problems...),
	}
	for _, t := range r.Tables {
		out.Tables = append(out.Tables, wire.BackupTable(t))
	}
	out.Plan = wireRestorePlan(m.ID, &r.Preview, in)
	out.ExcludedKeys = wireExcludedKeys(r.Excluded)
	return out
}

func wireExcludedKeys(list []backups.ExcludedKey) (out []wire.ExcludedKey) {
	for _, k := range list {
		out = append(out, wire.ExcludedKey{
			Tenant: k.Tenant, Key: k.Key, KeyID: k.KeyID, Version: int(k.Version), Label: k.Label, Store: k.Store,
			URI: k.URI, State: k.State, Problem: k.Problem, Description: k.String(),
		})
	}
	return out
}

func (s *Server) restoreBackup(x *exchange, in *wire.RestoreBackupRequest) error {
	spec, err := restoreSpec(in.Rehearsal())
	if err != nil {
		return err
	}
	spec.Reason = in.Reason
	done, err := s.config.Engine.Backups.RestoreBackup(x.r.Context(), &x.call, x.params.ByName("backup"), spec)
	if err != nil {
		return err
	}
	resp := wireReport(&done.Manifest, &done.Report, spec)
	setPlanLists(&resp, &done.Report.Plan, spec.Detail)
	resp.Before, resp.Replaced, resp.TookMS = done.Before, done.Replaced, time.Since(x.call.Start).Milliseconds()
	return x.respond(resp)
}

func wireSchedule(s *entity.BackupSchedule) wire.BackupSchedule {
	return wire.BackupSchedule{
		EveryMinutes: s.EveryMinutes, Target: s.Target, Keep: s.Keep, Days: s.Days, Weeks: s.Weeks, Months: s.Months,
		RehearseMinutes: s.RehearseMinutes, Revision: s.Revision,
	}
}

// getBackupSchedule returns the backup schedule, or an empty one if none is set.
func (s *Server) getBackupSchedule(x *exchange) error {
	schedule, err := s.config.Engine.Backups.BackupSchedule(x.r.Context(), &x.call)
	if err != nil {
		return err
	}
	if schedule == nil {
		schedule = &entity.BackupSchedule{}
	}
	return x.respond(wireSchedule(schedule))
}

func (s *Server) setBackupSchedule(x *exchange, in *wire.BackupSchedule) error {
	return respondAs(x, wireSchedule)(s.config.Engine.Backups.SetBackupSchedule(x.r.Context(), &x.call, entity.BackupSchedule{
		EveryMinutes: in.EveryMinutes, Target: in.Target, Keep: in.Keep, Days: in.Days, Weeks: in.Weeks,
		Months: in.Months, RehearseMinutes: in.RehearseMinutes, Revision: in.Revision,
	}))
}
