// Package sqlcolumn encrypts text columns for database/sql. It works with any driver, and stores the same values as the
// SQLAlchemy column types of the Python SDK: "ENC:" followed by the ciphertext in base64.
//
//	email, err := sqlcolumn.New(app, sqlcolumn.Config{
//		Context: "user-pii", Table: "users", Name: "email", Bind: true, IndexKey: "email-index",
//	})
//	_, err = db.ExecContext(ctx, "INSERT INTO users (email, email_index) VALUES ($1, $2)",
//		email.Value(ctx, address), email.Index(ctx, address))
//	err = db.QueryRowContext(ctx, "SELECT email FROM users WHERE email_index = $1",
//		email.Index(ctx, address)).Scan(email.Into(ctx, &found))
//
// Value, Index and Into each make one request. EncryptAll, IndexAll and DecryptAll make one request per 1,000 values.
// A read never uses a cached message key, so a revocation stops the next one.
// NULL is stored as NULL, so the database can see which rows have a value.
//
// # Conversion
//
// To encrypt a plaintext column while it is in use, deploy each Phase in turn, and run Backfill in SearchPlaintext and
// in AcceptPlaintext. Write both Value and Index in every phase, and search with Search.
//
// # Row binding
//
// With Config.BindRow, a value can be decrypted only with its row's key. A database can round or respell that key, so
// a write fails unless Config.Key is set and it runs inside Transact, which reads the rows back before it commits.
//
// # Errors
//
// No error contains a plaintext or a stored value. Test errors with errors.Is. A bound value that was moved from
// another column or row fails with sdk.ErrDecryptFailed, a value from another context with sdk.ErrContextMismatch or
// sdk.ErrDecryptFailed, and a stored value that is not encrypted with ErrNotEncrypted.
package sqlcolumn
