package main

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
)

// Sizes of the parts of a backup; see "Backup" in file-formats.md.
const (
	sealBytes     = 61
	streamIDBytes = 16
	trailerBytes  = 40
)

// decryptBackup returns the concatenated plaintexts of a backup's frames.
func decryptBackup(device *hsm, file []byte) ([]byte, error) {
	content, trailer, err := cut(file, len(file)-trailerBytes)
	if err != nil {
		return nil, err
	}

	head, manifest, err := readHead(content)
	if err != nil {
		return nil, err
	}

	digest := sha256.Sum256(content)
	length := binary.BigEndian.AppendUint64(nil, uint64(len(content)))
	if !bytes.Equal(trailer, slices.Concat(length, digest[:])) {
		return nil, errors.New("the file does not match its trailer")
	}

	key, err := backupKey(device, manifest)
	if err != nil {
		return nil, err
	}

	seal, body, err := cut(content[len(head):], sealBytes)
	if err != nil {
		return nil, err
	}
	if _, err := openBlob(key, seal, slices.Concat(lp("cryptoserve/backup-manifest/1"), head)); err != nil {
		return nil, fmt.Errorf("manifest: %w", err)
	}

	binding := sha256.Sum256(slices.Concat(head, seal))
	return decryptFrames(key, body, slices.Concat(lp("cryptoserve/backup/1"), binding[:]))
}

func readHead(content []byte) (head, manifest []byte, err error) {
	line, rest, _ := bytes.Cut(content, []byte("\n"))
	digits, known := bytes.CutPrefix(line, []byte("cryptoserve-backup/1 "))
	length, err := strconv.Atoi(string(digits))
	if !known || err != nil {
		return nil, nil, errors.New("the file is not a backup in format 1")
	}

	manifest, rest, err = cut(rest, length)
	if err != nil {
		return nil, nil, err
	}
	return content[:len(content)-len(rest)], manifest, nil
}

func backupKey(device *hsm, manifest []byte) ([]byte, error) {
	var checkValues struct {
		First string `json:"master_kcv"`
		Later string `json:"later_master_kcv"`
	}
	if err := json.Unmarshal(manifest, &checkValues); err != nil {
		return nil, fmt.Errorf("manifest: %w", err)
	}

	label, err := device.labelWithCheckValue(cmp.Or(checkValues.Later, checkValues.First))
	if err != nil {
		return nil, err
	}
	return device.derive(label, lp("cryptoserve/1/backup"), 32)
}

// decryptFrames decrypts a body. Each frame's AAD starts with aadPrefix.
func decryptFrames(key, body, aadPrefix []byte) (items []byte, err error) {
	streamID, frames, err := cut(body, streamIDBytes)
	if err != nil {
		return nil, err
	}

	for number, last := uint64(0), byte(0); last == 0; number++ {
		var blob []byte
		blob, frames, err = cutPrefixed(frames)
		if err != nil {
			return nil, fmt.Errorf("frame %d: %w", number, err)
		}
		if len(frames) == 0 {
			last = 1
		}

		aad := slices.Concat(aadPrefix, streamID, binary.BigEndian.AppendUint64(nil, number), []byte{last})
		plaintext, err := openBlob(key, blob, aad)
		if err != nil {
			return nil, fmt.Errorf("frame %d: %w", number, err)
		}
		items = append(items, plaintext...)
	}
	return items, nil
}
