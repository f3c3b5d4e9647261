// This module holds the Go program that the encrypted column tests run against PostgreSQL. It is separate to keep the
// database driver out of the product.
module cryptoserve/tools/dev/columnreader

go 1.26.4

require (
	cryptoserve v0.0.0
	github.com/lib/pq v1.12.3
)

replace cryptoserve => ../../..
