package client

import (
	"context"
	"net/http"

	"cryptoserve/api/wire"
)

// Cluster says how the cluster and each of its nodes are, as the node that answers sees it.
func (c *Client) Cluster(ctx context.Context) (wire.Cluster, error) {
	return get[wire.Cluster](ctx, c, at("cluster"))
}

// InviteMember makes a code with which one node may ask to join. It is not shown again. It is never repeated when the outcome of
// a try is unknown: call it again, and withdraw what JoinInvitations lists too many.
func (c *Client) InviteMember(ctx context.Context, req wire.InviteMemberRequest) (wire.InvitedMember, error) {
	return change[wire.InvitedMember](ctx, c, at("cluster/invitations"), req)
}

// JoinInvitations lists the invitations to join that can still be used.
func (c *Client) JoinInvitations(ctx context.Context) ([]wire.JoinInvitation, error) {
	answer, err := get[wire.JoinInvitationsResponse](ctx, c, at("cluster/invitations"))
	return answer.Invitations, err
}

// DropJoinInvitation takes an invitation to join back.
func (c *Client) DropJoinInvitation(ctx context.Context, id string) error {
	return done(once[struct{}](ctx, c, http.MethodDelete, at("cluster/invitations", id), nil))
}

// Joins lists the nodes that asked to join.
func (c *Client) Joins(ctx context.Context) ([]wire.Join, error) {
	answer, err := get[wire.JoinsResponse](ctx, c, at("cluster/joins"))
	return answer.Joins, err
}

// ApproveJoin lets a node join whose fingerprint, as the node itself shows it, is the one given: all of it, or at least its first 16
// hexadecimal digits.
func (c *Client) ApproveJoin(ctx context.Context, id, fingerprint string) (wire.Join, error) {
	return change[wire.Join](ctx, c, at("cluster/joins", id, "approve"), wire.ApproveJoinRequest{Fingerprint: fingerprint})
}

// DenyJoin refuses a node.
func (c *Client) DenyJoin(ctx context.Context, id string) (wire.Join, error) {
	return change[wire.Join](ctx, c, at("cluster/joins", id, "deny"), nil)
}

// RemoveMember removes a node for good. It answers when no node honours it any more.
func (c *Client) RemoveMember(ctx context.Context, id string, req wire.RemoveMemberRequest) (wire.ClusterMember, error) {
	return once[wire.ClusterMember](ctx, c, http.MethodDelete, at("cluster/members", id), req)
}

// TransferLeadership has a node lead; empty is any that is up to date.
func (c *Client) TransferLeadership(ctx context.Context, to string) error {
	return done(change[struct{}](ctx, c, at("cluster/transfer"), wire.TransferRequest{To: to}))
}

// ConfirmClock accepts the clock of the node that responds, and of every node whose clock agrees with it.
func (c *Client) ConfirmClock(ctx context.Context) error {
	return done(change[struct{}](ctx, c, at("cluster/confirm-clock"), nil))
}

// Seal has nodes log out of their tokens and forget every key. Each is unsealed on its machine.
func (c *Client) Seal(ctx context.Context, req wire.SealRequest) ([]wire.SealedNode, error) {
	answer, err := change[wire.SealResponse](ctx, c, at("cluster/seal"), req)
	return answer.Nodes, err
}

// ShutdownCluster stops all reachable nodes so that any quorum can restart without operator action.
func (c *Client) ShutdownCluster(ctx context.Context) ([]wire.StoppedNode, error) {
	response, err := change[wire.ShutdownResponse](ctx, c, at("cluster/shutdown"), nil)
	return response.Nodes, err
}

// UpgradeNode has a node restart into the program that is installed on its machine. It is refused when no node may fail.
func (c *Client) UpgradeNode(ctx context.Context, req wire.UpgradeNodeRequest) (wire.UpgradedNode, error) {
	return change[wire.UpgradedNode](ctx, c, at("cluster/upgrade"), req)
}

// ClusterDigest compares the states of the nodes.
func (c *Client) ClusterDigest(ctx context.Context) (wire.ClusterDigest, error) {
	return get[wire.ClusterDigest](ctx, c, at("cluster/digest"))
}

// RotateCA makes a new CA for the certificates of the API, which programs must trust before a second call, with Use, has the nodes show
// certificates of it.
func (c *Client) RotateCA(ctx context.Context, req wire.RotateCARequest) (wire.RotateCAResponse, error) {
	return change[wire.RotateCAResponse](ctx, c, at("cluster/ca"), req)
}

// MasterKeys lists the generations of the master key, who has them and what needs them.
func (c *Client) MasterKeys(ctx context.Context) (wire.MasterKeys, error) {
	return get[wire.MasterKeys](ctx, c, at("cluster/master-keys"))
}

// RetireMasterKey has every node delete a master key from its token that nothing needs. Where there are two operators both have to ask for it.
func (c *Client) RetireMasterKey(ctx context.Context, generation string, req wire.RetireMasterKeyRequest) (wire.MasterKeys, error) {
	return once[wire.MasterKeys](ctx, c, http.MethodDelete, at("cluster/master-keys", generation), req)
}

// CancelRotation cancels the master key rotation in progress.
func (c *Client) CancelRotation(ctx context.Context) (wire.MasterKeys, error) {
	return once[wire.MasterKeys](ctx, c, http.MethodPost, at("cluster/master-keys/cancel"), nil)
}

