#!/usr/bin/env bash
# Prints the files that differ from the upstream branch, including uncommitted, untracked and deleted ones.
#
# Without an upstream branch, it compares with the remote's default branch, then with main, and then with the last commit.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."

for branch in '@{upstream}' origin/HEAD main HEAD; do
	if base=$(git merge-base HEAD "$branch" 2>/dev/null); then
		break
	fi
done

git diff --name-only --no-renames "$base" --
git ls-files --others --exclude-standard
