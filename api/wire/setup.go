package wire

// FirstRun is what a person decides about a new node: the answers to 'cryptoserve init', in the form that first-run.yaml has them.
type FirstRun struct {
	Version int `json:"version"` // 1
	// Config are settings of the node, with the names that they have in its configuration file. What that file says need not be here.
	Config map[string]any `json:"config,omitempty"`
	// Owners are the names of the first people who manage the appliance. With one alone nobody can approve.
	Owners []string `json:"owners"`
	// Custodians is "3 of 5", for shares that the first run makes, the text of a ceremony.pem, whose shares custodians hold, or NoCustodians.
	Custodians string `json:"custodians"`
}

// SetupPlace is what the questions of a first run go by: the machine that they are about.
type SetupPlace struct {
	Host    string   `json:"host"`
	DataDir string   `json:"data_dir"`
	Said    []string `json:"said"` // settings that the configuration file has, such as hsm.module
}

// NoCustodians is the answer that there is no recovery key: a cluster whose tokens are all lost then is lost.
const NoCustodians = "none, I accept the loss"

// FirstRunCheck is what came of trying the answers of a first run without keeping any.
type FirstRunCheck struct {
	Notes []AnswerNote `json:"notes"`
}

// AnswerNote is what a person should know about one of their answers.
type AnswerNote struct {
	Answer string `json:"answer"` // its name, such as config.hsm
	Detail string `json:"detail"`
}

// FirstRunRecord is the record of a first run, to be printed and kept: it is not shown again.
type FirstRunRecord struct {
	Node       string   `json:"node"`
	Name       string   `json:"name"`
	Cluster    string   `json:"cluster"`
	MadeAt     string   `json:"made_at"`
	Server     string   `json:"server"` // where programs reach the node, https://host:port
	CA         string   `json:"ca"`     // the certificate that they trust, PEM
	MasterKCV  string   `json:"master_kcv"`
	FIPS       string   `json:"fips"`
	Backups    []string `json:"backups"` // where they go
	Custodians string   `json:"custodians"`
	// Retention lists the retention and waiting periods of the node, one setting per entry.
	Retention []string `json:"retention,omitempty"`
	// Shares are the papers of the custodians, one for each, if the first run made them. They are secret.
	Shares []string     `json:"shares,omitempty"`
	Owners []FirstOwner `json:"owners"`
	// Invitation lets the next node join, until InvitationEnds; empty without a cluster port.
	Invitation     string       `json:"invitation,omitempty"`
	InvitationEnds string       `json:"invitation_ends,omitempty"`
	Notes          []AnswerNote `json:"notes"`
}

// FirstOwner is one of the first people, with a password that they change when they sign in.
type FirstOwner struct {
	Name     string `json:"name"`
	Password string `json:"password"`
}

// ConfirmFirstRun says that the record of a first run was kept. Then the node serves.
type ConfirmFirstRun struct {
	Node string `json:"node"`
	// Cluster is that of the record, which each first run of a node has anew. Empty is that of the last one.
	Cluster string `json:"cluster,omitempty"`
}

// UnsealRequest opens the token of a node that is sealed.
type UnsealRequest struct {
	// PIN is that of the token; empty is the one that the node has in a file or a credential.
	PIN string `json:"pin,omitempty"`
}

// JoinCluster makes a node of a cluster that there is.
type JoinCluster struct {
	Version int            `json:"version"`          // 1
	Config  map[string]any `json:"config,omitempty"` // as in FirstRun
	Code    string         `json:"code"`             // the invitation
	Method  string         `json:"method,omitempty"` // how the keys come into the token: wrap (the default), shared or preloaded
}

// JoinProgress says how far a node has come.
type JoinProgress struct {
	State string `json:"state"` // asking, waiting for approval, or joined
	// Join and Fingerprint are what an operator approves.
	Join        string `json:"join,omitempty"`
	Fingerprint string `json:"fingerprint,omitempty"`
}

// SetupAccess is what a node writes into setup.json of its data directory, for those who may read the files of its machine.
type SetupAccess struct {
	Server      string `json:"server"`
	Address     string `json:"address,omitempty"` // host:port of the listener, as reached from the node's own host
	Certificate string `json:"certificate"`       // PEM, of the node or its CA
	Fingerprint string `json:"fingerprint,omitempty"`
	Code        string `json:"code,omitempty"`  // the setup code; absent while the node is open
	State       string `json:"state,omitempty"` // StateUnprovisioned or StateSealed, with a code
	PIN         bool   `json:"pin,omitempty"`   // a sealed node has the PIN of its token
}

// The states of a join.
const (
	JoinAsking  = "asking"
	JoinWaiting = "waiting" // for an operator
	JoinJoined  = "joined"
)
