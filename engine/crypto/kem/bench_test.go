package kem

import (
	"testing"
	"time"

	"cryptoserve/engine/crypto/algs"
)

var benchmarked = []algs.Name{algs.MLKEM512, algs.MLKEM768, algs.MLKEM1024, algs.XWing, algs.P256MLKEM768AES256GCM}

// BenchmarkEncapsulate alternates between parsing the public key and finding it in the cache.
func BenchmarkEncapsulate(b *testing.B) {
	for _, name := range benchmarked {
		p := keyPair(b, name)
		b.Run(string(name), func(b *testing.B) {
			var uncached, cached time.Duration
			for b.Loop() {
				began := time.Now()
				key, err := ParsePublic(name, p.public)
				if err != nil {
					b.Fatal(err)
				}
				if _, _, err := key.Encapsulate(); err != nil {
					b.Fatal(err)
				}
				uncached += time.Since(began)

				began = time.Now()
				if _, _, err := Encapsulate(name, p.public); err != nil {
					b.Fatal(err)
				}
				cached += time.Since(began)
			}

			b.ReportMetric(float64(cached)/float64(b.N), "ns/op")
			b.ReportMetric(cached.Seconds()/uncached.Seconds(), "of-uncached-time")
		})
	}
}

func BenchmarkDecapsulate(b *testing.B) {
	for _, name := range benchmarked {
		p := keyPair(b, name)
		ciphertext, _, err := Encapsulate(name, p.public)
		if err != nil {
			b.Fatal(err)
		}
		b.Run(string(name)+"/with-ParsePrivate", func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				if _, err := mustPrivate(b, name, p.private).Decapsulate(ciphertext); err != nil {
					b.Fatal(err)
				}
			}
		})
		key := mustPrivate(b, name, p.private)
		b.Run(string(name)+"/parsed", func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				if _, err := key.Decapsulate(ciphertext); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

func BenchmarkEncrypt32(b *testing.B) {
	for _, name := range encrypting {
		key := mustPublic(b, name, keyPair(b, name).public)
		b.Run(string(name), func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				if _, err := key.Encrypt(make([]byte, 32), nil, nil); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

func BenchmarkDecrypt32(b *testing.B) {
	for _, name := range encrypting {
		p := keyPair(b, name)
		key := mustPrivate(b, name, p.private)
		ciphertext, err := Encrypt(name, p.public, make([]byte, 32), nil, nil)
		if err != nil {
			b.Fatal(err)
		}
		b.Run(string(name), func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				if _, err := key.Decrypt(ciphertext, nil, nil); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
