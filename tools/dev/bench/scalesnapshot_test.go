package bench

import (
	"bytes"
	"encoding/json"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/fxamacker/cbor/v2"
	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"cryptoserve/cluster"
	"cryptoserve/cluster/storage"
	"cryptoserve/engine/material/derive"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/sensitive"
	"cryptoserve/hsm"
	"cryptoserve/softhsm"
)

// snapshotItems holds a snapshot's encoded records by table number. Building a state from them would take as long as
// the startup that is measured.
type snapshotItems struct {
	b        *testing.B
	tables   [256][]snapshotItem
	existing []any // the node's own records, of the kinds that placeOf knows
}

type snapshotItem struct {
	key     string // empty in tables that get no new records
	encoded []byte
}

// placeOf returns a record's table number and primary key, which are part of the snapshot format.
func placeOf(record any) (table uint8, key string) {
	switch r := record.(type) {
	case *entity.Tenant:
		return 2, r.ID
	case *entity.Context:
		return 3, r.Tenant + "\x00" + r.Name
	case *keys.Version:
		return 4, r.ID
	case *entity.Application:
		return 5, r.ID
	case *keys.Usage:
		return 16, r.Key
	case *entity.OpaqueToken:
		return 36, string(r.Hash[:])
	case *entity.SecretStore:
		return 38, r.Tenant + "\x00" + r.Name
	case *entity.Secret:
		return 39, r.Tenant + "\x00" + r.Path // there is one store
	case *entity.SecretVersion:
		return 40, r.Tenant + "\x00" + r.Path // and one version
	default:
		panic("unknown record type")
	}
}

// add encodes a record, which the caller may then reuse.
func (s *snapshotItems) add(record any) {
	table, key := placeOf(record)
	encoded, err := command.Marshal([]any{table, record})
	fatalIf(s.b, err)
	s.tables[table] = append(s.tables[table], snapshotItem{key, encoded})
}

// keep adds one of the node's own records.
func (s *snapshotItems) keep(encoded []byte) error {
	var item struct {
		_      struct{} `cbor:",toarray"`
		Table  uint8
		Record cbor.RawMessage
	}
	if err := command.Unmarshal(encoded, &item); err != nil {
		return err
	}
	for _, record := range []any{
		new(entity.Tenant), new(entity.Context), new(keys.Version), new(entity.Application), new(keys.Usage),
		new(entity.OpaqueToken), new(entity.SecretStore), new(entity.Secret), new(entity.SecretVersion),
	} {
		if table, _ := placeOf(record); table == item.Table {
			fatalIf(s.b, command.Unmarshal(item.Record, record))
			s.existing = append(s.existing, record)
			s.add(record)
			return nil
		}
	}
	s.tables[item.Table] = append(s.tables[item.Table], snapshotItem{encoded: bytes.Clone(encoded)})
	return nil
}

// originals returns copies of the node's own records of one kind.
func originals[R any](s *snapshotItems) (list []R) {
	for _, record := range s.existing {
		if r, ok := record.(*R); ok {
			list = append(list, *r)
		}
	}
	return list
}

// sorted yields the records in snapshot order.
func (s *snapshotItems) sorted(yield func([]byte) error) error {
	for _, table := range &s.tables {
		if len(table) > 0 && table[0].key != "" {
			slices.SortFunc(table, func(a, b snapshotItem) int { return strings.Compare(a.key, b.key) })
		}
		for _, item := range table {
			if err := yield(item.encoded); err != nil {
				return err
			}
		}
	}
	return nil
}

// rewriteSnapshot gives a stopped development node a snapshot of its state and the records that extend adds.
func rewriteSnapshot(b *testing.B, dir string, extend func(derive.HSM, *snapshotItems)) {
	var id struct {
		Cluster string `json:"cluster_id"`
		Node    string `json:"node_id"`
	}
	fatalIf(b, json.Unmarshal(readTrimmed(b, dir, "node.json"), &id))
	token := openDevHSM(b, dir)
	defer func() { fatalIf(b, token.Close(b.Context())) }()
	key, err := derive.Key(b.Context(), token, 1, derive.Storage, id.Cluster)
	fatalIf(b, err)
	config := cluster.Config{Dir: filepath.Join(dir, "raft"), NodeID: id.Node, ClusterID: id.Cluster, StorageKey: key}

	// A declined recovery replays the log and changes nothing.
	items, declined := &snapshotItems{b: b}, errors.New("declined")
	_, err = cluster.Recover(config, func(view *cluster.View, _ []string) error {
		fatalIf(b, view.EncodeItems(items.keep))
		extend(token, items)
		return declined
	})
	if !errors.Is(err, declined) {
		b.Fatalf("got %v, want %v", err, declined)
	}

	storageKeys, err := storage.NewKeys(key, id.Cluster)
	fatalIf(b, err)
	store, err := storage.Open(storage.Config{Dir: config.Dir, Keys: storageKeys, Log: hclog.NewNullLogger(), MustExist: true})
	fatalIf(b, err)
	defer func() { fatalIf(b, store.Close()) }()
	meta := latestMeta(b, store)
	_, transport := raft.NewInmemTransport("")
	sink, err := store.Snapshots().Create(storage.SnapshotVersion, meta.Index, meta.Term, meta.Configuration, meta.ConfigurationIndex, transport)
	fatalIf(b, err)
	fatalIf(b, sink.(*storage.Sink).WriteState(meta.Index, items.sorted))
	fatalIf(b, sink.Close())
	fatalIf(b, store.ClearLog()) // a joining node must receive the snapshot, because the log lacks the new records
}

// latestMeta returns the Raft metadata at the end of the log.
func latestMeta(b *testing.B, store *storage.Store) (meta raft.SnapshotMeta) {
	if newest := store.Newest(); newest != nil {
		meta = *newest
	}
	last, err := store.Logs().LastIndex()
	fatalIf(b, err)
	for meta.Index < last {
		var entry raft.Log
		fatalIf(b, store.Logs().GetLog(meta.Index+1, &entry))
		meta.Index, meta.Term = entry.Index, entry.Term
		if entry.Type == raft.LogConfiguration {
			meta.Configuration, meta.ConfigurationIndex = raft.DecodeConfiguration(entry.Data), entry.Index
		}
	}
	return meta
}

func openDevHSM(b *testing.B, dir string) *hsm.Token {
	library, err := softhsm.Library()
	fatalIf(b, err)
	env, err := softhsm.Env(filepath.Join(dir, "token"))
	fatalIf(b, err)
	token, err := hsm.Open(b.Context(), hsm.Config{
		Module: library, Env: env, TokenLabel: "cryptoserve", PIN: sensitive.New(readTrimmed(b, dir, "token.pin")),
		Log: slog.New(slog.DiscardHandler),
	})
	fatalIf(b, err)
	fatalIf(b, token.Load(b.Context()))
	return token
}

func readTrimmed(b *testing.B, dir, name string) []byte {
	content, err := os.ReadFile(filepath.Join(dir, name))
	fatalIf(b, err)
	return bytes.TrimSpace(content)
}
