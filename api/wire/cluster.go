package wire

import "cmp"

// Cluster is how the cluster is, as the node that answers sees it.
type Cluster struct {
	ID             string `json:"id"`
	CreatedAt      string `json:"created_at"`
	CommandVersion uint32 `json:"command_version"` // the newest that may be written
	MasterKCV      string `json:"master_kcv"`      // key check value of the master key, in hexadecimal digits
	CAFingerprint  string `json:"ca_fingerprint"`  // SHA-256 of the certificate of the cluster CA, in hexadecimal digits
	Node           string `json:"node"`            // which answers
	Leader         string `json:"leader,omitempty"`
	Voters         int    `json:"voters"`
	Healthy        int    `json:"healthy"`  // voters that answer and can agree
	Majority       int    `json:"majority"` // how many must agree
	// CanFail is how many more nodes can fail; it is negative while no majority is healthy.
	CanFail        int    `json:"can_fail"`
	FaultTolerance string `json:"fault_tolerance"` // the same in words, and what to do
	// Upgrade is what is left of one, and what to do; absent when the newest version of commands is finalised.
	Upgrade string `json:"upgrade,omitempty"`
	// Notices are what waits for a person while nothing is wrong with the nodes.
	Notices []Reason `json:"notices,omitempty"`
	Backups string   `json:"backups,omitempty"` // how the scheduled ones are, and what to do
	Tokens  string   `json:"tokens,omitempty"`  // whose tokens open the backups, and what to do
	// CACertificate is the certificate of the cluster CA, PEM, which programs trust. While a new one is on its way it is both.
	CACertificate string          `json:"ca_certificate,omitempty"`
	Members       []ClusterMember `json:"members"`
	// Certificates are those that the nodes show and trust, as far as they answer.
	Certificates []NodeCertificate `json:"certificates,omitempty"`
	// Activity is what the nodes that answer did with data in each minute of the last hour, the oldest first.
	Activity []Minute `json:"activity,omitempty"`
}

// Minute is what was done with data in one minute.
type Minute struct {
	At       string `json:"at"`
	Answered uint64 `json:"answered"` // calls, as are
	Refused  uint64 `json:"refused"`
	// WithinUS is how long 99 of 100 answers took at most, in microseconds, and TokenWithinUS 99 of 100 calls of the token; 0 is none.
	WithinUS      int64 `json:"within_us"`
	TokenWithinUS int64 `json:"token_within_us"`
}

// ClusterMember is a node of the cluster, or one that was removed.
type ClusterMember struct {
	ID             string `json:"id"`
	Name           string `json:"name"`
	Status         string `json:"status"` // active or removed
	Address        string `json:"address"`
	API            string `json:"api,omitempty"`
	KeyFingerprint string `json:"key_fingerprint"` // SHA-256 of the node key, in hexadecimal digits
	JoinedAt       string `json:"joined_at"`
	RemovedAt      string `json:"removed_at,omitempty"`
	CommandVersion uint32 `json:"command_version"` // the newest that its program knows
	Program        string `json:"program,omitempty"`
	// Installed is the version of the program on the machine of the node, which it runs after a restart. It is absent while it is not known.
	Installed string       `json:"installed,omitempty"`
	Now       *MemberState `json:"now,omitempty"` // absent of a removed one
	// StillKnows says what a removed node can do with what it has, and what to do about it.
	StillKnows string       `json:"still_knows,omitempty"`
	Token      *MemberToken `json:"token,omitempty"` // absent when the node does not answer
}

// MemberToken is how the PKCS#11 token of a node is.
type MemberToken struct {
	Profile  string   `json:"profile"` // of its module
	Keys     string   `json:"keys"`    // full, or derive-only: no key object can be in it
	Answers  bool     `json:"answers"`
	Busy     int      `json:"busy"`      // sessions that work now
	Sessions int      `json:"sessions"`  // that there are
	MedianUS int64    `json:"median_us"` // bound of half of its calls in the last hour; 0 without one
	WithinUS int64    `json:"within_us"` // of 99 of 100
	Lacks    []string `json:"lacks"`     // algorithms whose keys it cannot keep
}

// NodeCertificate says how long a certificate is good.
type NodeCertificate struct {
	Node      string `json:"node"` // its id
	Use       string `json:"use"`  // cluster-ca, former-cluster-ca, api-ca, cluster (its port) or api
	NotBefore string `json:"not_before"`
	NotAfter  string `json:"not_after"`
}

// MemberState is how a node is now, as the node that answers sees it.
type MemberState struct {
	Reachable bool   `json:"reachable"`
	Healthy   bool   `json:"healthy"`
	Reason    string `json:"reason,omitempty"` // why it is not
	Leader    bool   `json:"leader"`
	Voter     bool   `json:"voter"`      // one without a vote is catching up
	Applied   uint64 `json:"applied"`    // index of the last entry in its state
	LastIndex uint64 `json:"last_index"` // index of the last entry in its log
	Term      uint64 `json:"term"`
	// LeaseMS is how long it may still serve from its state, in milliseconds; -1 is without end, for a cluster of one.
	LeaseMS    int64 `json:"lease_ms"`
	SkewMS     int64 `json:"skew_ms"`      // of its clock
	LogWriteUS int64 `json:"log_write_us"` // its slowest recent write to the log, in microseconds
}

