// Package bench measures the appliance's overhead against a bare Go server that does the same cryptography. Run it with
// `make bench`; the output is in benchstat format.
//
// BenchmarkSideBySide starts three servers: a bare TLS 1.3 server that decodes the same JSON and encrypts with
// AES-256-GCM, without authentication or audit, and the daemon with relaxed and with strict audit. It loads them in
// turn from 16 keep-alive connections, so that background load affects all alike, and reports the median of the
// per-round ratios.
//
// Streams are compared with the bare server, batches with single requests, signatures with the library's own time, and
// messages of 1 KiB or more with an optimized handler that scans its JSON and reuses buffers. The benchmarks of hsm and
// engine/format/envelope measure those parts alone. The final table compares each result with a target and a limit;
// missing a limit fails the run.
//
// The load generator sends prepared bytes and parses as little as possible. It shares the cores with the servers, so
// compare ratios between hosts, not requests/s.
package bench
