package backupfile

import (
	"cmp"
	"context"
	"crypto/fips140"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"time"
	"unicode"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/s3utils"

	"cryptoserve/engine/sensitive"
	"cryptoserve/engine/sys/stall"
)

const (
	// partBytes is the multipart upload part size, and thus the memory used by an upload. S3 allows 10,000 parts, which
	// limits a backup to 156 GiB.
	partBytes = 16 << 20
	// maxAttempts is the number of attempts per request. abortTimeout bounds the cleanup of a failed upload.
	maxAttempts  = 3
	abortTimeout = 10 * time.Second
	// fallbackRegion is the signing region expected by object stores that have no regions.
	fallbackRegion = "us-east-1"

	dialTimeout     = 10 * time.Second
	responseTimeout = time.Minute
)

// S3Config holds the location of a bucket and the credentials for it.
type S3Config struct {
	Endpoint string // https://host[:port]; http is allowed only for loopback
	Region   string // empty means DefaultRegion(Endpoint)
	Bucket   string // must already exist
	Prefix   string // optional object key prefix
	// AccessKey and SecretKey sign requests. The target copies them.
	AccessKey string
	SecretKey sensitive.Bytes
	// CurrentSecretKey, if set, is called for each request and replaces SecretKey, so that the key can be rotated.
	CurrentSecretKey func() string
	PathStyle        bool           // use https://host/bucket instead of https://bucket.host
	Roots            *x509.CertPool // trusted root CAs; nil means the system roots
	// Ready, if set, is called before each request, and its error fails the request. Roots is not used until it succeeds.
	Ready func() error
}

// proxy is the transport's first step in each request.
func (c S3Config) proxy(r *http.Request) (*url.URL, error) {
	if c.Ready != nil {
		if err := c.Ready(); err != nil {
			return nil, fmt.Errorf("%w: %w", ErrCredentials, err)
		}
	}
	return http.ProxyFromEnvironment(r)
}

var (
	bucketPattern = regexp.MustCompile(`^[a-z0-9][a-z0-9.-]{1,61}[a-z0-9]$`)
	prefixPattern = regexp.MustCompile(`^([A-Za-z0-9][A-Za-z0-9._=+-]*/)*$`)
)

// settingError is a problem with one setting of an S3 target.
type settingError struct {
	key string
	error
}

// Setting returns the setting's key in the node's configuration, such as access_key.
func (e settingError) Setting() string { return e.key }

func (e settingError) Unwrap() error { return e.error }

// validate checks the configuration and returns the endpoint's host and whether it uses TLS.
func (c S3Config) validate() (host string, tls bool, err error) {
	u, err := url.Parse(c.Endpoint)
	switch {
	case err != nil || u.Host == "" || u.User != nil || strings.Trim(u.Path, "/") != "" || u.RawQuery != "" || u.Fragment != "":
		return "", false, settingError{"endpoint", errors.New("the endpoint must have the form https://host:port")}
	case u.Scheme != "https" && (u.Scheme != "http" || !loopback(u.Hostname())):
		return "", false, settingError{"endpoint", errors.New("the endpoint must start with https:// so that the server is authenticated")}
	case !bucketPattern.MatchString(c.Bucket):
		return "", false, settingError{"bucket", fmt.Errorf("invalid bucket name %q", c.Bucket)}
	case !prefixPattern.MatchString(c.Prefix):
		return "", false, settingError{"prefix", fmt.Errorf("prefix %q must be empty or consist of segments that each end in a slash, "+
			"such as site-1/backups/", c.Prefix)}
	case c.AccessKey == "" || c.SecretKey.Len() == 0:
		return "", false, settingError{"access_key", errors.New("the access key or the secret key is missing")}
	}
	return u.Host, u.Scheme == "https", nil
}

func loopback(host string) bool {
	ip := net.ParseIP(host)
	return host == "localhost" || ip != nil && ip.IsLoopback()
}

// S3 is a Target that stores backups as objects in an S3-compatible bucket.
type S3 struct {
	core   minio.Core
	bucket string
	prefix string
	name   string
}

// rotatingCredentials is a credentials.Provider whose secret key is never cached.
type rotatingCredentials struct {
	accessKey string
	secretKey func() string
}

func (rotatingCredentials) IsExpired() bool { return true }

func (r rotatingCredentials) Retrieve() (credentials.Value, error) {
	return credentials.Value{
		AccessKeyID: r.accessKey, SecretAccessKey: r.secretKey(), SignerType: credentials.SignatureV4,
	}, nil
}

func (r rotatingCredentials) RetrieveWithCredContext(*credentials.CredContext) (credentials.Value, error) {
	return r.Retrieve()
}

// DefaultRegion returns the signing region of a target that configures none: the region in an AWS endpoint's host name,
// and otherwise us-east-1.
func DefaultRegion(endpoint string) string {
	u, err := url.Parse(endpoint)
	if err != nil {
		return fallbackRegion
	}
	return cmp.Or(s3utils.GetRegionFromURL(*u), fallbackRegion)
}