// InviteMemberRequest asks for a code with which one node may join.
type InviteMemberRequest struct {
	ExpiresMinutes int `json:"expires_minutes,omitempty"` // 1 to 1440; absent is 60
}

// InvitedMember has the code, which is not shown again.
type InvitedMember struct {
	JoinInvitation

	Code string `json:"code"`
}

// JoinInvitation lets one node ask to join, once.
type JoinInvitation struct {
	ID        string `json:"id"`
	CreatedBy string `json:"created_by"`
	CreatedAt string `json:"created_at"`
	ExpiresAt string `json:"expires_at"`
}

// JoinInvitationsResponse lists the invitations that can still be used.
type JoinInvitationsResponse struct {
	Invitations []JoinInvitation `json:"invitations"`
	More
}

// Join is a node that asks to join.
type Join struct {
	ID          string `json:"id"`
	State       string `json:"state"`       // waiting, approved, denied or done
	Fingerprint string `json:"fingerprint"` // the node shows the same
	Node        string `json:"node"`        // the id that it will have
	Name        string `json:"name"`
	Address     string `json:"address"`
	API         string `json:"api,omitempty"`
	Method      string `json:"method"` // wrap, shared or preloaded
	// CommandVersion is the newest that its program knows, Program its version.
	CommandVersion uint32   `json:"command_version"`
	Program        string   `json:"program,omitempty"`
	CreatedAt      string   `json:"created_at"`
	ExpiresAt      string   `json:"expires_at"`
	DecidedBy      string   `json:"decided_by,omitempty"`
	DecidedAt      string   `json:"decided_at,omitempty"`
	Warnings       []string `json:"warnings"`
}

// JoinsResponse lists the nodes that asked to join.
type JoinsResponse struct {
	Joins []Join `json:"joins"`
	More
}

// ApproveJoinRequest has the fingerprint that the node shows, or at least its first 16 hexadecimal digits.
type ApproveJoinRequest struct {
	Fingerprint string `json:"fingerprint"`
}

// RemoveMemberRequest says how a node is removed.
type RemoveMemberRequest struct {
	// Force removes it even if the rest cannot write then.
	Force  bool   `json:"force,omitempty"`
	Reason string `json:"reason,omitempty"`
}

// TransferRequest says which node is to lead; absent is any that is up to date.
type TransferRequest struct {
	To string `json:"to,omitempty"`
}

// ClusterDigest compares the states of the nodes.
type ClusterDigest struct {
	// Agreement is equal, different, or unknown when not all nodes told theirs at one index. Different is a defect.
	Agreement string       `json:"agreement"`
	Nodes     []NodeDigest `json:"nodes"`
}

// NodeDigest is the digest of a node's state at an index.
type NodeDigest struct {
	ID      string `json:"id"`
	Applied uint64 `json:"applied"`
	Digest  string `json:"digest,omitempty"` // SHA-256, in hexadecimal digits
	Reason  string `json:"reason,omitempty"` // why it is not known
}

// FinaliseRequest has the version of commands that may be written from now on.
type FinaliseRequest struct {
	Version uint32 `json:"version"`
}

// FinaliseResponse has the newest version that may be written.
type FinaliseResponse struct {
	CommandVersion uint32 `json:"command_version"`
}

// RotateMasterKeyRequest begins a new master key.
type RotateMasterKeyRequest struct {
	// RotateKeys gives every context and named key a new version once it is active, or those of the tenant.
	RotateKeys bool `json:"rotate_keys,omitempty"`
	// Tenant is the name or id of whose own it is. Absent is the cluster's.
	Tenant string `json:"tenant,omitempty"`
	// Generation is the number of the new generation. Keys with that number that carry no cluster ID are adopted.
	// Absent means the next free number.
	Generation uint32 `json:"generation,omitempty"`
}

// RetireMasterKeyRequest deletes a master key that nothing needs.
type RetireMasterKeyRequest struct {
	// LoseBackups deletes it although there are backups that need it, or may.
	LoseBackups bool `json:"lose_backups,omitempty"`
	// DeleteInherited confirms the deletion of a master key that another cluster created, or may have.
	DeleteInherited bool `json:"delete_inherited,omitempty"`
	// Abandon retires it without deleting anything. If no node has the key, records may still need it.
	Abandon bool `json:"abandon,omitempty"`
}

// MasterKeys are the generations of the master key, the oldest first.
type MasterKeys struct {
	// Active is the generation under which new keys are made, but for tenants with a master key of their own.
	Active      uint32      `json:"active"`
	Generations []MasterKey `json:"generations"`
	// NextStep says what waits for a person, or for which node.
	NextStep string `json:"next_step,omitempty"`
}

