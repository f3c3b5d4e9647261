package appliance

import (
	"context"
	"crypto"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"strings"
	"time"

	"cryptoserve/api/join"
	"cryptoserve/appliance/internal/datadir"
	"cryptoserve/appliance/internal/host"
	"cryptoserve/cluster"
	"cryptoserve/cluster/transport"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/directory"
	"cryptoserve/engine/sys/atomicfile"
	"cryptoserve/hsm"
)

const (
	// joinFile holds a join that is not finished, so that a restart goes on with it. It has the invitation's secret: it is
	// readable by the owner only, and removed at the end.
	joinFile = "join.json"
	// joinPoll is how often the joining node asks whether it was approved.
	joinPoll = time.Second
	// joinStep bounds each step but the wait for the operator: the token makes an RSA-4096 pair in one of them.
	joinStep = 2 * time.Minute
	// joinSkew is how far the clock of a node that joins may be off. With more than five minutes the nodes refuse each other's certificates.
	joinSkew = time.Minute
)

// joinProgress is what joinFile holds.
type joinProgress struct {
	Code   string `json:"code"`
	NodeID string `json:"node_id"`
	// MakesToken says that the token's files are being made: those of a try that was cut off there are no token.
	MakesToken bool `json:"makes_token,omitempty"`
	// Asked is the request as it was sent. The same again has the same answer, while another one would need a new code.
	Asked   *join.Request `json:"asked,omitempty"`
	Request string        `json:"request,omitempty"` // its id, once it was accepted
	// Adopted says that this node made its own key beside keys that were there.
	Adopted bool `json:"adopted,omitempty"`
	// Complete says that the token has the keys: only the cluster does not know yet.
	Complete bool `json:"complete,omitempty"`
}

// Join makes the node of an empty data directory a member of the cluster that an invitation code is of. It prints the
// fingerprint that an operator compares, waits for the approval, and returns when the node can be started. Cut off, it goes on
// when it is started again with the same code.
func Join(ctx context.Context, cfg Config, method, code string, out io.Writer, log *slog.Logger) (err error) {
	if err := cfg.Validate(); err != nil {
		return err
	}
	if err := host.ForbidCoreDumps(); err != nil {
		return err
	}
	n := &node{cfg: cfg, log: log}
	defer func() { err = errors.Join(err, n.Close()) }()
	if err := n.lock(); err != nil {
		return err
	}
	id, err := cfg.Dir().ReadIdentity()
	if err == nil {
		return endJoin(cfg.Dir(), id, code, out)
	}
	if !errors.Is(err, datadir.ErrUnprovisioned) {
		return err
	}
	if n.settings, err = n.cfg.ApplySetupDefaults("hsm."); err != nil {
		return err
	}
	if err := n.cfg.CheckNewNode(); err != nil {
		return err
	}
	if _, err := n.cfg.Backup.Open(cfg.DataDir, log); err != nil {
		return err
	}
	return n.join(ctx, directory.JoinMethod(method), code, out)
}

// endJoin removes what the join of a node has left, and says that it joined. It refuses a node that was there before.
func endJoin(dir datadir.Dir, id *datadir.Identity, code string, out io.Writer) error {
	path := dir.Path(joinFile)
	raw, err := os.ReadFile(path)
	var p joinProgress
	if err != nil || json.Unmarshal(raw, &p) != nil || p.Code != code || p.NodeID != id.NodeID {
		return fmt.Errorf("%s holds a node already: choose an empty data directory", dir)
	}
	if err := os.Remove(path); err != nil {
		return err
	}
	_, err = fmt.Fprintf(out, "joined %s as %s\n", id.ClusterID, id.NodeID)
	return err
}

// joining is a join that goes on.
type joining struct {
	*node
	code     join.Code
	progress joinProgress
	method   directory.JoinMethod
	client   *join.Client
	out      io.Writer
}

func (n *node) join(ctx context.Context, method directory.JoinMethod, text string, out io.Writer) error {
	if n.cfg.Cluster.Listen == "" {
		return errors.New("cluster.listen is not set: the other nodes could not reach this one")
	}
	if err := host.CheckClock(host.Now()); err != nil {
		return err
	}
	switch method {
	case directory.JoinWrap, directory.JoinShared, directory.JoinPreloaded:
	default:
		return fmt.Errorf("there is no method %q: choose wrap, shared or preloaded", method)
	}
	code, err := join.ParseCode(text)
	if err != nil {
		return fmt.Errorf("the invitation code: %w", err)
	}
	n.invitedSince4 = code.Since4
	j := &joining{node: n, code: code, method: method, out: out}
	if err := j.begin(text); err != nil {
		return err
	}
	n.identity = &datadir.Identity{
		Format: datadir.IdentityFormat, ClusterID: code.ClusterID, NodeID: j.progress.NodeID, Joined: true,
		CreatedAt: time.Now().UTC().Format(time.RFC3339), Settings: n.settings,
	}
	if method != directory.JoinWrap { // cs-node may be another node's
		n.identity.NodeLabel = hsm.LabelNode + "-" + strings.TrimPrefix(j.progress.NodeID, "node_")
	}
	err = j.openOrMakeToken(ctx, j.progress.MakesToken, func(making bool) error {
		j.progress.MakesToken = making
		return j.save()
	})
	if err != nil {
		return err
	}
	j.client = &join.Client{HTTP: transport.JoinClient(code.Fingerprint, code.ClusterID), Addresses: code.Addresses}
	if j.progress.Request == "" || j.progress.Asked != nil { // again, so that the fingerprint is shown again
		if err := j.request(ctx); err != nil {
			return err
		}
	}
	answer, err := j.approval(ctx)
	if err != nil {
		return err
	}
	if err := j.receive(ctx, answer); err != nil {
		return err
	}
	return j.finish(ctx, answer)
}

