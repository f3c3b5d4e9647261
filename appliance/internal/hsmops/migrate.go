package hsmops

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io"

	"cryptoserve/cluster/state"
	"cryptoserve/cluster/storage"
	"cryptoserve/engine/backupfile"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/crypto/keyenc"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/material/derive"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/sensitive"
	"cryptoserve/hsm"
)

// Migration is the result of MigrateKeys.
type Migration struct {
	// Verified counts the wrapped keys that the HSM now holds as persistent objects.
	Verified int
	// Failed describes each wrapped key that the HSM could not import, with the cause and the consequence.
	Failed []string
	// NotInBackup does the same for each adopted key, and for each resident key that the HSM lacks.
	NotInBackup []string
}

// backupKey is an HSM-protected key that a backup contains or refers to.
type backupKey struct {
	hsm.WrappedKey
	name        string
	consequence string // of losing the key
}

// MigrateKeys reads a backup with the master keys that RecoverKeys loaded. If the HSM cannot wrap keys, it stores every
// wrapped key of the backup in the HSM. It calls recoveryKey only if the HSM lacks such a key.
func (m *Manager) MigrateKeys(ctx context.Context, file io.Reader, c *entity.Custodians,
	recoveryKey RecoveryKeyFunc) (result Migration, err error) {
	view, err := m.readBackup(ctx, file)
	if err != nil {
		return result, fmt.Errorf("the master keys were recovered, but the records in the backup cannot be read; run "+
			"the command again with another copy or an older backup: %w", err)
	}
	list, err := listBackupKeys(view)
	if err != nil {
		return result, err
	}
	var missing []backupKey
	for _, k := range list {
		adopted, isAdopted := keys.ParseAdopted(k.Blob)
		_, resident := keys.ParseResident(k.Blob)
		if isAdopted {
			result.NotInBackup = append(result.NotInBackup, fmt.Sprintf("%s: this adopted key stays in the store %q; "+
				"unless that store is still configured and reachable, %s", k.name, adopted.Store, k.consequence))
			continue
		}
		if !resident && m.token.Profile().Wraps() {
			continue
		}
		switch err := m.token.CheckKey(ctx, k.Algorithm, k.Blob, k.Public); {
		case err == nil && resident:
		case err == nil:
			result.Verified++
		case ctx.Err() != nil || fault.Of(err) == fault.HSMUnavailable:
			return result, fmt.Errorf("HSM: %w", err)
		case resident:
			result.NotInBackup = append(result.NotInBackup, fmt.Sprintf("%s: this resident key is not in the backup; "+
				"unless you copy %s with the vendor utility, %s", k.name, keys.ResidentLabel(k.Blob), k.consequence))
		case errors.Is(err, hsm.ErrKeyMissing):
			missing = append(missing, k)
		default:
			result.Failed = append(result.Failed, k.describeFailure(err))
		}
	}
	if len(missing) > 0 {
		err = m.importKeys(ctx, missing, c, recoveryKey, &result)
	}
	return result, err
}

// UnmigratedKeys tests each wrapped key in a state, and describes those that the HSM cannot use. Call it only if the
// HSM cannot wrap keys.
func (m *Manager) UnmigratedKeys(ctx context.Context, view *state.View) (problems []string, err error) {
	list, err := listBackupKeys(view)
	if err != nil {
		return nil, err
	}
	for _, k := range list {
		if (&keys.Version{Wrapped: k.Blob}).HSMOnly() {
			continue
		}
		switch err := m.token.CheckKey(ctx, k.Algorithm, k.Blob, k.Public); {
		case err == nil:
		case ctx.Err() != nil || fault.Of(err) == fault.HSMUnavailable:
			return problems, fmt.Errorf("HSM: %w", err)
		default:
			problems = append(problems, k.describeFailure(err))
		}
	}
	return problems, nil
}

// describeFailure names the key, the consequence of losing it and the cause.
func (k *backupKey) describeFailure(err error) string {
	cause := err.Error()
	if f, ok := errors.AsType[*fault.Error](err); ok && f.Detail != "" {
		cause = f.Detail
	}
	return fmt.Sprintf("%s: %s (%s)", k.name, k.consequence, cause)
}

