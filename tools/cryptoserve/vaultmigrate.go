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
	var dryRun, recreate, update, yes bool
	var renames []string
	var force bool
	cmd := &cobra.Command{
		Use: "migrate [MOUNT...]", Short: "Copy KV secrets and transit keys from a server",
		Long: `Copy the KV secrets and exportable transit keys of a Vault or OpenBao server, and verify
each copy. Version numbers, metadata and expiry times are kept. MOUNT may also be a KV
directory, or TRANSIT/KEY. The default is every mount. Missing secret stores are created,
which requires the owner role.

The source is set by VAULT_ADDR, VAULT_TOKEN (or the token helper, or ~/.vault-token),
VAULT_NAMESPACE, VAULT_CACERT, VAULT_CACERT_BYTES, VAULT_CAPATH, VAULT_TLS_SERVER_NAME,
VAULT_CLIENT_CERT, VAULT_CLIENT_KEY, VAULT_CLIENT_TIMEOUT, VAULT_MAX_RETRIES,
VAULT_RATE_LIMIT, VAULT_HEADERS, VAULT_PROXY_ADDR and VAULT_DISABLE_REDIRECTS, or by their
BAO_ equivalents. Apart from token renewal, it is only read. Nothing is written to disk.

Repeat the command to resume it, or to add newer versions. Without --update, it overwrites
nothing. With --update, a copy follows the mount that it came from, which is recognized by
its UUID: a changed value gets a new version number, and the old value stays recoverable.
The command asks before it updates copies that have no recorded source. It never replaces
key material, deletes anything, or changes what was written or deleted here.

The report starts with what blocks the cutover; --output json lists every entry. The exit
code is 6 if anything is not carried over. --timeout applies to each request.

--rename gives a KV mount another store, or an item another name within its mount. A final
* on both sides renames a prefix. The first matching rule applies.`,
		Example: `  cryptoserve vault migrate --dry-run
  cryptoserve vault migrate --update
  cryptoserve vault migrate secret/shop transit --output json
  cryptoserve vault migrate --rename kv=legacy --rename 'transit-eu/*=transit-eu/eu-*'`,
		RunE: func(cmd *cobra.Command, args []string) error {
			m := &migration{
				app: a, recreate: recreate, update: update, adopt: update && yes, force: force,
				stores: map[string]wire.SecretStore{}, listed: map[string]destination{},
			}
			m.report = migrationReport{
				DryRun: dryRun, NewStores: []string{}, Problems: []migrationProblem{}, Notes: []migrationProblem{},
			}
			return m.run(cmd.Context(), args, renames)
		},
	}
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "check everything and print the report without copying")
	cmd.Flags().BoolVar(&recreate, "recreate", false, "copy deleted keys, and the secrets of deleted stores, again")
	cmd.Flags().StringArrayVar(&renames, "rename", nil, "`from=to` as MOUNT=STORE or MOUNT/NAME=MOUNT/NEW (repeatable)")
	cmd.Flags().BoolVar(&update, "update", false, "apply changes at the source to earlier copies")
	cmd.Flags().BoolVar(&yes, "yes", false, "also update copies that have no recorded source, without asking")
	addForceFlag(cmd, &force, movesLookups)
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
	stopped func() error // not nil after stop
	// recreate copies items again that were deleted here.
	recreate bool
	// update lets copies follow their recorded source. adopt extends that to copies that have none.
	update, adopt bool

	listed   map[string]destination    // the selected items of the source, by MOUNT/NAME
	unlisted []string                  // the mounts and directories that could not be listed completely
	local    map[destination]localItem // the items here, before the run
	deleted  map[destination]localItem // the secrets that local omits, because they are destroyed or deleted as a whole

	fullQuotas sync.Map // has the setting of each quota that is in the report

	mu       sync.Mutex // guards the fields below
	report   migrationReport
	progress time.Time // of the last progress message

	force bool // adds versions to keys that serve lookups
}

func (m *migration) run(ctx context.Context, paths, renames []string) error {
	ctx, m.stop = context.WithCancelCause(ctx)
	defer m.stop(nil)
	m.stopped = ctx.Err

	mounts, err := m.prepare(ctx, paths, renames)
	if err != nil {
		return err
	}
	m.progress = time.Now()

	wholeServer := len(paths) == 0
	if wholeServer {
		namespaces, err := m.source.list(ctx, "sys/namespaces")
		_, denied := errors.AsType[*sourceError](err) // most servers have none, or deny this
		if err != nil && !denied {
			m.stop(err)
		}
		for _, name := range namespaces {
			m.add(migrationProblem{
				Source: name, Problem: "is a namespace",
				Fix: "migrate it with VAULT_NAMESPACE, and name the mounts to copy in this run",
			})
		}
	}

	items := m.listItems(ctx, mounts)
	if err := m.inspectAppliance(ctx, mounts, wholeServer); err != nil {
		m.stop(err)
	}

	for i, mount := range mounts {
		switch {
		case ctx.Err() != nil:
		case mount.isKV():
			m.copyStore(ctx, mount, items[i])
		case mount.Type == "transit":
			m.copyKeys(ctx, mount, items[i])
		default:
			m.add(migrationProblem{
				Source: mount.Path, Problem: "the engine " + mount.Type + " cannot be migrated",
				Fix: "keep the source running for the clients of this mount", Kind: kindOtherEngine,
			})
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

	m.reportLocalOnly(ctx, mounts, wholeServer)
	m.reportUnreachable(ctx, mounts, items)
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

// apply returns a name after the rule, and whether the rule matches it.
func (r renameRule) apply(name string) (string, bool) {
	prefix, wildcard := strings.CutSuffix(r.from, "*")
	rest, ok := strings.CutPrefix(name, prefix)
	return strings.TrimSuffix(r.to, "*") + rest, ok && (wildcard || rest == "")
}

// rename applies the first matching rule to the name of a mount, or to MOUNT/NAME.
func (m *migration) rename(name string) string {
	for i, rule := range m.renames {
		if renamed, ok := rule.apply(name); ok {
			m.renames[i].used = true
			return renamed
		}
	}
	return name
}

// undoRename returns a MOUNT/NAME that a rule would rename to the given one, or else the given one.
func (m *migration) undoRename(name string) string {
	for _, rule := range m.renames {
		inverse := renameRule{from: rule.to, to: rule.from}
		if original, ok := inverse.apply(name); ok {
			return original
		}
	}
	return name
}
