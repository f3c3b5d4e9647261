package main

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
)

// migrationWorkers is the number of secrets that are copied concurrently, so that their writes share disk syncs.
const migrationWorkers = 8

var errMigrationIncomplete = errors.New("some items are not carried over; see the report")

func (a *app) vaultMigrateCommand() *cobra.Command {
	var dryRun, recreate bool
	var renames []string
	cmd := &cobra.Command{
		Use: "migrate [MOUNT...]", Short: "Copy KV secrets and transit keys from a server",
		Long: `Copy the KV secrets and exportable transit keys of a Vault or OpenBao server, and verify
each copy. Version numbers, metadata and expiry times are kept. MOUNT may also be a KV
directory, or TRANSIT/KEY. The default is every mount. Missing secret stores are created,
which requires the owner role.

The source is set by VAULT_ADDR, VAULT_TOKEN (or ~/.vault-token), VAULT_NAMESPACE,
VAULT_CACERT, VAULT_CAPATH, VAULT_TLS_SERVER_NAME, VAULT_CLIENT_CERT and VAULT_CLIENT_KEY,
or by their BAO_ equivalents. It is only read, and nothing is written to disk.

Repeat the command to resume it, or to add newer versions. It never overwrites a value, and
what was deleted here stays deleted. The report lists everything that is not carried over,
and the exit code is then 6. --timeout applies to each request.

--rename gives a KV mount another store, or an item another name within its mount. A final
* on both sides renames a prefix. The first matching rule applies.`,
		Example: `  cryptoserve vault migrate --dry-run
  cryptoserve vault migrate secret/shop transit --output json
  cryptoserve vault migrate --rename kv=legacy --rename 'transit-eu/*=transit-eu/eu-*'`,
		RunE: func(cmd *cobra.Command, args []string) error {
			m := &migration{app: a, recreate: recreate, stores: map[string]wire.SecretStore{}}
			m.report = migrationReport{DryRun: dryRun, NewStores: []string{}, Problems: []migrationProblem{}}
			return m.run(cmd.Context(), args, renames)
		},
	}
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "check everything and print the report without copying")
	cmd.Flags().BoolVar(&recreate, "recreate", false, "copy deleted keys, and the secrets of deleted stores, again")
	cmd.Flags().StringArrayVar(&renames, "rename", nil, "`from=to` as MOUNT=STORE or MOUNT/NAME=MOUNT/NEW (repeatable)")
	return cmd
}

// migration is one run of 'vault migrate'. It keeps no state between runs: the server compares each item.
type migration struct {
	app     *app
	source  *vaultSource
	client  *client.Client
	upload  *transitUpload // nil until a key needs it
	renames []renameRule
	stores  map[string]wire.SecretStore
	stop    context.CancelCauseFunc
	// recreate copies items again that were deleted here.
	recreate bool

	mu       sync.Mutex // guards the fields below
	report   migrationReport
	progress time.Time // of the last progress message
}

func (m *migration) run(ctx context.Context, paths, renames []string) error {
	ctx, m.stop = context.WithCancelCause(ctx)
	defer m.stop(nil)

	mounts, err := m.prepare(ctx, paths, renames)
	if err != nil {
		return err
	}
	m.progress = time.Now()
	if len(paths) == 0 {
		namespaces, _ := m.source.list(ctx, "sys/namespaces") // most servers have none, or deny this
		for _, name := range namespaces {
			m.add(migrationProblem{Source: name, Problem: "is a namespace", Fix: "migrate it with VAULT_NAMESPACE"})
		}
	}
	items := m.listItems(ctx, mounts)
	for i, mount := range mounts {
		switch {
		case ctx.Err() != nil:
		case mount.isKV():
			m.copyStore(ctx, mount, items[i])
		case mount.Type == "transit":
			m.copyKeys(ctx, mount, items[i])
		default:
			m.add(migrationProblem{Source: mount.Path, Problem: "the engine " + mount.Type + " cannot be migrated"})
		}
	}
	if m.upload != nil {
		m.upload.close(ctx)
	}
	for _, rule := range m.renames {
		if !rule.used && ctx.Err() == nil {
			m.add(migrationProblem{Source: rule.from, Problem: "this --rename matches nothing"})
		}
	}
	return m.printReport(context.Cause(ctx))
}

// prepare connects to both servers and returns the selected mounts.
func (m *migration) prepare(ctx context.Context, paths, renames []string) (mounts []sourceMount, err error) {
	if m.source, err = m.app.openVaultSource(); err != nil {
		return nil, err
	}
	if m.client, err = m.app.client(); err != nil {
		return nil, err
	}
	if err := m.source.watchToken(ctx); err != nil {
		return nil, err
	}
	if mounts, err = m.source.mounts(ctx, paths); err != nil {
		return nil, err
	}
	for _, text := range renames {
		from, to, _ := strings.Cut(text, "=")
		rule := renameRule{from: strings.TrimSuffix(from, "/"), to: strings.TrimSuffix(to, "/")}
		if !slices.ContainsFunc(mounts, rule.fits) {
			return nil, usagef("--rename %q must be KV-MOUNT=STORE, MOUNT/NAME=MOUNT/NEW or MOUNT/PREFIX*=MOUNT/NEW*, "+
				"for a mount that is migrated", text)
		}
		m.renames = append(m.renames, rule)
	}
	for store, err := range m.client.AllSecretStores(ctx, &client.Page{}) {
		if err != nil {
			return nil, err
		}
		m.stores[store.Name] = store
	}
	m.app.retrier = m.app.newRetrier("the appliance")
	return mounts, nil
}

// renameRule is a --rename flag.
type renameRule struct {
	from, to string
	used     bool
}

func (r renameRule) fits(m sourceMount) bool {
	if r.from == m.name() {
		return m.isKV() && r.to != ""
	}
	return strings.HasPrefix(r.from, m.Path) && strings.HasPrefix(r.to, m.Path) &&
		strings.HasSuffix(r.from, "*") == strings.HasSuffix(r.to, "*")
}

// rename applies the first matching rule to the name of a mount, or to MOUNT/NAME.
func (m *migration) rename(name string) string {
	for i, rule := range m.renames {
		prefix, wildcard := strings.CutSuffix(rule.from, "*")
		if rest, ok := strings.CutPrefix(name, prefix); ok && (wildcard || rest == "") {
			m.renames[i].used = true
			return strings.TrimSuffix(rule.to, "*") + rest
		}
	}
	return name
}