// NewS3 returns a target for a bucket. It does not contact the server.
func NewS3(c S3Config) (*S3, error) {
	host, secure, err := c.validate()
	if err != nil {
		return nil, fmt.Errorf("backup: S3: %w", err)
	}
	lookup := minio.BucketLookupDNS
	endpoint := url.URL{Host: host}
	if c.PathStyle || net.ParseIP(endpoint.Hostname()) != nil { // an IP address has no subdomains
		lookup = minio.BucketLookupPath
	}
	region := cmp.Or(c.Region, DefaultRegion(c.Endpoint)) // the library would query an empty one, which needs another permission
	creds := credentials.NewStaticV4(c.AccessKey, string(c.SecretKey.Reveal()), "")
	if c.CurrentSecretKey != nil {
		creds = credentials.New(rotatingCredentials{c.AccessKey, c.CurrentSecretKey})
	}
	client, err := minio.New(host, &minio.Options{
		Creds:  creds,
		Secure: secure, Region: region, BucketLookup: lookup, MaxRetries: maxAttempts,
		Transport: &http.Transport{
			Proxy:                 c.proxy,
			DialContext:           (&net.Dialer{Timeout: dialTimeout}).DialContext,
			TLSClientConfig:       &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: c.Roots},
			TLSHandshakeTimeout:   dialTimeout,
			ResponseHeaderTimeout: responseTimeout,
			IdleConnTimeout:       responseTimeout,
			DisableCompression:    true,
			ForceAttemptHTTP2:     true,
		},
	})
	if err != nil {
		return nil, fmt.Errorf("backup: S3: %w", err)
	}
	name := "bucket " + c.Bucket + " at " + c.Endpoint
	if c.Prefix != "" {
		name += ", prefix " + c.Prefix
	}
	return &S3{core: minio.Core{Client: client}, bucket: c.Bucket, prefix: c.Prefix, name: name}, nil
}

// String returns the bucket, endpoint and prefix.
func (s *S3) String() string { return s.name }

// Put implements Target. The object becomes visible only when the upload completes, after r has been read in full. The
// parts of a failed upload are removed.
func (s *S3) Put(ctx context.Context, name string, r io.Reader) error {
	if err := checkName(name); err != nil {
		return err
	}
	switch _, err := s.core.StatObject(ctx, s.bucket, s.prefix+name, minio.StatObjectOptions{}); {
	case err == nil:
		return fmt.Errorf("backup: %w: %s", ErrExists, name)
	case minio.ToErrorResponse(err).Code != minio.NoSuchKey:
		return s.wrapError(ctx, "look up backup", err)
	}
	src := &contextReader{ctx: ctx, r: r}
	var err error
	fips140.WithoutEnforcement(func() { // MD5 is only a checksum here, but Go panics on it under fips140=only
		_, err = s.core.Client.PutObject(ctx, s.bucket, s.prefix+name, src, -1, minio.PutObjectOptions{
			ContentType: "application/octet-stream", PartSize: partBytes,
			DisableContentSha256: true, // TLS protects the transfer, and not all stores support chunked signatures
			SendContentMd5:       true, // Object Lock requires a checksum per part, and all stores support MD5
		})
	})
	if err != nil {
		s.abort(ctx, name)
		return s.wrapError(ctx, "upload backup", err)
	}
	info, err := s.core.StatObject(ctx, s.bucket, s.prefix+name, minio.StatObjectOptions{})
	if err != nil {
		return s.wrapError(ctx, "verify uploaded backup", err)
	}
	if info.Size != src.read {
		return fmt.Errorf("backup: %s stored %d bytes of %s instead of %d; delete the object and check the object "+
			"store's log", s.name, info.Size, name, src.read)
	}
	return nil
}

// abort removes the parts of a failed multipart upload, which would otherwise use storage without appearing in
// listings. The minio library also removes them, but not if the context was canceled.
func (s *S3) abort(ctx context.Context, name string) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), abortTimeout)
	defer cancel()
	_ = s.core.RemoveIncompleteUpload(ctx, s.bucket, s.prefix+name) // the caller reports the upload error
}

// Get implements Target.
func (s *S3) Get(ctx context.Context, name string) (io.ReadCloser, error) {
	if err := checkName(name); err != nil {
		return nil, err
	}
	body, err := s.openObject(ctx, s.prefix+name)
	if err != nil {
		return nil, s.wrapError(ctx, "read backup", err)
	}
	return body, nil
}

func (s *S3) openObject(ctx context.Context, key string) (*object, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	body, _, _, err := s.core.GetObject(ctx, s.bucket, key, minio.GetObjectOptions{})
	if err != nil {
		cancel(nil)
		return nil, err
	}
	return &object{body, s, ctx, cancel}, nil
}

// object reads the body of an S3 object. It reports a dropped or stalled connection as an error that cannot be mistaken
// for the end of the object.
type object struct {
	body   io.ReadCloser
	s      *S3
	ctx    context.Context // context of the request
	cancel context.CancelCauseFunc
}