// RotateMasterKey begins a new master key. It is active once every node has it, which MasterKeys tells.
func (c *Client) RotateMasterKey(ctx context.Context, req wire.RotateMasterKeyRequest) (wire.MasterKeys, error) {
	return change[wire.MasterKeys](ctx, c, at("cluster/master-keys"), req)
}

// FinaliseVersion lets the cluster write commands of a version, and returns the newest that it may write.
func (c *Client) FinaliseVersion(ctx context.Context, version uint32) (uint32, error) {
	answer, err := change[wire.FinaliseResponse](ctx, c, at("cluster/finalise"), wire.FinaliseRequest{Version: version})
	return answer.CommandVersion, err
}

// State asks a node what it is, why, and what to do about it. It needs no token. A node that does not serve answers too.
func (c *Client) State(ctx context.Context) (wire.State, error) {
	return call[wire.State](ctx, c, operation{
		method: http.MethodGet, place: place{path: "/health/state"}, repeatable: true, evenUnavailable: true,
	})
}

// Algorithms lists the node's table of algorithms.
func (c *Client) Algorithms(ctx context.Context) ([]wire.Algorithm, error) {
	answer, err := get[wire.AlgorithmsResponse](ctx, c, at("algorithms"))
	return answer.Algorithms, err
}

// FIPS tells the node's FIPS mode and what is behind it.
func (c *Client) FIPS(ctx context.Context) (wire.FIPSResponse, error) {
	return get[wire.FIPSResponse](ctx, c, at("system/fips"))
}

// Overview says how things are and what waits for whoever asks.
func (c *Client) Overview(ctx context.Context) (wire.Overview, error) {
	return get[wire.Overview](ctx, c, at("overview"))
}

// Backups lists what is in the targets of the node, and the runs that made it.
func (c *Client) Backups(ctx context.Context) (wire.Backups, error) {
	return get[wire.Backups](ctx, c, at("backups"))
}

// CreateBackup makes a backup. It takes as long as the state is large: Config.Timeout must leave room for it.
func (c *Client) CreateBackup(ctx context.Context, req wire.CreateBackupRequest) (wire.BackupRun, error) {
	return change[wire.BackupRun](ctx, c, at("backups"), req)
}

// RehearseBackup reads a backup as a restore does, and changes nothing.
func (c *Client) RehearseBackup(ctx context.Context, id string, req wire.RehearseBackupRequest) (wire.BackupReport, error) {
	return change[wire.BackupReport](ctx, c, at("backups", id, "rehearse"), req)
}

// RestoreBackup puts the state of a backup in the place of the present one. The session that asks for it is gone afterwards.
func (c *Client) RestoreBackup(ctx context.Context, id string, req wire.RestoreBackupRequest) (wire.BackupReport, error) {
	return change[wire.BackupReport](ctx, c, at("backups", id, "restore"), req)
}

// DownloadBackup returns the file of a backup as a stream, which the caller closes. It is whole when Read gave io.EOF.
func (c *Client) DownloadBackup(ctx context.Context, id string) (*Stream, error) {
	op := operation{method: http.MethodGet, place: at("backups", id), authenticated: true}
	if op.err != nil {
		return nil, op.err
	}
	on, _ := c.nearest(ctx)
	return on.tryStream(ctx, op, nil, &source{r: http.NoBody, ended: true})
}

// BackupSchedule returns when backups are made by themselves. Its revision is 0 before there is a schedule.
func (c *Client) BackupSchedule(ctx context.Context) (wire.BackupSchedule, error) {
	return get[wire.BackupSchedule](ctx, c, at("backup-schedule"))
}

// SetBackupSchedule replaces the schedule whose revision the caller saw.
func (c *Client) SetBackupSchedule(ctx context.Context, s wire.BackupSchedule) (wire.BackupSchedule, error) {
	return once[wire.BackupSchedule](ctx, c, http.MethodPut, at("backup-schedule"), s)
}

// ContainApplication ends the tokens of an application of which one was stolen. Without a Plan nothing is done and the answer is the
// plan, whose digest the next call gives back. When it is another by then, the error is an Error with the new plan. So it is in the
// other incidents.
func (c *Client) ContainApplication(ctx context.Context, req wire.ApplicationIncident) (wire.IncidentPlan, error) {
	return change[wire.IncidentPlan](ctx, c, at("incidents/application"), req)
}

// ContainPerson ends what a person who has lost a device, or has left, could sign in with or has left open.
func (c *Client) ContainPerson(ctx context.Context, req wire.PersonIncident) (wire.IncidentPlan, error) {
	return change[wire.IncidentPlan](ctx, c, at("incidents/person"), req)
}

// ContainRecovered ends what came of a recovery of access that nobody knows of.
func (c *Client) ContainRecovered(ctx context.Context, req wire.RecoveryIncident) (wire.IncidentPlan, error) {
	return change[wire.IncidentPlan](ctx, c, at("incidents/recovery"), req)
}

// ContainNode removes a node that somebody else may have controlled, and revokes what they may have learned there.
func (c *Client) ContainNode(ctx context.Context, req wire.NodeIncident) (wire.IncidentPlan, error) {
	return change[wire.IncidentPlan](ctx, c, at("incidents/node"), req)
}