// begin reads the progress of an earlier try with the same code, or starts a new one.
func (j *joining) begin(text string) error {
	path := j.cfg.Dir().Path(joinFile)
	raw, err := os.ReadFile(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		// Configuration and token may be there already. Records without an identity may be somebody's only ones.
		if err := j.cfg.Dir().CheckNoRaftLog(); err != nil {
			return err
		}
	case err != nil:
		return err
	default:
		if err := json.Unmarshal(raw, &j.progress); err != nil {
			return fmt.Errorf("%s is damaged: %w; remove it and begin again with a new code", path, err)
		}
		if j.progress.Code == text {
			_, _ = fmt.Fprintln(j.out, "going on with the join that was cut off")
			return nil
		}
		j.log.Warn("another invitation code was given, so the join that was cut off is given up")
	}
	var id [8]byte
	rand.Read(id[:])
	j.progress = joinProgress{Code: text, NodeID: "node_" + hex.EncodeToString(id[:])}
	return j.save()
}

func (j *joining) save() error {
	raw, err := json.Marshal(j.progress)
	if err != nil {
		return err
	}
	return atomicfile.Replace(j.cfg.Dir().Path(joinFile), raw)
}

// request makes the node's keys and asks to join.
func (j *joining) request(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, joinStep)
	defer cancel()
	if j.progress.Asked == nil {
		if err := j.prepare(ctx); err != nil {
			return err
		}
	}
	request := *j.progress.Asked
	request.Secret = j.code.Secret
	accepted, err := j.client.Request(ctx, request)
	if err != nil {
		if !retryable(err) { // the next try may say something else
			j.progress.Asked = nil
			err = errors.Join(err, j.save())
		}
		return fmt.Errorf("ask to join: %w", err)
	}
	j.progress.Request = accepted.ID
	if err := j.save(); err != nil {
		return err
	}
	if accepted.Ahead.Abs() > joinSkew { // the same request has the same answer once it is set
		return clockApart(accepted.Ahead)
	}
	fingerprint := directory.FormatFingerprint(directory.JoinFingerprint(request.Node, request.NodeKey, request.JoinKey))
	if j.asked != nil {
		j.asked(accepted.ID, fingerprint)
	}
	_, err = fmt.Fprintf(j.out, "join %s\nfingerprint %s\nwaiting for an operator: cryptoserve cluster approve %s '%s'\n",
		accepted.ID, fingerprint, accepted.ID, fingerprint)
	return err
}

func clockApart(ahead time.Duration) error {
	where := "ahead of"
	if ahead < 0 {
		where = "behind"
	}
	return fmt.Errorf("the clock of this machine is %v %s that of the cluster: set it, then run the same command again. %s",
		ahead.Abs().Round(time.Second), where, host.TimeSyncAdvice)
}

// prepare makes the node's keys and its request.
func (j *joining) prepare(ctx context.Context) error {
	request := join.Request{
		Secret: j.code.Secret, Node: j.progress.NodeID, Name: j.nodeName(), API: j.cfg.Listen, Method: j.method,
		Address: j.cfg.Cluster.AdvertisedAddress(j.cfg.Cluster.Listen), CommandVersion: command.Newest(), Program: Version,
	}
	if err := j.ownKeys(ctx, &request); err != nil {
		return fmt.Errorf("token: %w", err)
	}
	if err := j.syncTokenFiles(); err != nil {
		return err
	}
	if err := request.Sign(asNode{ctx, j.hsm}); err != nil {
		return fmt.Errorf("token: %w", err)
	}
	request.Secret = join.Secret{} // it stands in the code
	j.progress.Asked = &request
	return j.save()
}

// ownKeys makes the keys of this node's own in its token, and says which they are.
func (j *joining) ownKeys(ctx context.Context, in *join.Request) error {
	if j.method == directory.JoinWrap {
		keys, err := j.hsm.PrepareJoin(ctx)
		in.NodeKey, in.JoinKey, in.OAEP = keys.Node, keys.Join, string(keys.OAEPHash)
		return err
	}
	if j.progress.Adopted {
		if err := j.hsm.Load(ctx); err != nil {
			return err
		}
	} else if err := j.hsm.AdoptKeys(ctx, hsm.KCVs{}); err != nil {
		return err
	}
	j.progress.Adopted = true
	if err := j.save(); err != nil {
		return err
	}
	in.Check = checkValues(j.hsm.KeyCheckValues())
	public, err := x509.MarshalPKIXPublicKey(j.hsm.NodeSigner().Public())
	in.NodeKey = public
	return err
}

