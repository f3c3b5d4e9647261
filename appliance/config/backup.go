package config

import (
	"cmp"
	"context"
	"crypto/x509"
	"fmt"
	"log/slog"
	"path/filepath"
	"regexp"
	"slices"

	"cryptoserve/appliance/internal/host"
	"cryptoserve/engine/backupfile"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/sensitive"
	"cryptoserve/engine/service/backups"
	"cryptoserve/engine/sys/atomicfile"
)

// BackupConfig lists the backup targets.
type BackupConfig struct {
	// Targets lists the backup targets. Each has either `directory` or `s3`.
	// If none is set, initial setup adds one in `DATA_DIR/backups`. Default: none.
	Targets []BackupTargetConfig `yaml:"targets"`

	drillDir  string               // if set, the targets are read-only; see isolateDrill
	unchecked []BackupTargetConfig // fileProblems skips their directories
}

// BackupTargetConfig is a backup target: a directory or an S3 bucket.
type BackupTargetConfig struct {
	// Name identifies the target in commands: 1 to 63 characters from a-z, 0-9 and hyphens. Required.
	Name string `yaml:"name"`
	// Directory is the absolute path of a backup directory, which must exist unless it is inside the data directory.
	// Once in use, it must keep its marker file, `.cryptoserve-backup-target`.
	Directory string `yaml:"directory,omitempty"`
	// S3 configures a bucket on an S3-compatible server.
	S3 *S3Config `yaml:"s3,omitempty"`
}

// S3Config is a bucket on an S3-compatible server.
type S3Config struct {
	// Endpoint is the URL of the server, in the form `https://HOST[:PORT]`. Required.
	Endpoint string `yaml:"endpoint"`
	// Region is the region used to sign requests. Default: the region in an AWS endpoint, or else `us-east-1`.
	Region string `yaml:"region,omitempty"`
	// Bucket is the name of the bucket. Required.
	Bucket string `yaml:"bucket"`
	// Prefix is prepended to the name of each backup object.
	Prefix string `yaml:"prefix,omitempty"`
	// AccessKey is the access key ID. Required.
	AccessKey string `yaml:"access_key"`
	// SecretKeyFile is the absolute path of a secret file with the secret access key. Required.
	SecretKeyFile string `yaml:"secret_key_file"`
	// SecretKey is the content of `secret_key_file`, in the cluster settings only.
	SecretKey string `yaml:"secret_key,omitempty"`
	// PathStyle selects path-style addressing (`https://HOST/BUCKET`) instead of virtual-hosted addressing.
	PathStyle bool `yaml:"path_style,omitempty"`
	// CAFile is the absolute path of the PEM CA certificates that verify the server. Default: system roots.
	CAFile string `yaml:"ca_file,omitempty"`
	// CA is the content of `ca_file`, in the cluster settings only.
	CA string `yaml:"ca,omitempty"`
}

var targetName = regexp.MustCompile(`^[a-z0-9][a-z0-9-]{0,62}$`)

func (c *BackupConfig) problems() []error {
	var problems []error
	seen := map[string]bool{}
	for i := range c.Targets {
		t := &c.Targets[i]
		bad := func(key, format string, args ...any) {
			problems = append(problems, settingErrorf(fmt.Sprintf("backup.targets[%d]%s", i, key), format, args...))
		}
		if !targetName.MatchString(t.Name) {
			bad(".name", "%q must be 1 to 63 characters from a-z, 0-9 and -", t.Name)
		}
		if seen[t.Name] {
			bad(".name", "duplicate name %q", t.Name)
		}
		seen[t.Name] = true
		switch {
		case (t.Directory == "") == (t.S3 == nil):
			bad("", "exactly one of 'directory' and 's3' must be set")
		case t.Directory != "" && !filepath.IsAbs(t.Directory):
			bad(".directory", "%q is not an absolute path", t.Directory)
		case t.S3 != nil:
			if _, err := backupfile.NewS3(t.S3.targetConfig(nil)); err != nil {
				bad(".s3", "%w", err)
			}
			if t.S3.SecretKey == "" && !filepath.IsAbs(t.S3.SecretKeyFile) {
				bad(".s3.secret_key_file", "%w", requiredFile(fmt.Sprintf("%q is not an absolute path", t.S3.SecretKeyFile)))
			}
			if t.S3.CAFile != "" && !filepath.IsAbs(t.S3.CAFile) {
				bad(".s3.ca_file", "%q is not an absolute path", t.S3.CAFile)
			}
		}
	}
	return problems
}

