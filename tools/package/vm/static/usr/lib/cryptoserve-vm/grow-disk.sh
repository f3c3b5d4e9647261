#!/bin/bash
# Grows an ext4 file system and its partition into the free space behind them: grow-disk.sh MOUNT-POINT
set -euo pipefail

partition=$(findmnt --noheadings --canonicalize --output SOURCE "$1")
disk=$(lsblk --noheadings --nodeps --paths --output PKNAME "$partition")
number=$(cat "/sys/class/block/${partition##*/}/partition")

# Status 1 means that there is no free space. A power cut may still have left the file system smaller.
growpart "$disk" "$number" || [ $? = 1 ]
resize2fs "$partition"