// approval waits until an operator has decided.
func (j *joining) approval(ctx context.Context) (*join.Approved, error) {
	tick := time.NewTicker(joinPoll)
	defer tick.Stop()
	for {
		status, err := j.client.Status(ctx, j.progress.Request, j.code.Secret)
		switch {
		case err != nil && ctx.Err() == nil && retryable(err):
			j.log.Warn("the cluster does not answer; it is asked again", "error", err)
		case err != nil:
			return nil, fmt.Errorf("ask whether the join was approved: %w", err)
		case status.State == directory.JoinDenied:
			return nil, errors.New("an operator denied the join: ask for a new invitation")
		case status.Approved != nil:
			return status.Approved, nil
		}
		select {
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		case <-tick.C:
		}
	}
}

func retryable(err error) bool {
	switch fault.Of(err) {
	case fault.Forbidden, fault.Unauthenticated, fault.NotFound, fault.Malformed, fault.Conflict:
		return false
	default:
		return true
	}
}

// receive brings the cluster's keys into this node's token and compares their check values with those of the cluster.
func (j *joining) receive(ctx context.Context, a *join.Approved) error {
	ctx, cancel := context.WithTimeout(ctx, joinStep)
	defer cancel()
	if got := sha256.Sum256(a.CACertificate); got != j.code.Fingerprint {
		return errors.New("the cluster answered with another CA than the one that the invitation names, or the CA was renewed since: ask for a new invitation")
	}
	if j.method == directory.JoinWrap && !j.progress.Complete {
		if a.Transfer == nil {
			return errors.New("the approval has no keys in it: ask for a new invitation")
		}
		transfer := hsm.Transfer{
			OAEPHash: algs.Name(a.Transfer.OAEP), Master: a.Transfer.Master, WrapPrivate: a.Transfer.WrapPrivate, WrapSecret: a.Transfer.WrapSecret,
			KeyCheckValues: hsm.KCVs(a.Check),
		}
		if err := j.hsm.ReceiveKeys(ctx, transfer); err != nil {
			return fmt.Errorf("token: %w", err)
		}
		if err := j.syncTokenFiles(); err != nil {
			return err
		}
	} else if err := j.hsm.Load(ctx); err != nil {
		return fmt.Errorf("token: %w", err)
	}
	if got := checkValues(j.hsm.KeyCheckValues()); !got.Equal(&a.Check) {
		return errors.New("the token holds other keys than the cluster: their check values differ")
	}
	j.progress.Complete = true
	return j.save()
}

// finish tells the cluster, makes an empty Raft log, and writes what the node starts with. node.json comes last.
func (j *joining) finish(ctx context.Context, a *join.Approved) error {
	ctx, cancel := context.WithTimeout(ctx, joinStep)
	defer cancel()
	dir := j.cfg.Dir()
	j.identity.MasterKCV = hex.EncodeToString(j.hsm.MasterKCV())
	j.identity.CACertificate, j.identity.CAKey = a.CACertificate, a.CAKey
	members, err := openMemberList(string(dir), func() *cluster.View { return nil })
	if err != nil {
		return err
	}
	var known []memberEntry
	for _, m := range a.Members {
		known = append(known, memberEntry{ID: m.ID, Address: m.Address, Key: m.Key[:]})
	}
	members.learn(known)
	if err := members.save(); err != nil {
		return err
	}
	check := checkValues(j.hsm.KeyCheckValues())
	if err := j.client.Complete(ctx, j.progress.Request, j.code.Secret, check, asNode{ctx, j.hsm}); err != nil {
		return fmt.Errorf("tell the cluster that the keys are here: %w", err)
	}
	path := dir.Path(datadir.ConfigFile)
	if there, _ := host.Exists(path); !there { // an existing file may be the operator's
		if err := j.cfg.Write(path); err != nil {
			return err
		}
	}
	if err := dir.WriteIdentity(j.identity); err != nil {
		return err
	}
	return endJoin(dir, j.identity, j.progress.Code, j.out)
}

// asNode signs with the node key, which is there before the keys of the cluster are.
type asNode struct {
	ctx   context.Context //nolint:containedctx // a crypto.Signer takes none
	token *hsm.Token
}

// Public returns nil: nobody asks.
func (asNode) Public() crypto.PublicKey { return nil }

// Sign signs a SHA-256 digest.
func (s asNode) Sign(_ io.Reader, digest []byte, _ crypto.SignerOpts) ([]byte, error) {
	if len(digest) != sha256.Size {
		return nil, errors.New("the node key signs SHA-256 digests only")
	}
	return s.token.SignAsNode(s.ctx, [sha256.Size]byte(digest))
}

func checkValues(c hsm.KCVs) directory.KeyCheckValues { return directory.KeyCheckValues(c) }
