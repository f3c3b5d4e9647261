package main

import (
	"cmp"
	"context"

	"cryptoserve/api/interview"
	"cryptoserve/engine/format/transitbackup"
)

// copyKeys copies the keys of a transit mount, one at a time because the server limits concurrent key imports.
func (m *migration) copyKeys(ctx context.Context, mount sourceMount, keys []sourceItem) {
	for _, key := range keys {
		if ctx.Err() != nil {
			return
		}
		item := &migrationItem{m: m, source: mount.Path + key.name}
		item.ok(m.copyKey(ctx, item, mount, key.name, key.target))
		item.count(&m.report.Keys)
	}
}

func (m *migration) copyKey(ctx context.Context, item *migrationItem, mount sourceMount, name, target string) error {
	var data struct {
		Exportable  bool
		AllowBackup bool  `json:"allow_plaintext_backup"`
		Rotation    int64 `json:"auto_rotate_period"`
		Backup      string
	}
	if err := m.source.get(ctx, mount.Path+"keys/"+name, "", &data); err != nil {
		return err
	}
	configure := "vault write " + interview.ShellQuote(mount.Path+"keys/"+name+"/config")
	if data.Rotation > 0 {
		item.problem("the key still rotates at the source, and its auto_rotate_period is not copied",
			configure+" auto_rotate_period=0")
	}
	if !data.Exportable || !data.AllowBackup {
		item.problem("the key lacks an export flag; once set, the flags cannot be cleared",
			configure+" exportable=true allow_plaintext_backup=true")
		return nil
	}
	if err := m.source.get(ctx, mount.Path+"backup/"+name, "", &data); err != nil {
		return err
	}
	key, err := transitbackup.Parse([]byte(data.Backup))
	if err != nil {
		return err
	}
	defer key.Zeroize()
	key.Name, key.AutoRotatePeriod = target, 0 // reported above
	return m.importKey(ctx, item, backupFile{key: key})
}

func (m *migration) importKey(ctx context.Context, item *migrationItem, f backupFile) error {
	if m.upload == nil {
		upload := &transitUpload{app: m.app, client: m.client, keepDeleted: !m.recreate}
		if err := upload.open(ctx); err != nil {
			return err
		}
		m.upload = upload
	}
	result, err := m.upload.submit(ctx, f, m.report.DryRun)
	if err != nil {
		return err
	}
	if item.changed = len(result.Added) > 0; item.changed && !m.report.DryRun {
		if result, err = m.upload.check(ctx, f); err != nil || len(result.Added) > 0 {
			return cmp.Or(err, errNotVerified)
		}
	}
	for _, warning := range vaultImportWarnings(f.key, &result) {
		item.problem(warning, "")
	}
	return nil
}