// Read implements io.Reader.
func (o *object) Read(p []byte) (int, error) {
	if err := o.ctx.Err(); err != nil {
		return 0, o.s.wrapError(o.ctx, "read backup", err)
	}
	stalled := time.AfterFunc(responseTimeout, func() { o.cancel(ErrNotResponding) })
	defer stalled.Stop()
	n, err := o.body.Read(p)
	if err != nil && err != io.EOF { //nolint:errorlint // a wrapped io.EOF is a failure, not the end
		err = o.s.wrapError(o.ctx, "read backup", err)
	}
	return n, err
}

// Close implements io.Closer.
func (o *object) Close() error {
	defer o.cancel(nil)
	return o.body.Close()
}

// List implements Target.
func (s *S3) List(ctx context.Context) ([]Item, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, stall.Limit, ErrNotResponding)
	defer cancel() // stops the library's goroutine on an early return
	items := []Item{}
	for o := range s.core.Client.ListObjects(ctx, s.bucket, minio.ListObjectsOptions{Prefix: s.prefix + "backup_"}) {
		if o.Err != nil {
			return nil, s.wrapError(ctx, "list backups", o.Err)
		}
		if name := strings.TrimPrefix(o.Key, s.prefix); IDOf(name) != "" {
			items = append(items, Item{Name: name, Bytes: o.Size, Modified: o.LastModified.UTC()})
		}
	}
	if err := ctx.Err(); err != nil {
		return nil, s.wrapError(ctx, "list backups", err)
	}
	return sorted(items), nil
}

// Delete implements Target.
func (s *S3) Delete(ctx context.Context, name string) error {
	if err := checkName(name); err != nil {
		return err
	}
	// DeleteObject succeeds whether or not the object exists, so check first.
	if _, err := s.core.StatObject(ctx, s.bucket, s.prefix+name, minio.StatObjectOptions{}); err != nil {
		return s.wrapError(ctx, "look up backup", err)
	}
	if err := s.core.RemoveObject(ctx, s.bucket, s.prefix+name, minio.RemoveObjectOptions{}); err != nil {
		return s.wrapError(ctx, "delete backup", err)
	}
	return nil
}

// wrapError wraps err with the matching sentinel error and a suggested fix.
func (s *S3) wrapError(ctx context.Context, what string, err error) error {
	if errors.Is(context.Cause(ctx), ErrNotResponding) {
		return fmt.Errorf("backup: %w: check %s and the network", ErrNotResponding, s.name)
	}
	if ended := ctx.Err(); ended != nil {
		return fmt.Errorf("backup: %s in %s: %w", what, s.name, ended)
	}
	if from := (sourceError{}); errors.As(err, &from) {
		return fmt.Errorf("backup: %w", from)
	}
	if failed, ok := errors.AsType[net.Error](err); ok && failed.Timeout() {
		return fmt.Errorf("backup: %w: %s in %s: %w", ErrNotResponding, what, s.name, err)
	}
	response := minio.ToErrorResponse(err)
	switch {
	case response.Code == minio.NoSuchKey:
		return fmt.Errorf("backup: %w in %s", ErrNotFound, s.name)
	case response.Code == minio.NoSuchBucket:
		return fmt.Errorf("backup: %w: %s; create the bucket or configure another one", ErrNoTarget, s.name)
	case response.StatusCode == http.StatusUnauthorized || response.StatusCode == http.StatusForbidden:
		return fmt.Errorf("backup: %w: %s in %s: %s; check the access key, secret key, region and the key's "+
			"permissions",
			ErrCredentials, what, s.name, describeS3Error(response))
	case response.StatusCode == http.StatusInsufficientStorage || response.Code == "QuotaExceeded" ||
		response.Code == "XMinioStorageFull" || response.Code == "XMinioAdminBucketQuotaExceeded":
		return fmt.Errorf("backup: %w: free up space in %s or keep fewer backups", ErrFull, s.name)
	case response.StatusCode != 0:
		return fmt.Errorf("backup: %s in %s: the object store returned %d %s", what, s.name, response.StatusCode, describeS3Error(response))
	}
	return fmt.Errorf("backup: %s in %s: %w", what, s.name, maskEOF(err))
}

// maxMessageBytes limits the length of a server error message that is included in an error.
const maxMessageBytes = 300

// describeS3Error returns the code and message of an S3 error response.
func describeS3Error(r minio.ErrorResponse) string {
	message := strings.Map(func(c rune) rune {
		if !unicode.IsPrint(c) {
			return ' '
		}
		return c
	}, strings.ToValidUTF8(r.Message, ""))
	if len(message) > maxMessageBytes {
		message = strings.ToValidUTF8(message[:maxMessageBytes], "") + "..."
	}
	if message == "" {
		return r.Code
	}
	return r.Code + " (" + message + ")"
}

// maskEOF replaces an EOF error so that a dropped connection is not mistaken for the end of a file.
func maskEOF(err error) error {
	if isEnd(err) {
		return errors.New("the connection was closed unexpectedly")
	}
	return err
}