func (m *Manager) importKeys(ctx context.Context, list []backupKey, c *entity.Custodians,
	recoveryKey RecoveryKeyFunc, result *Migration) error {
	key, err := recoveryKey()
	if err != nil {
		return err
	}
	transfers := map[uint32]hsm.Transfer{}
	for i := range c.Keys {
		transfers[c.Keys[i].Generation] = ToTransfer(&c.Keys[i].Transfer)
	}
	wrapped := make([]hsm.WrappedKey, len(list))
	for i := range list {
		wrapped[i] = list[i].WrappedKey
	}
	failures, err := m.token.Migrate(ctx, wrapped, transfers, key)
	if err != nil {
		return fmt.Errorf("the import of the wrapped keys was interrupted; run the command again to resume: %w", err)
	}
	for i, err := range failures {
		if err != nil {
			result.Failed = append(result.Failed, list[i].describeFailure(err))
		} else {
			result.Verified++
		}
	}
	return m.Sync()
}

// readBackup decrypts and authenticates a whole backup.
func (m *Manager) readBackup(ctx context.Context, file io.Reader) (*state.View, error) {
	var candidates []sensitive.Bytes
	for _, generation := range m.token.Held() {
		key, err := derive.Key(ctx, m.token, generation, derive.Backup)
		if err != nil {
			return nil, fmt.Errorf("HSM: %w", err)
		}
		defer key.Destroy()
		candidates = append(candidates, key)
	}
	_, body, err := backupfile.Open(file, candidates...)
	if err != nil {
		return nil, err
	}
	b, err := state.ReadBackup(body, func() (state.Scratch, error) { return storage.NewScratch(string(m.dir)) })
	if err != nil {
		return nil, err
	}
	return b.View(), nil
}

// listBackupKeys returns the HSM-protected keys of a backup: CA keys first, so that they fit in an HSM that fills up.
func listBackupKeys(view *state.View) ([]backupKey, error) {
	list, err := listCAKeys(view.Cluster())
	if err != nil {
		return nil, err
	}
	for _, t := range view.Tenants() {
		tenant := view.Tenant(t.ID)
		for _, master := range tenant.LegacyMasters() {
			if !master.Destroyed() {
				list = append(list, backupKey{
					hsm.WrappedKey{Algorithm: algs.HMACSHA256, Blob: master.Wrapped},
					fmt.Sprintf("imported master key %d of tenant %s", master.Number, t.Name),
					"the data of the imported deployment cannot be decrypted",
				})
			}
		}
		for _, v := range tenant.Versions() {
			if len(v.Wrapped) == 0 {
				continue
			}
			k := backupKey{
				hsm.WrappedKey{Algorithm: v.Algorithm, Blob: v.Wrapped},
				fmt.Sprintf("key %s version %d of tenant %s", v.KeyName, v.Number, t.Name),
				"this version cannot decrypt, sign or compute MACs",
			}
			if len(v.Public) > 0 {
				if k.Public, err = keyenc.MarshalSPKI(v.Algorithm, v.Public); err != nil {
					return nil, fmt.Errorf("%s has an invalid public key: %w", k.name, err)
				}
			}
			list = append(list, k)
		}
	}
	return list, nil
}

// listCAKeys returns the wrapped CA keys. The other CA keys are encrypted under a master key and need no migration.
func listCAKeys(c *entity.Cluster) (list []backupKey, err error) {
	if c == nil {
		return nil, errors.New("the backup contains no cluster record; use another backup")
	}
	for _, ca := range []struct {
		*entity.Authority
		name, consequence string
	}{
		{&entity.Authority{Certificate: c.CACertificate, Key: c.CAKey}, "cluster", "the backup cannot be restored"},
		{c.APIAuthority, "API", "nodes cannot issue API certificates"},
		{c.NextAuthority, "next API", "the CA rotation cannot be completed"},
	} {
		if ca.Authority == nil || !keys.AuthorityWrapped(ca.Key) {
			continue
		}
		certificate, err := x509.ParseCertificate(ca.Certificate)
		if err != nil {
			return nil, fmt.Errorf("the %s CA certificate in the backup is invalid: %w", ca.name, err)
		}
		list = append(list, backupKey{
			hsm.WrappedKey{Algorithm: algs.ECDSAP256, Blob: ca.Key, Public: certificate.RawSubjectPublicKeyInfo},
			"the " + ca.name + " CA key", ca.consequence,
		})
	}
	return list, nil
}