// fileProblems reports the targets whose directory or credential files are missing or unusable.
func (c *BackupConfig) fileProblems() []error {
	var problems []error
	for i := range c.Targets {
		t := &c.Targets[i]
		same := func(u BackupTargetConfig) bool { return u.Directory == t.Directory }
		if t.S3 == nil && slices.ContainsFunc(c.unchecked, same) {
			continue
		}
		if err := t.check(); err != nil {
			problems = append(problems, inSetting(fmt.Sprintf("backup.targets[%d]", i), err))
		}
	}
	return problems
}

func (c *S3Config) targetConfig(roots *x509.CertPool) backupfile.S3Config {
	return backupfile.S3Config{
		Endpoint: c.Endpoint, Region: c.Region, Bucket: c.Bucket, Prefix: c.Prefix, AccessKey: c.AccessKey,
		SecretKey: unreadSecret(), PathStyle: c.PathStyle, Roots: roots,
	}
}

// readFiles reads the secret key and the CA certificates.
func (c *S3Config) readFiles() (sensitive.Bytes, *x509.CertPool, error) {
	key, err := readSecret(c.SecretKey, c.SecretKeyFile, "S3 secret key")
	if err != nil {
		return key, nil, err
	}
	roots, err := readRoots(c.CA, c.CAFile)
	return key, roots, err
}

// check verifies that the target's directory exists or that its files are usable. It makes no network requests.
func (t *BackupTargetConfig) check() error {
	if t.S3 != nil {
		key, _, err := t.S3.readFiles()
		key.Destroy()
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), host.FileWait)
	defer cancel()
	return backupfile.DirectoryAt(t.Directory).Check(ctx)
}

// open returns the backup target, even if its directory, server or files are unavailable.
func (t *BackupTargetConfig) open() (backupfile.Target, error) {
	if t.S3 == nil {
		return backupfile.DirectoryAt(t.Directory), nil
	}
	files := openCredentials(t.S3.SecretKeyFile, "S3 secret key", t.S3.CA+t.S3.CAFile != "", t.S3.readFiles)
	target := t.S3.targetConfig(files.roots)
	target.CurrentSecretKey, target.Ready = files.secret, files.load
	return backupfile.NewS3(target)
}

// OpenArchive opens the target's audit archive for use without a node.
func (t *BackupTargetConfig) OpenArchive() (backupfile.Archive, error) {
	if t.S3 == nil {
		d, err := backupfile.NewDirectory(t.Directory)
		if err != nil {
			return nil, err
		}
		return backupfile.ArchiveOf(d), nil
	}
	key, roots, err := t.S3.readFiles()
	defer key.Destroy() // the target copies it
	if err != nil {
		return nil, err
	}
	target := t.S3.targetConfig(roots)
	target.SecretKey = key
	bucket, err := backupfile.NewS3(target)
	if err != nil {
		return nil, err
	}
	return backupfile.ArchiveOf(bucket), nil
}

// Open opens the backup targets and creates any target directories that are inside the data directory. It fails only
// for invalid values. A target that is unavailable fails each call until it is repaired.
func (c *BackupConfig) Open(dataDir string, log *slog.Logger) ([]backups.BackupTarget, error) {
	targets := make([]backups.BackupTarget, 0, len(c.Targets))
	for i := range c.Targets {
		t := &c.Targets[i]
		if t.Inside(dataDir) { // it may still be a mount point
			create := func() (bool, error) { return true, atomicfile.MkdirAll(t.Directory, 0o700) }
			if _, err := host.Bounded(t.Directory, create); err != nil {
				log.Error("failed to create backup directory", "target", t.Name, "error", err)
			}
		}
		place, err := t.open()
		if err != nil {
			return nil, fmt.Errorf("backup target %q: %w", t.Name, err)
		}
		if d, ok := place.(*backupfile.Directory); ok {
			d.Track(cmp.Or(c.drillDir, dataDir), t.Name)
		}
		if c.drillDir != "" {
			place = backups.ReadOnly{Target: place}
		}
		targets = append(targets, backups.BackupTarget{Name: t.Name, Storage: place})
	}
	return targets, nil
}

// Inside reports whether the target is a directory below dir.
func (t *BackupTargetConfig) Inside(dir string) bool {
	below, err := filepath.Rel(dir, t.Directory)
	return t.Directory != "" && err == nil && filepath.IsLocal(below)
}

// DefaultBackupSchedule is the backup schedule of a new installation. It prefers a target outside the data directory.
func (c *Config) DefaultBackupSchedule() *entity.BackupSchedule {
	targets := c.Backup.Targets
	if len(targets) == 0 {
		return nil
	}
	i := slices.IndexFunc(targets, func(t BackupTargetConfig) bool { return !t.Inside(c.DataDir) })
	return &entity.BackupSchedule{
		EveryMinutes: 60, RehearseMinutes: 24 * 60, Target: targets[max(i, 0)].Name, Keep: 24, Days: 7, Weeks: 4,
		Revision: 1,
	}
}
