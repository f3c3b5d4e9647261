package main

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/fxamacker/cbor/v2"
)

// These values and the fields of keyVersion are from "Records" in file-formats.md.
const (
	versionTable   = 4
	stateDestroyed = 6
	hmacKeyBytes   = 32
)

type keyVersion struct {
	ID            string `cbor:"1,keyasint"`
	Tenant        string `cbor:"2,keyasint"`
	Context       string `cbor:"3,keyasint"`
	Number        uint32 `cbor:"4,keyasint"`
	State         uint8  `cbor:"5,keyasint"`
	Algorithm     string `cbor:"6,keyasint"`
	Bits          uint16 `cbor:"7,keyasint"`
	Salt          []byte `cbor:"8,keyasint"`
	Stored        []byte `cbor:"14,keyasint"`
	Generation    uint32 `cbor:"21,keyasint"`
	HasHMACKey    bool   `cbor:"24,keyasint"`
	FormerContext string `cbor:"25,keyasint"`
}

// findVersion returns the key version with an ID from the items of a backup.
func findVersion(items []byte, id string) (*keyVersion, error) {
	for len(items) > 0 {
		encoded, rest, err := cutPrefixed(items)
		if err != nil {
			return nil, err
		}
		items = rest

		var item struct {
			_      struct{} `cbor:",toarray"`
			Table  uint64
			Record cbor.RawMessage
		}
		if err := cbor.Unmarshal(encoded, &item); err != nil {
			return nil, err
		}
		if item.Table != versionTable {
			continue
		}

		var version keyVersion
		if err := cbor.Unmarshal(item.Record, &version); err != nil {
			return nil, err
		}
		if version.ID == id {
			return &version, nil
		}
	}
	return nil, fmt.Errorf("the backup has no key version %q; use a later backup", id)
}

// key returns the version's DEK or KEM private key.
func (v *keyVersion) key(device *hsm) ([]byte, error) {
	switch {
	case v.State == stateDestroyed:
		return nil, fmt.Errorf("key version %s is destroyed", v.ID)
	case len(v.Stored) == 0:
		return v.derivedKey(device)
	default:
		return v.storedKey(device)
	}
}

func (v *keyVersion) derivedKey(device *hsm) ([]byte, error) {
	info := slices.Concat(
		lp("cryptoserve/1/dek"), lp(v.Tenant), lp(cmp.Or(v.FormerContext, v.Context)),
		uint32Bytes(v.Number), binary.BigEndian.AppendUint16(nil, v.Bits), lp(v.Salt),
	)
	return device.derive(masterLabel(max(v.Generation, 1)), info, int(v.Bits/8))
}

func (v *keyVersion) storedKey(device *hsm) ([]byte, error) {
	generation := uint32(1)
	blob := v.Stored
	if len(blob) > 5 && blob[0] == 0xFF {
		generation = binary.BigEndian.Uint32(blob[1:])
		blob = blob[5:]
	}

	keySeal, err := device.derive(masterLabel(generation), slices.Concat(lp("cryptoserve/1/key-seal"), lp(v.Tenant)), 32)
	if err != nil {
		return nil, err
	}

	aad := slices.Concat(lp(v.Tenant), lp(v.ID), uint32Bytes(v.Number), lp(v.Algorithm))
	key, err := openBlob(keySeal, blob, aad)
	if err != nil {
		return nil, fmt.Errorf("key version %s: %w", v.ID, err)
	}

	if v.HasHMACKey {
		_, key, err = cut(key, hmacKeyBytes)
	}
	return key, err
}