// MasterKey is one generation of the master key and the wrapping keys.
type MasterKey struct {
	Generation uint32 `json:"generation"`
	KCV        string `json:"kcv,omitempty"` // check value of the master key, 16 hexadecimal digits; absent until it is made
	// Tenant and TenantID are whose own it is; both are absent for the cluster's, and the name when the tenant was deleted.
	Tenant   string `json:"tenant,omitempty"`
	TenantID string `json:"tenant_id,omitempty"`
	// Protects says that new keys are made under it, of the cluster or of the tenant.
	Protects  bool   `json:"protects,omitempty"`
	BeganAt   string `json:"began_at"`
	ActiveAt  string `json:"active_at,omitempty"`
	RetiredAt string `json:"retired_at,omitempty"` // since when the nodes delete it from their tokens
	// Abandoned means that it was retired without being deleted. RetiredAt without ActiveAt is a canceled rotation.
	Abandoned bool `json:"abandoned,omitempty"`
	// KeyVersions is how many key versions need it.
	KeyVersions int `json:"key_versions"`
	// NeededBy counts by kind what needs it, key versions among that. It is absent when nothing does.
	NeededBy []MasterKeyNeed `json:"needed_by,omitempty"`
	Nodes    []MasterKeyNode `json:"nodes"`
	// Removed are nodes that were removed from the cluster and whose tokens may still have it.
	Removed []string `json:"removed,omitempty"`
}

// MasterKeyNeed counts records of one kind that need a master key.
type MasterKeyNeed struct {
	What  string `json:"what"`
	State string `json:"state,omitempty"` // of key versions
	Count int    `json:"count"`
	Ends  string `json:"ends"` // what has to happen until they do not need it any more
}

// MasterKeyNode says whether a node's token has the keys.
type MasterKeyNode struct {
	ID      string `json:"id"`
	Name    string `json:"name"`
	Holds   bool   `json:"holds"`
	Trouble string `json:"trouble,omitempty"` // why they do not come on
}

// RotateCARequest makes a new CA for the certificates of the API, or has the nodes use the one that was made.
type RotateCARequest struct {
	Use bool `json:"use,omitempty"`
}

// RotateCAResponse has what programs must trust now, PEM, and what to do next.
type RotateCAResponse struct {
	CACertificate string `json:"ca_certificate"`
	NextStep      string `json:"next_step"`
}

// SealRequest says which nodes log out of their tokens and forget every key.
type SealRequest struct {
	Node string `json:"node,omitempty"` // id; empty is the one that answers
	All  bool   `json:"all,omitempty"`
}

// SealResponse says what came of it.
type SealResponse struct {
	Nodes []SealedNode `json:"nodes"`
}

// ShutdownResponse is the result of a cluster shutdown.
type ShutdownResponse struct {
	Nodes []StoppedNode `json:"nodes"`
}

// StoppedNode is the result for one node.
type StoppedNode struct {
	ID       string `json:"id"`
	Name     string `json:"name"`
	Stopping bool   `json:"stopping"`
	Reason   string `json:"reason,omitempty"` // why it did not acknowledge
}

// NodeSocket is the local socket of a node installed from the package. Only root and the service account can open it.
const NodeSocket = "/run/cryptoserve/node.sock"

// ResumeRequest unblocks a quorum that cannot rule out a rollback. It is accepted on the local socket only.
type ResumeRequest struct {
	AcceptDataLoss bool `json:"accept_data_loss,omitempty"` // even if a node is known to be rolled back
}

// ResumeResponse names the nodes that were unblocked.
type ResumeResponse struct {
	Nodes []string `json:"nodes"`
}

// UpgradeNodeRequest says which node restarts into the program that is installed on its machine.
type UpgradeNodeRequest struct {
	Node string `json:"node,omitempty"` // its id; absent is the one that answers
	// Interrupt has it restart even if nothing can be changed, or nobody is served, meanwhile.
	Interrupt bool `json:"interrupt,omitempty"`
}

// UpgradedNode is a node that restarts, and the versions of the program that it runs and will run. When they are equal it goes on as it is.
type UpgradedNode struct {
	ID   string `json:"id"`
	From string `json:"from"`
	To   string `json:"to"`
}

// SealedNode is one of these nodes.
type SealedNode struct {
	ID     string `json:"id"`
	Name   string `json:"name"`
	Sealed bool   `json:"sealed"`
	Reason string `json:"reason,omitempty"` // why it is not
}

// masterNeeds has the words for what needs a master key.
var masterNeeds = map[string]string{
	"data-key": "data keys", "token-key": "keys in tokens", "sealed-key": "stored keys", "import": "imports", "ca-key": "CA of the API",
	"node-ca-key": "CA of the nodes", "refresh-token": "refresh tokens", "log": "logs of nodes", "disk": "disks of nodes",
}

// Words says what needs the master key, for people.
func (n *MasterKeyNeed) Words() string { return cmp.Or(masterNeeds[n.What], n.What) }
